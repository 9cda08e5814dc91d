package harness

import (
	"testing"
	"time"

	"holt/tests/testutil"
)

// pollInterval is the initial interval between checks of a condition. It grows to maxPollInterval, because each check puts
// load on the members.
const pollInterval, maxPollInterval = 10 * time.Millisecond, 200 * time.Millisecond

// Eventually waits until f returns true. It fails the test if that takes longer than within.
func Eventually(t testing.TB, within time.Duration, what string, f func() bool) {
	t.Helper()
	testutil.Poller{Timeout: within, Interval: pollInterval, MaxInterval: maxPollInterval}.Require(t, what, f)
}

// EventuallyObserved is like Eventually, but f also returns the value that it observed. A timeout reports the last one.
func EventuallyObserved(t testing.TB, within time.Duration, what string, f func() (observed any, ok bool)) {
	t.Helper()
	var last any
	poller := testutil.Poller{Timeout: within, Interval: pollInterval, MaxInterval: maxPollInterval}
	if !poller.Until(func() (ok bool) { last, ok = f(); return ok }) {
		t.Fatalf("timed out after %v waiting until %s; last observed: %+v", within, what, last)
	}
}
