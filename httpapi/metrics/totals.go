package metrics

import (
	"net/http"
	"regexp"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// notInTotals matches the routes that Totals omits: streams and pipelines, which last as long as the client likes, keepalives,
// and the requests with which the web UI and other monitors observe a member.
var notInTotals = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^/(metrics|ui/|readyz|livez|v1/(cluster|diagnosis|clients|quotas|limits|watch/|pipeline))|/(events|keepalive)$`)
})

// Totals sums up the requests of applications since the start.
type Totals struct {
	Requests uint64
	// Errors counts the requests that the member could not serve, which have the status 429, or 500 and above.
	Errors uint64
	// Buckets maps a duration in seconds to the number of requests that took at most that long.
	Buckets map[float64]uint64
}

// Totals reads only the series that have been used, which is much cheaper than gathering the registry. It must not be called
// concurrently with Route.
func (m *Metrics) Totals() Totals {
	t := Totals{Buckets: make(map[float64]uint64, len(buckets))}
	for _, r := range m.inTotals {
		used := false
		for status := range r.byStatus {
			c := r.byStatus[status].Load()
			if c == nil {
				continue
			}
			used = true
			if status == http.StatusTooManyRequests || status >= http.StatusInternalServerError {
				t.Errors += uint64(read(*c).GetCounter().GetValue())
			}
		}
		if !used {
			continue
		}
		h := read(r.duration().(prometheus.Metric)).GetHistogram()
		t.Requests += h.GetSampleCount()
		for _, b := range h.GetBucket() {
			t.Buckets[b.GetUpperBound()] += b.GetCumulativeCount()
		}
	}
	return t
}

func read(m prometheus.Metric) *dto.Metric {
	var value dto.Metric
	_ = m.Write(&value) // Counters and histograms do not fail.
	return &value
}
