package member

import (
	"crypto/x509"
	"fmt"
	"net/http"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"holt/httpapi"
	httpmetrics "holt/httpapi/metrics"
	"holt/internal/base/background"
	"holt/internal/base/certs"
	"holt/internal/member/diagnosis"
	"holt/internal/service/limits"
	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/guard"
	"holt/raftfsm/peer"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
	"holt/sessions"
)

// Limits of /metrics.
const (
	maxScrapes    = 4
	scrapeTimeout = 10 * time.Second
)

// metrics holds the metrics that every caller of /metrics sees. No label contains a znode path or a client name.
type metrics struct {
	registry *prometheus.Registry
	requests *httpmetrics.Metrics
	fsync    prometheus.Histogram
	entries  prometheus.Counter
	bytes    prometheus.Counter
	reaped   *prometheus.CounterVec

	commands  prometheus.Histogram
	applying  prometheus.Histogram
	readIndex prometheus.Histogram
}

var _ raftfsm.Meter = (*metrics)(nil)

func newMetrics(version string) (*metrics, error) {
	m := &metrics{
		registry: prometheus.NewRegistry(),
		fsync: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "holt_log_append_duration_seconds", Help: "Time to append entries to the Raft log and sync them to disk.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2, 16),
		}),
		entries: prometheus.NewCounter(prometheus.CounterOpts{Name: "holt_log_entries_appended_total", Help: "Number of entries appended to the Raft log."}),
		bytes:   prometheus.NewCounter(prometheus.CounterOpts{Name: "holt_log_appended_bytes_total", Help: "Total size of the entries appended to the Raft log, in bytes."}),
		reaped: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "holt_reaped_znodes_total", Help: "Number of empty containers and expired TTL znodes that this member deleted as leader.",
		}, []string{"mode"}),
		commands: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "holt_entry_commands", Help: "Number of commands per log entry that this member proposed as leader.",
			Buckets: prometheus.ExponentialBuckets(1, 2, 9), // command.MaxEntryCommands is 256
		}),
		applying: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "holt_apply_duration_seconds", Help: "Time to apply a batch of committed entries and publish the new state.",
			Buckets: prometheus.ExponentialBuckets(0.00001, 2.5, 14),
		}),
		readIndex: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "holt_read_index_duration_seconds", Help: "Time for a quorum to confirm a linearizable read. Concurrent reads share one confirmation.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2, 15),
		}),
	}
	for _, mode := range []znode.Mode{znode.Container, znode.PersistentWithTTL} {
		m.reaped.WithLabelValues(mode.String()) // export the series from the start, with the value 0
	}
	m.registry.MustRegister(m.fsync, m.entries, m.bytes, m.reaped, m.commands, m.applying, m.readIndex, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "holt_build_info", Help: "Always 1. The labels give the holt version, the Go version and, if known, the commit.",
			ConstLabels: prometheus.Labels{"version": version, "goversion": runtime.Version(), "revision": buildRevision()},
		}, func() float64 { return 1 }))
	requests, err := httpmetrics.New(m.registry)
	m.requests = requests
	return m, err
}

// buildRevision returns the commit that this program was built from, or "" if the build did not record it.
func buildRevision() string {
	b, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, s := range b.Settings {
		if s.Key == "vcs.revision" {
			return s.Value
		}
	}
	return ""
}

func (m *metrics) handler() http.Handler {
	scrapes := make(chan struct{}, maxScrapes)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case scrapes <- struct{}{}:
			defer func() { <-scrapes }()
		default:
			http.Error(w, fmt.Sprintf("Limit of concurrent requests reached (%d), try again later.", maxScrapes), http.StatusServiceUnavailable)
			return
		}
		forCaller := prometheus.NewRegistry()
		forCaller.MustRegister(quotaUsageCollector(httpapi.ScrapedQuotas(r)))
		promhttp.HandlerFor(prometheus.Gatherers{m.registry, forCaller}, promhttp.HandlerOpts{Timeout: scrapeTimeout}).ServeHTTP(w, r)
	})
}

// observeAppend records one append to the Raft log.
func (m *metrics) observeAppend(took time.Duration, entries, bytes int) {
	m.fsync.Observe(took.Seconds())
	m.entries.Add(float64(entries))
	m.bytes.Add(float64(bytes))
}

// registerBacklog registers the number of expired znodes that wait for their deletion.
func (m *metrics) registerBacklog(backlog func() int) {
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "holt_expired_znodes_backlog", Help: "Number of expired containers and TTL znodes that wait for this leader to delete them.",
	}, func() float64 { return float64(backlog()) }))
}

// observeReaped counts container and TTL znodes that were deleted automatically.
func (m *metrics) observeReaped(mode znode.Mode, n int) {
	m.reaped.WithLabelValues(mode.String()).Add(float64(n))
}

// Proposed implements raftfsm.Meter.
func (m *metrics) Proposed(commands, _ int) { m.commands.Observe(float64(commands)) }

// Applied implements raftfsm.Meter.
func (m *metrics) Applied(took time.Duration) { m.applying.Observe(took.Seconds()) }

// ReadIndex implements raftfsm.Meter.
func (m *metrics) ReadIndex(took time.Duration) { m.readIndex.Observe(took.Seconds()) }

