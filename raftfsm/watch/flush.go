package watch

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"holt/raftfsm/znode"
)

// Flushed waits until every stream of the session on this member has sent all notifications up to z or has been closed.
// It returns nil immediately if the session has no stream here. The error is either the context's error or ErrClosed.
func (h *Hub) Flushed(ctx context.Context, session znode.Owner, z znode.Zxid) error {
	if h.flushed(session, z) {
		return nil
	}
	w := h.flushes.enter(session, z)
	defer h.flushes.leave(w)
	// Check again after registering, so that no wakeup is missed.
	for !h.flushed(session, z) {
		select {
		case <-w.woken:
		case <-ctx.Done():
			return ctx.Err()
		case <-h.done:
			return ErrClosed
		}
	}
	return nil
}

func (h *Hub) flushed(session znode.Owner, z znode.Zxid) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	streams := h.index.session[session]
	if len(streams) == 0 {
		return true
	}
	if h.upTo() < z {
		return false
	}
	for _, s := range streams {
		if !s.flushed(z) {
			return false
		}
	}
	return true
}

// flushWaiters tracks the callers that are blocked in Flushed. Their number is bounded by the server's limit on
// concurrent requests.
type flushWaiters struct {
	n atomic.Int64 // number of waiters, readable without mu

	mu           sync.Mutex     // guards the fields below
	undispatched []*flushWaiter // waiters whose zxid has not been dispatched yet
	session      map[znode.Owner][]*flushWaiter
}

// flushWaiter is one blocked call of Flushed.
type flushWaiter struct {
	session znode.Owner
	z       znode.Zxid
	woken   chan struct{} // signaled when the waiter should check again
}

func (f *flushWaiters) enter(session znode.Owner, z znode.Zxid) *flushWaiter {
	w := &flushWaiter{session: session, z: z, woken: make(chan struct{}, 1)}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.session == nil {
		f.session = make(map[znode.Owner][]*flushWaiter)
	}
	f.n.Add(1)
	f.undispatched = append(f.undispatched, w)
	f.session[session] = append(f.session[session], w)
	return w
}

func (f *flushWaiters) leave(w *flushWaiter) {
	f.mu.Lock()
	defer f.mu.Unlock()
	is := func(other *flushWaiter) bool { return other == w }
	f.n.Add(-1)
	f.undispatched = slices.DeleteFunc(f.undispatched, is)
	if rest := slices.DeleteFunc(f.session[w.session], is); len(rest) > 0 {
		f.session[w.session] = rest
	} else {
		delete(f.session, w.session)
	}
}

// dispatched wakes the waiters whose zxid is at most z.
func (f *flushWaiters) dispatched(z znode.Zxid) {
	if f.n.Load() == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.undispatched = slices.DeleteFunc(f.undispatched, func(w *flushWaiter) bool {
		if w.z > z {
			return false
		}
		signal(w.woken)
		return true
	})
}

// wakeSession wakes the waiters of a session after one of its streams has made progress or closed.
func (f *flushWaiters) wakeSession(session znode.Owner) {
	if session == 0 || f.n.Load() == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.session[session] {
		signal(w.woken)
	}
}
