package znode

import "iter"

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
