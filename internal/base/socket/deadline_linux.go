package socket

import (
	"sync"
	"time"
)

// longAgo is a deadline that has passed, whatever the clock says.
var longAgo = time.Unix(1, 0)

// deadline is the read deadline or the write deadline of a connection. The zero time means none.
//
// During a transfer, the deadline that is armed in package net is never later than the one that the user has set. It may
// be earlier, and then the transfer continues after the timeout.
type deadline struct {
	setOnSocket func(time.Time) error

	mu           sync.Mutex // guards the fields below
	wanted       time.Time
	armed        time.Time
	transferring bool
}

// set changes the deadline, also for a transfer in progress.
func (d *deadline) set(t time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wanted = t
	if d.transferring && earlier(t, d.armed) {
		d.arm()
	}
}

// begin starts a transfer, or resumes one after a timeout. It returns false if the deadline has passed.
func (d *deadline) begin() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if passed(d.wanted) {
		return false
	}
	if earlier(d.wanted, d.armed) || passed(d.armed) {
		d.arm()
	}
	d.transferring = true
	return true
}

// end follows a successful call of begin.
func (d *deadline) end(timedOut bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.transferring = false
	if timedOut {
		d.armed = longAgo // The timer has fired, even if the wall clock has been set back since it was armed.
	}
}

// interrupt makes a transfer that is waiting for the socket try again.
func (d *deadline) interrupt() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.transferring {
		d.armed = longAgo
		_ = d.setOnSocket(d.armed) // It fails only if the connection is closed, which also ends the wait.
	}
}

func (d *deadline) arm() {
	d.armed = d.wanted
	_ = d.setOnSocket(d.armed) // It fails only if the connection is closed, and then so does the transfer.
}

func earlier(a, b time.Time) bool { return !a.IsZero() && (b.IsZero() || a.Before(b)) }

func passed(t time.Time) bool { return !t.IsZero() && time.Until(t) <= 0 }
