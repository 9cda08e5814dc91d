package sessions

import (
	"context"
	"errors"
	"sync"
	"time"

	"holt/raftfsm/command"
)

const (
	// MaxWaiting is the maximum number of sessions for which callers on one member can wait. Renewals and lookups are
	// counted separately.
	MaxWaiting = 100_000
	// MaxTouches is the maximum number of queued background renewals.
	MaxTouches = 10_000
	// batchGap is the minimum time between the starts of two requests. The first request after an idle period is sent
	// immediately.
	batchGap = 25 * time.Millisecond
	// minBusyBatch is the size of a request after which the next one may wait for longer than batchGap. After a smaller
	// one, waiting would gather too few sessions to be worthwhile.
	minBusyBatch = 4
)

// batcher combines the calls of many goroutines into requests to the leader. One request is in flight at a time. A
// session is retried until the leader has replied or no caller waits for it.
type batcher[K comparable] struct {
	// send sends one request to the leader. It returns a reply for each key, or no replies if waitedFor is false.
	send func(ctx context.Context, keys []K, waitedFor bool) ([]leaseReply, error)
	wake chan struct{} // buffered, with capacity 1; signaled when the next request is due earlier than before

	mu        sync.Mutex // guards the fields below, and each caller until it is done
	pending   map[K]*pendingSession
	queue     []K // the keys of pending, in order of arrival
	waiting   int // result slots in pending and in the request in flight
	abandoned int // how many of those slots belong to callers that have given up
	touches   int // pending sessions that were queued by a touch
	closed    bool

	last time.Time     // when the last request started
	busy bool          // whether that request had at least minBusyBatch sessions
	gap  time.Duration // the time from last to the next request; meaningless while the queue is empty
}

// pendingSession is a session that is queued for a request to the leader.
type pendingSession struct {
	slots         []resultSlot // the callers that wait for the reply
	touch         bool         // the session is sent even if no caller waits
	queuedByTouch bool         // the session counts toward MaxTouches
}

// resultSlot identifies where a reply is stored.
type resultSlot struct {
	caller *caller
	index  int // the index in caller.leases
}

// caller is one call that waits for the leases of its sessions.
type caller struct {
	leases  []command.Lease
	sentAt  []time.Time   // for each lease, when the request that returned it was sent; ExpiresIn counts from then
	missing int           // the number of replies that are still missing
	done    chan struct{} // closed when ended is set
	ended   bool
	gaveUp  bool // the caller's context has ended
	err     error

	acceptsUndecided bool // the caller does not wait for a session that the leader asks to retry
}

func newBatcher[K comparable](send func(context.Context, []K, bool) ([]leaseReply, error)) *batcher[K] {
	return &batcher[K]{send: send, wake: make(chan struct{}, 1), pending: make(map[K]*pendingSession)}
}

// get queues the sessions and waits for their leases.
func (b *batcher[K]) get(ctx context.Context, keys []K) ([]command.Lease, error) {
	return b.getWithin(ctx, keys, batchGap, nil)
}

// getWithin is like get, for a caller that accepts the given time between two requests. It also gives up when timeUp
// is closed.
func (b *batcher[K]) getWithin(ctx context.Context, keys []K, gap time.Duration, timeUp <-chan struct{}) ([]command.Lease, error) {
	return b.wait(ctx, &caller{}, keys, gap, timeUp)
}

// wait implements getWithin for the new caller c.
func (b *batcher[K]) wait(ctx context.Context, c *caller, keys []K, gap time.Duration, timeUp <-chan struct{}) ([]command.Lease, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	c.leases, c.sentAt = make([]command.Lease, len(keys)), make([]time.Time, len(keys))
	c.missing, c.done = len(keys), make(chan struct{})
	if err := b.add(c, keys, gap); err != nil {
		return nil, err
	}
	select {
	case <-c.done:
		return c.result()
	case <-ctx.Done():
	case <-timeUp:
	}
	return b.giveUp(c)
}

// result returns the leases with ExpiresIn counted from now. It subtracts the time that has passed since each lease was
// requested: the time in transit, and the time spent waiting for the caller's other sessions.
func (c *caller) result() ([]command.Lease, error) {
	if c.err != nil {
		return nil, c.err
	}
	now := time.Now()
	for i := range c.leases {
		l := &c.leases[i]
		l.ExpiresIn = max(0, (time.Duration(l.ExpiresIn)*time.Millisecond - now.Sub(c.sentAt[i])).Milliseconds())
	}
	return c.leases, nil
}

// schedule makes the next request start no later than gap after the last one. It must be called before a session is
// queued.
func (b *batcher[K]) schedule(gap time.Duration) {
	if gap < batchGap || !b.busy {
		gap = batchGap
	}
	if len(b.queue) > 0 && b.gap <= gap {
		return
	}
	b.gap = gap
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// add appends a caller's sessions to the queue.
func (b *batcher[K]) add(c *caller, keys []K, gap time.Duration) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return command.ErrShuttingDown
	}
	if b.waiting+len(keys) > MaxWaiting {
		if b.abandoned > MaxWaiting/4 {
			b.sweep()
		}
		if b.waiting+len(keys) > MaxWaiting {
			return command.ErrThrottled
		}
	}
	b.waiting += len(keys)
	b.schedule(gap)
	for i, k := range keys {
		w := b.pendingFor(k)
		w.slots = append(w.slots, resultSlot{c, i})
	}
	return nil
}

// pendingFor returns the pending entry of a session, and queues a new one if there is none.
func (b *batcher[K]) pendingFor(k K) *pendingSession {
	w := b.pending[k]
	if w == nil {
		w = &pendingSession{}
		b.pending[k] = w
		b.queue = append(b.queue, k)
	}
	return w
}

