package znode

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"holt/raftfsm/acl"
)

// WatchMode selects the changes that fire a session watch, and whether the watch remains afterwards. The triggers are
// the same as in ZooKeeper's DataTree and WatchManager.
type WatchMode uint8

// The watch modes. DataWatch, ExistsWatch and ChildrenWatch are one-shot: they are removed when they fire.
const (
	AnyWatch            WatchMode = iota // matches every mode in RemoveWatch; cannot be set
	DataWatch                            // data changes and deletion; the znode must exist
	ExistsWatch                          // creation, data changes and deletion
	ChildrenWatch                        // changes to the list of children, and deletion; the znode must exist
	PersistentWatch                      // all of the above, until the watch is removed
	PersistentRecursive                  // creation, data changes and deletion anywhere in the subtree
	watchModes
)

var watchModeNames = [watchModes]string{"any", "data", "exists", "children", "persistent", "persistent_recursive"}

func (m WatchMode) String() string {
	if m < watchModes {
		return watchModeNames[m]
	}
	return "unknown"
}

// ParseWatchMode returns the mode with the given name and reports whether there is one. It does not accept "any".
func ParseWatchMode(s string) (m WatchMode, ok bool) {
	for i, name := range watchModeNames {
		if s == name && WatchMode(i) != AnyWatch {
			return WatchMode(i), true
		}
	}
	return 0, false
}

// OneShot reports whether the watch is removed when it fires.
func (m WatchMode) OneShot() bool { return m >= DataWatch && m <= ChildrenWatch }

// firedBy reports whether an event of type t at the watch's own path fires the watch.
func (m WatchMode) firedBy(t EventType) bool {
	switch m {
	case DataWatch, ExistsWatch:
		return t != NodeChildrenChanged
	case ChildrenWatch:
		return t == NodeChildrenChanged || t == NodeDeleted
	case PersistentWatch:
		return true
	case PersistentRecursive:
		return t != NodeChildrenChanged
	}
	return false
}

// Watch is a watch that belongs to a session. It is immutable.
type Watch struct {
	Path  Path
	Mode  WatchMode
	Owner Owner
}

// EventType is the kind of change that an event reports. The first four values are the same as ZooKeeper's.
type EventType uint8

// The types of event.
const (
	NodeCreated EventType = iota + 1
	NodeDeleted
	NodeDataChanged
	NodeChildrenChanged // a child was created or deleted
	// SessionEnded is delivered only to the session that ended. It has no path.
	SessionEnded
	// NodeACLChanged reports a new ACL. As in ZooKeeper, it fires no watch and is not sent on streams. It wakes
	// requests that wait for an ACL change, and shows when a subscriber gains access.
	NodeACLChanged
	eventTypes
)

var eventTypeNames = [eventTypes]string{"", "NodeCreated", "NodeDeleted", "NodeDataChanged", "NodeChildrenChanged", "SessionEnded", "NodeACLChanged"}

func (t EventType) String() string {
	if t < eventTypes {
		return eventTypeNames[t]
	}
	return "unknown"
}

// Event is one change made by a transaction.
type Event struct {
	Type EventType
	Path Path
	// Cause is the reason that a session ended, for SessionEnded and for the deletion of that session's ephemeral
	// znodes. Otherwise it is 0.
	Cause Reason
	// Watch is the mode of the one-shot watch that the event spent. It is only set by State.SpentSince.
	Watch WatchMode
	// ACL is the znode's ACL at the time of the event. Subscribers without read permission do not receive the event. If
	// the znode was open, ACL is that of the nearest ancestor that was not, and Above is that ancestor's depth plus 1.
	// The event is then hidden from subscribers that would have to list that ancestor to find the znode.
	ACL   acl.List
	Above uint8
}

// Told is a notification: the event at index Event fired a watch of the session Owner. Spent holds the one-shot watches
// that this removed; under Version2Rules it is always 0.
type Told struct {
	Owner Owner
	Event int
	Spent Spent
}

