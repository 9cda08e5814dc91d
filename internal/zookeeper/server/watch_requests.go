package server

import (
	"errors"

	"holt/internal/service/limits"
	"holt/internal/zookeeper/jute"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// errTooManyWatches closes a connection whose watches cannot be restored. Clients ignore the result of setWatches, so
// an error code would leave them waiting for events that never come.
var errTooManyWatches = errors.New("the client's watches exceed its share of the pool connection_watches")

// withWatches calls do while the watch index and the view are at the same zxid. A watch that do sets therefore fires
// for exactly the changes that the view does not contain.
func (x *executor) withWatches(do func(*watchIndex)) error {
	index := &x.c.server.watches
	index.mu.Lock()
	defer index.mu.Unlock()
	if index.position.Load() > uint64(x.view.Zxid) {
		if err := x.refresh(); err != nil {
			return err
		}
	}
	index.advanceLocked(x.view.Unchecked())
	x.c.hasWatched = true
	do(index)
	return nil
}

func (x *executor) tooManyWatches(r *request) code {
	x.c.claim.CountRejection()
	return x.exceeded(r, "the client's share of the pool connection_watches", int(x.service.Limits().Limit(limits.ConnectionWatches)))
}

// watchOf returns the watch that a read asks for, and whether the read sets it. It does if it succeeds, and exists also
// watches a missing znode.
func watchOf(r *request, t *target) (key watchKey, sets bool) {
	key = watchKey{r.path, dataWatch}
	if r.opcode == opGetChildren || r.opcode == opGetChildren2 {
		key.kind = childWatch
	}
	return key, t.code == codeOK || t.code == codeNoNode && t.valid && r.opcode == opExists
}

// findAndWatch is like find, and also sets the read's one-shot watch.
func (x *executor) findAndWatch(r *request) (t target, err error) {
	var denied error
	added := true
	err = x.withWatches(func(index *watchIndex) {
		t, denied = x.lookUp(r.path, false)
		if key, ok := watchOf(r, &t); ok {
			added = index.addLocked(x.c, key)
		}
	})
	x.auditDenial(r, denied)
	if !added {
		t.code = x.tooManyWatches(r)
	}
	return t, err
}

// addWatchModes maps the modes in an addWatch request.
var addWatchModes = map[int32]watchKind{0: persistentWatch, 1: recursiveWatch}

// addWatch sets a persistent watch. As in ZooKeeper, the znode need not exist, and its ACL is checked for each event.
func (x *executor) addWatch(r *request) error {
	kind, known := addWatchModes[r.argument]
	path, err := znode.ParsePath(r.path)
	if !known || err != nil {
		return x.respond(r.xid, codeBadArguments)
	}
	if denied := x.view.RequirePolicy(path, acl.Read); denied != nil && !inSystemTree(path) {
		x.auditDenial(r, denied)
		return x.respond(r.xid, codeNoAuth)
	}
	added := false
	if err := x.withWatches(func(index *watchIndex) { added = index.addLocked(x.c, watchKey{r.path, kind}) }); err != nil {
		return err
	}
	if !added {
		return x.respond(r.xid, x.tooManyWatches(r))
	}
	if err := x.begin(r.xid, x.view.Zxid, codeOK); err != nil {
		return err
	}
	x.out = jute.AppendInt(x.out, int32(codeOK)) // Unlike other responses, this one repeats its code.
	return x.end()
}

// watcherTypes maps the types in checkWatches and removeWatches.
var watcherTypes = map[int32][]watchKind{
	1: {childWatch}, 2: {dataWatch}, 3: {dataWatch, childWatch, persistentWatch, recursiveWatch}, 4: {persistentWatch}, 5: {recursiveWatch},
}

func (x *executor) checkOrRemoveWatches(r *request) error {
	kinds, known := watcherTypes[r.argument]
	if !known {
		return x.respond(r.xid, codeBadArguments)
	}
	result := codeNoWatcher
	err := x.withWatches(func(index *watchIndex) {
		for _, kind := range kinds {
			if w := x.c.watches.byKey[watchKey{r.path, kind}]; w != nil {
				result = codeOK
				if r.opcode == opRemoveWatches {
					index.removeLocked(w)
				}
			}
		}
	})
	if err != nil {
		return err
	}
	return x.respond(r.xid, result)
}

// setWatchesLists are the lists of a setWatches2 request, in order. setWatches has the first three.
var setWatchesLists = [...]struct {
	mode znode.WatchMode
	kind watchKind
}{
	{znode.DataWatch, dataWatch}, {znode.ExistsWatch, dataWatch}, {znode.ChildrenWatch, childWatch},
	{znode.PersistentWatch, persistentWatch}, {znode.PersistentRecursive, recursiveWatch},
}

// setWatches restores the watches of a client that has reconnected. A one-shot watch whose znode has changed since the
// client's last zxid fires at once.
func (x *executor) setWatches(r *request) error {
	var missed []event
	added := true
	err := x.withWatches(func(index *watchIndex) {
		d := &r.watches.lists
		for _, list := range setWatchesLists[:r.watches.numLists] {
			for n := d.Count(); n > 0 && added; n-- {
				path := d.Text()
				t, _ := x.lookUp(path, false)
				if kind := x.missedEvent(&t, list.mode, r.watches.since); kind != 0 {
					missed = append(missed, event{kind: kind, path: t.path})
				} else if t.valid {
					added = index.addLocked(x.c, watchKey{path, list.kind})
				}
			}
		}
	})
	if err != nil {
		return err
	}
	if !added {
		return errTooManyWatches
	}
	if err := x.appendEvents(x.view.Zxid); err != nil {
		return err
	}
	for _, e := range missed {
		if err := x.appendEvent(noZxid, e.kind, e.path); err != nil {
			return err
		}
	}
	return x.respond(r.xid, codeOK)
}

// missedEvent returns the event that a watch would have fired after the zxid since, or 0. A caller that may not read the
// znode learns nothing about it.
func (x *executor) missedEvent(t *target, mode znode.WatchMode, since znode.Zxid) znode.EventType {
	exists := t.code == codeOK
	switch {
	case !mode.OneShot() || !t.valid || t.code == codeNoAuth, mode == znode.ExistsWatch && !exists:
		return 0
	case mode == znode.ExistsWatch:
		return znode.NodeCreated
	case !exists:
		return znode.NodeDeleted
	}
	// A restore replaces the tree with one whose zxids say nothing about what the client has seen.
	// An exact import is the exception for its own sessions, because it continues their history.
	stat, restored := t.stat(x.view), since < x.view.RestoredAt() && !x.view.Imported(x.c.session.Owner)
	switch {
	case mode == znode.DataWatch && (stat.Mzxid > since || restored):
		return znode.NodeDataChanged
	case mode == znode.ChildrenWatch && (stat.Pzxid > since || restored):
		return znode.NodeChildrenChanged
	}
	return 0
}
