package member

import (
	"github.com/prometheus/client_golang/prometheus"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/guard"
	"holt/sessions"
)

// registerNode registers the metrics of a node, its session leases and its data directory.
func (m *metrics) registerNode(n *raftfsm.Node, l *sessions.Leases, dir string) {
	m.registry.MustRegister(nodeCollector{n, l, dir})
}

// nodeCollector reads a node's statistics on each scrape.
type nodeCollector struct {
	node   *raftfsm.Node
	leases *sessions.Leases
	dir    string // data directory
}

// reading holds the statistics collected for one scrape.
type reading struct {
	raftfsm.Stats
	health   command.Health
	disk     raftfsm.Disk
	leases   sessions.Counts
	logBytes int64
}

// nodeMetric describes a metric and how to compute it from a reading.
type nodeMetric struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(*reading) float64
}

func gauge(name, help string, of func(*reading) float64) nodeMetric {
	return nodeMetric{prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, of}
}

func counter(name, help string, of func(*reading) float64) nodeMetric {
	return nodeMetric{prometheus.NewDesc(name, help, nil, nil), prometheus.CounterValue, of}
}

// nodeGauges lists the gauges of a node.
var nodeGauges = []nodeMetric{
	gauge("holt_zxid", "Zxid of the last transaction that this member applied.", func(r *reading) float64 { return float64(r.Zxid) }),
	gauge("holt_raft_term", "Current Raft term of this member.", func(r *reading) float64 { return float64(r.Term) }),
	gauge("holt_raft_applied_index", "Index of the last log entry that this member applied.", func(r *reading) float64 { return float64(r.AppliedIndex) }),
	gauge("holt_raft_commit_index", "Highest log index that this member knows to be committed.", func(r *reading) float64 { return float64(r.CommitIndex) }),
	gauge("holt_raft_last_index", "Index of the last entry in this member's log.", func(r *reading) float64 { return float64(r.LastIndex) }),
	gauge("holt_raft_is_leader", "1 if this member is the leader, otherwise 0.", func(r *reading) float64 { return oneIf(r.Leader) }),
	gauge("holt_raft_has_leader", "1 if this member knows the current leader, otherwise 0.", func(r *reading) float64 { return oneIf(r.HasLeader) }),
	gauge("holt_raft_last_contact_seconds", "Time since this member last heard from the leader, or 0 on the leader.",
		func(r *reading) float64 { return r.LastContact.Seconds() }),
	gauge("holt_members", "Number of cluster members known to this member.", func(r *reading) float64 { return float64(r.Members) }),
	gauge("holt_voters", "Number of voting members.", func(r *reading) float64 { return float64(r.Voters) }),
	gauge("holt_peers_connected", "Number of other members that this member is connected to.", func(r *reading) float64 { return float64(r.PeersUp) }),
	gauge("holt_ready", "1 once this member has caught up after starting, otherwise 0.", func(r *reading) float64 { return oneIf(r.Ready) }),
	gauge("holt_health_level", "Health of this member: 0 healthy, 1 stalled, 2 detached from the quorum, 3 sick.",
		func(r *reading) float64 { return float64(r.health.Level) }),
	gauge("holt_znodes", "Number of znodes in the tree.", func(r *reading) float64 { return float64(r.Znodes) }),
	gauge("holt_data_bytes", "Total size of the data in all znodes, in bytes.", func(r *reading) float64 { return float64(r.DataBytes) }),
	gauge("holt_sessions", "Number of live sessions.", func(r *reading) float64 { return float64(r.Sessions) }),
	gauge("holt_ephemerals", "Number of ephemeral znodes.", func(r *reading) float64 { return float64(r.Ephemerals) }),
	gauge("holt_session_watches", "Number of watches registered by sessions.", func(r *reading) float64 { return float64(r.Watches) }),
	gauge("holt_session_leases", "Number of session leases that this member tracks as leader, or 0 on other members.",
		func(r *reading) float64 { return float64(r.leases.Kept) }),
	gauge("holt_history_records", "Number of transactions in the history from which event streams can resume.", func(r *reading) float64 { return float64(r.History) }),
	gauge("holt_writes_waiting", "Number of writes from this member's clients that are waiting for their outcome.",
		func(r *reading) float64 { return float64(r.Proposals) }),
	gauge("holt_snapshot_timestamp_seconds", "Unix time at which this member's newest snapshot was written, or 0 if there is none.",
		func(r *reading) float64 { return float64(r.Snapshot.Time) / 1000 }),
	gauge("holt_snapshot_zxid", "Zxid of the newest snapshot.", func(r *reading) float64 { return float64(r.Snapshot.Zxid) }),
	gauge("holt_snapshot_bytes", "Size of the newest snapshot in bytes.", func(r *reading) float64 { return float64(r.disk.SnapshotBytes) }),
	gauge("holt_snapshot_duration_seconds", "Time that this member took to write its last snapshot.",
		func(r *reading) float64 { return r.Counts.SnapshotTook.Seconds() }),
	gauge("holt_log_entries", "Number of entries in the Raft log, including those that a snapshot already covers.", func(r *reading) float64 { return float64(r.disk.LogEntries) }),
	gauge("holt_log_file_bytes", "Size of the Raft log files in bytes, including space left by deleted entries.",
		func(r *reading) float64 { return float64(r.logBytes) }),
	gauge("holt_disk_free_bytes", "Free space on the disk of the data directory, in bytes.", func(r *reading) float64 { return float64(r.DiskFree) }),
	gauge("holt_disk_full", "1 while the disk is nearly full and only deletes are accepted, otherwise 0.", func(r *reading) float64 { return oneIf(r.DiskFull) }),
	gauge("holt_cluster_version", "Version of the rules and formats that the cluster uses.", func(r *reading) float64 { return float64(r.ClusterVersion) }),
	gauge("holt_digest_index", "Log index of the latest state comparison that this member passed, or 0 if there is none.",
		func(r *reading) float64 { return float64(r.DigestIndex) }),
	gauge("holt_digest_zxid", "Zxid of the latest state comparison that this member passed.", func(r *reading) float64 { return float64(r.DigestZxid) }),
	gauge("holt_digest_disputed", "1 on the leader if the members' states differ and no majority agrees, otherwise 0.",
		func(r *reading) float64 { return oneIf(r.DigestDisputed) }),
}