// Record is the event buffer's record of one transaction.
type Record struct {
	Zxid Zxid
	// Events are in op order. A parent has one NodeChildrenChanged event however many children changed, and it follows
	// the events of those children.
	Events []Event
	// Told is sorted by session and then event, without duplicates.
	Told []Told
}

// NumCountedWatches returns the number of watches that count against MaxWatches, which includes the spent ones.
func (s *Sessions) NumCountedWatches() int { return s.numCounted() }

// WatchOwners yields the session of each watch that counts against MaxWatches. The watches of one session come in at
// most two runs.
func (s *Sessions) WatchOwners() iter.Seq[Owner] {
	return func(yield func(Owner) bool) {
		more := true
		treeOf(s.byOwner).Scan(func(w *Watch) bool { more = yield(w.Owner); return more })
		treeOf(s.spent).Scan(func(w SpentWatch) bool { return more && yield(w.Owner) })
	}
}

// SpentWatch is a one-shot watch that fired in a transaction that has since been evicted from the event buffer. A client
// that was disconnected at the time would find neither the watch nor the event, so the SpentWatch is retained until the
// session acknowledges it or ends. Until then it counts against the session's watch quota.
//
// If retaining a watch would exceed a quota, a single marker with the mode AnyWatch at the root replaces the excess.
type SpentWatch struct {
	Watch
	Type EventType // type of the event that most recently fired the watch
	Zxid Zxid      // zxid of that event
}

// Spent is the set of a session's one-shot watches that an event fired. It has one bit per mode, starting with
// DataWatch.
type Spent uint8

const spentBits = 3

func spentBy(m WatchMode) Spent {
	if !m.OneShot() {
		return 0
	}
	return 1 << (m - DataWatch)
}

// spends reports whether the record fired any one-shot watches.
func (r *Record) spends() bool {
	return slices.ContainsFunc(r.Told, func(t Told) bool { return t.Spent != 0 })
}

// spent yields the one-shot watches that the record fired. It returns false if yield stopped the iteration. The paths
// share memory with the record.
func (r *Record) spent(yield func(SpentWatch) bool) bool {
	for _, t := range r.Told {
		for m := DataWatch; m <= ChildrenWatch; m++ {
			e := &r.Events[t.Event]
			if t.Spent&spentBy(m) != 0 && !yield(SpentWatch{Watch{Path: e.Path, Mode: m, Owner: t.Owner}, e.Type, r.Zxid}) {
				return false
			}
		}
	}
	return true
}

// spent yields the one-shot watches that fired at zxids in (after, upTo], oldest first. It skips chunks that have none.
func (eb *EventBuffer) spent(after, upTo Zxid) iter.Seq[SpentWatch] {
	return func(yield func(SpentWatch) bool) {
		var r Record
		for i := range len(eb.full) + 1 {
			c := &eb.tail
			if i < len(eb.full) {
				c = &eb.full[i]
			}
			if c.spending == 0 || c.last <= after {
				continue
			}
			at := c.base
			for b := c.b; len(b) > 0; {
				b = r.decode(b, at)
				if at = r.Zxid; at > upTo {
					return
				}
				if at > after && !r.spent(yield) {
					return
				}
			}
		}
	}
}

// keepSpent retains the watches of live sessions that were spent in records that the event buffer has just evicted. before
// is the event buffer before r was added; r itself may also have been evicted.
func (m *Machine) keepSpent(before *EventBuffer, r *Record) {
	floor := m.eventBuffer.floor
	for w := range before.spent(0, floor) {
		m.keepOneSpent(w)
	}
	if r.Zxid <= floor {
		r.spent(func(w SpentWatch) bool { m.keepOneSpent(w); return true })
	}
}

