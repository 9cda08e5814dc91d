package httpapi_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/tests/tier"
)

// streamCounters is an httpapi.Metrics that counts the calls about streams and polls.
type streamCounters struct {
	mu    sync.Mutex // guards count
	count map[string]int
}

func (c *streamCounters) add(name string, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.count == nil {
		c.count = make(map[string]int)
	}
	c.count[name] += n
}

func (c *streamCounters) is(t *testing.T, name string, want int) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if got := c.count[name]; got != want {
		t.Errorf("counter %q is %d, want %d (all counters: %v)", name, got, want, c.count)
	}
}

func (*streamCounters) Route(string, string) httpapi.RouteMetrics { return noRouteMetrics{} }
func (c *streamCounters) Streams() httpapi.StreamMetrics          { return c }
func (c *streamCounters) LoginFailed(bool)                        {}

func (c *streamCounters) Begin(ofSession bool) {
	c.add("begun"+map[bool]string{true: " of a session"}[ofSession], 1)
}
func (c *streamCounters) End(_ bool, why httpapi.StreamEnd) {
	c.add("ended "+why.String(), 1)
}
func (c *streamCounters) Sent(n int)          { c.add("sent", n) }
func (c *streamCounters) Reset(reason string) { c.add("reset "+reason, 1) }
func (c *streamCounters) PollBegin()          { c.add("polls", 1); c.add("polled", 1) }
func (c *streamCounters) PollEnd()            { c.add("polls", -1) }
func (c *streamCounters) Woken()              { c.add("woken", 1) }

type noRouteMetrics struct{}

func (noRouteMetrics) Begin()                 {}
func (noRouteMetrics) End(int, time.Duration) {}

// The metrics count opened streams, sent messages, resets and the reasons for which streams end.
func TestStreamsAreCounted(t *testing.T) {
	tier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		counts := &streamCounters{}
		w := newStreamServer(t, newPipes(), func(c *apitest.Config) { c.Metrics = counts })
		w.do("create /a")
		id, _, _ := w.openSession(1)
		left, once, session := w.watch("/v1/watch/a"), w.watch("/v1/watch/a?once=true"), w.watch(events(id))
		left.wantEvents(mark("open", 2))
		once.wantEvents(mark("open", 2))
		session.next()
		stuck := w.rawWatch("/v1/watch/a")
		readUntil(t, stuck, "event: open")
		counts.is(t, "begun", 3)
		counts.is(t, "begun of a session", 1)

		z := w.do("set /a x")
		left.wantEvents(message(z, "NodeDataChanged /a"))
		once.wantEvents(message(z, "NodeDataChanged /a"))
		once.wantStreamEnd()
		z = w.do("set /a y")
		left.wantEvents(message(z, "NodeDataChanged /a"))
		synctest.Wait()
		counts.is(t, "sent", 3)
		counts.is(t, "ended done", 1)
		time.Sleep(2 * httpapi.DefaultStreamWriteTimeout)
		synctest.Wait()
		counts.is(t, "ended cut_off", 1)
		left.leave()
		synctest.Wait()
		counts.is(t, "ended left", 1)

		w.evictEventBuffer()
		w.watch("/v1/watch/a?since=0").next()
		counts.is(t, "reset history", 1)
		w.api.EndStreams()
		synctest.Wait()
		counts.is(t, "ended moved", 2)
		_ = stuck.Close()
	})
}

// The metrics count the start and the end of a long poll that waits, but not a request that returns immediately.
func TestLongPollsAreCounted(t *testing.T) {
	tier.Race(t)
	counts := &streamCounters{}
	s := start(t, func(c *apitest.Config) { c.Metrics = counts })
	s.do("GET /v1/znodes/a?wait=10ms").is(404)
	s.do("GET /v1/znodes/?wait=10ms").is(200) // returns without waiting
	counts.is(t, "polled", 1)
	counts.is(t, "polls", 0)
}
