package znodecmd

import (
	"strings"
	"testing"
	"time"

	"holt/httpapi/wire"
)

func TestStatShowsTheModeAndTheTTL(t *testing.T) {
	var out strings.Builder
	if err := writeStat(&out, &wire.Znode{Path: "/t", Mode: "persistent_with_ttl", TTLMs: 90_500}); err != nil {
		t.Fatalf("writeStat() = %v, want nil", err)
	}
	for _, line := range []string{"mode             persistent_with_ttl\n", "ttl              1m30.5s\n"} {
		if !strings.Contains(out.String(), line) {
			t.Errorf("the output lacks %q:\n%s", line, &out)
		}
	}
}

// The member's clock is decades behind that of the test.
func TestTheRestOfATTLIsMeasuredByTheMembersClock(t *testing.T) {
	written := time.Unix(1000, 0)
	for _, tt := range []struct {
		ttl, children int64
		now           time.Time
		want          string
	}{
		{60_000, 0, written.Add(20 * time.Second), "40s"},
		{60_000, 0, written.Add(-time.Second), "1m0s"},
		{60_000, 0, written.Add(time.Hour), "0s"},
		{60_000, 0, time.Time{}, "unknown"},
		{60_000, 1, written, "not while it has children"},
		{0, 0, written, ""},
	} {
		z := &wire.Znode{TTLMs: tt.ttl, Stat: wire.Stat{Mtime: written.UnixMilli(), NumChildren: tt.children}}
		if got := timeLeft(t.Context(), nil, z, tt.now); got != tt.want {
			t.Errorf("timeLeft() for %+v = %q, want %q", tt, got, tt.want)
		}
	}
}
