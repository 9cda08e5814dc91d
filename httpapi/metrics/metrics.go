// Package metrics exports Prometheus metrics for HTTP requests and event streams. Its directory also contains the alert
// rules (alerts.yaml) and the Grafana dashboard (dashboard.json) for all of a member's metrics.
//
// No label contains a znode path. The route label is a pattern from the API's route table, or "" for a request that
// matches no route.
package metrics

import (
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"holt/httpapi"
)

// statuses is the exclusive upper bound of the HTTP status codes that are counted separately.
const statuses = 600

// buckets are the duration buckets in seconds. Local reads take microseconds, writes take milliseconds, and elections
// take seconds.
var buckets = []float64{.00005, .0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}

// Metrics implements httpapi.Metrics.
type Metrics struct {
	requests *prometheus.CounterVec
	duration *prometheus.HistogramVec
	inFlight prometheus.Gauge
	streams  *streamMetrics
	logins   [2]prometheus.Counter // wrong credentials, rate-limited
	inTotals []*routeMetrics
}

var _ httpapi.Metrics = (*Metrics)(nil)

// New creates the metrics and registers them with reg. It returns any registration error.
func New(reg prometheus.Registerer) (*Metrics, error) {
	m := &Metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "holt_http_requests_total", Help: "Number of completed HTTP requests.",
		}, []string{"route", "method", "status"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "holt_http_request_duration_seconds", Help: "Time from the arrival of an HTTP request to the end of its response, excluding the wait of a long poll or for a lock.",
			Buckets: buckets,
		}, []string{"route", "method"}),
		inFlight: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "holt_http_requests_in_flight", Help: "Number of HTTP requests in flight.",
		}),
	}
	for _, c := range []prometheus.Collector{m.requests, m.duration, m.inFlight} {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	failed := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "holt_http_logins_failed_total", Help: "Number of failed logins, by reason: wrong (invalid credentials) or put_off (rate-limited after too many failures for the address or user).",
	}, []string{"why"})
	m.logins = [2]prometheus.Counter{failed.WithLabelValues("wrong"), failed.WithLabelValues("put_off")}
	if err := reg.Register(failed); err != nil {
		return nil, err
	}
	var err error
	m.streams, err = newStreamMetrics(reg)
	return m, err
}

// Streams implements httpapi.Metrics.
func (m *Metrics) Streams() httpapi.StreamMetrics { return m.streams }

// LoginFailed counts a failed login. It is meant for login.Config.OnFailure.
func (m *Metrics) LoginFailed(rateLimited bool) {
	if rateLimited {
		m.logins[1].Inc()
	} else {
		m.logins[0].Inc()
	}
}

// Route implements httpapi.Metrics.
func (m *Metrics) Route(route, method string) httpapi.RouteMetrics {
	r := &routeMetrics{parent: m, route: route, method: method}
	r.duration = sync.OnceValue(func() prometheus.Observer { return m.duration.WithLabelValues(route, method) })
	if !notInTotals().MatchString(route) {
		m.inTotals = append(m.inTotals, r)
	}
	return r
}

// routeMetrics caches the series of one route, because looking them up by label costs more than updating them.
type routeMetrics struct {
	parent        *Metrics
	route, method string
	duration      func() prometheus.Observer // creates the histogram on first use, since most routes are never used
	byStatus      [statuses]atomic.Pointer[prometheus.Counter]
}

func (r *routeMetrics) Begin() { r.parent.inFlight.Inc() }

// End counts a finished request. A request that was aborted before it had a status counts as 500.
func (r *routeMetrics) End(status int, took time.Duration) {
	r.parent.inFlight.Dec()
	if status <= 0 || status >= statuses {
		status = http.StatusInternalServerError
	}
	c := r.byStatus[status].Load()
	if c == nil {
		found := r.parent.requests.WithLabelValues(r.route, r.method, strconv.Itoa(status))
		c = &found
		r.byStatus[status].Store(c)
	}
	(*c).Inc()
	r.duration().Observe(took.Seconds())
}
