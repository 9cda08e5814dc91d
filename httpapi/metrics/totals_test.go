package metrics_test

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"holt/httpapi/metrics"
)

func newMetrics(t testing.TB) *metrics.Metrics {
	m, err := metrics.New(prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// Totals excludes monitoring routes, the web UI, streams and keepalives. It counts 429 and 503 as errors, but not 404.
func TestTotalsCoverOnlyTheRequestsOfApplications(t *testing.T) {
	m := newMetrics(t)
	for _, route := range []string{
		"/v1/znodes/*", "/v1/watches", // These two count.
		"/metrics", "/ui/*", "/v1/cluster", "/v1/cluster/samples", "/v1/diagnosis", "/v1/watch/*", "/v1/pipeline",
		"/v1/sessions/{id}/events", "/v1/sessions/{id}/keepalive", "/v1/keepalive",
	} {
		r := m.Route(route, "GET")
		for i, status := range []int{200, 404, 429, 503} {
			r.Begin()
			r.End(status, time.Duration(i)*time.Second)
		}
	}
	if got := m.Totals(); got.Requests != 8 || got.Errors != 4 || got.Buckets[1] != 4 || got.Buckets[10] != 8 {
		t.Errorf("Totals() = %+v, want 8 requests and 4 errors, with 4 requests in Buckets[1] (at most a second) and 8 in Buckets[10]", got)
	}
}
