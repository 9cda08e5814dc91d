package testutil

import (
	"testing"
	"testing/synctest"
	"time"
)

// fatalRecorder records a call of Fatalf instead of ending the test.
type fatalRecorder struct {
	testing.TB
	failed bool
}

func (r *fatalRecorder) Fatalf(string, ...any) { r.failed = true }

// Poller.Require returns as soon as a poll finds its condition true, even exactly at the timeout. Otherwise it fails
// the test at the timeout.
func TestPollerFailsOnlyAfterItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		poller := Poller{Timeout: time.Minute, Interval: time.Second}
		for _, delay := range []time.Duration{0, 5 * time.Second, time.Minute, time.Minute + time.Second} {
			recorder, start := &fatalRecorder{TB: t}, time.Now()
			poller.Require(recorder, "the delay has passed", func() bool { return time.Since(start) >= delay })
			if want := delay > poller.Timeout; recorder.failed != want {
				t.Errorf("delay %v: failed = %t, want %t", delay, recorder.failed, want)
			}
			if got, want := time.Since(start), min(delay, poller.Timeout); got != want {
				t.Errorf("delay %v: waited %v, want %v", delay, got, want)
			}
		}
	})
}