func (m *Machine) keepOneSpent(w SpentWatch) {
	session := m.sessions.Get(w.Owner)
	if session == nil {
		return
	}
	t, c := m.mutableSessions(), m.usageOf(w.Owner)
	if _, again := t.spent.Get(w); !again {
		tooMany := c.watches >= MaxSessionWatches || t.numCounted() >= MaxWatches
		if tooMany || !m.fits(w.size(), m.sessionShare(w.Owner)) || !m.sessionsWithinShare(session, w.holding()) {
			w = SpentWatch{Watch{Owner: w.Owner}, 0, w.Zxid}
		} else {
			c.watches++
		}
	}
	w.Path = Path{strings.Clone(w.Path.String())} // Do not keep the event buffer's chunk in memory.
	t.keepSpent(w)
}

// applyHeard discards the spent watches that the transaction's session has acknowledged.
func (m *Machine) applyHeard(op *Op) OpResult {
	m.forgetSpent(m.session.Owner, op.Session.Used)
	return OpResult{}
}

// forgetSpent discards the spent watches of session o up to and including the zxid upTo.
func (m *Machine) forgetSpent(o Owner, upTo Zxid) {
	var gone []SpentWatch
	for w := range m.sessions.Spent(o) {
		if w.Zxid <= upTo {
			gone = append(gone, w)
		}
	}
	for _, w := range gone {
		m.mutableSessions().forgetSpent(w)
		if w.Mode != AnyWatch {
			m.usageOf(o).watches--
		}
	}
}

// Spent yields the spent watches that are retained for a session, sorted by path and then mode.
func (s *Sessions) Spent(o Owner) iter.Seq[SpentWatch] {
	return func(yield func(SpentWatch) bool) {
		treeOf(s.spent).Ascend(SpentWatch{Owner: o}, func(w SpentWatch) bool { return w.Owner == o && yield(w) })
	}
}

// numCounted returns the number of watches that count against MaxWatches.
func (s *Sessions) numCounted() int { return s.byOwner.Len() + s.spent.Len() }

// keepSpent stores w, replacing an earlier firing of the same watch.
func (s *Sessions) keepSpent(w SpentWatch) {
	if old, ok := s.spent.Set(w); ok {
		s.holdings.add(old.Owner, old.holding().negated())
		s.size -= old.size()
		s.sum -= old.hash()
	}
	s.holdings.add(w.Owner, w.holding())
	s.size += w.size()
	s.sum += w.hash()
}

func (s *Sessions) forgetSpent(w SpentWatch) {
	if old, ok := s.spent.Delete(w); ok {
		s.holdings.add(old.Owner, old.holding().negated())
		s.size -= old.size()
		s.sum -= old.hash()
	}
}

func lessSpent(a, b SpentWatch) bool {
	return cmp.Or(cmp.Compare(a.Owner, b.Owner), strings.Compare(a.Path.String(), b.Path.String()), cmp.Compare(a.Mode, b.Mode)) < 0
}

// SpentSince returns the last event that fired each of the session's one-shot watches after the given zxid, oldest
// first. It serves clients whose position is too old to replay every transaction. whole is false if some spent watches
// could not be retained. Under Version2Rules spent watches are not recorded.
func (s *State) SpentSince(o Owner, after Zxid) (events []Event, whole bool) {
	last := make(map[Watch]SpentWatch)
	whole = true
	for w := range s.Sessions.Spent(o) {
		switch {
		case w.Zxid <= after:
		case w.Mode == AnyWatch:
			whole = false
		default:
			last[w.Watch] = w
		}
	}
	for w := range s.Events.spent(max(after, s.Events.floor), s.Zxid) {
		if w.Owner == o {
			last[w.Watch] = w
		}
	}
	for _, w := range slices.SortedFunc(maps.Values(last), func(a, b SpentWatch) int {
		return cmp.Or(cmp.Compare(a.Zxid, b.Zxid), strings.Compare(a.Path.String(), b.Path.String()), cmp.Compare(a.Mode, b.Mode))
	}) {
		events = append(events, Event{Type: w.Type, Path: w.Path, Watch: w.Mode})
	}
	return events, whole
}
