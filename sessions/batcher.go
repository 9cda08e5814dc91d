package sessions

import (
	"context"
	"errors"
	"sync"
	"time"

	"holt/raftfsm/command"
)

const (
	// MaxWaiting bounds the sessions whose answers are waited for on one member, of each kind of question.
	MaxWaiting = 100_000
	// MaxTouches bounds the sessions that wait to be touched and that nobody waits for.
	MaxTouches = 10_000
	// batchGap is from the start of one question to that of the next. The first after a rest goes at once.
	batchGap = 25 * time.Millisecond
)

// batcher asks the leader about many sessions at a time, for many callers. One question is under way at a time, and a session is
// asked about again until it is answered or nobody waits for it any more.
type batcher[K comparable] struct {
	// ask asks the leader once. It returns an answer for each key, or none if nobody waits for any.
	ask  func(ctx context.Context, keys []K, waitedFor bool) ([]answer, error)
	wake chan struct{} // has room for one
	last time.Time     // when the last question began; used by the loop alone

	mu      sync.Mutex // guards what follows, and all callers until they are done
	wants   map[K]*want
	queue   []K // keys of wants, in the order in which they came
	waiting int // places in wants and in the question under way
	given   int // of these, places of callers that have given up
	touches int // wants that began as touches
	closed  bool
}

// want is a session that the leader is to be asked about.
type want struct {
	places []place // who waits for the answer
	touch  bool    // it is asked about even if nobody waits
	began  bool    // as a touch
}

// place is where the answer belongs.
type place struct {
	caller *caller
	at     int // in caller.leases
}

// caller waits for the answers about its sessions.
type caller struct {
	leases []command.Lease
	asked  []time.Time   // for each lease, when the request that returned it was sent; ExpiresIn counts from then
	left   int           // answers that are missing
	done   chan struct{} // closed when ended is set
	ended  bool
	given  bool // up
	err    error
}

func newBatcher[K comparable](ask func(context.Context, []K, bool) ([]answer, error)) *batcher[K] {
	return &batcher[K]{ask: ask, wake: make(chan struct{}, 1), wants: make(map[K]*want)}
}

// get waits for the answers.
func (b *batcher[K]) get(ctx context.Context, keys []K) ([]command.Lease, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	c := &caller{leases: make([]command.Lease, len(keys)), asked: make([]time.Time, len(keys)), left: len(keys), done: make(chan struct{})}
	if err := b.add(c, keys); err != nil {
		return nil, err
	}
	b.poke()
	select {
	case <-c.done:
		return c.result()
	case <-ctx.Done():
		return b.giveUp(c)
	}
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
		l.ExpiresIn = max(0, (time.Duration(l.ExpiresIn)*time.Millisecond - now.Sub(c.asked[i])).Milliseconds())
	}
	return c.leases, nil
}

func (b *batcher[K]) poke() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// add appends a caller's sessions to the queue.
func (b *batcher[K]) add(c *caller, keys []K) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return command.ErrShuttingDown
	}
	if b.waiting+len(keys) > MaxWaiting {
		if b.given > MaxWaiting/4 {
			b.sweep()
		}
		if b.waiting+len(keys) > MaxWaiting {
			return command.ErrThrottled
		}
	}
	b.waiting += len(keys)
	for i, k := range keys {
		w := b.want(k)
		w.places = append(w.places, place{c, i})
	}
	return nil
}

// want returns the want of a session. If there is none, it makes one and queues it.
func (b *batcher[K]) want(k K) *want {
	w := b.wants[k]
	if w == nil {
		w = &want{}
		b.wants[k] = w
		b.queue = append(b.queue, k)
	}
	return w
}

// touch adds a session that nobody waits for.
func (b *batcher[K]) touch(k K) {
	b.mu.Lock()
	w := b.wants[k]
	switch {
	case b.closed || w == nil && b.touches >= MaxTouches:
		b.mu.Unlock()
		return
	case w == nil:
		w = b.want(k)
		w.began = true
		b.touches++
	}
	w.touch = true
	b.mu.Unlock()
	b.poke()
}

