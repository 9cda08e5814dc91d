package watch

import (
	"slices"

	"holt/raftfsm/znode"
)

// index finds the subscriptions that an event may match.
type index struct {
	at      map[string][]*Subscription      // non-recursive subscriptions by path
	below   map[string][]*Subscription      // recursive subscriptions by path
	batched map[string][]*Subscription      // subscriptions with Filter.Batched by path; they are in neither map above
	session map[znode.Owner][]*Subscription // session subscriptions by owner
	n       int
	paths   int // total paths of all subscriptions
}

func newIndex() index {
	return index{
		at:      make(map[string][]*Subscription),
		below:   make(map[string][]*Subscription),
		batched: make(map[string][]*Subscription),
		session: make(map[znode.Owner][]*Subscription),
	}
}

func (x *index) add(s *Subscription) {
	x.n++
	if s.filter.Session != 0 {
		x.session[s.filter.Session] = append(x.session[s.filter.Session], s)
		return
	}
	x.paths += len(s.filter.Paths)
	by := x.pathMap(s)
	for _, p := range s.filter.Paths {
		by[p.String()] = append(by[p.String()], s)
	}
}

func (x *index) remove(s *Subscription) {
	x.n--
	if s.filter.Session != 0 {
		removeFrom(x.session, s.filter.Session, s)
		return
	}
	x.paths -= len(s.filter.Paths)
	by := x.pathMap(s)
	for _, p := range s.filter.Paths {
		removeFrom(by, p.String(), s)
	}
}

// pathMap returns the map that holds the paths of s.
func (x *index) pathMap(s *Subscription) map[string][]*Subscription {
	switch {
	case s.filter.Batched:
		return x.batched
	case s.filter.Recursive:
		return x.below
	}
	return x.at
}

// removeFrom removes s from m[key] without preserving the order.
func removeFrom[K comparable](m map[K][]*Subscription, key K, s *Subscription) {
	all := m[key]
	i := slices.Index(all, s)
	last := len(all) - 1
	if last == 0 {
		delete(m, key)
		return
	}
	all[i], all[last] = all[last], nil
	m[key] = all[:last]
}

// each calls f for every subscription that has a path or a session, once for each of its paths.
func (x *index) each(f func(*Subscription)) {
	for _, m := range []map[string][]*Subscription{x.at, x.below, x.batched} {
		for _, all := range m {
			for _, s := range all {
				f(s)
			}
		}
	}
	for _, all := range x.session {
		for _, s := range all {
			f(s)
		}
	}
}

// match records in m which subscriptions want each event of r.
func (x *index) match(r *znode.Record, m *matching) {
	for i := range r.Events {
		e := &r.Events[i]
		for _, s := range x.at[e.Path.String()] {
			if s.filter.wantsAt(e.Type) {
				m.add(s, i)
			}
		}
		if len(x.below) > 0 {
			x.matchBelow(e, i, m)
		}
	}
	if len(x.session) == 0 {
		return
	}
	for _, t := range r.Told {
		for _, s := range x.session[t.Owner] {
			m.add(s, t.Event)
		}
	}
}

func (x *index) matchBelow(e *znode.Event, i int, m *matching) {
	for _, s := range x.below[e.Path.String()] {
		if s.filter.wantsAt(e.Type) {
			m.add(s, i)
		}
	}
	for p := e.Path; !p.IsRoot(); {
		p = p.Parent()
		for _, s := range x.below[p.String()] {
			if s.filter.wantsBelow(e.Type) {
				m.add(s, i)
			}
		}
	}
}

// noteBatched adds to changed each path of a batched subscription that is at or above an event of r.
func (x *index) noteBatched(r *znode.Record, changed map[string]struct{}) {
	if len(x.batched) == 0 {
		return
	}
	for i := range r.Events {
		for p := r.Events[i].Path; ; p = p.Parent() {
			if _, ok := x.batched[p.String()]; ok {
				changed[p.String()] = struct{}{}
			}
			if p.IsRoot() {
				break
			}
		}
	}
}
