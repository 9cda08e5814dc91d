package httpapi

import (
	"cmp"
	"sync"
	"time"

	"github.com/tidwall/btree"

	"holt/httpapi/queue"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// lockTable is the member-local state of all locks.
type lockTable struct {
	queues lockQueueCache

	mu       sync.Mutex // guards watchers and lockWatcher.requests
	watchers map[znode.Path]*lockWatcher
}

// lockWatcher follows one lock for all requests that wait for it on this member. They share one subscription, so each
// change is processed once, and a change wakes only the requests that it affects.
type lockWatcher struct {
	api      *API
	lock     znode.Path
	sub      *service.Feed
	done     chan struct{} // closed when the last request has left
	requests int           // the requests that have joined and not yet left

	mu      sync.Mutex                 // guards the fields below
	waiters *btree.BTreeG[*lockWaiter] // the requests that have not been woken, in queue order
	joined  uint64                     // the number of requests that have ever joined
	err     error                      // why the watcher has stopped, or nil
}

// lockWaiter is one waiting request.
type lockWaiter struct {
	entry queue.Place
	czxid znode.Zxid    // of the entry; its name can be reused after the lock's znode is deleted
	id    uint64        // distinguishes several requests that wait for the same entry
	woken chan struct{} // closed when the entry holds the lock or is deleted, or when the watcher stops
}

func lessLockWaiter(a, b *lockWaiter) bool {
	return cmp.Or(queue.Compare(a.entry, b.entry), cmp.Compare(a.id, b.id)) < 0
}

// awaitLock waits up to the given time for the entry to hold the lock, and returns its status.
//
// The local state is enough to grant a lock, without asking the leader. That state was read after the request began and
// includes the request's own proposal. In it, the earlier entries are deleted while this entry exists, and so does its
// session.
func (req *request) awaitLock(lr *lockRequest, wait time.Duration) (lockStatus, error) {
	status, err := req.lockStatus(lr)
	if err != nil || status.held || wait == 0 {
		return status, err
	}
	watcher, waiter, err := req.api.locks.join(req.api, lr)
	if err != nil {
		return status, err
	}
	defer req.api.locks.leave(watcher, waiter)
	// The watcher may have processed the decisive change just before this request joined.
	if status, err = req.lockStatus(lr); err != nil || status.held {
		return status, err
	}
	if err := req.sleepUntilWoken(lr, waiter, wait); err != nil {
		return status, err
	}
	if status, err = req.lockStatus(lr); err != nil || status.held {
		return status, err
	}
	watcher.mu.Lock()
	defer watcher.mu.Unlock()
	return status, watcher.err
}

// lockStatus returns the status of the entry in this member's current state, or an error if the entry has been deleted.
func (req *request) lockStatus(lr *lockRequest) (status lockStatus, err error) {
	s, q, err := req.api.currentLockQueue(&req.caller, lr.lock)
	if err != nil {
		return status, err
	}
	if err := s.RequirePolicy(lr.entryPath(), acl.Create); err != nil { // The policy may have changed during the wait.
		return status, err
	}
	if !existsWithCzxid(s, lr.entryPath(), lr.czxid) {
		if err := s.RequireNotEnded(); err != nil {
			return status, err
		}
		return status, newProblem(wire.NoNode, "the session's entry in the lock queue has been released or deleted").atPath(lr.entryPath(), s.Zxid)
	}
	status.position, status.held = q.Ahead(lr.entry)
	return status, nil
}

// existsWithCzxid reports whether the znode exists and was created at the given zxid.
func existsWithCzxid(s service.View, p znode.Path, czxid znode.Zxid) bool {
	n := s.Unchecked().Tree.Get(p)
	return n != nil && n.Czxid() == czxid
}

// sleepUntilWoken blocks until the waiter is woken, the wait has elapsed or the client has disconnected.
func (req *request) sleepUntilWoken(lr *lockRequest, w *lockWaiter, wait time.Duration) error {
	started, err := req.beginWait(wait)
	if err != nil {
		return err
	}
	defer req.endWait(started)
	a := req.api
	finishTracking := a.service.TrackLease(&req.caller, lr.leaseUntil)
	defer func() { lr.leaseUntil = finishTracking() }()
	revoked, stopWatching := req.watchLogin()
	defer stopWatching()
	timeout := time.NewTimer(wait)
	defer timeout.Stop()
	select {
	case <-w.woken:
		a.meter.Woken()
	case <-timeout.C:
	case <-req.r.Context().Done(): // the entry stays in the queue
	case err := <-revoked:
		return err
	case <-a.service.Sick():
		return command.ErrSick
	case <-a.ending:
		return command.ErrShuttingDown
	}
	return req.checkLogin()
}

// join registers a request with the watcher of its lock, and starts the watcher if necessary.
func (ls *lockTable) join(a *API, lr *lockRequest) (*lockWatcher, *lockWaiter, error) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	lw := ls.watchers[lr.lock]
	if lw == nil {
		sub, err := a.service.Observe(service.Filter{Paths: []znode.Path{lr.lock}, Recursive: true, Data: true}, a.ownZxid())
		if err != nil {
			return nil, nil, err
		}
		if ls.watchers == nil {
			ls.watchers = map[znode.Path]*lockWatcher{}
		}
		lw = &lockWatcher{api: a, lock: lr.lock, sub: sub, done: make(chan struct{})}
		lw.waiters = btree.NewBTreeGOptions(lessLockWaiter, btree.Options{NoLocks: true})
		ls.watchers[lr.lock] = lw
		go lw.run()
	}
	lw.mu.Lock()
	defer lw.mu.Unlock()
	lw.requests++
	lw.joined++
	w := &lockWaiter{entry: lr.entry, czxid: lr.czxid, id: lw.joined, woken: make(chan struct{})}
	lw.waiters.Set(w)
	if lw.err != nil {
		lw.wake(w)
	}
	return lw, w, nil
}

