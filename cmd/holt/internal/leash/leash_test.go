//go:build !windows

package leash

import (
	"bufio"
	"errors"
	"io"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

func newPipe(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		r.Close()
		w.Close()
	})
	return r, w
}

// A process that the command left behind, and that ignores SIGTERM, is killed when Command.Left reaches zero or Stop is
// called, even if standard error is broken or full. The supervising process prints a warning between SIGTERM and
// SIGKILL, which must not block it.
func TestBackgroundWorkIsKilledWhateverTheStateOfStderr(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for name, prepare := range map[string]func(r, w *os.File){
		"working": func(_, _ *os.File) {},
		"broken":  func(r, _ *os.File) { r.Close() },
		"full": func(_, w *os.File) {
			fd := int(w.Fd())
			_ = syscall.SetNonblock(fd, true)
			for err := error(nil); err == nil; {
				_, err = syscall.Write(fd, make([]byte, 512))
			}
			_ = syscall.SetNonblock(fd, false)
		},
	} {
		for _, event := range []string{"the lease ends", "the holder is gone"} {
			t.Run(name+"/"+event, func(t *testing.T) {
				t.Parallel()
				messages, stderr := newPipe(t)
				prepare(messages, stderr)
				output, stdout := newPipe(t)
				var left atomic.Int64
				left.Store(int64(time.Hour))
				const script = `trap '' TERM; (while kill -0 $$; do sleep 0.02; done; echo; sleep 60; echo survived) 2>/dev/null &`
				p, err := Start(&Command{
					Args:            []string{"sh", "-c", script},
					Env:             os.Environ(),
					Guardian:        []string{self, Subcommand},
					Stdout:          stdout,
					Stderr:          stderr,
					Left:            func() time.Duration { return time.Duration(left.Load()) },
					Length:          3 * time.Second,
					OwnGroup:        true,
					AwaitBackground: true,
				})
				if err != nil {
					t.Fatal(err)
				}
				stdout.Close()
				lines := bufio.NewReader(output)
				if _, err := lines.ReadString('\n'); err != nil {
					t.Fatalf("the background work did not outlive the command: %v", err)
				}
				if event == "the lease ends" {
					left.Store(0)
				} else {
					go p.Stop()
				}
				if rest, _ := io.ReadAll(lines); len(rest) > 0 {
					t.Fatalf("the background work wrote %q, want it to be killed", rest)
				}
				if r, err := p.Wait(); r.Status != 0 || err != nil {
					t.Errorf("Wait() = %+v, %v, want the command's status of 0", r, err)
				}
			})
		}
	}
}

func TestCommandIsNotStartedWithLessThanItsGracePeriod(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	left := func() time.Duration { return time.Hour / termDivisor }
	r, err := Run(&Command{Args: []string{"true"}, Env: os.Environ(), Guardian: []string{self, Subcommand}, Left: left, Length: time.Hour})
	if refusal, ok := errors.AsType[*NotRun](err); !ok || refusal.Status != 125 || !refusal.LeaseTooShort() {
		t.Errorf("Run() = %+v, %v, want status 125 because the lease is too short", r, err)
	}
}
