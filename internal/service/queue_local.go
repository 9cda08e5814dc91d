package service

import (
	"container/list"
	"iter"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/tidwall/btree"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

const (
	// maxCachedQueues bounds the queues whose index is kept between requests. Beyond it, an arbitrary one is dropped.
	maxCachedQueues = 1024
	// eventBytesPerItem is how many bytes of events can be decoded in the time that it takes to scan a claimed item.
	eventBytesPerItem = 256
	// Each lost race lets a claim skip spreadPerConflict more ready items, up to maxSpread, so that members stop colliding.
	spreadPerConflict = 8
	maxSpread         = 256
	// offerTime is how long the waiters that an item has woken get to claim it. It then wakes offerGrowth times as many, up to
	// maxOffered.
	offerTime   = time.Second
	offerGrowth = 4
	maxOffered  = 1024
	// offersPerPause is the number of open offers for which a queue's events wait another millisecond. It bounds the CPU time
	// that is spent on items that no waiter wants.
	offersPerPause = 100
)

// queueTable holds the local state of the queues that this member serves. Nothing in it is replicated, and exclusion never
// depends on it.
type queueTable struct {
	mu     sync.Mutex // guards byPath and localQueue.users
	byPath map[znode.Path]*localQueue
}

// localQueue is the state that the requests for one queue share.
type localQueue struct {
	path     znode.Path
	users    int
	released chan struct{} // signals that a reservation has ended

	mu       sync.Mutex // guards the fields below
	index    readyIndex
	reserved map[string]bool       // the items for which a claim is in flight
	spread   int                   // how many ready items a claim may skip
	waiters  map[acl.Who]*waitList // no list is empty
	stop     chan struct{}         // ends the goroutine that wakes the waiters; nil if there are none
}

// open returns the state of a queue, which must be passed to close.
func (t *queueTable) open(path znode.Path) *localQueue {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byPath == nil {
		t.byPath = map[znode.Path]*localQueue{}
	}
	q := t.byPath[path]
	if q == nil {
		for _, other := range t.byPath {
			if len(t.byPath) >= maxCachedQueues && other.users == 0 {
				delete(t.byPath, other.path)
			}
			break
		}
		q = &localQueue{path: path, released: make(chan struct{}, 1), reserved: map[string]bool{}, waiters: map[acl.Who]*waitList{}}
		t.byPath[path] = q
	}
	q.users++
	return q
}

func (t *queueTable) close(q *localQueue) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q.users--
	if q.users == 0 && len(t.byPath) > maxCachedQueues {
		delete(t.byPath, q.path)
	}
}

// readyIndex remembers the ready items at the head of a queue, so that the claimed and delayed ones are scanned only once.
type readyIndex struct {
	zxid, restored znode.Zxid        // identify the state that the index describes
	scanned        string            // the name of the last item that has been scanned
	names          btree.Set[string] // of the ready items up to scanned
}

// advance applies the events up to v. It returns false if they are unknown, or if a new scan is cheaper.
func (x *readyIndex) advance(v View, queue znode.Path) bool {
	records, complete := v.state.Events.After(x.zxid)
	n := v.state.Tree.Get(queue)
	if !complete || n == nil || x.scanned == "" || x.restored != v.RestoredAt() || x.zxid > v.Zxid {
		return false
	}
	// Every queue decodes the events for itself, so a large transaction must not cost it more than its own items do.
	if v.state.Events.BytesAfter(x.zxid) > eventBytesPerItem*v.state.Tree.Rank(queue, x.scanned) {
		return false
	}
	prefix := queue.Child(itemPrefix).String()
	for record := range records {
		for i := range record.Events {
			path := record.Events[i].Path.String()
			if !strings.HasPrefix(path, prefix) {
				continue
			}
			// A change of a claim is also an event of its item.
			if name := path[len(prefix)-len(itemPrefix):]; name <= x.scanned && !strings.Contains(name, "/") {
				x.update(v, name, v.state.Tree.Get(record.Events[i].Path))
			}
		}
	}
	x.zxid = v.Zxid
	return true
}

// update records and reports whether an item, which is nil if it has been deleted, can be claimed.
func (x *readyIndex) update(v View, name string, item *znode.Znode) bool {
	if item == nil || item.Owner() != 0 || v.claimOf(item) != nil || checkItemPath(item.Path()) != nil {
		x.names.Delete(name)
		return false
	}
	x.names.Insert(strings.Clone(name)) // The name shares its memory with the item's data.
	return true
}

