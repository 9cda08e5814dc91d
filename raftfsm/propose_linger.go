package raftfsm

import (
	"sync"
	"time"
)

const (
	// slowEntry is the commit latency from which a timer is precise enough to end a wait in time. After a quicker entry, a
	// wait is worthwhile only if the commands arrive soon.
	slowEntry = 2 * time.Millisecond
	// maxLinger limits how long an entry lingers.
	maxLinger = 10 * time.Millisecond
	// maxLingerSkips limits how many waits are left out after one that was in vain. The numbers are even, so that the next
	// attempt meets the other entry of two that alternate.
	maxLingerSkips = 64
)

// lingerPolicy decides how long the next entry lingers for more commands.
//
// Clients often write again as soon as they get a response, or as soon as they learn of another client's write, as the next
// holder of a lock does. Without lingering, the first client would get an entry to itself while all others waited for its sync,
// or two groups of clients would alternate. It is better to wait for all active writers: those in one of the last two entries
// and those that were queued when it was applied. The wait ends when most of them have arrived, or after about half the
// latency of the last entry, beyond which it would cost the early commands more than it saves the late ones.
//
// Other clients write at unrelated times. Each wait that is in vain therefore doubles the number of waits that are left out.
type lingerPolicy struct {
	mu      sync.Mutex // guards the fields below
	waited  int        // commands that were queued when the last entry was applied
	writers int        // those commands, and the ones in that entry
	enough  int
	until   time.Time
	took    time.Duration // the latency of the last entry
	end     time.Time     // when it was completed
	burst   bool          // the latest entry was proposed within burstGap of its predecessor's end

	since   time.Time // when the current wait began, or zero
	initial int       // the commands that were queued then
	skips   int       // the waits that remain to be left out
	backoff int       // the waits that were left out after the latest one in vain
}

// applied records the number of queued commands. It is called before the results of the last entry are delivered.
func (p *lingerPolicy) applied(waiting int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waited = waiting
}

// begin records that an entry with the given number of commands is proposed now.
func (p *lingerPolicy) begin(now time.Time, commands int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.burst = now.Sub(p.end) < burstGap
	if p.since.IsZero() {
		return
	}
	inTime := p.took >= slowEntry || now.Sub(p.since) <= p.took/2
	if p.since = (time.Time{}); commands > p.initial && inTime {
		p.backoff = p.backoff / 4 * 2
		return
	}
	p.backoff = min(max(2*p.backoff, 2), maxLingerSkips)
	p.skips = p.backoff
}

// ended records the completion of an entry that was proposed at begun with the given number of commands.
func (p *lingerPolicy) ended(begun time.Time, commands int) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	active := max(commands+p.waited, p.writers)
	p.writers, p.enough = commands+p.waited, active-active/8
	p.took, p.end = now.Sub(begun), now
	p.until = now.Add(min(p.took, max(p.took/2, slowEntry/2), maxLinger))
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
	now := time.Now()
	if waiting >= p.enough || !now.Before(p.until) {
		return 0
	}
	if p.skips > 0 {
		p.skips, p.until = p.skips-1, now
		return 0
	}
	if p.since.IsZero() {
		p.since, p.initial = now, waiting
	}
	return p.until.Sub(now)
}

// waiting returns the number of commands that are waiting to be proposed.
func (o *outbox) waiting() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.queue) + int(o.bundled.Load())
}
