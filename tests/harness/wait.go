package harness

import (
	"testing"
	"time"
)

// pollEvery is the initial interval between checks of a condition. The interval grows to pollSeldom, because each check
// puts load on the members.
const pollEvery, pollSeldom = 10 * time.Millisecond, 200 * time.Millisecond

// Eventually waits until f returns true. It fails the test if that takes longer than within.
func Eventually(t testing.TB, within time.Duration, what string, f func() bool) {
	t.Helper()
	deadline := time.Now().Add(within)
	for pause := pollEvery; !f(); pause = min(pause*9/8, pollSeldom) {
		if time.Now().After(deadline) {
			t.Fatalf("after %v still not: %s", within, what)
		}
		time.Sleep(pause)
	}
}
