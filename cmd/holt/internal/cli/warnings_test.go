package cli

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/httpapi/wire"
)

// The client's log handler prints each warning as one "holt: warning:" line with its attributes and without control
// characters. It drops info messages.
func TestClientWarningsArePlainLines(t *testing.T) {
	var stderr strings.Builder
	logger := slog.New(newWarningHandler(&stderr))
	logger.Info("this is not a warning")
	logger.With("lock", "/a").Warn("the entry is unreadable", "error", errors.New("denied"))
	if want := "holt: warning: the entry is unreadable; lock: /a; error: denied\n"; stderr.String() != want {
		t.Errorf("standard error = %q, want %q", &stderr, want)
	}

	stderr.Reset()
	logger.Warn("the watch keeps trying", "error", &client.Error{Op: "GET /v1/watch", Problem: wire.Problem{Code: wire.NoLeader, Detail: "there is no leader"}})
	if want := "holt: warning: the watch keeps trying; error: there is no leader (no_leader)\n"; stderr.String() != want {
		t.Errorf("standard error = %q, want %q", &stderr, want)
	}

	stderr.Reset()
	logger.Warn("failed", "error", "first\nsecond\x1b[2J")
	if got := stderr.String(); strings.Count(got, "\n") != 1 || strings.Contains(got, "\x1b") {
		t.Errorf("standard error = %q, want one line without control characters", got)
	}
}
