package znode

import (
	"hash/maphash"
	"slices"
	"sort"

	"github.com/tidwall/btree"
)

// maxQueuedPerRank limits the keys of one transaction in the list of an evictionQueue, which searches them one by one.
const maxQueuedPerRank = 64

// evictionQueue is a sorted set of eviction keys.
//
// Nearly every write removes a key from anywhere and adds one at the end. In a B-tree, that removal has a cache miss at each
// comparison. Keys that arrive in the order of their ranks are therefore kept in a list, in which a removal only leaves a hole.
type evictionQueue struct {
	// The list is sorted by rank alone. A search reads ranks and hashes, which are small enough to stay in the cache.
	ranks  []uint64
	hashes []uint32 // of the paths, or 0 for a hole
	keys   []evictionKey
	holes  int
	least  evictionKey // the least key in the list, or zero if that has to be found again

	others               sortedSet[evictionKey]
	lastSet, lastDeleted btree.PathHint
}

func newEvictionQueue() evictionQueue { return evictionQueue{others: newBTree(lessEvictionKey)} }

func (k evictionKey) hash() uint32 { return uint32(maphash.String(tagSeed, k.path)) | 1 }

func (q *evictionQueue) len() int { return len(q.keys) - q.holes + q.others.Len() }

// add inserts a key that is not in the set.
func (q *evictionQueue) add(k evictionKey) {
	n := len(q.ranks)
	inOrder := k.rank > surplusRanks && (n == 0 || k.rank >= q.ranks[n-1])
	if !inOrder || n >= maxQueuedPerRank && q.ranks[n-maxQueuedPerRank] == k.rank {
		treeOf(q.others).SetHint(k, &q.lastSet)
		return
	}
	q.ranks = append(q.ranks, k.rank)
	q.hashes = append(q.hashes, k.hash())
	q.keys = append(q.keys, k)
	if k.rank == q.least.rank {
		q.least = evictionKey{}
	}
}

// remove deletes a key if it is in the set.
func (q *evictionQueue) remove(k evictionKey) {
	i, found := q.find(k)
	if !found {
		treeOf(q.others).DeleteHint(k, &q.lastDeleted)
		return
	}
	q.hashes[i], q.keys[i] = 0, evictionKey{}
	if k.rank == q.least.rank {
		q.least = evictionKey{}
	}
	for q.holes++; len(q.hashes) > 0 && q.hashes[0] == 0; q.holes-- {
		q.ranks, q.hashes, q.keys = q.ranks[1:], q.hashes[1:], q.keys[1:]
	}
	if q.holes > len(q.keys)/2 {
		q.closeHoles()
	}
}

// find returns the index of k in the list.
func (q *evictionQueue) find(k evictionKey) (i int, found bool) {
	if i, found = slices.BinarySearch(q.ranks, k.rank); !found {
		return 0, false
	}
	for hash := k.hash(); i < len(q.ranks) && q.ranks[i] == k.rank; i++ {
		if q.hashes[i] == hash && q.keys[i].path == k.path {
			return i, true
		}
	}
	return 0, false
}

func (q *evictionQueue) closeHoles() {
	q.hashes = slices.DeleteFunc(q.hashes, func(hash uint32) bool { return hash == 0 })
	q.keys = slices.Clone(slices.DeleteFunc(q.keys, evictionKey.isZero)) // The copy lets a list shrink.
	q.ranks, q.holes = q.ranks[:0], 0
	for _, k := range q.keys {
		q.ranks = append(q.ranks, k.rank)
	}
}

func (k evictionKey) isZero() bool { return k == evictionKey{} }

// min returns the least key, or zero if the set is empty.
func (q *evictionQueue) min() evictionKey {
	if q.least.isZero() && len(q.keys) > 0 {
		q.least = q.keys[0]
		for i := 1; i < len(q.ranks) && q.ranks[i] == q.least.rank; i++ {
			if q.hashes[i] != 0 && q.keys[i].path < q.least.path {
				q.least = q.keys[i]
			}
		}
	}
	if other, ok := treeOf(q.others).Min(); ok && (q.least.isZero() || lessEvictionKey(other, q.least)) {
		return other
	}
	return q.least
}

// sorted returns a copy of all keys in order.
func (q *evictionQueue) sorted() []evictionKey {
	all := slices.DeleteFunc(append(treeOf(q.others).Items(), q.keys...), evictionKey.isZero)
	sort.Slice(all, func(i, j int) bool { return lessEvictionKey(all[i], all[j]) })
	return all
}
