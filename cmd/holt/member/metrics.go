package member

import (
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
	"holt/raftfsm"
	"holt/raftfsm/certs"
	"holt/raftfsm/peer"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
	"holt/sessions/limits"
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

// registerCertificates registers the expiry times of this member's certificates and CAs.
func (m *metrics) registerCertificates(c certificates) {
	for _, k := range []struct {
		use  string
		kept *certs.Kept
	}{{"clients", c.clients}, {"members", c.members}} {
		for _, of := range []struct {
			name    string
			expires func(*certs.Set) time.Time
		}{{"certificate", (*certs.Set).Expires}, {"ca", (*certs.Set).CAExpires}} {
			if k.kept == nil || of.expires(k.kept.Now()).IsZero() {
				continue
			}
			m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
				Name: "holt_certificate_expiry_timestamp_seconds", Help: "Unix time at which this member's client-facing or peer certificate, or the corresponding CA, expires.",
				ConstLabels: prometheus.Labels{"use": k.use, "of": of.name},
			}, func() float64 { return float64(of.expires(k.kept.Now()).Unix()) }))
		}
	}
}