// nodeCounters lists the counters of a node. They start at 0 when the process starts.
var nodeCounters = []nodeMetric{
	counter("holt_transactions_applied_total", "Number of transactions applied since this member became ready, including rejected ones.",
		func(r *reading) float64 { return float64(r.Counts.Transactions) }),
	counter("holt_state_scans_total", "Number of times that this member has verified its whole state in memory.",
		func(r *reading) float64 { return float64(r.StateScans) }),
	counter("holt_session_watches_fired_total", "Number of session watches that fired since this member became ready.",
		func(r *reading) float64 { return float64(r.Counts.WatchesFired) }),
	counter("holt_sessions_opened_total", "Number of sessions opened in the cluster since this member became ready.",
		func(r *reading) float64 { return float64(r.Counts.SessionsOpen) }),
	counter("holt_session_renewals_total", "Number of session renewals that this member acknowledged as leader.",
		func(r *reading) float64 { return float64(r.leases.Renewals) }),
	counter("holt_session_touches_total", "Number of times that this member, as leader, recorded session activity other than a renewal.",
		func(r *reading) float64 { return float64(r.leases.Touches) }),
	counter("holt_session_questions_total", "Number of batched session queries that this member sent to the leader, or to itself as leader.",
		func(r *reading) float64 { return float64(r.leases.Questions) }),
	counter("holt_session_stalls_total", "Number of times that this member detected its own stall as leader and postponed session expiry.",
		func(r *reading) float64 { return float64(r.leases.Stalls) }),
	counter("holt_forwarded_commands_total", "Number of commands forwarded to the leader.",
		func(r *reading) float64 { return float64(r.Counts.Forwarded) }),
	counter("holt_forwarded_commands_returned_total", "Number of forwarded commands that the receiving member did not propose and returned for a retry.",
		func(r *reading) float64 { return float64(r.Counts.TakenBack) }),
	counter("holt_raft_elections_total", "Number of elections that this member started.",
		func(r *reading) float64 { return float64(r.Counts.Elections) }),
	counter("holt_raft_leader_changes_total", "Number of leader changes that this member observed, including its own elections.",
		func(r *reading) float64 { return float64(r.Counts.Leaders) }),
	counter("holt_raft_leaderless_seconds_total", "Total time during which this member had no known leader.",
		func(r *reading) float64 { return r.Counts.Leaderless.Seconds() }),
	counter("holt_read_index_rounds_total", "Number of quorum confirmation rounds for linearizable reads on this member.",
		func(r *reading) float64 { return float64(r.Counts.ReadIndexes) }),
	counter("holt_read_index_rounds_failed_total", "Number of confirmation rounds for linearizable reads that did not reach a quorum.",
		func(r *reading) float64 { return float64(r.Counts.NoReadIndex) }),
	counter("holt_peer_connections_lost_total", "Number of lost connections to other members.",
		func(r *reading) float64 { return float64(r.Counts.PeersLost) }),
	counter("holt_peer_dials_failed_total", "Number of failed attempts to connect to other members.",
		func(r *reading) float64 { return float64(r.Counts.DialsFailed) }),
	counter("holt_snapshots_total", "Number of snapshots that this member wrote.", func(r *reading) float64 { return float64(r.Counts.Snapshots) }),
	counter("holt_snapshot_failures_total", "Number of snapshots that this member failed to write.",
		func(r *reading) float64 { return float64(r.Counts.SnapshotErrs) }),
}