// ready yields the ready items in order, each valid until the next. The caller holds q.mu, and has read v under it.
func (q *localQueue) ready(v View) iter.Seq[*znode.Znode] {
	return func(yield func(*znode.Znode) bool) {
		x := &q.index
		if !x.advance(v, q.path) {
			*x = readyIndex{zxid: v.Zxid, restored: v.RestoredAt()}
		}
		for names := x.names.Iter(); names.Next(); {
			if !yield(v.state.Tree.Get(q.path.Child(names.Key()))) {
				return
			}
		}
		for n := range v.scanItems(q.path, x.scanned) {
			x.scanned = strings.Clone(n.Name())
			if x.update(v, n.Name(), n) && !yield(n) {
				return
			}
		}
	}
}

// findReady returns the name of a ready item that the caller wants, after skipping up to skip others, or "". With contend,
// it settles for a reserved item, because the claim in flight may fail. The caller holds q.mu.
func (s *Service) findReady(c *Caller, q *localQueue, since znode.Zxid, skip int, contend bool) (v View, name string, err error) {
	if v, err = s.Current(c); err == nil {
		err = v.Require(q.path, acl.Read)
	}
	if err != nil {
		return v, "", err
	}
	for n := range q.ready(v) {
		switch {
		case !v.wants(n, since):
		case !q.reserved[n.Name()]:
			name = n.Name()
			if skip == 0 {
				return v, name, nil
			}
			skip--
		case contend && name == "":
			name = n.Name()
		}
	}
	return v, name, nil
}

// reserveItem returns an item for a claim, or nil. Other requests avoid that item until release is called.
func (s *Service) reserveItem(c *Caller, q *localQueue, conflicts int, contend bool) (View, *znode.Znode, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	// The only worker of a member takes the items in order, until it loses a race.
	skip := rand.IntN(1 + min(q.spread, spreadPerConflict*(len(q.reserved)+conflicts)))
	v, name, err := s.findReady(c, q, OnlyClaimable, skip, contend)
	if err == nil {
		err = v.requireWorker(q.path)
	}
	if name == "" || err != nil {
		return v, nil, err
	}
	q.reserved[name] = true
	return v, v.state.Tree.Get(q.path.Child(name)), nil
}

func (q *localQueue) release(name string, lostRace bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.reserved, name)
	if lostRace {
		q.spread = min(q.spread+spreadPerConflict, maxSpread)
	} else {
		q.spread = max(q.spread-1, 0)
	}
	select {
	case q.released <- struct{}{}:
	default:
	}
}

// KeepQueue keeps the index of a queue until release is called, so that a request that looks at the queue several times does
// not scan it each time, however many other queues there are.
func (s *Service) KeepQueue(queue znode.Path) (release func()) {
	q := s.queues.open(queue)
	return func() { s.queues.close(q) }
}

// HasReadyItem reports whether this member knows of a ready item that the caller can finish. Any other item that it may read
// counts if it has become ready after since, or if the permissions of the queue rule out all claims of the caller.
func (s *Service) HasReadyItem(c *Caller, queue znode.Path, since znode.Zxid) (bool, error) {
	q := s.queues.open(queue)
	defer s.queues.close(q)
	q.mu.Lock()
	defer q.mu.Unlock()
	_, name, err := s.findReady(c, q, since, 0, true)
	return name != "", err
}

// itemWait is a request that waits for an item.
type itemWait struct {
	caller Caller
	since  znode.Zxid // as in HasReadyItem
	woken  chan struct{}
}

// waitList holds the *itemWait of one identity, oldest first.
type waitList struct {
	list.List
	since znode.Zxid // at most that of each waiter, so that an item which none of them wants needs no scan
}

// NotifyReadyItem returns a channel that is closed when it is the caller's turn to look for an item. That is at once if one
// is ready. The wait writes nothing and holds no state. Unless there is an error, cancel must be called.
func (s *Service) NotifyReadyItem(c *Caller, queue znode.Path, since znode.Zxid) (woken <-chan struct{}, cancel func(), err error) {
	q := s.queues.open(queue)
	w := &itemWait{caller: Caller{Identity: c.Identity}, since: since, woken: make(chan struct{})}
	entry, err := s.addWaiter(q, w)
	if err != nil {
		s.queues.close(q)
		return nil, nil, err
	}
	return w.woken, func() {
		defer s.queues.close(q)
		q.mu.Lock()
		defer q.mu.Unlock()
		if !isClosed(w.woken) {
			q.wake(entry)
		}
	}, nil
}

