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

	existences map[string][]existence // creations and deletions of each path, sorted by zxid
}

// Floor is a zxid after which the retained history was complete.
type Floor struct {
	At   znode.Zxid // zxid of the first state that had this floor
	Zxid znode.Zxid // the history contained all events after this zxid
}

// existence describes the effect of one transaction on the existence of one path.
type existence struct {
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
	t := &Truth{Records: records, Last: last, Floors: floors, existences: map[string][]existence{"/": {{after: true}}}}
	children := map[string]int{}
	for i := range records {
		r := &records[i]
		if i > 0 && r.Zxid <= records[i-1].Zxid || r.Zxid > last {
			return nil, fmt.Errorf("truth: the record of zxid %d follows that of %d, want increasing zxids up to %d", r.Zxid, records[max(0, i-1)].Zxid, last)
		}
		for _, e := range r.Events {
			if fault := t.apply(r.Zxid, e, children); fault != "" {
				return nil, fmt.Errorf("truth: %s of %s at zxid %d: %s", e.Type, e.Path, r.Zxid, fault)
			}
		}
	}
	return t, nil
}

// apply applies e to t.existences and to the child counts. It returns the reason why e is invalid, or "" if e is valid.
func (t *Truth) apply(z znode.Zxid, e znode.Event, children map[string]int) string {
	if e.Type == znode.SessionEnded {
		return ""
	}
	p, parent := e.Path.String(), e.Path.Parent().String()
	l := t.now(p, z)
	switch e.Type {
	case znode.NodeCreated:
		if l.after {
			return "the znode already exists"
		}
		if !t.now(parent, z).after {
			return "the znode has no parent"
		}
		l.after, l.created = true, true
		children[parent]++
	case znode.NodeDeleted:
		if !l.after {
			return "the znode does not exist"
		}
		if children[p] > 0 {
			return "the znode has children"
		}
		l.after, l.deleted = false, true
		children[parent]--
	default:
		if !l.after {
			return "the znode does not exist"
		}
		return ""
	}
	if all := t.existences[p]; len(all) > 0 && all[len(all)-1].zxid == z {
		all[len(all)-1] = l
	} else {
		t.existences[p] = append(all, l)
	}
	return ""
}

// now returns the effect that transaction z has had on p so far. It is used while t.existences is being built.
func (t *Truth) now(p string, z znode.Zxid) existence {
	all := t.existences[p]
	if len(all) == 0 {
		return existence{zxid: z}
	}
	l := all[len(all)-1]
	if l.zxid != z {
		l = existence{zxid: z, before: l.after, after: l.after}
	}
	return l
}

// at returns the effect of transaction z on p.
func (t *Truth) at(p string, z znode.Zxid) existence {
	all := t.existences[p]
	i := sort.Search(len(all), func(i int) bool { return all[i].zxid > z })
	if i == 0 {
		return existence{zxid: z}
	}
	l := all[i-1]
	if l.zxid != z {
		l = existence{zxid: z, before: l.after, after: l.after}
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
	gapErr  error
}

// Publish records a state that a member has reached.
func (w *Witness) Publish(s *znode.State) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sawFloor(s.Zxid, s.Events.Floor())
	if s.Zxid <= w.last {
		return
	}
	records, whole := s.Events.After(w.last)
	if !whole {
		w.gapErr = fmt.Errorf("truth: the transactions after %d were not observed, and the event buffer at %d begins at %d", w.last, s.Zxid, s.Events.Floor())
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
	if w.gapErr != nil {
		return nil, w.gapErr
	}
	return NewTruth(slices.Clone(w.records), w.last, slices.Clone(w.floors))
}
