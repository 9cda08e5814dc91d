package service

import (
	"slices"
	"testing"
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
