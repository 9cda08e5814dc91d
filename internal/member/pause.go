package member

import (
	"context"
	"sync/atomic"
	"time"

	"holt/internal/base/background"
)

const (
	// longPause is the time for which the process must not have run for waiting requests to count as abandoned.
	longPause = 10 * time.Second
	// pauseAftermath is how long the process takes to read the requests that have waited in its sockets.
	pauseAftermath = time.Second
	// pauseCheckEvery is the interval at which the process records that it is running.
	pauseCheckEvery = 500 * time.Millisecond
)

// pauseDetector notices that the whole process has not run, as after SIGSTOP or the migration of a virtual machine. It uses the
// monotonic clock, so a change of the wall clock is no pause.
type pauseDetector struct {
	started time.Time
	// These times are durations since started.
	ranAt     atomic.Int64
	settledAt atomic.Int64 // when the aftermath of the latest long pause ends
}

// run records that the process is running until ctx is done.
func (d *pauseDetector) run(ctx context.Context) {
	for background.Sleep(ctx, pauseCheckEvery) {
		d.record()
	}
}

// record records that the process is running now.
func (d *pauseDetector) record() {
	now := time.Since(d.started)
	if now-time.Duration(d.ranAt.Load()) > longPause {
		d.settledAt.Store(int64(now + pauseAftermath))
	}
	d.ranAt.Store(int64(now))
}

// justResumed reports whether a long pause has ended within pauseAftermath. A request can run before run notices the pause,
// so justResumed measures the gap too. It reads the fields in the opposite order to that in which record writes them.
func (d *pauseDetector) justResumed() bool {
	now := time.Since(d.started)
	return now-time.Duration(d.ranAt.Load()) > longPause || now < time.Duration(d.settledAt.Load())
}

// justResumed implements httpapi.Config.JustResumed. The client of a sole member cannot have repeated its request elsewhere.
func (m *member) justResumed() bool {
	return m.pauses.justResumed() && len(m.node.Status().Members) > 1
}