// giveUp ends the wait of a caller. Its places are removed later, see drop.
func (b *batcher[K]) giveUp(c *caller) ([]command.Lease, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.ended {
		return c.result()
	}
	c.given = true
	b.given += c.left
	return nil, command.ErrNoLeader
}

// run asks until ctx ends.
func (b *batcher[K]) run(ctx context.Context) {
	for {
		select {
		case <-b.wake:
		case <-ctx.Done():
			return
		}
		for b.some() {
			if !rest(ctx, batchGap-time.Since(b.last)) {
				return
			}
			b.last = time.Now()
			b.once(ctx)
		}
	}
}

// rest waits for that time, and says whether ctx has not ended.
func rest(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

func (b *batcher[K]) some() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.queue) > 0
}

// once asks one question.
func (b *batcher[K]) once(ctx context.Context) {
	keys, wants, waitedFor := b.take()
	if len(keys) == 0 {
		return
	}
	asked := time.Now()
	answers, err := b.ask(ctx, keys, waitedFor)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case errors.Is(err, command.ErrShuttingDown):
		for _, w := range wants {
			b.end(w, err)
		}
	case err == nil && waitedFor:
		for i, w := range wants {
			b.answer(keys[i], w, &answers[i], asked)
		}
	default: // for touches this does nothing: they are not repeated
		for i, w := range wants {
			b.again(keys[i], w)
		}
	}
}

// take removes the sessions of the next question from the queue, and says whether anybody waits for one of them.
func (b *batcher[K]) take() (keys []K, wants []*want, waitedFor bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := 0
	for ; n < len(b.queue) && len(keys) < MaxBatch; n++ {
		k := b.queue[n]
		w := b.wants[k]
		delete(b.wants, k)
		if w.began {
			b.touches--
		}
		b.drop(w)
		if len(w.places) == 0 && !w.touch {
			continue
		}
		keys, wants = append(keys, k), append(wants, w)
		waitedFor = waitedFor || len(w.places) > 0
	}
	if b.queue = b.queue[n:]; len(b.queue) == 0 {
		b.queue = nil
	}
	return keys, wants, waitedFor
}

// drop removes the places of callers that have given up.
func (b *batcher[K]) drop(w *want) {
	kept := w.places[:0]
	for _, p := range w.places {
		if p.caller.given {
			b.given--
			b.waiting--
		} else {
			kept = append(kept, p)
		}
	}
	clear(w.places[len(kept):])
	w.places = kept
}

// sweep removes all places of callers that have given up, and the sessions that nobody else wants.
func (b *batcher[K]) sweep() {
	kept := b.queue[:0]
	for _, k := range b.queue {
		w := b.wants[k]
		if b.drop(w); len(w.places) > 0 || w.touch {
			kept = append(kept, k)
		} else {
			delete(b.wants, k)
		}
	}
	b.queue = kept
}

// answer gives the answer to all who wait for it, or asks again if the leader wants that.
func (b *batcher[K]) answer(k K, w *want, got *answer, asked time.Time) {
	if got.status == askAgain {
		b.again(k, w)
		return
	}
	b.drop(w)
	for _, p := range w.places {
		b.waiting--
		c := p.caller
		if c.ended {
			continue
		}
		c.leases[p.at], c.asked[p.at] = got.lease, asked
		if c.left--; c.left == 0 {
			c.end(nil)
		}
	}
}

// again queues a session again if somebody waits for it.
func (b *batcher[K]) again(k K, w *want) {
	b.drop(w)
	if len(w.places) == 0 {
		return
	}
	if b.closed {
		b.end(w, command.ErrShuttingDown)
		return
	}
	to := b.want(k)
	to.places = append(to.places, w.places...)
}

// end ends the wait for a session with an error.
func (b *batcher[K]) end(w *want, err error) {
	for _, p := range w.places {
		b.waiting--
		if p.caller.given {
			b.given--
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

// close ends all waits. The question under way ends with the context of run.
func (b *batcher[K]) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	for _, w := range b.wants {
		b.end(w, command.ErrShuttingDown)
	}
	clear(b.wants)
	b.queue = nil
}
