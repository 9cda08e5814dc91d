package member

import (
	"strings"
	"syscall"
	"testing"

	"holt/tests/processtest"
)

// A member warns if HOLT_QUOTA_BYTES exceeds 8 GiB, because a backup of such a tree could be too large to restore.
func TestASizeLimitAboveThatOfARestoreCausesAWarning(t *testing.T) {
	for limit, want := range map[string]bool{"8GiB": false, "8193MiB": true} {
		s := processtest.Serve(t, "", "HOLT_QUOTA_BYTES="+limit)
		s.Ready()
		s.Signal(syscall.SIGTERM)
		s.Exit()
		if got := strings.Contains(s.Output(), "too large to restore"); got != want {
			t.Errorf("with a limit of %s, the member warns = %t, want %t:\n%s", limit, got, want, s.Output())
		}
	}
}
