package watch

import "holt/raftfsm/znode"

// matching collects the events of one record that each subscription wants. Subscriptions that want the same events
// should share one message, so the event sets form a trie: each subscription starts at the empty set and follows one
// edge per event. A matching is reused for the next record.
type matching struct {
	found []match
	due   []*Subscription // the subscriptions that need a push
	sets  []eventSet      // sets[0] is the empty set
	edges map[edge]int32
}

// match is the set of events that one subscription wants.
type match struct {
	sub  *Subscription
	last int // the most recently added event
	set  int32
}

// eventSet is a node of the trie: the events of its parent followed by one more.
type eventSet struct {
	parent int32
	event  int
	n      int // number of events in the set

	wanted  int      // number of subscriptions that want exactly this set
	message *Message // created on first use

	// The first child and the event that leads to it. Most sets have only one child; the others are in matching.edges.
	next      int32
	nextEvent int
}

// edge identifies a child in the trie by its parent set and the added event.
type edge struct {
	set   int32
	event int
}

// maxSets limits the event sets of one record. A subscription that would need another set reads the record from the
// event buffer. The same happens once the messages created for one record exceed MaxPendingBytes.
const maxSets = 1 << 17

// maxRetainedSets limits the capacity of matching.sets that is reused between records.
const maxRetainedSets = 1 << 12

// tooMany is the set index of a subscription that exceeded maxSets.
const tooMany = -1

// maxRetainedEdges is the largest size at which matching.edges is reused. Clearing a map takes time proportional to the
// largest size that it ever had.
const maxRetainedEdges = 64

func newMatching() matching { return matching{sets: make([]eventSet, 1), edges: make(map[edge]int32)} }

// add records that s wants the event. Events must be added in order; repeating the last one has no effect.
func (m *matching) add(s *Subscription, event int) {
	if s.slot >= len(m.found) || m.found[s.slot].sub != s {
		s.slot = len(m.found)
		m.found = append(m.found, match{sub: s, last: -1})
	}
	if f := &m.found[s.slot]; f.last != event && f.set != tooMany {
		f.last, f.set = event, m.grow(f.set, event)
	}
}

// grow returns the index of the set that extends from by event, or tooMany.
func (m *matching) grow(from int32, event int) int32 {
	s := &m.sets[from]
	if s.next != 0 && s.nextEvent == event {
		return s.next
	}
	g := edge{from, event}
	if to, ok := m.edges[g]; ok {
		return to
	}
	if len(m.sets) >= maxSets {
		return tooMany
	}
	to := int32(len(m.sets))
	if s.next == 0 {
		s.next, s.nextEvent = to, event
	} else {
		m.edges[g] = to
	}
	m.sets = append(m.sets, eventSet{parent: from, event: event, n: s.n + 1})
	return to
}

// deliver offers each subscription its message and resets m for the next record.
func (m *matching) deliver(r *znode.Record, kept *encodingCache, pushes *pushQueue) {
	for i := range m.found {
		if set := m.found[i].set; set != tooMany {
			m.sets[set].wanted++
		}
	}
	made := int64(0)
	for i := range m.found {
		f := &m.found[i]
		if f.set == tooMany || m.sets[f.set].message == nil && made > MaxPendingBytes {
			f.sub.offer(r.Zxid, nil)
			continue
		}
		s := &m.sets[f.set]
		if s.message == nil {
			s.message = m.message(s, r, kept)
			made += s.message.size()
		}
		if f.sub.offer(r.Zxid, s.message) {
			m.due = append(m.due, f.sub)
		}
	}
	pushes.add(m.due)
	clear(m.due)
	clear(m.found) // Let closed subscriptions be garbage collected.
	clear(m.sets)
	m.found, m.due, m.sets = m.found[:0], m.due[:0], m.sets[:1]
	if cap(m.sets) > maxRetainedSets {
		m.sets = make([]eventSet, 1)
	}
	if len(m.edges) > maxRetainedEdges {
		m.edges = make(map[edge]int32)
	}
	clear(m.edges)
}

func (m *matching) message(s *eventSet, r *znode.Record, kept *encodingCache) *Message {
	events := make([]znode.Event, s.n)
	for at := s; at.n > 0; at = &m.sets[at.parent] {
		events[at.n-1] = detached(r.Events[at.event])
	}
	msg := &Message{Zxid: r.Zxid, Events: events}
	if s.wanted > 1 {
		msg.encodings = kept
	}
	return msg
}
