// Package lockqueue decides the order in which sessions acquire a lock.
//
// A lock is a znode, and each request for the lock is an ephemeral sequential child of that znode: a queue entry.
// Entries are ordered by their sequence numbers. The first entry holds the lock. If the first entry is shared, the
// shared entries directly after it hold the lock too, up to the smallest limit that any of them specifies.
//
// The order and the mode are encoded in the entry's name, so lock recipes of other ZooKeeper clients use the same
// queue. An entry whose name does not specify shared mode is exclusive. The package does not see the znodes themselves:
// the caller must leave out children that are not ephemeral.
package lockqueue

import (
	"cmp"
	"math"
	"sort"
	"strings"

	"github.com/tidwall/btree"
)

// Place is a queue entry, as described by its name.
type Place struct {
	Name   string
	Number uint64 // the sequence number; lower numbers are served first
	Holder string // distinguishes several entries of one session
	Kind
}

// Kind is the mode in which an entry holds the lock. The zero value is exclusive.
type Kind struct {
	Shared bool
	Limit  int // the maximum number of holders in shared mode, or 0 for no limit
}

// Compare orders entries by sequence number. Names break ties, which occur only if a client chose the digits itself.
func Compare(a, b Place) int {
	if a.Number != b.Number {
		return cmp.Compare(a.Number, b.Number)
	}
	return strings.Compare(a.Name, b.Name)
}

// entry is a Place together with the session that owns it.
type entry struct {
	Place
	session uint64
}

// Queue is the ordered set of a lock's entries. Apart from iteration, its operations take polylogarithmic time for each
// distinct Kind in the queue, and a queue normally contains at most two kinds.
//
// Any number of goroutines may read a Queue as long as none modifies it.
type Queue struct {
	// The three trees contain the same entries.
	byNumber *btree.BTreeG[*entry]
	byKind   *btree.BTreeG[*entry] // by kind, then in queue order
	byHolder *btree.BTreeG[*entry] // by session and holder, then in queue order
}

// New returns an empty queue.
func New() *Queue {
	options := btree.Options{NoLocks: true}
	return &Queue{
		byNumber: btree.NewBTreeGOptions(lessByNumber, options),
		byKind:   btree.NewBTreeGOptions(lessByKind, options),
		byHolder: btree.NewBTreeGOptions(lessByHolder, options),
	}
}

func lessByNumber(a, b *entry) bool { return Compare(a.Place, b.Place) < 0 }

func lessByKind(a, b *entry) bool {
	switch {
	case a.Shared != b.Shared:
		return b.Shared
	case a.Limit != b.Limit:
		return a.Limit < b.Limit
	}
	return lessByNumber(a, b)
}

func lessByHolder(a, b *entry) bool {
	switch {
	case a.session != b.session:
		return a.session < b.session
	case a.Holder != b.Holder:
		return a.Holder < b.Holder
	}
	return lessByNumber(a, b)
}

// Clone returns an independent copy in constant time. It may run concurrently with reads of q, but not with another
// Clone of q.
func (q *Queue) Clone() *Queue {
	return &Queue{byNumber: q.byNumber.Copy(), byKind: q.byKind.Copy(), byHolder: q.byHolder.Copy()}
}

// Add inserts the child with the given name. It ignores a name that has no sequence number.
func (q *Queue) Add(name string) { q.AddOwned(name, 0) }

// AddOwned is like Add, but also records the session that owns the child, for OwnedBy.
func (q *Queue) AddOwned(name string, session uint64) {
	p, ok := Parse(name)
	if !ok {
		return
	}
	e := &entry{p, session}
	if old, replaced := q.byNumber.Set(e); replaced {
		q.byHolder.Delete(old)
	}
	q.byKind.Set(e)
	q.byHolder.Set(e)
}

// Remove deletes the child with the given name, if it is in the queue.
func (q *Queue) Remove(name string) {
	p, ok := Parse(name)
	if !ok {
		return
	}
	if e, found := q.byNumber.Delete(&entry{Place: p}); found {
		q.byKind.Delete(e)
		q.byHolder.Delete(e)
	}
}

// Len returns the number of entries, including the holders.
func (q *Queue) Len() int { return q.byNumber.Len() }

// All yields the entries in queue order, and whether each holds the lock.
func (q *Queue) All(yield func(p Place, holds bool) bool) {
	var admitted admission
	q.byNumber.Scan(func(e *entry) bool { return yield(e.Place, admitted.next(e.Kind)) })
}

// Holders yields the entries that hold the lock, in queue order.
func (q *Queue) Holders(yield func(Place) bool) {
	q.All(func(p Place, holds bool) bool { return holds && yield(p) })
}

// OwnedBy returns the entries that a session has under a holder name, in queue order.
func (q *Queue) OwnedBy(session uint64, holder string) (places []Place) {
	q.byHolder.Ascend(&entry{Place{Holder: holder}, session}, func(e *entry) bool {
		if e.session != session || e.Holder != holder {
			return false
		}
		places = append(places, e.Place)
		return true
	})
	return places
}

// FirstOfEachKind yields the earliest entry of each Kind that occurs in the queue.
func (q *Queue) FirstOfEachKind(yield func(Place) bool) {
	for first, ok := q.byKind.Min(); ok && yield(first.Place); {
		// No name sorts after "\xff", because names are valid UTF-8.
		endOfKind := &entry{Name: "\xff", Number: math.MaxUint64, Kind: first.Kind}
		previous := first.Kind
		ok = false
		q.byKind.Ascend(endOfKind, func(e *entry) bool {
			first, ok = e, e.Kind != previous
			return !ok
		})
	}
}

// Ahead returns the number of entries before p, and whether p holds the lock. If p is not in the queue, the result
// describes the position that p would have.
func (q *Queue) Ahead(p Place) (ahead int, holds bool) {
	ahead = sort.Search(q.Len(), func(i int) bool {
		e, _ := q.byNumber.GetAt(i)
		return Compare(e.Place, p) >= 0
	})
	// The entry holds the lock if neither its own kind nor that of an earlier entry limits the holders to fewer.
	if ahead >= p.capacity() {
		return ahead, false
	}
	for first := range q.FirstOfEachKind {
		if Compare(first, p) < 0 && ahead >= first.capacity() {
			return ahead, false
		}
	}
	return ahead, true
}

// capacity returns the maximum number of holders while an entry of this kind is one of them.
func (k Kind) capacity() int {
	switch {
	case !k.Shared:
		return 1
	case k.Limit > 0:
		return k.Limit
	}
	return math.MaxInt
}

// admission decides which entries hold the lock while a queue is scanned from its start.
type admission struct {
	seen     int
	capacity int // the smallest capacity of the entries seen so far
}

// next reports whether the next entry, of kind k, holds the lock.
func (a *admission) next(k Kind) bool {
	if a.seen == 0 || k.capacity() < a.capacity {
		a.capacity = k.capacity()
	}
	a.seen++
	return a.seen <= a.capacity
}
