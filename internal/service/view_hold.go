package service

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
)

// The responses of a member may keep maxOldStates whole states and spareOldStateBytes in memory, in addition to the state of
// the latest response. A slow backup and a slow export can therefore always finish.
const (
	maxOldStates       = 2
	spareOldStateBytes = 64 << 20
)

// Hold accounts for a view that a response needs while it waits for its client. The view keeps everything in memory that
// has been overwritten since. A request that waits for a change needs no Hold, because it must not keep a view at all.
//
// The methods of a nil Hold do nothing.
type Hold struct {
	set            *holdSet
	replaced, size int64        // see znode.State.Footprint
	progress       atomic.Int64 // the value of holdSet.clock when the client last accepted data
	revoked        atomic.Bool
	abort          func()
	ended          sync.Once // runs abort, unless Release comes first
}

// holdSet contains the holds of a member.
type holdSet struct {
	clock atomic.Int64 // orders the progress of the holds

	mu    sync.Mutex // guards holds
	holds []*Hold    // from the oldest state to the newest
}

// Hold registers v until Release is called. If the registered views exceed their budget, the holds whose clients have not read
// for the longest time are revoked, and another goroutine calls their abort functions. These must make the responses fail
// without blocking.
func (s *Service) Hold(v View, abort func()) *Hold {
	h := &Hold{set: &s.holds, abort: abort}
	h.size, h.replaced = v.state.Footprint()
	h.Renew()
	for _, slowest := range s.holds.add(h) {
		slowest.revoked.Store(true)
		slowest.ended.Do(slowest.abort)
	}
	return h
}

// Renew records that the client has accepted more data. It returns false if the hold has been revoked.
func (h *Hold) Renew() bool {
	if h == nil {
		return true
	}
	h.progress.Store(h.set.clock.Add(1))
	return !h.revoked.Load()
}

// Release ends the hold. Its abort function does not run after Release has returned.
func (h *Hold) Release() {
	if h == nil {
		return
	}
	h.ended.Do(func() {})
	h.set.mu.Lock()
	defer h.set.mu.Unlock()
	h.set.remove(h)
}

// add inserts h, and removes and returns the holds that no longer fit.
func (s *holdSet) add(h *Hold) (evicted []*Hold) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i, _ := slices.BinarySearchFunc(s.holds, h, func(a, b *Hold) int { return cmp.Compare(a.replaced, b.replaced) })
	s.holds = slices.Insert(s.holds, i, h)
	for s.exceedsBudget() {
		slowest := slices.MinFunc(s.holds, func(a, b *Hold) int { return cmp.Compare(a.progress.Load(), b.progress.Load()) })
		s.remove(slowest)
		evicted = append(evicted, slowest)
	}
	return evicted
}

// remove deletes h if it is in the set. The caller holds s.mu.
func (s *holdSet) remove(h *Hold) {
	if i := slices.Index(s.holds, h); i >= 0 {
		s.holds = slices.Delete(s.holds, i, i+1)
	}
}

// exceedsBudget charges each state with the part that the next one does not share. The caller holds s.mu.
func (s *holdSet) exceedsBudget() bool {
	var total, largest int64
	for i, next := range s.holds[1:] {
		h := s.holds[i]
		total += min(h.size, next.replaced-h.replaced)
		largest = max(largest, h.size)
	}
	return total > maxOldStates*largest+spareOldStateBytes
}
