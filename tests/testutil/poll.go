package testutil

import (
	"testing"
	"time"
)

// A Poller checks a condition repeatedly, on the caller's goroutine. It also works in a synctest bubble.
type Poller struct {
	Timeout  time.Duration
	Interval time.Duration // pause between checks; must be positive
	// MaxInterval, if set, lets the pause grow gradually to this value. It suits checks that put load on their subject.
	MaxInterval time.Duration
}

// Until waits until condition returns true or the timeout has passed, and returns the result of the last check.
func (p Poller) Until(condition func() bool) bool {
	deadline := time.Now().Add(p.Timeout)
	longest := max(p.Interval, p.MaxInterval)
	for pause := p.Interval; !condition(); pause = min(pause*9/8, longest) {
		if !time.Now().Before(deadline) {
			return false
		}
		time.Sleep(pause)
	}
	return true
}

// Require is like Until, but fails the test on a timeout. The failure message describes the condition as what.
func (p Poller) Require(t testing.TB, what string, condition func() bool) {
	t.Helper()
	if !p.Until(condition) {
		t.Fatalf("timed out after %v waiting until %s", p.Timeout, what)
	}
}
