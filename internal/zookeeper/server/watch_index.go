package server

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"holt/internal/service/limits"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// The watches of all connections are limited by limits.ConnectionWatches. The events that wait to be sent are limited in
// proportion: one connection may have as many as the pool has units, so that all of its watches can fire at once. All
// connections together may have eventsPerWatch times as many, except that each can always have reservedEvents. A
// connection that exceeds either limit is closed.
const (
	eventsPerWatch = 2
	reservedEvents = 256
)

// maxWokenAtOnce is the number of connections that the goroutine which advances the index wakes by itself.
const maxWokenAtOnce = 64

var (
	errTooManyEvents = errors.New("the client has too many unsent events")
	errEventsLost    = errors.New("events were lost, because this member installed a snapshot or fell far behind")
)

// watchKind is the kind of a watch. ZooKeeper makes no difference between the watches of exists and getData.
type watchKind uint8

const (
	dataWatch watchKind = iota
	childWatch
	persistentWatch
	recursiveWatch
	numWatchKinds
)

type watchKey struct {
	path string
	kind watchKind
}

// watch is one watch of a connection. The watches with the same key form a doubly linked list.
type watch struct {
	key        watchKey
	conn       *conn
	prev, next *watch
}

// connWatches is the part of the watchIndex that belongs to one connection.
type connWatches struct {
	byKey     map[watchKey]*watch
	maxEvents int64 // the limit of limits.ConnectionWatches; set with the first watch
	notified  bool  // whether the connection is in watchIndex.notified
}

// event is a change that has fired a watch.
type event struct {
	zxid znode.Zxid
	rank int32 // its position among the events of its transaction
	kind znode.EventType
	path znode.Path
	acl  acl.List // of the znode, at the time of the change
}

func compareEvents(a, b event) int {
	return cmp.Or(cmp.Compare(a.zxid, b.zxid), cmp.Compare(a.rank, b.rank))
}

// watchIndex holds the watches of all connections and fires them from the event buffer of the state.
//
// The index is always at one zxid: it has queued the events up to there, and a new watch fires only for later changes.
// Server.followState keeps it current. An executor that is ahead of the index advances it itself and does not wait.
type watchIndex struct {
	position     atomic.Uint64 // the zxid that the index is at; written under mu
	queuedEvents atomic.Int64  // in all connections

	mu        sync.Mutex // guards the fields below and conn.watches; locked before conn.mu
	lists     [numWatchKinds]map[string]*watch
	watchers  map[*conn]struct{} // the connections that have ever set a watch
	count     int
	replayFor *conn                   // if not nil, only this connection's watches fire; see addInThePastLocked
	notified  []*conn                 // the connections that got events since they were last woken
	waking    bool                    // whether wakeGradually is running
	parents   map[znode.Path]acl.List // see parentACL
}

// catchUp queues the events up to the zxid of state, unless that has already happened.
func (ix *watchIndex) catchUp(state *znode.State) {
	if ix.position.Load() < uint64(state.Zxid) {
		ix.mu.Lock()
		defer ix.mu.Unlock()
		ix.advanceLocked(state)
	}
}

func (ix *watchIndex) advanceLocked(state *znode.State) {
	position := znode.Zxid(ix.position.Load())
	if state.Zxid <= position {
		return
	}
	if ix.count > 0 {
		if records, whole := state.Events.After(position); whole {
			for r := range records {
				ix.fireRecord(r)
			}
		} else {
			ix.closeAffectedWatchers(position, state)
		}
	}
	ix.position.Store(uint64(state.Zxid))
	switch {
	case ix.waking:
	case len(ix.notified) > maxWokenAtOnce:
		ix.waking = true
		go ix.wakeGradually()
	default:
		for _, c := range ix.notified {
			c.watches.notified = false
			c.wake()
		}
		clear(ix.notified)
		ix.notified = ix.notified[:0]
	}
}

// wakeGradually wakes the connections in ix.notified no faster than they can send their events, until none is left.
func (ix *watchIndex) wakeGradually() {
	var pacer limits.Pacer
	for {
		pacer.Step()
		c := ix.nextNotified()
		if c == nil {
			return
		}
		c.wake()
	}
}