// leave unregisters a request. The last request to leave stops the watcher.
func (ls *lockTable) leave(lw *lockWatcher, w *lockWaiter) {
	lw.mu.Lock()
	lw.waiters.Delete(w)
	lw.mu.Unlock()
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if lw.requests--; lw.requests == 0 {
		delete(ls.watchers, lw.lock)
		close(lw.done)
		lw.sub.Close()
	}
}

// run processes the lock's events until the last request has left or the subscription ends.
func (lw *lockWatcher) run() {
	var batch [16]*service.Message
	for {
		select {
		case <-lw.sub.Ready():
		case <-lw.done:
			return
		case <-lw.sub.Done():
			lw.stop(command.ErrShuttingDown)
			return
		}
		n, _, lost := lw.sub.Take(batch[:])
		if err := lw.wakeAffected(batch[:n], lost); err != nil {
			lw.stop(err)
			return
		}
	}
}

// wakeAffected wakes the waiters whose entries were deleted or now hold the lock. If lost is set, some events are
// unknown, and every waiter is checked.
func (lw *lockWatcher) wakeAffected(batch []*service.Message, lost bool) error {
	lw.mu.Lock()
	defer lw.mu.Unlock()
	// Reading the state under the mutex ensures that it is not older than the entry of any waiter.
	s, q, err := lw.api.currentLockQueue(nil, lw.lock)
	if err != nil {
		return err
	}
	var suspects []*lockWaiter
	if lost {
		suspects = lw.waiters.Items()
	}
	for _, m := range batch {
		for i := range m.Events {
			if e := &m.Events[i]; e.Type == znode.NodeDeleted && e.Path.Parent() == lw.lock {
				suspects = lw.appendWaitersOf(suspects, e.Path.Name())
			}
		}
	}
	for _, w := range suspects {
		if !existsWithCzxid(s, lw.lock.Child(w.entry.Name), w.czxid) {
			lw.wake(w)
		}
	}
	// The holders are a prefix of the queue, so the first waiter that does not hold the lock ends the search.
	for w, ok := lw.waiters.Min(); ok; w, ok = lw.waiters.Min() {
		if _, held := q.Ahead(w.entry); !held {
			break
		}
		lw.wake(w)
	}
	return nil
}

// appendWaitersOf appends the requests that wait for the entry with the given name. The caller holds lw.mu.
func (lw *lockWatcher) appendWaitersOf(waiters []*lockWaiter, name string) []*lockWaiter {
	if entry, ok := queue.Parse(name); ok {
		lw.waiters.Ascend(&lockWaiter{entry: entry}, func(w *lockWaiter) bool {
			if w.entry.Name != name {
				return false
			}
			waiters = append(waiters, w)
			return true
		})
	}
	return waiters
}

// wake wakes a waiter, unless it has been woken already. The caller holds lw.mu.
func (lw *lockWatcher) wake(w *lockWaiter) {
	if _, waiting := lw.waiters.Delete(w); waiting {
		close(w.woken)
	}
}

// stop wakes all waiters, because the lock can no longer be followed.
func (lw *lockWatcher) stop(err error) {
	lw.mu.Lock()
	defer lw.mu.Unlock()
	lw.err = err
	for _, w := range lw.waiters.Items() {
		lw.wake(w)
	}
}
