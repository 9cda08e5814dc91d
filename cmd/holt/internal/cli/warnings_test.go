package cli

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
)

func TestClientWarningsArePlainLines(t *testing.T) {
	var stderr strings.Builder
	logger := slog.New(newWarningHandler(&stderr))
	logger.Info("this is not a warning")
	logger.With("lock", "/a").Warn("the entry is unreadable", "error", errors.New("denied"))
	if want := "holt: warning: the entry is unreadable; lock: /a; error: denied\n"; stderr.String() != want {
		t.Errorf("standard error = %q, want %q", &stderr, want)
	}

	stderr.Reset()
	logger.Warn("failed", "error", "first\nsecond\x1b[2J")
	if got := stderr.String(); strings.Count(got, "\n") != 1 || strings.Contains(got, "\x1b") {
		t.Errorf("standard error = %q, want one line without control characters", got)
	}
}
