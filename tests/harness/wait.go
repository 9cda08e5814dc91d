package harness

import (
	"testing"
	"time"
)

// pollEvery is the pause between the first looks at a condition. It grows to pollSeldom, since a look costs the members something.
const pollEvery, pollSeldom = 10 * time.Millisecond, 200 * time.Millisecond

// Eventually waits until f is true and fails the test if that takes longer than within.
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
