package login

import (
	"context"
	"crypto/sha256"
)

// comparison identifies the work of comparing one user's password with one stored hash.
type comparison struct {
	key  [sha256.Size]byte // see cacheKey
	hash string
}

// flight is a comparison that is waiting for a slot or running. Equal logins share it, so the clients of one account
// take one place in the queue, however many reconnect at once.
type flight struct {
	from    *source       // the login whose rate limits apply and are charged, or nil if none do
	done    chan struct{} // closed once verdict is set
	verdict verdict
}

// compare returns the verdict of the flight for c, which it starts if there is none. shared reports whether another
// login started it.
//
// A flight outlives the logins that wait for it. A client that gives up and reconnects therefore keeps its place in the
// queue, and later finds the result in the cache. At most MaxPasswordChecks flights exist, and each takes one hash.
func (p *passwordChecker) compare(ctx context.Context, c comparison, from *source, matches func() bool) (v verdict, shared bool) {
	p.mu.Lock()
	f, shared := p.flights[c]
	if !shared {
		if !p.enterQueue() {
			p.mu.Unlock()
			return overloaded, false
		}
		f = &flight{from: from, done: make(chan struct{})}
		p.flights[c] = f
		go p.run(f, c, matches)
	}
	p.mu.Unlock()
	select {
	case <-f.done:
		return f.verdict, shared
	case <-ctx.Done():
		return overloaded, shared
	}
}

// run waits for a slot and decides a flight. It keeps the slot until a failure has been counted, so that the next flight
// of the same address sees it.
func (p *passwordChecker) run(f *flight, c comparison, matches func() bool) {
	p.slots <- struct{}{}
	f.verdict = p.decide(f.from, c, matches)
	p.mu.Lock()
	delete(p.flights, c)
	p.mu.Unlock()
	p.releaseSlot()
	close(f.done)
}

func (p *passwordChecker) decide(from *source, c comparison, matches func() bool) verdict {
	if from != nil && !p.allowAttempt(*from) { // The flights ahead of this one may have used up the allowed failures.
		return rateLimited
	}
	if v, ok := p.cachedVerdict(c); ok {
		return v
	}
	v, results := rejected, p.wrong
	if matches() {
		v, results = accepted, p.verified
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	results.put(c.key, c.hash)
	if v == rejected && from != nil {
		p.countFailure(*from)
	}
	return v
}

// enterQueue reserves a place among the checks that hold a slot or wait for one, and reports whether there was one.
func (p *passwordChecker) enterQueue() bool {
	if p.waiting.Add(1) > MaxPasswordChecks {
		p.waiting.Add(-1)
		return false
	}
	return true
}

// acquireSlot waits for permission to compute a slow hash. ok is false if too many are waiting or ctx ends first.
func (p *passwordChecker) acquireSlot(ctx context.Context) (release func(), ok bool) {
	if !p.enterQueue() {
		return nil, false
	}
	select {
	case p.slots <- struct{}{}:
		return p.releaseSlot, true
	case <-ctx.Done():
		p.waiting.Add(-1)
		return nil, false
	}
}

func (p *passwordChecker) releaseSlot() {
	<-p.slots
	p.waiting.Add(-1)
}
