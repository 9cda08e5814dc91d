//go:build !windows

package leash

import (
	"testing"
	"testing/synctest"
	"time"
)

// Processes that the program left behind get SIGTERM after backgroundTime. It comes sooner if the lease, the time for
// which the lock is certainly still held, would not cover the grace period. It is due at once if the lease is lost, or
// if holt dies or receives a signal.
func TestWaitForBackgroundWorkStaysWithinTheLease(t *testing.T) {
	for _, test := range []struct {
		name       string
		message    string
		holderGone bool
		want       time.Duration
	}{
		{name: "a fresh lease", message: "left 30000", want: backgroundTime},
		{name: "a lease that is running out", message: "left 12000", want: 2 * time.Second},
		{name: "a lost lease", message: "left 0"},
		{name: "a killed holder", holderGone: true},
		{name: "a forwarded SIGTERM", message: "signal 15"},
		{name: "Ctrl-C at a terminal", message: "signalled 2"},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := &guardian{
				length: 30 * time.Second, grace: 10 * time.Second, awaitBackground: true,
				exited:        true,
				holderGone:    test.holderGone,
				leaseEnd:      time.Now().Add(30 * time.Second),
				backgroundEnd: time.Now().Add(backgroundTime),
			}
			g.handleMessage(test.message)
			if got := max(g.untilNextSignal(), 0); got != test.want {
				t.Errorf("%s: SIGTERM is due in %v, want %v", test.name, got, test.want)
			}
		})
	}
}