// nextNotified removes the first connection from ix.notified. If there is none, wakeGradually must return.
func (ix *watchIndex) nextNotified() (c *conn) {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	if len(ix.notified) == 0 {
		ix.notified, ix.waking = nil, false
		return nil
	}
	c, ix.notified[0], ix.notified = ix.notified[0], nil, ix.notified[1:]
	c.watches.notified = false
	return c
}

// fireRecord fires the watches for one transaction, in ZooKeeper's order. The event buffer has one NodeChildrenChanged for
// each parent, whereas ZooKeeper sends one right after each creation and deletion.
func (ix *watchIndex) fireRecord(r *znode.Record) {
	ix.parents = nil
	for i := range r.Events {
		e := &r.Events[i]
		if e.Type != znode.NodeCreated && e.Type != znode.NodeDeleted && e.Type != znode.NodeDataChanged || inSystemTree(e.Path) {
			continue
		}
		change := event{zxid: r.Zxid, rank: int32(2 * i), kind: e.Type, path: e.Path, acl: ownACL(e)}
		ix.fire(&change, e.Path, dataWatch)
		ix.fire(&change, e.Path, persistentWatch)
		if e.Type == znode.NodeDeleted {
			ix.fire(&change, e.Path, childWatch)
		}
		for p := e.Path; len(ix.lists[recursiveWatch]) > 0; p = p.Parent() {
			ix.fire(&change, p, recursiveWatch)
			if p.IsRoot() {
				break
			}
		}
		if e.Type != znode.NodeDataChanged {
			ix.fireChildrenChanged(r, change.rank+1, e.Path.Parent())
		}
	}
}

func (ix *watchIndex) fireChildrenChanged(r *znode.Record, rank int32, parent znode.Path) {
	if ix.lists[childWatch][parent.String()] == nil && ix.lists[persistentWatch][parent.String()] == nil {
		return
	}
	change := event{zxid: r.Zxid, rank: rank, kind: znode.NodeChildrenChanged, path: parent, acl: ix.parentACL(r, parent)}
	ix.fire(&change, parent, childWatch)
	ix.fire(&change, parent, persistentWatch)
}

// parentACL returns the ACL that a parent had when the record changed its children. If the transaction replaced the
// parent, an ACL that is not open takes precedence.
func (ix *watchIndex) parentACL(r *znode.Record, parent znode.Path) acl.List {
	if ix.parents == nil {
		ix.parents = map[znode.Path]acl.List{}
		for i := range r.Events {
			if e := &r.Events[i]; e.Type == znode.NodeChildrenChanged && !ownACL(e).IsOpen() {
				ix.parents[e.Path] = e.ACL
			}
		}
	}
	return ix.parents[parent]
}

// ownACL returns the ACL of the event's znode. ZooKeeper ignores the ACLs of ancestors.
func ownACL(e *znode.Event) acl.List {
	if e.Above > 0 {
		return acl.List{}
	}
	return e.ACL
}

// fire queues an event for the connections that have a watch of one kind on a path.
func (ix *watchIndex) fire(e *event, at znode.Path, kind watchKind) {
	if c := ix.replayFor; c != nil {
		if w := c.watches.byKey[watchKey{at.String(), kind}]; w != nil {
			ix.fireWatch(w, e)
		}
		return
	}
	for w := ix.lists[kind][at.String()]; w != nil; {
		next := w.next
		ix.fireWatch(w, e)
		w = next
	}
}

// fireWatch queues an event for the connection of a watch, and removes the watch if it is a one-shot watch.
func (ix *watchIndex) fireWatch(w *watch, e *event) {
	queued := ix.queueEvent(w.conn, e)
	if !queued {
		w.conn.fail(errTooManyEvents)
	}
	if !queued || w.key.kind == dataWatch || w.key.kind == childWatch {
		ix.removeLocked(w)
	}
}