// touch queues a session for which no caller waits.
func (b *batcher[K]) touch(k K) {
	b.mu.Lock()
	defer b.mu.Unlock()
	w := b.pending[k]
	if b.closed || w == nil && b.touches >= MaxTouches {
		return
	}
	b.schedule(batchGap)
	if w == nil {
		w = b.pendingFor(k)
		w.queuedByTouch = true
		b.touches++
	}
	w.touch = true
}

// giveUp ends the wait of a caller. Its result slots are removed later, by dropAbandoned.
func (b *batcher[K]) giveUp(c *caller) ([]command.Lease, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.ended {
		return c.result()
	}
	c.gaveUp = true
	b.abandoned += c.missing
	return nil, command.ErrNoLeader
}

// run sends requests until ctx is done.
func (b *batcher[K]) run(ctx context.Context) {
	timer := time.NewTimer(batchGap)
	defer timer.Stop()
	for ctx.Err() == nil {
		switch wait, queued := b.untilNextRequest(); {
		case !queued:
			timer.Stop()
		case wait > 0:
			timer.Reset(wait)
		default:
			b.sendBatch(ctx)
			continue
		}
		select {
		case <-b.wake:
		case <-timer.C:
		case <-ctx.Done():
		}
	}
}

// untilNextRequest returns the time until the next request is due, if any session is queued.
func (b *batcher[K]) untilNextRequest() (wait time.Duration, queued bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.gap - time.Since(b.last), len(b.queue) > 0
}

// sendBatch sends one request and distributes its replies.
func (b *batcher[K]) sendBatch(ctx context.Context) {
	keys, batch, waitedFor := b.takeBatch()
	if len(keys) == 0 {
		return
	}
	sentAt := time.Now()
	replies, err := b.send(ctx, keys, waitedFor)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case errors.Is(err, command.ErrShuttingDown), errors.Is(err, command.ErrSick):
		for _, w := range batch {
			b.fail(w, err)
		}
	case err == nil && waitedFor:
		for i, w := range batch {
			b.deliver(keys[i], w, &replies[i], sentAt)
		}
	default: // touches have no result slots, so they are not retried
		for i, w := range batch {
			b.requeue(keys[i], w)
		}
	}
}

// takeBatch removes the sessions of the next request from the queue, and reports whether a caller waits for any of
// them.
func (b *batcher[K]) takeBatch() (keys []K, batch []*pendingSession, waitedFor bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := 0
	for ; n < len(b.queue) && len(keys) < MaxBatch; n++ {
		k := b.queue[n]
		w := b.pending[k]
		delete(b.pending, k)
		if w.queuedByTouch {
			b.touches--
		}
		b.dropAbandoned(w)
		if len(w.slots) == 0 && !w.touch {
			continue
		}
		keys, batch = append(keys, k), append(batch, w)
		waitedFor = waitedFor || len(w.slots) > 0
	}
	if b.queue = b.queue[n:]; len(b.queue) == 0 {
		b.queue = nil
	}
	b.last, b.busy, b.gap = time.Now(), len(keys) >= minBusyBatch, batchGap
	return keys, batch, waitedFor
}

// dropAbandoned removes the result slots of callers that have given up.
func (b *batcher[K]) dropAbandoned(w *pendingSession) {
	kept := w.slots[:0]
	for _, p := range w.slots {
		if p.caller.gaveUp {
			b.abandoned--
			b.waiting--
		} else {
			kept = append(kept, p)
		}
	}
	clear(w.slots[len(kept):])
	w.slots = kept
}

// sweep removes all abandoned result slots, and the sessions that are no longer needed as a result.
func (b *batcher[K]) sweep() {
	kept := b.queue[:0]
	for _, k := range b.queue {
		w := b.pending[k]
		b.dropAbandoned(w)
		if len(w.slots) > 0 || w.touch {
			kept = append(kept, k)
		} else {
			delete(b.pending, k)
		}
	}
	b.queue = kept
}

// deliver passes a reply to the callers that wait for it. If the leader asked for a retry, it requeues the session for
// those that need a decision.
func (b *batcher[K]) deliver(k K, w *pendingSession, got *leaseReply, sentAt time.Time) {
	lease := got.lease
	lease.Undecided = got.status == statusRetry
	b.dropAbandoned(w)
	retries := w.slots[:0]
	for _, p := range w.slots {
		c := p.caller
		if lease.Undecided && !c.acceptsUndecided {
			retries = append(retries, p)
			continue
		}
		b.waiting--
		if c.ended {
			continue
		}
		c.leases[p.index], c.sentAt[p.index] = lease, sentAt
		if c.missing--; c.missing == 0 {
			c.end(nil)
		}
	}
	w.slots = retries
	b.requeue(k, w)
}

// requeue queues a session again if a caller still waits for it.
func (b *batcher[K]) requeue(k K, w *pendingSession) {
	b.dropAbandoned(w)
	if len(w.slots) == 0 {
		return
	}
	if b.closed {
		b.fail(w, command.ErrShuttingDown)
		return
	}
	b.schedule(batchGap)
	to := b.pendingFor(k)
	to.slots = append(to.slots, w.slots...)
}

// fail ends the wait of all callers of a session with an error.
func (b *batcher[K]) fail(w *pendingSession, err error) {
	for _, p := range w.slots {
		b.waiting--
		if p.caller.gaveUp {
			b.abandoned--
		}
		p.caller.end(err)
	}
}

func (c *caller) end(err error) {
	if !c.ended {
		c.ended, c.err = true, err
		close(c.done)
	}
}

// close fails all queued calls. The request in flight ends with the context of run.
func (b *batcher[K]) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	for _, w := range b.pending {
		b.fail(w, command.ErrShuttingDown)
	}
	clear(b.pending)
	b.queue = nil
}
