package znode

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
	"strings"
)

// Sessions is the session table: the live sessions with their ephemeral znodes and watches, and the tombstones of
// recently ended sessions. As with Tree, one goroutine may modify it while any number of others read its copies.
type Sessions struct {
	live       sortedSet[*Session]   // by owner
	keys       sortedSet[keyEntry]   // live and ended sessions, by key
	ended      sortedSet[*Tombstone] // by owner
	tombstones []*Tombstone          // oldest first; only appended to and trimmed from the front
	ephemerals sortedSet[ephemeral]  // by owner, path
	byOwner    sortedSet[*Watch]     // by owner, path, mode
	byPath     sortedSet[*Watch]     // by path, mode, owner
	spent      sortedSet[SpentWatch] // by owner, path, mode
	imported   *importedSessions     // nil unless the tree comes from an exact import
	size       int64                 // contribution to the size of the state
	sum        uint64                // sum of the hashes of all sessions, tombstones, watches and spent watches

	provisional sortedSet[*Session] // the provisional sessions, by address and owner
	holdings    *holdings           // nil until countHoldings is called, and in a copy
}

type keyEntry struct {
	key   SessionKey
	owner Owner
	live  *Session // nil if the session has ended
}

type ephemeral struct {
	owner Owner
	path  Path
}

func newSessions() *Sessions {
	return &Sessions{
		live:  newBTree(func(a, b *Session) bool { return a.Owner < b.Owner }),
		keys:  newBTree(func(a, b keyEntry) bool { return bytes.Compare(a.key[:], b.key[:]) < 0 }),
		ended: newBTree(func(a, b *Tombstone) bool { return a.Owner < b.Owner }),
		ephemerals: newBTree(func(a, b ephemeral) bool {
			return cmp.Or(cmp.Compare(a.owner, b.owner), strings.Compare(a.path.String(), b.path.String())) < 0
		}),
		byOwner: newBTree(func(a, b *Watch) bool {
			return cmp.Or(cmp.Compare(a.Owner, b.Owner), strings.Compare(a.Path.String(), b.Path.String()), cmp.Compare(a.Mode, b.Mode)) < 0
		}),
		byPath: newBTree(func(a, b *Watch) bool {
			return cmp.Or(strings.Compare(a.Path.String(), b.Path.String()), cmp.Compare(a.Mode, b.Mode), cmp.Compare(a.Owner, b.Owner)) < 0
		}),
		spent: newBTree(lessSpent),
		provisional: newBTree(func(a, b *Session) bool {
			return cmp.Or(strings.Compare(a.Label.From, b.Label.From), cmp.Compare(a.Owner, b.Owner)) < 0
		}),
	}
}

// Copy returns a copy-on-write copy of the table in O(1) time.
func (s *Sessions) Copy() *Sessions {
	return &Sessions{
		live: treeOf(s.live).Copy(), keys: treeOf(s.keys).Copy(), ended: treeOf(s.ended).Copy(), tombstones: s.tombstones,
		ephemerals: treeOf(s.ephemerals).Copy(), byOwner: treeOf(s.byOwner).Copy(), byPath: treeOf(s.byPath).Copy(),
		spent: treeOf(s.spent).Copy(), provisional: treeOf(s.provisional).Copy(), imported: s.imported, size: s.size, sum: s.sum,
	}
}

// Get returns the live session o, or nil.
func (s *Sessions) Get(o Owner) *Session {
	found, _ := s.live.Get(&Session{Owner: o})
	return found
}

// ByKey returns the live session with the key k, or nil.
func (s *Sessions) ByKey(k SessionKey) *Session {
	found, _ := s.keys.Get(keyEntry{key: k})
	return found.live
}

// Ended returns the tombstone of session o. It returns nil if the session is alive, never existed or ended too long
// ago.
func (s *Sessions) Ended(o Owner) *Tombstone {
	found, _ := s.ended.Get(&Tombstone{Owner: o})
	return found
}

// EndedByKey is like Ended for the session with the key k.
func (s *Sessions) EndedByKey(k SessionKey) *Tombstone {
	if found, ok := s.keys.Get(keyEntry{key: k}); ok {
		return s.Ended(found.owner)
	}
	return nil
}

// NewestEnded yields the tombstones of the sessions that have ended recently, the newest first.
func (s *Sessions) NewestEnded() iter.Seq[*Tombstone] {
	return func(yield func(*Tombstone) bool) {
		for _, t := range slices.Backward(s.tombstones) {
			if !yield(t) {
				return
			}
		}
	}
}

// Len returns the number of live sessions.
func (s *Sessions) Len() int { return s.live.Len() }