func (s *Service) addWaiter(q *localQueue, w *itemWait) (*list.Element, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	v, name, err := s.findReady(&w.caller, q, w.since, 0, false)
	if name != "" || err != nil {
		close(w.woken)
		return nil, err
	}
	if q.stop == nil {
		feed, err := s.Observe(Filter{Paths: []znode.Path{q.path}, Recursive: true, Data: true}, v.Zxid)
		if err != nil {
			return nil, err
		}
		q.stop = make(chan struct{})
		go s.followQueue(q, feed, q.stop)
	}
	who := w.caller.Identity.Who()
	if q.waiters[who] == nil {
		q.waiters[who] = &waitList{since: w.since}
	}
	q.waiters[who].since = min(q.waiters[who].since, w.since)
	return q.waiters[who].PushBack(w), nil
}

// wake ends a wait. The caller holds q.mu.
func (q *localQueue) wake(entry *list.Element) {
	w := entry.Value.(*itemWait)
	close(w.woken)
	who := w.caller.Identity.Who()
	q.waiters[who].Remove(entry)
	if q.waiters[who].Len() == 0 {
		delete(q.waiters, who)
	}
	if len(q.waiters) == 0 {
		close(q.stop)
		q.stop = nil
	}
}

// offerKey identifies an item between two claims.
type offerKey struct {
	name  string
	pzxid znode.Zxid
}

// offer records that an item has woken some waiters, and when it wakes the next.
type offer struct {
	waiters int
	until   time.Time
}

// followQueue wakes the waiters of a queue until there are none. They share its subscription.
func (s *Service) followQueue(q *localQueue, feed *Feed, stop <-chan struct{}) {
	defer feed.Close()
	var offers map[offerKey]offer
	timer := time.NewTimer(offerTime)
	defer timer.Stop()
	for {
		select {
		case <-feed.Ready():
			feed.Take(make([]*Message, 64))
		case <-q.released:
		case <-timer.C:
		case <-stop:
			return
		}
		var idle bool
		if offers, idle = s.offerItems(q, offers); idle {
			timer.Stop() // Only an event can make an item ready.
			continue
		}
		next := offerTime // A change of permissions causes no event here.
		for _, o := range offers {
			next = min(next, time.Until(o.until))
		}
		timer.Reset(next)
		time.Sleep(min(time.Duration(len(offers)/offersPerPause)*time.Millisecond, offerTime))
	}
}

// offerItems wakes waiters for each ready item that has no open offer, and returns the offers that are open now. It also
// reports whether nothing is left to do, because the queue is known to have no ready item or no waiter.
func (s *Service) offerItems(q *localQueue, earlier map[offerKey]offer) (offers map[offerKey]offer, idle bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	v, err := s.Current(nil)
	if err != nil {
		return nil, false
	}
	offers = map[offerKey]offer{}
	now := time.Now()
	for n := range q.ready(v) {
		if q.reserved[n.Name()] {
			continue
		}
		key := offerKey{n.Name(), n.Stat().Pzxid}
		o := earlier[key]
		if !now.Before(o.until) {
			o = offer{waiters: min(max(1, o.waiters*offerGrowth), maxOffered), until: now.Add(offerTime)}
			q.wakeWaiters(v, n, o.waiters)
		}
		if len(q.waiters) == 0 {
			return nil, true
		}
		offers[key] = o
	}
	return offers, q.index.names.Len() == 0
}

// wakeWaiters wakes up to count waiters that can finish an item, and as many others that want it. The caller holds q.mu.
func (q *localQueue) wakeWaiters(v View, item *znode.Znode, count int) {
	left := map[bool]int{true: count, false: count} // by whether the waiter can finish the item
	for _, waiters := range q.waiters {
		entry := waiters.Front()
		v.caller = &entry.Value.(*itemWait).caller
		if !v.wants(item, waiters.since) {
			continue
		}
		canFinish, earliest := v.canFinish(item), OnlyClaimable
		for entry != nil && left[canFinish] > 0 {
			since, next := entry.Value.(*itemWait).since, entry.Next()
			if v.wants(item, since) {
				q.wake(entry)
				left[canFinish]--
			} else {
				earliest = min(earliest, since)
			}
			entry = next
		}
		if entry == nil {
			waiters.since = earliest
		}
	}
}
