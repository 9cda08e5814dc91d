package raftfsm

import (
	"sync"
	"time"
)

const (
	// slowEntry is the commit latency from which the next entry lingers for more commands. At lower latencies, waiting
	// costs more than it saves.
	slowEntry = 2 * time.Millisecond
	// maxLinger limits how long an entry lingers.
	maxLinger = 10 * time.Millisecond
)

// lingerPolicy decides how long the next entry lingers for more commands.
//
// Clients often write again as soon as they get a response. Without lingering, the first client would get an entry to
// itself while all others waited for its sync, or two groups of clients would alternate. When commits are slow, it is
// better to wait for all active writers: those in the last entry and those that were queued when it was applied. The
// wait ends when most of them have arrived, or after half the latency of the last entry. A writer that does not return
// is not counted the next time.
type lingerPolicy struct {
	mu     sync.Mutex // guards the fields below
	waited int        // commands that were queued when the last entry was applied
	enough int
	until  time.Time
	end    time.Time // when the last entry was completed
	burst  bool      // that entry was proposed within burstGap of its predecessor's end
}

// applied records the number of queued commands. It is called before the results of the last entry are delivered.
func (p *lingerPolicy) applied(waiting int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waited = waiting
}

// ended records the completion of an entry that was proposed at begun with the given number of commands.
func (p *lingerPolicy) ended(begun time.Time, commands int) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	all, took := commands+p.waited, now.Sub(begun)
	p.enough, p.until = all-all/8, now
	p.burst, p.end = begun.Sub(p.end) < burstGap, now
	if took >= slowEntry {
		p.until = now.Add(min(took/2, maxLinger))
	}
}

// inBurst reports whether entries follow each other so closely that another one is expected at once.
func (p *lingerPolicy) inBurst() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.burst
}

// linger returns how much longer the next entry should wait, given the number of queued commands.
func (p *lingerPolicy) linger(waiting int) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if waiting >= p.enough {
		return 0
	}
	return max(0, time.Until(p.until))
}

// waiting returns the number of commands that are waiting to be proposed.
func (o *outbox) waiting() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.queue) + int(o.bundled.Load())
}