// NumEphemerals returns the total number of ephemeral znodes.
func (s *Sessions) NumEphemerals() int { return s.ephemerals.Len() }

// NumWatches returns the total number of watches.
func (s *Sessions) NumWatches() int { return s.byOwner.Len() }

// All yields the live sessions whose owner is greater than after, oldest first.
func (s *Sessions) All(after Owner) iter.Seq[*Session] {
	return func(yield func(*Session) bool) {
		treeOf(s.live).Ascend(&Session{Owner: after + 1}, yield)
	}
}

// Ephemerals yields the paths of a session's ephemeral znodes, sorted.
func (s *Sessions) Ephemerals(o Owner) iter.Seq[Path] {
	return func(yield func(Path) bool) {
		treeOf(s.ephemerals).Ascend(ephemeral{o, Root}, func(e ephemeral) bool { return e.owner == o && yield(e.path) })
	}
}

// Watches yields a session's watches, by path, then mode.
func (s *Sessions) Watches(o Owner) iter.Seq[*Watch] {
	return func(yield func(*Watch) bool) {
		treeOf(s.byOwner).Ascend(&Watch{Owner: o}, func(w *Watch) bool { return w.Owner == o && yield(w) })
	}
}

// WatchesAt yields the watches that are set at a path, by mode, then session.
func (s *Sessions) WatchesAt(p Path) iter.Seq[*Watch] {
	return func(yield func(*Watch) bool) {
		treeOf(s.byPath).Ascend(&Watch{Path: p}, func(w *Watch) bool { return w.Path.String() == p.String() && yield(w) })
	}
}

func (s *Sessions) open(n *Session) {
	s.live.Set(n)
	s.keys.Set(keyEntry{n.Key, n.Owner, n})
	s.holdings.open(n)
	s.size += n.size()
	s.sum += n.hash()
	if n.Provisional {
		s.provisional.Set(n)
	}
}

// update replaces a live session with n.
func (s *Sessions) update(n *Session) {
	if old, ok := s.live.Set(n); ok {
		s.sum -= old.hash()
		s.holdings.update(old, n)
		if old.Provisional {
			s.provisional.Delete(old)
		}
	}
	if n.Provisional {
		s.provisional.Set(n)
	}
	s.keys.Set(keyEntry{n.Key, n.Owner, n})
	s.sum += n.hash()
}

// end replaces a live session with its tombstone. The session's ephemeral znodes and watches must already be gone.
func (s *Sessions) end(t *Tombstone) {
	if gone, ok := s.live.Delete(&Session{Owner: t.Owner}); ok {
		s.size -= gone.size()
		s.sum -= gone.hash()
		if gone.Provisional {
			s.provisional.Delete(gone)
		}
	}
	s.holdings.end(t.Owner)
	s.addTombstone(t)
}

func (s *Sessions) addTombstone(t *Tombstone) {
	s.keys.Set(keyEntry{key: t.Key, owner: t.Owner})
	s.ended.Set(t)
	s.tombstones = append(s.tombstones, t)
	s.sum += t.hash()
}

// evictTombstones drops the tombstones older than before, and the oldest tombstones in excess of limit.
func (s *Sessions) evictTombstones(before int64, limit int) {
	for len(s.tombstones) > 0 && (s.tombstones[0].Time < before || len(s.tombstones) > limit) {
		t := s.tombstones[0]
		s.tombstones = s.tombstones[1:]
		s.ended.Delete(t)
		s.sum -= t.hash()
		s.keys.Delete(keyEntry{key: t.Key})
	}
}

func (s *Sessions) addEphemeral(o Owner, p Path) {
	// Clone the path, which would otherwise keep the znode's data in memory.
	s.ephemerals.Set(ephemeral{o, Path{strings.Clone(p.String())}})
}

func (s *Sessions) removeEphemeral(o Owner, p Path) { s.ephemerals.Delete(ephemeral{o, p}) }

// watch adds w and reports whether it is new.
func (s *Sessions) watch(w *Watch) bool {
	if _, ok := s.byOwner.Get(w); ok {
		return false
	}
	s.byOwner.Set(w)
	s.byPath.Set(w)
	s.holdings.add(w.Owner, w.holding())
	s.size += w.size()
	s.sum += w.hash()
	return true
}

// unwatch removes w and reports whether it existed.
func (s *Sessions) unwatch(w *Watch) bool {
	gone, ok := s.byOwner.Delete(w)
	s.byPath.Delete(w)
	if ok {
		s.holdings.add(gone.Owner, gone.holding().negated())
		s.size -= gone.size()
		s.sum -= gone.hash()
	}
	return ok
}
