package harness

import (
	"testing"
	"time"

	"holt/tests/testutil"
)

// pollEvery is the initial interval between checks of a condition. The interval grows to pollSeldom, because each check
// puts load on the members.
const pollEvery, pollSeldom = 10 * time.Millisecond, 200 * time.Millisecond

// Eventually waits until f returns true. It fails the test if that takes longer than within.
func Eventually(t testing.TB, within time.Duration, what string, f func() bool) {
	t.Helper()
	testutil.Poller{Timeout: within, Interval: pollEvery, MaxInterval: pollSeldom}.Require(t, what, f)
}
