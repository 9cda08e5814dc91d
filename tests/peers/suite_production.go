package main

import (
	"fmt"

	"holt/tests/peers/client"
	"holt/tests/peers/report"
)

// productionSuite measures reads, writes and the fan-out with TLS on all ports. holt also checks a token and a policy, and
// writes an audit log.
func (b *benchmark) productionSuite() {
	secure := setup{secure: true}
	table := b.report.AddTable("With TLS, and in holt also with a token, a policy and the audit log")
	var requests, watches []probe
	add := func(name string, measure measureFunc) *report.Workload {
		w := table.AddWorkload(name, loadMetrics...)
		requests = append(requests, b.probes(w, secure, coordinationServices, measure)...)
		return w
	}
	add("local reads, 64 clients", b.sliceOf(load{operation: localRead, clients: 64, options: defaultOptions}))
	add("writes, 1 client, through the leader", b.singleWriter(0)).Summary = latencyMetrics
	add("writes, 64 clients", b.sliceOf(load{operation: write, clients: 64, options: defaultOptions}))

	fanOut := fmt.Sprintf("one change to %s watchers", report.Count(b.watchers))
	addFanOut := func(name string, candidates []*service, options client.Options) {
		watches = append(watches, b.probes(table.AddWorkload(name, watchMetrics...), secure, candidates, b.fanOut(b.watchers, options))...)
	}
	overHTTP2 := defaultOptions
	overHTTP2.WatchOverHTTP2 = true
	addFanOut(fanOut, coordinationServices, defaultOptions)
	addFanOut(fanOut+" over HTTP/2", []*service{baselineService, holtService, etcdService}, overHTTP2)

	b.fillHistories(requests)
	b.warmUp(requests)
	b.alternate(requests, b.rounds)
	b.warmUpFor(watches, b.jvmWarmUp/3)
	b.alternateFor(watches, b.repeats, b.cellTime*3/4)
}
