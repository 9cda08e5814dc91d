package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"holt/tests/peers/report"
)

// networkRoundTrips are typical distances between the zones of one region, and between nearby regions.
var networkRoundTrips = []time.Duration{2 * time.Millisecond, 10 * time.Millisecond}

const (
	// unrelatedClients is the number of measured clients in a busy workload. Twice as many run beside them.
	unrelatedClients = 6
	// pauseRoundTrips is the mean pause between two requests of such a client, in round trips. It is never below minMeanPause,
	// so that the servers wait for the network rather than for the CPUs that they share.
	pauseRoundTrips = 8
	minMeanPause    = 32 * time.Millisecond
)

// networkSuite measures clusters with a delay between their members. Clients reach their members without one.
func (b *benchmark) networkSuite() {
	for _, roundTrip := range networkRoundTrips {
		s := setup{roundTrip: roundTrip}
		table := b.report.AddTable(fmt.Sprintf("Members %v apart", roundTrip))
		probes := b.latencyProbes(table, s)
		b.warmUpUnderLoad(probes)
		b.alternate(probes, (b.rounds+1)/2)
		b.measurePrograms(table, s, programNamed("lock"), zooKeeperService, holtZooKeeperService, baselineZooKeeperService)
		b.measurePrograms(table, s, programNamed("http-lock"), etcdService, holtService, baselineService)
		b.stopClusters()
	}
}

func programNamed(name string) []program {
	all := slices.Concat(append(programGroups(), httpPrograms())...)
	return slices.DeleteFunc(all, func(p program) bool { return p.name != name })
}

// warmUpUnderLoad warms ZooKeeper up with many busy clients. The probes themselves send too few requests for that.
func (b *benchmark) warmUpUnderLoad(probes []probe) {
	var busy []probe
	for _, p := range probes {
		for _, op := range []operation{write, linearizableRead} {
			busy = append(busy, probe{p.workload, p.target, b.sliceOf(load{operation: op, clients: 64, options: defaultOptions})})
		}
	}
	b.warmUp(busy)
}

func (b *benchmark) latencyProbes(table *report.Table, s setup) (probes []probe) {
	pause := max(pauseRoundTrips*s.roundTrip, minMeanPause)
	unrelated := func(op operation, clients int) load { return load{operation: op, clients: clients, meanPause: pause} }
	for _, w := range []struct {
		name string
		// The measured clients use one member, and the others are spread over all members.
		measured, others load
	}{
		{"write, alone", load{operation: write, clients: 1}, load{}},
		{"write, among unrelated writers", unrelated(write, unrelatedClients), unrelated(write, 2*unrelatedClients)},
		{"linearizable read, alone", load{operation: linearizableRead, clients: 1}, load{}},
		{"linearizable read, among readers", unrelated(linearizableRead, unrelatedClients), unrelated(linearizableRead, 2*unrelatedClients)},
		{"linearizable read, beside writers", unrelated(linearizableRead, unrelatedClients), unrelated(write, 2*unrelatedClients)},
	} {
		for offset, place := range []string{"the leader", "a follower"} {
			workload := table.AddWorkload(w.name+", at "+place, latencyMetrics...)
			probes = append(probes, b.probes(workload, s, servicesWithBothBaselines, b.latencyAt(offset, w.measured, w.others))...)
		}
	}
	return probes
}

// latencyAt measures a load on the member at the given offset from the leader, while the other load runs.
func (b *benchmark) latencyAt(offset int, timed, others load) measureFunc {
	timed.options = defaultOptions
	timed.oneMember = true
	others.options = defaultOptions
	return func(t *target) (report.Measurement, error) {
		leader, err := t.findLeader()
		if err != nil {
			return report.Measurement{}, err
		}
		timed.firstMember = leader + offset
		var result, background loadResult
		backgroundErr := others.run(t, &background, func() {
			err = timed.run(t, &result, func() { time.Sleep(2 * b.slice) })
		})
		if err := cmp.Or(err, backgroundErr, background.errors.last); err != nil {
			return report.Measurement{}, err
		}
		m, err := result.measurement()
		if err == nil {
			m.Values = m.Values[p50Metric : p99Metric+1]
		}
		return m, err
	}
}
