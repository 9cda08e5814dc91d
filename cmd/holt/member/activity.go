package member

import "holt/cmd/holt/diagnosis"

// onElected implements raftfsm.Config.Elected.
func (m *member) onElected(leader string, term uint64) {
	m.recorder.Elected(leader, term)
	m.memory.Elected(leader, term)
}

// counters reads the totals from which the member takes its samples. It reads only the few metrics that it needs.
func (m *member) counters() diagnosis.Counters {
	http, stats := m.metrics.requests.Totals(), m.node.Stats()
	c := diagnosis.Counters{
		HTTP:    diagnosis.Traffic{Requests: http.Requests + m.api.PipelineLines(), Errors: http.Errors, Timed: http.Requests, Buckets: http.Buckets},
		Current: stats.Ready && stats.HasLeader, Transactions: stats.Counts.Transactions,
	}
	if m.zookeeper == nil {
		return c
	}
	t := &diagnosis.Traffic{Buckets: map[float64]uint64{}}
	for _, d := range m.zookeeper.Durations() {
		t.Timed += d.Count
		for bound, n := range d.Buckets {
			t.Buckets[bound] += n
		}
	}
	for kind, n := range m.zookeeper.Errors() {
		if kind.Class == "server" {
			t.Errors += uint64(n)
		}
	}
	t.Requests, c.ZooKeeper = t.Timed, t
	return c
}
