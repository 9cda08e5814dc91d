package main

import (
	"fmt"

	"holt/tests/peers/report"
)

var clientCounts = []int{64, 256}

// defaultClusterSuites runs the suites that can share their clusters, so that the JVM needs only one full warm-up.
func (b *benchmark) defaultClusterSuites() {
	var probes []probe
	if b.hasSuite("read") {
		probes = b.readProbes()
	}
	if b.hasSuite("write") {
		probes = append(probes, b.writeProbes("Writes", setup{}, servicesWithBothBaselines)...)
	}
	b.warmUp(probes)
	b.alternate(probes, b.rounds)
	if b.hasSuite("watch") {
		b.watchSuite()
	}
	if b.hasSuite("failover") {
		b.failoverSuite()
	}
}

// slowWriteSuite measures writes on a simulated slow disk. The fixed delay makes the results vary less, so half the
// rounds and half the warm-up are enough.
func (b *benchmark) slowWriteSuite() {
	probes := b.writeProbes(fmt.Sprintf("Writes with syncs %v slower", b.syncDelay), setup{syncDelay: b.syncDelay}, coordinationServices)
	b.warmUpFor(probes, b.jvmWarmUp/2)
	b.alternate(probes, (b.rounds+1)/2)
}

func (b *benchmark) readProbes() (probes []probe) {
	table := b.report.AddTable("Reads")
	add := func(name string, candidates []*service, l load) {
		probes = append(probes, b.probes(table.AddWorkload(name, loadMetrics...), setup{}, candidates, b.sliceOf(l))...)
	}
	for _, clients := range clientCounts {
		l := load{operation: localRead, clients: clients, options: defaultOptions}
		add(fmt.Sprintf("local, %d clients", clients), localReadServices, l)
		l.options.MinimalHeaders = true
		add(fmt.Sprintf("local, %d clients, minimal headers", clients), []*service{holtService}, l)
	}
	add("linearizable, 64 clients", servicesWithBothBaselines, load{operation: linearizableRead, clients: 64, options: defaultOptions})
	return probes
}

func (b *benchmark) writeProbes(title string, s setup, candidates []*service) (probes []probe) {
	table := b.report.AddTable(title)
	add := func(name string, measure measureFunc) *report.Workload {
		w := table.AddWorkload(name, loadMetrics...)
		probes = append(probes, b.probes(w, s, candidates, measure)...)
		return w
	}
	add("1 client, through the leader", b.singleWriter(0)).Summary = latencyMetrics
	add("1 client, through a follower", b.singleWriter(1)).Summary = latencyMetrics
	for _, clients := range clientCounts {
		add(fmt.Sprintf("%d clients", clients), b.sliceOf(load{operation: write, clients: clients, options: defaultOptions}))
	}
	b.fillHistories(probes)
	return probes
}

// singleWriter measures one client that writes through the member at the given offset from the leader.
func (b *benchmark) singleWriter(offset int) measureFunc {
	return func(t *target) (report.Measurement, error) {
		leader, err := t.findLeader()
		if err != nil {
			return report.Measurement{}, err
		}
		return b.sliceOf(load{operation: write, clients: 1, firstMember: leader + offset, options: defaultOptions})(t)
	}
}
