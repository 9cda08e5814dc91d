package member

import (
	"errors"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"holt/tests/processtest"
)

// SIGTERM and SIGINT shut a member down gracefully, and a second SIGTERM ends it at once. SIGHUP is only logged, and
// SIGQUIT makes it exit with a goroutine dump.
func TestSignals(t *testing.T) {
	t.Run("the first SIGTERM or SIGINT shuts down gracefully", func(t *testing.T) {
		for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
			s := processtest.Serve(t, "")
			s.Ready()
			s.Signal(sig)
			if code, _ := s.Exit(); code != 0 || !strings.Contains(s.Output(), "msg=stopped") {
				t.Errorf("after %v: exit status %d, want 0 and msg=stopped in the log:\n%s", sig, code, s.Output())
			}
		}
	})
	t.Run("a second SIGTERM terminates immediately", func(t *testing.T) {
		s := processtest.Serve(t, "")
		addr := s.Ready()
		// A write with an unfinished body delays the shutdown. The client sends the body only once the handler has started.
		r, w := io.Pipe()
		defer w.Close()
		go func() {
			req, err := http.NewRequest(http.MethodPut, "http://"+addr+"/v1/znodes/slow", r)
			if err == nil {
				req.Header.Set("Expect", "100-continue")
				_, err = (&http.Transport{ExpectContinueTimeout: processtest.Patience}).RoundTrip(req)
			}
			_ = r.CloseWithError(err)
		}()
		if _, err := w.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		s.Signal(syscall.SIGTERM)
		s.Await("msg=stopping")
		s.Signal(syscall.SIGTERM)
		if _, sig := s.Exit(); sig != syscall.SIGTERM {
			t.Errorf("after the second SIGTERM, the member ended with signal %v, want SIGTERM", sig)
		}
	})
	t.Run("SIGHUP is logged once and otherwise ignored", func(t *testing.T) {
		s := processtest.Serve(t, "")
		addr := s.Ready()
		s.Signal(syscall.SIGHUP)
		s.Await("nothing to reload")
		for range 5 {
			s.Signal(syscall.SIGHUP)
		}
		res, err := http.Get("http://" + addr + "/readyz")
		if err != nil || res.StatusCode != http.StatusOK {
			t.Fatalf("GET /readyz after SIGHUP = %v, %v; want status 200", res, err)
		}
		res.Body.Close()
		s.Signal(syscall.SIGTERM)
		if code, _ := s.Exit(); code != 0 || strings.Count(s.Output(), "nothing to reload") != 1 {
			t.Errorf("exit status %d, want 0 and exactly one log line about SIGHUP:\n%s", code, s.Output())
		}
	})
	t.Run("SIGQUIT dumps the goroutines", func(t *testing.T) {
		s := processtest.Serve(t, "")
		s.Ready()
		s.Signal(syscall.SIGQUIT)
		if code, _ := s.Exit(); code != 2 || strings.Count(s.Output(), "\ngoroutine ") < 5 {
			t.Errorf("after SIGQUIT: exit status %d, want the Go runtime's 2 and a goroutine dump:\n%s", code, s.Output())
		}
	})
}

// runWithTimeout returns false at the timeout if the function hangs. Otherwise, it returns true and the function's
// error.
func TestRunWithTimeoutAbandonsAFunctionThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hangs, failed := make(chan struct{}), errors.New("failed")
		begun := time.Now()
		if ended, err := runWithTimeout(closeTime, func() error { <-hangs; return nil }); ended || err != nil || time.Since(begun) != closeTime {
			t.Errorf("for a hanging function, runWithTimeout() = %v, %v after %v; want false, nil after %v", ended, err, time.Since(begun), closeTime)
		}
		close(hangs)
		if ended, err := runWithTimeout(closeTime, func() error { return failed }); !ended || !errors.Is(err, failed) {
			t.Errorf("for a failing function, runWithTimeout() = %v, %v; want true and its error", ended, err)
		}
	})
}

func TestTheStopGracePeriodOfDockerComposeExceedsTheLongestShutdown(t *testing.T) {
	b, err := os.ReadFile("../../docker-compose.yml")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`(?m)^ *stop_grace_period: (\S+)$`).FindSubmatch(b)
	if found == nil {
		t.Fatal("docker-compose.yml has no stop_grace_period")
	}
	if grace, err := time.ParseDuration(string(found[1])); err != nil || grace <= transferTimeout+drainTime+closeTime {
		t.Errorf("stop_grace_period = %v (%v), want more than the %v that a shutdown may take", grace, err, transferTimeout+drainTime+closeTime)
	}
}
