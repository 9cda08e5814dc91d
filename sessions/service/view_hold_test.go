package service

import (
	"slices"
	"testing"
)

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
			t.Fatal("a reader was cut off within the budget")
		}
	}
	holds[0].Renew()
	if evicted := add(); len(evicted) != 1 || evicted[0] != holds[1] || !slices.Contains(set.holds, holds[len(holds)-1]) {
		t.Errorf("of the readers %v, %v were cut off, want only the second", holds, evicted)
	}
}
