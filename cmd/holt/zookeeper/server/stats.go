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

	// A latency is the time from reading a group of requests until their last response has been sent.
	latencies    atomic.Int64
	totalLatency atomic.Int64
	maxLatency   atomic.Int64
	minLatency   atomic.Int64 // 0 until there is one
}

func (c *counters) observeLatency(d time.Duration) {
	c.latencies.Add(1)
	c.totalLatency.Add(int64(d))
	for old := c.maxLatency.Load(); int64(d) > old && !c.maxLatency.CompareAndSwap(old, int64(d)); {
		old = c.maxLatency.Load()
	}
	for old := c.minLatency.Load(); (old == 0 || int64(d) < old) && !c.minLatency.CompareAndSwap(old, int64(d)); {
		old = c.minLatency.Load()
	}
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
	stats := Stats{
		Sent: c.sent.Load(), Events: c.events.Load(), MinLatency: time.Duration(c.minLatency.Load()), MaxLatency: time.Duration(c.maxLatency.Load()),
		MeanLatency: time.Duration(c.totalLatency.Load() / max(1, c.latencies.Load())),
	}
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
