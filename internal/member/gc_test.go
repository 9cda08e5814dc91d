package member

import (
	"testing"
	"time"
)

// heapActivity asks to return memory to the operating system once per quiet period after a burst of allocation. It does
// not ask during short pauses, and asks less often for a large heap.
func TestMemoryIsReleasedOnlyWhenItIsWorthACollection(t *testing.T) {
	const hour = 3600
	for _, tt := range []struct {
		name       string
		live       uint64
		burstEvery int // seconds
		want       int // releases in an hour
	}{
		{"idle", 4 << 20, hour, 1},
		{"short pauses", 4 << 20, 45, 0},
		{"a small heap with bursts", 4 << 20, 120, 30},
		{"a large heap with bursts", 2 << 30, 120, 2},
	} {
		var activity heapActivity
		allocated, releases := uint64(0), 0
		for second := range hour {
			allocated += quietBytes / 10
			burst := second%tt.burstEvery == 0
			if burst {
				allocated += quietBytes
			}
			if activity.observe(time.Unix(int64(second), 0), tt.live, allocated) {
				releases++
			}
			if burst && activity.quiet {
				t.Fatalf("%s: quiet = true during the burst at second %d, want false", tt.name, second)
			}
		}
		if releases != tt.want {
			t.Errorf("%s: got %d releases, want %d", tt.name, releases, tt.want)
		}
	}
}
