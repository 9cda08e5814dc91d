package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"holt/httpapi"
)

// streamMetrics counts event streams and long polls. Like routeMetrics, it caches its series.
type streamMetrics struct {
	open   [2]prometheus.Gauge // indexed by streamIndex
	opened [2]prometheus.Counter
	ended  [httpapi.StreamEnds]prometheus.Counter
	sent   prometheus.Counter
	resets map[string]prometheus.Counter // by reason; read-only after construction
	polls  prometheus.Gauge
	polled prometheus.Counter
	woken  prometheus.Counter
}

var _ httpapi.StreamMetrics = (*streamMetrics)(nil)

// newStreamMetrics creates the stream metrics and registers them with reg.
func newStreamMetrics(reg prometheus.Registerer) (*streamMetrics, error) {
	open := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "holt_event_streams", Help: "Number of open event streams, by kind: paths or session.",
	}, []string{"of"})
	opened := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "holt_event_streams_opened_total", Help: "Number of event streams opened, by kind: paths or session.",
	}, []string{"of"})
	ended := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "holt_event_streams_ended_total",
		Help: "Number of event streams that ended, by reason: done, left (the client disconnected), " +
			"moved (this member closed the stream for the client to resume), cut_off (the client was too slow) or refused.",
	}, []string{"why"})
	resets := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "holt_event_stream_resets_total", Help: "Number of resets, which tell a stream's client that it may have missed events.",
	}, []string{"reason"})
	s := &streamMetrics{
		resets: make(map[string]prometheus.Counter),
		sent: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "holt_event_stream_messages_total", Help: "Number of messages sent on event streams. Each message covers one transaction.",
		}),
		polls: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "holt_long_polls", Help: "Number of long polls that are waiting for a change.",
		}),
		polled: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "holt_long_polls_begun_total", Help: "Number of long polls that had to wait for a change.",
		}),
		woken: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "holt_lock_wakeups_total", Help: "Number of waiting lock requests that were woken because the lock was granted or their queue entry was deleted.",
		}),
	}
	for i, of := range []string{"paths", "session"} {
		s.open[i], s.opened[i] = open.WithLabelValues(of), opened.WithLabelValues(of)
	}
	for i := range s.ended {
		s.ended[i] = ended.WithLabelValues(httpapi.StreamEnd(i).String())
	}
	for _, reason := range httpapi.StreamResets {
		s.resets[reason] = resets.WithLabelValues(reason)
	}
	for _, c := range []prometheus.Collector{open, opened, ended, resets, s.sent, s.polls, s.polled, s.woken} {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// streamIndex returns 0 for path streams and 1 for session streams.
func streamIndex(ofSession bool) int {
	if ofSession {
		return 1
	}
	return 0
}

// Begin implements httpapi.StreamMetrics.
func (s *streamMetrics) Begin(ofSession bool) {
	s.open[streamIndex(ofSession)].Inc()
	s.opened[streamIndex(ofSession)].Inc()
}

// End implements httpapi.StreamMetrics.
func (s *streamMetrics) End(ofSession bool, why httpapi.StreamEnd) {
	s.open[streamIndex(ofSession)].Dec()
	s.ended[why].Inc()
}

// Sent implements httpapi.StreamMetrics.
func (s *streamMetrics) Sent(messages int) { s.sent.Add(float64(messages)) }

// Reset implements httpapi.StreamMetrics. Unknown reasons are not counted.
func (s *streamMetrics) Reset(reason string) {
	if c := s.resets[reason]; c != nil {
		c.Inc()
	}
}

// PollBegin implements httpapi.StreamMetrics.
func (s *streamMetrics) PollBegin() {
	s.polls.Inc()
	s.polled.Inc()
}

// PollEnd implements httpapi.StreamMetrics.
func (s *streamMetrics) PollEnd() { s.polls.Dec() }

// Woken implements httpapi.StreamMetrics.
func (s *streamMetrics) Woken() { s.woken.Inc() }
