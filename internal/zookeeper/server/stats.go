package server

import (
	"iter"
	"sync/atomic"
	"time"
)

// counters holds the statistics since the server started.
type counters struct {
	requests [len(opcodeNames)]atomic.Int64
	sent     atomic.Int64 // responses and events
	events   atomic.Int64

	failedLogins atomic.Int64
	latency      latencyStats

	// See outcomes.go.
	durations   [len(kindNames)]durationHistogram
	errors      [len(errorKinds)]atomic.Int64
	disconnects [len(reasonNames)]atomic.Int64

	// The fields below serve only the four-letter words.
	receivedAtReset, sentAtReset atomic.Int64
	traceMask                    atomic.Int64
	lastNotLeading               atomic.Int64 // the last sweep at which this member was not the leader, on the clock of Server.now
}

// latencyStats summarizes latencies. A latency is the time from reading a group of requests until their last response
// has been sent.
type latencyStats struct {
	count, total, most atomic.Int64
	least              atomic.Int64 // 0 until there is one
}

func (l *latencyStats) observe(d time.Duration) {
	l.count.Add(1)
	l.total.Add(int64(d))
	for old := l.most.Load(); int64(d) > old && !l.most.CompareAndSwap(old, int64(d)); {
		old = l.most.Load()
	}
	for old := l.least.Load(); (old == 0 || int64(d) < old) && !l.least.CompareAndSwap(old, int64(d)); {
		old = l.least.Load()
	}
}

func (l *latencyStats) summary() (least, mean, most time.Duration) {
	return time.Duration(l.least.Load()), time.Duration(l.total.Load() / max(1, l.count.Load())), time.Duration(l.most.Load())
}

func (l *latencyStats) reset() {
	for _, n := range []*atomic.Int64{&l.count, &l.total, &l.most, &l.least} {
		n.Store(0)
	}
}

// activity holds the statistics of one connection that the word cons shows.
type activity struct {
	lastOp, lastXid              atomic.Int32
	lastResponse                 atomic.Int64 // on the clock of Server.now
	lastLatency                  atomic.Int64
	latency                      latencyStats
	receivedAtReset, sentAtReset atomic.Int64
}

// recordAnswered records that frames, which arrived at the given time, have been answered.
func (c *conn) recordAnswered(frames []byte, arrived time.Duration) {
	now, a := c.server.now(), &c.activity
	c.server.stats.latency.observe(now - arrived)
	a.latency.observe(now - arrived)
	a.lastLatency.Store(int64(now - arrived))
	a.lastResponse.Store(int64(now))
	var last []byte
	var requests [kindPing + 1]int64
	for len(frames) > 0 {
		last, frames = cutFrame(frames)
		requests[opcodeOf(last).kind()]++
	}
	for kind, n := range requests[:kindPing] {
		if n > 0 {
			c.server.stats.durations[kind].observe(now-arrived, n)
		}
	}
	a.lastOp.Store(int32(opcodeOf(last)))
	if xid := xidOf(last); xid >= 0 {
		a.lastXid.Store(xid)
	}
}

// wallTime converts a time on the clock of Server.now.
func (s *Server) wallTime(nanoseconds int64) time.Time {
	return s.started.Add(time.Duration(nanoseconds))
}

// leaderUptime returns for how long this member has been the leader, to within sweepInterval.
func (s *Server) leaderUptime() time.Duration {
	return s.now() - time.Duration(s.stats.lastNotLeading.Load())
}

// Stats is a snapshot of a server's statistics. Totals count from its start.
type Stats struct {
	Connections int // including those in their handshake
	Sessions    int // connections that have a session
	Watches     int
	Outstanding int64 // requests that have been read and not answered
	Received    int64
	Sent        int64 // responses and events
	Events      int64

	MinLatency, MeanLatency, MaxLatency time.Duration
}

// Stats returns the current statistics.
func (s *Server) Stats() Stats {
	c := &s.stats
	stats := Stats{Sent: c.sent.Load(), Events: c.events.Load()}
	stats.MinLatency, stats.MeanLatency, stats.MaxLatency = c.latency.summary()
	for _, n := range s.Requests() {
		stats.Received += n
	}
	s.watches.mu.Lock()
	stats.Watches = s.watches.count
	s.watches.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	stats.Connections, stats.Sessions = len(s.conns), len(s.bySession)
	for _, conn := range s.bySession {
		stats.Outstanding += conn.outstanding()
	}
	return stats
}

// Requests yields the name of each type of request and the number of such requests since the start.
func (s *Server) Requests() iter.Seq2[string, int64] {
	return func(yield func(string, int64) bool) {
		for i, name := range opcodeNames {
			if name != "" && !yield(name, s.stats.requests[i].Load()) {
				return
			}
		}
	}
}

func (c *conn) outstanding() int64 {
	answered := c.answered.Load() // This is read first, so that the difference is never negative.
	return c.received.Load() - answered
}
