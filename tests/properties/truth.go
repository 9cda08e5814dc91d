package properties

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"sync"

	"holt/raftfsm/znode"
)

// Truth is the complete record of all transactions, starting with the first. It is immutable.
type Truth struct {
	// Records holds every transaction that has events, sorted by zxid.
	Records []znode.Record
	// Last is the zxid up to which Records is complete.
	Last znode.Zxid
	// Floors lists the successive floors of the history, sorted by zxid.
	Floors []Floor

	lives map[string][]life // creations and deletions of each path, sorted by zxid
}

// Floor is a zxid after which the retained history was complete.
type Floor struct {
	At   znode.Zxid // zxid of the first state that had this floor
	Zxid znode.Zxid // the history contained all events after this zxid
}

// life describes the effect of one transaction on the existence of one path.
type life struct {
	zxid    znode.Zxid
	before  bool // the znode existed before the transaction
	after   bool
	created bool // the znode was created at some point in the transaction
	deleted bool
}

// NewTruth builds a Truth from records. It returns an error if the records are inconsistent: zxids do not increase, an
// existing znode is created, a missing znode is deleted or modified, a znode is created without a parent, or a znode
// with children is deleted.
func NewTruth(records []znode.Record, last znode.Zxid, floors []Floor) (*Truth, error) {
	t := &Truth{Records: records, Last: last, Floors: floors, lives: map[string][]life{"/": {{after: true}}}}
	children := map[string]int{}
	for i := range records {
		r := &records[i]
		if i > 0 && r.Zxid <= records[i-1].Zxid || r.Zxid > last {
			return nil, fmt.Errorf("truth: record of zxid %d behind that of %d, the last is %d", r.Zxid, records[max(0, i-1)].Zxid, last)
		}
		for _, e := range r.Events {
			if fault := t.happen(r.Zxid, e, children); fault != "" {
				return nil, fmt.Errorf("truth: %s of %s at zxid %d: %s", e.Type, e.Path, r.Zxid, fault)
			}
		}
	}
	return t, nil
}

// happen applies e to t.lives and to the child counts. It returns the reason why e is invalid, or "" if e is valid.
func (t *Truth) happen(z znode.Zxid, e znode.Event, children map[string]int) string {
	if e.Type == znode.SessionEnded {
		return ""
	}
	p, parent := e.Path.String(), e.Path.Parent().String()
	l := t.now(p, z)
	switch e.Type {
	case znode.NodeCreated:
		if l.after {
			return "it is there"
		}
		if !t.now(parent, z).after {
			return "it has no parent"
		}
		l.after, l.created = true, true
		children[parent]++
	case znode.NodeDeleted:
		if !l.after {
			return "it is not there"
		}
		if children[p] > 0 {
			return "it has children"
		}
		l.after, l.deleted = false, true
		children[parent]--
	default:
		if !l.after {
			return "it is not there"
		}
		return ""
	}
	if all := t.lives[p]; len(all) > 0 && all[len(all)-1].zxid == z {
		all[len(all)-1] = l
	} else {
		t.lives[p] = append(all, l)
	}
	return ""
}

// now returns the effect that transaction z has had on p so far. It is used while t.lives is being built.
func (t *Truth) now(p string, z znode.Zxid) life {
	all := t.lives[p]
	if len(all) == 0 {
		return life{zxid: z}
	}
	l := all[len(all)-1]
	if l.zxid != z {
		l = life{zxid: z, before: l.after, after: l.after}
	}
	return l
}

// at returns the effect of transaction z on p.
func (t *Truth) at(p string, z znode.Zxid) life {
	all := t.lives[p]
	i := sort.Search(len(all), func(i int) bool { return all[i].zxid > z })
	if i == 0 {
		return life{zxid: z}
	}
	l := all[i-1]
	if l.zxid != z {
		l = life{zxid: z, before: l.after, after: l.after}
	}
	return l
}

// record returns the record of transaction z, or nil if that transaction had no events.
func (t *Truth) record(z znode.Zxid) *znode.Record {
	i := t.index(z)
	if i < len(t.Records) && t.Records[i].Zxid == z {
		return &t.Records[i]
	}
	return nil
}

// index returns the index of the first record whose zxid is at least z.
func (t *Truth) index(z znode.Zxid) int {
	return sort.Search(len(t.Records), func(i int) bool { return t.Records[i].Zxid >= z })
}

// between returns the first record in (from, to] that matches f, or nil if there is none.
func (t *Truth) between(from, to znode.Zxid, f *Filter) *znode.Record {
	for i := t.index(from + 1); i < len(t.Records) && t.Records[i].Zxid <= to; i++ {
		if len(f.Of(&t.Records[i])) > 0 {
			return &t.Records[i]
		}
	}
	return nil
}

// floor returns the history floor of the state at z.
func (t *Truth) floor(z znode.Zxid) znode.Zxid {
	f := znode.Zxid(0)
	for _, next := range t.Floors {
		if next.At <= z {
			f = next.Zxid
		}
	}
	return f
}

// Witness builds a Truth by observing the states of all members of a cluster. It must see each member's states from the
// first transaction on. The zero value is ready to use, and its methods are safe for concurrent use.
type Witness struct {
	mu      sync.Mutex // guards the fields below
	records []znode.Record
	floors  []Floor
	last    znode.Zxid
	hole    error
}

// Publish records a state that a member has reached.
func (w *Witness) Publish(s *znode.State) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sawFloor(s.Zxid, s.History.Floor())
	if s.Zxid <= w.last {
		return
	}
	records, whole := s.History.After(w.last)
	if !whole {
		w.hole = fmt.Errorf("truth: nobody has seen what happened after %d, the history of %d begins at %d", w.last, s.Zxid, s.History.Floor())
		return
	}
	for r := range records {
		w.records = append(w.records, znode.Record{Zxid: r.Zxid, Events: slices.Clone(r.Events), Told: slices.Clone(r.Told)})
	}
	w.last = s.Zxid
}

// sawFloor records that the state at the given zxid has the given floor. Members publish different subsets of the same
// sequence of states, so it keeps the earliest zxid seen for each floor.
func (w *Witness) sawFloor(at, floor znode.Zxid) {
	if floor == 0 {
		return
	}
	i, known := slices.BinarySearchFunc(w.floors, floor, func(f Floor, z znode.Zxid) int { return cmp.Compare(f.Zxid, z) })
	if known {
		w.floors[i].At = min(w.floors[i].At, at)
	} else {
		w.floors = slices.Insert(w.floors, i, Floor{At: at, Zxid: floor})
	}
}

// Truth returns the Truth observed so far. It returns an error if the Witness missed transactions or if NewTruth fails.
func (w *Witness) Truth() (*Truth, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.hole != nil {
		return nil, w.hole
	}
	return NewTruth(slices.Clone(w.records), w.last, slices.Clone(w.floors))
}
