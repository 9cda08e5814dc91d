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
