package service

import (
	"slices"
	"testing"

	"holt/raftfsm/znode"
)

// Slow readers keep old states of the tree in memory. When those states exceed the memory budget, only the reader that
// has gone longest without renewing its Hold is evicted.
func TestOnlyTheReaderThatHasStalledLongestIsCutOff(t *testing.T) {
	const stateBytes = 1 << 30
	var set holdSet
	var holds []*Hold
	add := func() []*Hold { // No two of the states share any memory.
		h := &Hold{set: &set, size: stateBytes, replaced: int64(len(holds)) * stateBytes}
		holds = append(holds, h)
		h.Renew()
		return set.add(h)
	}
	for range maxOldStates + 1 {
		if evicted := add(); len(evicted) > 0 {
			t.Fatalf("adding reader %d evicted %d readers, want none within the budget", len(holds), len(evicted))
		}
	}
	holds[0].Renew()
	if evicted := add(); len(evicted) != 1 || evicted[0] != holds[1] || !slices.Contains(set.holds, holds[len(holds)-1]) {
		t.Errorf("of the readers %v, %v were evicted and %v remain, want only the second evicted and the last among the remaining ones", holds, evicted, set.holds)
	}
}

// A new reader displaces a stalled one, which is aborted and cannot renew its Hold. Readers that finish leave nothing behind.
func TestANewReaderDisplacesAStalledOne(t *testing.T) {
	const stateBytes = 1 << 30
	var s Service
	var holds []*Hold
	var aborted []int
	for i := range maxOldStates + 2 {
		h := s.Hold(newView(znode.NewMachine().State(), nil), func() { aborted = append(aborted, i) })
		h.size = stateBytes
		h.replaced = int64(i-10) * stateBytes // The next state shares nothing with this one.
		if i == 0 {
			h.Renew()
		}
		holds = append(holds, h)
	}
	if !slices.Equal(aborted, []int{0}) || holds[0].Renew() {
		t.Errorf("the readers %v were aborted, and the first can renew = %t, want [0] and false", aborted, holds[0].Renew())
	}
	for _, h := range holds {
		h.Release()
	}
	if n := len(s.holds.holds); n != 0 {
		t.Errorf("%d holds remain after all were released, want 0", n)
	}
}

// A reader that finishes just as it is evicted is not aborted, because its connection may already serve another request.
func TestAFinishedReaderIsNotAborted(t *testing.T) {
	const stateBytes = 1 << 30
	var s Service
	view := newView(znode.NewMachine().State(), nil)
	holds := make([]*Hold, maxOldStates+2)
	var aborted []int
	for i := range holds {
		holds[i] = s.Hold(view, func() {
			aborted = append(aborted, i)
			if i == 0 {
				holds[1].Release()
			}
		})
	}
	for i, h := range s.holds.holds {
		h.size = stateBytes
		h.replaced = int64(i-10) * stateBytes
	}
	s.Hold(view, func() {}) // It evicts the first two.
	if !slices.Equal(aborted, []int{0}) {
		t.Errorf("the readers %v were aborted, want [0]", aborted)
	}
}
