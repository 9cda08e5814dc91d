package znode

import (
	"slices"
	"sort"
	"strings"

	"github.com/tidwall/btree"
)

// maxSlotsPerKey bounds the memory of an evictionBatch, which is compacted once it has more slots for each remaining key.
const maxSlotsPerKey = 4

// evictionQueue is a sorted set of eviction keys.
//
// Nearly every write removes a key from anywhere and adds one at the end. In a B-tree, that removal has a cache miss at each
// comparison. The keys of each transaction are therefore kept in a batch, in which a removal only marks a slot, and which is
// not sorted until its order matters.
type evictionQueue struct {
	ranks   []uint64        // of the batches, ascending; unlike them, it is small enough to stay in the cache
	batches []evictionBatch // the first is never empty
	empty   int             // the number of empty batches
	batched int             // the number of keys in the batches

	others               sortedSet[evictionKey] // the keys that arrived out of order
	lastSet, lastDeleted btree.PathHint
}

// evictionBatch holds keys that differ only in their paths.
type evictionBatch struct {
	time   int64
	slots  []evictionSlot
	keys   int32 // the number of slots that are not removed
	first  int32 // the first such slot
	sorted bool  // a sorted batch takes no more keys
}

type evictionSlot struct {
	path    string
	removed bool
}

func newEvictionQueue() evictionQueue { return evictionQueue{others: newBTree(lessEvictionKey)} }

func (q *evictionQueue) len() int { return q.batched + q.others.Len() }

// add inserts a key that is not in the set, and returns a hint for remove.
func (q *evictionQueue) add(k evictionKey) (hint int32) {
	last := len(q.ranks) - 1
	switch {
	case k.rank > surplusRanks && (last < 0 || k.rank > q.ranks[last]):
		q.ranks = append(q.ranks, k.rank)
		q.batches = append(q.batches, evictionBatch{time: k.time})
	case last < 0 || k.rank != q.ranks[last] || k.time != q.batches[last].time || q.batches[last].sorted:
		treeOf(q.others).SetHint(k, &q.lastSet)
		return 0
	}
	b := &q.batches[len(q.batches)-1]
	b.slots = append(b.slots, evictionSlot{path: k.path})
	b.keys++
	q.batched++
	return int32(len(b.slots) - 1)
}

// remove deletes a key if it is in the set. A wrong hint only makes it slower.
func (q *evictionQueue) remove(k evictionKey, hint int32) {
	i, found := slices.BinarySearch(q.ranks, k.rank)
	if !found || !q.batches[i].remove(k.path, int(hint)) {
		treeOf(q.others).DeleteHint(k, &q.lastDeleted)
		return
	}
	q.batched--
	if q.batches[i].keys == 0 {
		q.empty++
		q.dropEmptyBatches()
	}
}

// dropEmptyBatches removes the empty batches at the front, and all others once they are the majority.
func (q *evictionQueue) dropEmptyBatches() {
	for ; len(q.batches) > 0 && q.batches[0].keys == 0; q.empty-- {
		q.ranks, q.batches = q.ranks[1:], q.batches[1:]
	}
	kept := len(q.batches) - q.empty
	if q.empty <= kept {
		return
	}
	ranks, batches := make([]uint64, 0, kept), make([]evictionBatch, 0, kept)
	for i, b := range q.batches {
		if b.keys > 0 {
			ranks, batches = append(ranks, q.ranks[i]), append(batches, b)
		}
	}
	q.ranks, q.batches, q.empty = ranks, batches, 0
}

// min returns the least key, or zero if the set is empty.
func (q *evictionQueue) min() evictionKey {
	other, hasOther := treeOf(q.others).Min()
	if len(q.batches) == 0 {
		return other
	}
	b := &q.batches[0]
	b.sort()
	least := evictionKey{q.ranks[0], b.slots[b.first].path, b.time}
	if hasOther && lessEvictionKey(other, least) {
		return other
	}
	return least
}

// sorted returns a copy of all keys in order.
func (q *evictionQueue) sorted() []evictionKey {
	all := treeOf(q.others).Items()
	for i, b := range q.batches {
		for _, s := range b.slots {
			if !s.removed {
				all = append(all, evictionKey{q.ranks[i], s.path, b.time})
			}
		}
	}
	sort.Slice(all, func(i, j int) bool { return lessEvictionKey(all[i], all[j]) })
	return all
}

// remove deletes a path, and reports whether it was in the batch.
func (b *evictionBatch) remove(path string, hint int) bool {
	i := b.find(path, hint)
	if !b.holds(i, path) {
		return false
	}
	b.slots[i].removed = true
	b.keys--
	switch {
	case b.keys == 0:
		*b = evictionBatch{sorted: true}
	case len(b.slots) > maxSlotsPerKey*int(b.keys):
		b.slots, b.first = slices.Clone(slices.DeleteFunc(b.slots, evictionSlot.isRemoved)), 0
	default:
		for b.slots[b.first].removed {
			b.first++
		}
	}
	return true
}

// find returns the only slot that can hold path.
func (b *evictionBatch) find(path string, hint int) int {
	switch {
	case b.sorted && b.holds(int(b.first), path):
		return int(b.first)
	case b.holds(hint, path):
		return hint
	}
	b.sort()
	i, _ := slices.BinarySearchFunc(b.slots, evictionSlot{path: path}, evictionSlot.compare)
	return i
}

func (b *evictionBatch) holds(i int, path string) bool {
	return i < len(b.slots) && b.slots[i] == evictionSlot{path: path}
}

func (b *evictionBatch) sort() {
	if !b.sorted {
		b.slots = slices.Clone(slices.DeleteFunc(b.slots, evictionSlot.isRemoved))
		slices.SortFunc(b.slots, evictionSlot.compare)
		b.first, b.sorted = 0, true
	}
}

func (s evictionSlot) isRemoved() bool            { return s.removed }
func (s evictionSlot) compare(o evictionSlot) int { return strings.Compare(s.path, o.path) }
