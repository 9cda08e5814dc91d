package raftfsm

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// Harmless conditions that the Raft library reports as errors, such as a closed connection, do not appear in a log at
// the default level. Real errors are logged at level ERROR.
func TestHarmlessRaftErrorsAreNotLoggedAsErrors(t *testing.T) {
	reset := &net.OpError{Op: "read", Net: "tcp", Err: os.NewSyscallError("read", syscall.ECONNRESET)}
	for _, c := range []struct {
		msg  string
		err  error
		want string // the level, or "" if nothing is logged
	}{
		{"failed to decode incoming command", reset, ""},
		{"failed to decode incoming command", fmt.Errorf("in the middle: %w", io.ErrUnexpectedEOF), ""},
		{"failed to decode incoming command", net.ErrClosed, ""},
		{"failed to flush response", syscall.EPIPE, ""},
		{"failed to decode incoming command", errors.New("unknown rpc type 9"), "ERROR"},
		{"no known peers, aborting election", nil, ""},
		{"appendEntries rejected, sending older logs", nil, ""},
		{"failed to get previous log", errors.New("not found"), ""},
		{"failed to get log", raft.ErrLogNotFound, ""},
		{"failed to get log", syscall.EIO, "ERROR"},
		{"failed to take snapshot", reset, "ERROR"},
		{"failed to take snapshot", errors.New("cannot take snapshot now, wait until the configuration entry at 9 has been applied"), ""},
	} {
		var out bytes.Buffer
		raftLogger(slog.New(slog.NewTextHandler(&out, nil))).Error(c.msg, "error", c.err)
		if got := out.String(); c.want == "" && got != "" || !strings.Contains(got, c.want) {
			t.Errorf("message %q with error %v was logged as %q, want level %q", c.msg, c.err, got, c.want)
		}
	}
}

// Failed appends cause no warning for unreachableEvery after the logger is created, and then one in each such interval.
func TestWarningsOfAnUnreachableMemberAreDelayedAndRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		logger := raftLogger(slog.New(slog.NewTextHandler(&out, nil)))
		for _, want := range []int{0, 0, 1, 1, 2} {
			logger.Error("failed to appendEntries to", "error", syscall.ECONNREFUSED)
			if got := strings.Count(out.String(), "WARN"); got != want {
				t.Fatalf("the log has %d warnings, want %d:\n%s", got, want, &out)
			}
			time.Sleep(unreachableEvery / 2)
		}
	})
}
