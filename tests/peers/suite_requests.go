package main

import (
	"fmt"

	"holt/tests/peers/report"
)

var clientCounts = []int{64, 256}

// readSuite measures local and linearizable reads.
func (b *benchmark) readSuite() {
	table := b.report.AddTable("Reads")
	var probes []probe
	add := func(name string, candidates []*service, l load) {
		probes = append(probes, b.probes(table.AddWorkload(name, loadMetrics...), setup{}, candidates, b.sliceOf(l))...)
	}
	for _, clients := range clientCounts {
		l := load{operation: localRead, clients: clients, options: defaultOptions}
		add(fmt.Sprintf("local, %d clients", clients), services, l)
		l.options.MinimalHeaders = true
		add(fmt.Sprintf("local, %d clients, minimal headers", clients), []*service{holtService}, l)
	}
	add("linearizable, 64 clients", coordinationServices, load{operation: linearizableRead, clients: 64, options: defaultOptions})
	b.warmUp(probes)
	b.alternate(probes, b.rounds)
}

// writeSuite measures writes.
func (b *benchmark) writeSuite() { b.measureWrites("Writes", setup{}) }

// slowWriteSuite measures writes on a simulated slow disk.
func (b *benchmark) slowWriteSuite() {
	b.measureWrites(fmt.Sprintf("Writes with syncs %v slower", b.syncDelay), setup{slowSyncs: true})
}

func (b *benchmark) measureWrites(title string, s setup) {
	table := b.report.AddTable(title)
	var probes []probe
	add := func(name string, measure measureFunc) {
		probes = append(probes, b.probes(table.AddWorkload(name, loadMetrics...), s, coordinationServices, measure)...)
	}
	add("1 client, through the leader", b.singleWriter(0))
	add("1 client, through a follower", b.singleWriter(1))
	for _, clients := range clientCounts {
		add(fmt.Sprintf("%d clients", clients), b.sliceOf(load{operation: write, clients: clients, options: defaultOptions}))
	}
	b.warmUp(probes)
	b.alternate(probes, b.rounds)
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