// registerPipelines registers the gauge of open pipelines.
func (m *metrics) registerPipelines(a *httpapi.API) {
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "holt_pipelines", Help: fmt.Sprintf("Number of open pipelines on this member. The limit is %d.", limits.MaxPipelines),
	}, func() float64 { return float64(a.Pipelines()) }))
}

// registerStreams registers the gauge of open event streams and long polls.
func (m *metrics) registerStreams(h *watch.Hub) {
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "holt_streams", Help: "Number of open event streams and long polls on this member.",
	}, func() float64 { n, _ := h.Streams(); return float64(n) }))
}

// registerPeers registers the metrics of incoming connections on the Raft port.
func (m *metrics) registerPeers(mux *peer.Mux) {
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "holt_peers_plain", Help: "Number of unencrypted incoming connections from other members.",
	}, func() float64 { return float64(mux.Counts().Plain) }))
	for cause := range peer.Causes {
		m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "holt_peer_refused_total", Help: "Number of rejected connections to the Raft port, by cause.",
			ConstLabels: prometheus.Labels{"cause": cause.String()},
		}, func() float64 { return float64(mux.Counts().Refused[cause]) }))
	}
}

// registerCertificates registers the expiry times and lifetimes of this member's certificates and CAs.
func (m *metrics) registerCertificates(c certificates) {
	for _, k := range []struct {
		use  string
		kept *certs.Kept
	}{{"clients", c.clients}, {"members", c.members}} {
		for _, of := range []struct {
			name string
			pick func(*certs.Set) *x509.Certificate
		}{{"certificate", (*certs.Set).FirstToExpire}, {"ca", (*certs.Set).LastCAToExpire}} {
			if k.kept == nil || of.pick(k.kept.Now()) == nil {
				continue
			}
			labels := prometheus.Labels{"use": k.use, "of": of.name}
			m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
				Name: "holt_certificate_expiry_timestamp_seconds", ConstLabels: labels,
				Help: "Unix time at which the chain of this member's client-facing or peer certificate, or the corresponding CA, expires.",
			}, func() float64 { return float64(of.pick(k.kept.Now()).NotAfter.Unix()) }))
			m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
				Name: "holt_certificate_lifetime_seconds", ConstLabels: labels,
				Help: "Length of the validity period of the certificate in holt_certificate_expiry_timestamp_seconds.",
			}, func() float64 {
				c := of.pick(k.kept.Now())
				return c.NotAfter.Sub(c.NotBefore).Seconds()
			}))
		}
	}
}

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
	gauge("holt_voters_disconnected", "Number of other voters that this member is not connected to.", func(r *reading) float64 { return float64(r.VotersDown) }),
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
	gauge("holt_history_records", "Number of transactions in the event buffer, from which event streams can resume.", func(r *reading) float64 { return float64(r.Events) }),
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
	gauge("holt_cluster_version", "Version of the rules and formats that the cluster uses, or 0 until this member has caught up.",
		func(r *reading) float64 { return oneIf(r.Ready) * float64(r.ClusterVersion) }),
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

// historyGauge reports the size of the previous versions of znodes.
func (m *member) historyGauge() prometheus.Collector {
	opts := prometheus.GaugeOpts{Name: "holt_previous_versions_bytes", Help: "Size of the previous versions of znodes in bytes, which HOLT_HISTORY_BYTES limits."}
	return prometheus.NewGaugeFunc(opts, func() float64 { return float64(m.historyBytes()) })
}

// historyBytes returns the size of the previous versions of znodes, or 0 if the member has no state yet.
func (m *member) historyBytes() int64 {
	if s, err := m.node.State(); err == nil {
		return s.Versions.Bytes()
	}
	return 0
}

// registerDiagnosis registers one gauge for each check. A scrape reads the result of the latest examination.
func (m *metrics) registerDiagnosis(d *diagnosis.Doctor) {
	for _, check := range diagnosis.CheckNames() {
		m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "holt_diagnosis_level", Help: "Severity of the worst finding of a check: 0 (none), 1 (info), 2 (warning) or 3 (critical).",
			ConstLabels: prometheus.Labels{"check": check},
		}, func() float64 { return float64(d.Level(check)) }))
	}
}

func (m *metrics) registerLog(l *memberLog) {
	m.registry.MustRegister(taskCollector{l.failures}, prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "holt_log_lines_dropped_total", Help: "Number of log lines that were lost because standard error was too slow or failed.",
	}, func() float64 { return float64(l.dropped.Load()) }))
}

var taskFailingDesc = prometheus.NewDesc("holt_task_failing", "Whether a background task has a standing failure (1) or not (0).", []string{"task"}, nil)

// taskCollector exports the standing failures.
type taskCollector struct{ list *background.List }

func (taskCollector) Describe(ch chan<- *prometheus.Desc) { ch <- taskFailingDesc }

func (c taskCollector) Collect(ch chan<- prometheus.Metric) {
	failing := map[string]float64{}
	for _, f := range c.list.Failures() {
		failing[f.Name] = 1
	}
	for _, name := range c.list.Names() {
		ch <- prometheus.MustNewConstMetric(taskFailingDesc, prometheus.GaugeValue, failing[name], name)
	}
}