// queueEvent puts an event at its place in a connection's queue, unless that would exceed a limit. An event that fires
// several of the connection's watches is queued once.
func (ix *watchIndex) queueEvent(c *conn, e *event) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, queued := slices.BinarySearchFunc(c.events, *e, compareEvents)
	if queued {
		return true
	}
	n, limit := int64(len(c.events)), c.watches.maxEvents
	if n >= limit || (n >= reservedEvents && ix.queuedEvents.Load() >= eventsPerWatch*limit) {
		return false
	}
	c.events = slices.Insert(c.events, at, *e)
	ix.queuedEvents.Add(1)
	if !c.watches.notified && c != ix.replayFor { // The executor of a replay sends the events itself.
		c.watches.notified = true
		ix.notified = append(ix.notified, c)
	}
	return true
}

// takeEvents removes the connection's events up to z, and reports whether the connection is still open.
func (ix *watchIndex) takeEvents(c *conn, z znode.Zxid) (events []event, open bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for n < len(c.events) && c.events[n].zxid <= z {
		n++
	}
	if n > 0 {
		ix.queuedEvents.Add(-int64(n))
		events = c.events[:n]
		c.events = c.events[n:]
		if len(c.events) == 0 {
			c.events = nil
		}
	}
	return events, !c.closed
}

// addLocked sets a watch, unless the connection already has it. It returns false if that would exceed a limit.
func (ix *watchIndex) addLocked(c *conn, key watchKey) bool {
	own := c.watches.byKey
	switch {
	case own[key] != nil:
		return true
	case !c.claim.TryAcquire(limits.ConnectionWatches, watchUnits(key)):
		return false
	case own == nil:
		c.watches.byKey = map[watchKey]*watch{}
		c.watches.maxEvents = c.server.service.Limits().Limit(limits.ConnectionWatches)
		ix.watchers[c] = struct{}{}
	}
	list := ix.lists[key.kind]
	w := &watch{key: key, conn: c, next: list[key.path]}
	if w.next != nil {
		w.key.path, w.next.prev = w.next.key.path, w // All watches on a path share its memory.
	}
	list[w.key.path], c.watches.byKey[w.key] = w, w
	ix.count++
	return true
}

func (ix *watchIndex) removeLocked(w *watch) {
	list := ix.lists[w.key.kind]
	switch {
	case w.prev != nil:
		w.prev.next = w.next
	case w.next != nil:
		list[w.key.path] = w.next
	default:
		delete(list, w.key.path)
	}
	if w.next != nil {
		w.next.prev = w.prev
	}
	delete(w.conn.watches.byKey, w.key)
	w.conn.claim.Release(limits.ConnectionWatches, watchUnits(w.key))
	ix.count--
}

// removeConn removes the watches and events of a connection that has been closed.
func (ix *watchIndex) removeConn(c *conn) {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	for _, w := range c.watches.byKey {
		ix.removeLocked(w)
	}
	delete(ix.watchers, c)
	ix.takeEvents(c, ^znode.Zxid(0))
}

func (ix *watchIndex) init() {
	ix.watchers = map[*conn]struct{}{}
	for kind := range ix.lists {
		ix.lists[kind] = map[string]*watch{}
	}
}

// watchModes maps the kinds of watch to holt's names. A watch of exists has the same triggers as one of getData.
var watchModes = [numWatchKinds]znode.WatchMode{znode.DataWatch, znode.ChildrenWatch, znode.PersistentWatch, znode.PersistentRecursive}

// listWatches returns at most limit of the connection's watches, sorted by path, and the number of all.
func (c *conn) listWatches(limit int) (watches []znode.Watch, total int) {
	index := &c.server.watches
	index.mu.Lock()
	total = len(c.watches.byKey)
	for key := range c.watches.byKey {
		if len(watches) == limit {
			break
		}
		watches = append(watches, znode.Watch{Path: znode.MustPath(key.path), Mode: watchModes[key.kind], Owner: c.session.Owner})
	}
	index.mu.Unlock()
	slices.SortFunc(watches, func(a, b znode.Watch) int {
		return cmp.Or(cmp.Compare(a.Path.String(), b.Path.String()), cmp.Compare(a.Mode, b.Mode))
	})
	return watches, total
}