var (
	writesDesc = prometheus.NewDesc("holt_writes_total",
		"Number of transactions proposed by this member or its clients, by outcome. "+
			"Those counted as no_leader, throttled, disk_full, shutting_down or failed were not applied.", []string{"outcome"}, nil)
	unhealthyDesc     = prometheus.NewDesc("holt_unhealthy", "1 for the cause for which this member is not healthy, otherwise 0.", []string{"cause"}, nil)
	sessionsEndedDesc = prometheus.NewDesc("holt_sessions_ended_total", "Number of sessions that ended in the cluster since this member became ready, by reason.", []string{"reason"}, nil)
)

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// Describe implements prometheus.Collector.
func (nodeCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, numbers := range [][]nodeMetric{nodeGauges, nodeCounters} {
		for _, n := range numbers {
			ch <- n.desc
		}
	}
	ch <- writesDesc
	ch <- unhealthyDesc
	ch <- sessionsEndedDesc
}

// Collect implements prometheus.Collector.
func (c nodeCollector) Collect(ch chan<- prometheus.Metric) {
	r := &reading{Stats: c.node.Stats(), health: c.node.Health(), leases: c.leases.Counts()}
	r.disk, _ = c.node.Disk() // an unreadable disk stops the member elsewhere
	r.logBytes, _ = guard.LogBytes(c.dir)
	for _, numbers := range [][]nodeMetric{nodeGauges, nodeCounters} {
		for _, n := range numbers {
			ch <- prometheus.MustNewConstMetric(n.desc, n.kind, n.value(r))
		}
	}
	for _, cause := range command.HealthCauses() {
		ch <- prometheus.MustNewConstMetric(unhealthyDesc, prometheus.GaugeValue, oneIf(r.health.Cause == cause), string(cause))
	}
	for end, n := range r.Counts.Writes {
		ch <- prometheus.MustNewConstMetric(writesDesc, prometheus.CounterValue, float64(n), raftfsm.WriteEnd(end).String())
	}
	for i, n := range r.Counts.SessionsEnded {
		ch <- prometheus.MustNewConstMetric(sessionsEndedDesc, prometheus.CounterValue, float64(n), raftfsm.SessionEnds[i].String())
	}
}
