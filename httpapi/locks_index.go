package httpapi

import (
	"strings"
	"sync"

	"holt/httpapi/queue"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

const (
	// maxUncachedLockChildren is the largest number of children for which a lock's queue is simply rebuilt on every use.
	maxUncachedLockChildren = 16
	// maxCachedLockQueues bounds the cached queues of one member. When the cache is full, an arbitrary queue is evicted.
	maxCachedLockQueues = 4096
)

// lockQueueCache keeps the queues of large locks, so that a request does not have to read all children of a lock. The
// tree sorts children by name, which is not the queue order.
//
// A cached queue is brought up to date from the state's history when it is used. The cache needs no goroutine or
// subscription, and nothing in it is replicated.
type lockQueueCache struct {
	mu     sync.Mutex // guards byLock
	byLock map[znode.Path]*cachedLockQueue
}

// cachedLockQueue is the most recent known queue of one lock.
type cachedLockQueue struct {
	turn sync.Mutex // held by currentLockQueue; acquired before mu

	mu       sync.Mutex   // guards the fields below
	queue    *queue.Queue // never modified once stored; nil before the first use
	pzxid    znode.Zxid   // the last change to the lock's children that queue includes
	restored znode.Zxid   // History.Restored of the state that queue was read from
}

// currentLockQueue returns this member's current state and the queue of a lock in that state.
func (a *API) currentLockQueue(c *service.Caller, lock znode.Path) (service.View, *queue.Queue, error) {
	s, err := a.service.Current(c)
	if err != nil {
		return s, nil, err
	}
	if isLargeLock(s.Unchecked().Tree.Get(lock)) {
		// Requests take turns and read the state when it is their turn, so that the cached queue only moves forward. In a
		// burst, each would otherwise have to undo the entries that were added while it waited for the cache.
		turn := &a.locks.queues.get(s.Unchecked(), lock).turn
		turn.Lock()
		defer turn.Unlock()
		if s, err = a.service.Current(c); err != nil {
			return s, nil, err
		}
	}
	return s, a.lockQueueAt(s.Unchecked(), lock), nil
}

// lockQueueAt returns the queue of a lock exactly as it is in state s. The caller must not modify the queue.
func (a *API) lockQueueAt(s *znode.State, lock znode.Path) *queue.Queue {
	n := s.Tree.Get(lock)
	if !isLargeLock(n) {
		a.locks.queues.forget(lock)
		return readLockQueue(s, lock)
	}
	pzxid, restored := n.Stat().Pzxid, s.History.Restored()
	c := a.locks.queues.get(s, lock)
	c.mu.Lock()
	defer c.mu.Unlock()
	var q *queue.Queue
	switch {
	case c.queue == nil || c.restored != restored:
	case c.pzxid == pzxid:
		return c.queue
	case c.pzxid < pzxid:
		q = patchLockQueue(c.queue, s, n, &s.History, c.pzxid, pzxid)
	default:
		// A concurrent request has already advanced the cache beyond s. Only a later state has the history to go back.
		if latest, err := a.service.Current(nil); err == nil && latest.Zxid >= c.pzxid {
			q = patchLockQueue(c.queue, s, n, &latest.Unchecked().History, pzxid, c.pzxid)
		}
	}
	if q == nil {
		q = readLockQueue(s, lock)
	}
	if pzxid > c.pzxid || restored != c.restored {
		c.queue, c.pzxid, c.restored = q, pzxid, restored
	}
	return q
}

func isLargeLock(n *znode.Znode) bool { return n != nil && n.NumChildren() > maxUncachedLockChildren }

// readLockQueue builds the queue of a lock from all of its children.
func readLockQueue(s *znode.State, lock znode.Path) *queue.Queue {
	q := queue.New()
	for child := range s.Tree.Children(lock, "") {
		addLockEntry(q, child)
	}
	return q
}

// addLockEntry adds a child of a lock to its queue. Only ephemeral children are queue entries: any other child would
// hold the lock forever.
func addLockEntry(q *queue.Queue, child *znode.Znode) {
	if owner := child.Owner(); owner != 0 {
		q.AddOwned(strings.Clone(child.Name()), uint64(owner)) // the copy keeps a cached queue from retaining the znode's data
	}
}

// patchLockQueue returns the queue of a lock in state s, given a queue that differs from it by the transactions after
// zxid from, up to and including zxid to. The history supplies only the names that changed; their state is read from s,
// so the patch works in either direction. It returns nil if the history is incomplete or a rebuild is cheaper.
func patchLockQueue(base *queue.Queue, s *znode.State, lock *znode.Znode, history *znode.History, from, to znode.Zxid) *queue.Queue {
	const recordsPerChild = 8 // skipping this many history records costs about as much as inserting one entry
	records, complete := history.After(from)
	if !complete || uint64(to-from) > recordsPerChild*uint64(lock.NumChildren()) {
		return nil
	}
	q := base.Clone()
	for record := range records {
		if record.Zxid > to {
			break
		}
		for i := range record.Events {
			e := &record.Events[i]
			if e.Type != znode.NodeCreated && e.Type != znode.NodeDeleted || e.Path.Parent() != lock.Path() {
				continue
			}
			q.Remove(e.Path.Name())
			if child := s.Tree.Get(e.Path); child != nil {
				addLockEntry(q, child)
			}
		}
	}
	return q
}

// get returns the cache entry of a lock, and creates it if necessary.
func (c *lockQueueCache) get(s *znode.State, lock znode.Path) *cachedLockQueue {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cached := c.byLock[lock]; cached != nil {
		return cached
	}
	if c.byLock == nil {
		c.byLock = map[znode.Path]*cachedLockQueue{}
	}
	// A lock can shrink or disappear without another request for it, so each insertion checks a few other locks. Map
	// iteration starts at a random position.
	const locksChecked = 4
	checked := 0
	for other := range c.byLock {
		if len(c.byLock) >= maxCachedLockQueues || !isLargeLock(s.Tree.Get(other)) {
			delete(c.byLock, other)
		}
		if checked++; checked == locksChecked {
			break
		}
	}
	cached := &cachedLockQueue{}
	c.byLock[lock] = cached
	return cached
}

func (c *lockQueueCache) forget(lock znode.Path) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.byLock, lock)
}
