package raftfsm

import (
	"container/heap"
	"context"
	"sync"
	"sync/atomic"

	"holt/raftfsm/znode"
)

// view is a published state and its position in the Raft log.
type view struct {
	state *znode.State
	index uint64 // the index of the last applied entry
	term  uint64 // the term of that entry

	fileBytes int64 // the size of the snapshot from which the view was read, if any
}

// progress holds the latest view and the waiters for later ones.
type progress struct {
	latest   atomic.Pointer[view]
	finished atomic.Uint64                // the Raft index up to which watchers and sessions have been notified
	saved    atomic.Pointer[SnapshotMark] // the latest snapshot, or nil
	space    snapshotSpace
	waited   atomic.Bool            // a caller had to wait; cleared by clientsWaiting
	stop     <-chan struct{}        // aborts all waits when closed
	sick     func() <-chan struct{} // returns another such channel; may be nil

	mu      sync.Mutex // guards the fields below
	byZxid  waiters
	byIndex waiters
}

// waiter waits for a zxid or a Raft index.
type waiter struct {
	at    uint64
	woken chan struct{}
	slot  int // the heap index, or -1 after removal
}

// publish makes v the latest view and wakes the waiters for its zxid.
func (p *progress) publish(v *view) {
	p.latest.Store(v)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byZxid.wake(uint64(v.state.Zxid))
}

// finish wakes the waiters for a Raft index. It is called after publish, once watchers and sessions have been notified.
func (p *progress) finish(index uint64) {
	p.finished.Store(index)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byIndex.wake(index)
}

// atZxid waits for a state whose zxid is at least z. It returns nil if ctx is done or the member stops or
// becomes sick first.
func (p *progress) atZxid(ctx context.Context, z znode.Zxid) *view {
	return p.wait(ctx, &p.byZxid, uint64(z), func() uint64 { return uint64(p.latest.Load().state.Zxid) })
}

// atIndex waits until the entry at index has been applied and watchers and sessions have been notified. It returns nil
// if ctx is done or the member stops or becomes sick first.
func (p *progress) atIndex(ctx context.Context, index uint64) *view {
	return p.wait(ctx, &p.byIndex, index, p.finished.Load)
}

// wait blocks in q until now returns a value of at least at.
func (p *progress) wait(ctx context.Context, q *waiters, at uint64, now func() uint64) *view {
	if now() >= at {
		return p.latest.Load()
	}
	p.waited.Store(true)
	w := &waiter{at: at, woken: make(chan struct{})}
	p.mu.Lock()
	// The value changes before the waker takes p.mu, so any update that this check misses will wake w.
	if now() >= at {
		p.mu.Unlock()
		return p.latest.Load()
	}
	heap.Push(q, w)
	p.mu.Unlock()
	var sick <-chan struct{}
	if p.sick != nil {
		sick = p.sick()
	}
	select {
	case <-w.woken:
		return p.latest.Load()
	case <-ctx.Done():
	case <-p.stop:
	case <-sick:
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if w.slot >= 0 {
		heap.Remove(q, w.slot)
	}
	return nil
}

// waiters is a min-heap ordered by waiter.at. The server's limit on concurrent requests bounds its length.
type waiters []*waiter

func (q *waiters) wake(at uint64) {
	for len(*q) > 0 && (*q)[0].at <= at {
		close(heap.Pop(q).(*waiter).woken)
	}
}

func (q waiters) Len() int           { return len(q) }
func (q waiters) Less(i, j int) bool { return q[i].at < q[j].at }
func (q waiters) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].slot, q[j].slot = i, j
}

// Push implements heap.Interface.
func (q *waiters) Push(x any) {
	w := x.(*waiter)
	w.slot = len(*q)
	*q = append(*q, w)
}

// Pop implements heap.Interface.
func (q *waiters) Pop() any {
	old := *q
	w := old[len(old)-1]
	old[len(old)-1] = nil
	*q = old[:len(old)-1]
	w.slot = -1
	return w
}
