package znode

import (
	"cmp"
	"iter"
	"slices"
)

// appendEvent adds e to the events of the current transaction. Repeated NodeChildrenChanged events for one parent are
// merged into the last one, which follows the events of all its children. They are not merged across a deletion of the
// parent.
func (m *Machine) appendEvent(e Event) {
	switch e.Type {
	case NodeChildrenChanged:
		if i, ok := m.childEvents[e.Path]; ok {
			m.events[i].Type = 0
		}
		if m.childEvents == nil {
			m.childEvents = make(map[Path]int)
		}
		m.childEvents[e.Path] = len(m.events)
	case NodeDeleted:
		delete(m.childEvents, e.Path)
	}
	m.events = append(m.events, e)
}

// maxTold limits the notifications in one record of the event buffer. It is large enough for one event that fires every watch.
// Without the limit, a transaction with many events that many sessions watch could exhaust the time and memory of every
// member, and do so again on each restart. Such a transaction gets no record and resets the event buffer, as an oversized
// record does.
const maxTold = MaxWatches

// tooManyTold reports whether the current record has exceeded maxTold. From Version9Rules on, the notifications that were
// merged count too, because a session can watch every ancestor of a znode.
func (m *Machine) tooManyTold() bool {
	told := len(m.record.Told)
	if m.rules >= Version9Rules {
		told += m.mergedTold
	}
	return told > maxTold
}

// maxRetainedTold limits the capacity of Record.Told that is reused between transactions.
const maxRetainedTold = 64 << 10

// recordEvents fires the session watches for the transaction's events, and appends the events and the resulting
// notifications to the event buffer.
func (m *Machine) recordEvents(z Zxid) {
	if len(m.events) == 0 {
		return
	}
	r := &m.record
	r.Zxid, r.Told, m.mergedTold = z, r.Told[:0], 0
	before := m.eventBuffer
	r.Events = slices.DeleteFunc(m.events, func(e Event) bool { return e.Type == 0 })
	for i, e := range r.Events {
		if e.Type == SessionEnded {
			r.Told = append(r.Told, Told{Owner: m.endedSession, Event: i})
		} else if e.Type != NodeACLChanged && m.sessions.NumWatches() > 0 {
			m.fireWatches(i, e)
		}
	}
	limits := m.retention
	if m.rules >= Version9Rules {
		limits.largeEventBytes = MaxLargeRecordBytes
	}
	if m.tooManyTold() || r.eventBytes() > MaxLargeRecordBytes {
		m.eventBuffer.resetTo(z)
	} else {
		slices.SortFunc(r.Told, compareTold)
		m.eventBuffer.add(r, &limits)
	}
	if m.rules >= SpentWatchRules && m.eventBuffer.floor > before.floor {
		m.keepSpent(&before, r)
	}
	if cap(r.Told) > maxRetainedTold {
		r.Told = nil
	}
}

func compareTold(a, b Told) int {
	return cmp.Or(cmp.Compare(a.Owner, b.Owner), cmp.Compare(a.Event, b.Event))
}

// compactTold merges adjacent notifications for the same session and event.
func compactTold(told []Told) []Told {
	out := told[:1]
	for _, t := range told[1:] {
		if last := &out[len(out)-1]; last.Owner == t.Owner && last.Event == t.Event {
			last.Spent |= t.Spent
		} else {
			out = append(out, t)
		}
	}
	return out
}

// fireWatches adds a notification for each watch that e triggers and removes the one-shot watches among them. i is the
// index of e in the record. Once the record has exceeded maxTold, only one-shot watches are processed.
func (m *Machine) fireWatches(i int, e Event) {
	r := &m.record
	from, full := len(r.Told), m.tooManyTold()
	var gone []*Watch
	for w := range m.sessions.firedAt(e.Path, e.Type) {
		if full && !w.Mode.OneShot() {
			break // One-shot modes sort first.
		}
		t := Told{Owner: w.Owner, Event: i}
		if m.rules >= SpentWatchRules {
			t.Spent = spentBy(w.Mode)
		}
		r.Told = append(r.Told, t)
		if w.Mode.OneShot() {
			gone = append(gone, w)
		}
	}
	if e.Type != NodeChildrenChanged && !full {
		m.fireRecursiveWatches(i, e.Path)
	}
	if told := r.Told[from:]; len(told) > 1 { // Notify each session once, even if several of its watches fired.
		slices.SortFunc(told, compareTold)
		r.Told = r.Told[:from+len(compactTold(told))]
		m.mergedTold += from + len(told) - len(r.Told)
	}
	m.fired += uint64(len(r.Told) - from)
	for _, w := range gone {
		m.deleteWatch(w)
	}
}

// firedAt yields the watches at p that an event of type t fires, sorted by mode. It skips the other modes without visiting
// their watches, because no limit on notifications would bound that work.
func (s *Sessions) firedAt(p Path, t EventType) iter.Seq[*Watch] {
	return func(yield func(*Watch) bool) {
		for next := DataWatch; next < watchModes; { // Each round starts at a later mode.
			from := &Watch{Path: p, Mode: next}
			next = watchModes
			treeOf(s.byPath).Ascend(from, func(w *Watch) bool {
				switch {
				case w.Path.String() != p.String():
					return false
				case !w.Mode.firedBy(t):
					next = w.Mode + 1
					return false
				}
				return yield(w)
			})
		}
	}
}

// fireRecursiveWatches adds a notification of event i for each recursive watch on an ancestor of p.
func (m *Machine) fireRecursiveWatches(i int, p Path) {
	for !p.IsRoot() {
		p = p.Parent()
		treeOf(m.sessions.byPath).Ascend(&Watch{Path: p, Mode: PersistentRecursive}, func(w *Watch) bool {
			if w.Mode != PersistentRecursive || w.Path.String() != p.String() {
				return false
			}
			m.record.Told = append(m.record.Told, Told{Owner: w.Owner, Event: i})
			return true
		})
	}
}
