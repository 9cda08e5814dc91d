package server

import (
	"testing"
	"testing/synctest"
	"time"
)

// firstCheckTime schedules the check that a client has received its output. The time is never after the delivery deadline,
// and leaves time for a renewal in the case of an event. The early checks of 2,000 responses fall on at most 20 distinct
// times.
func TestDeliveryChecksShareTheirWakeupsAndNeverMissTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout, writes = 10 * time.Second, 2000
		server, wakeups := &Server{started: time.Now()}, map[time.Duration]bool{}
		time.Sleep(timeout)
		for i := range writes {
			time.Sleep(time.Millisecond)
			c, now := &conn{server: server, timeout: timeout}, server.now()
			c.leaseConfirmed(now-timeout/5*time.Duration(i%100)/100, timeout.Milliseconds())
			c.lastHeard.Store(int64(now))
			deadline := c.deliveryDeadline()
			if at := c.firstCheckTime(false); at > deadline-timeout/8 {
				t.Fatalf("write %d: an event is first checked %v before its deadline, want at least %v for a renewal", i, deadline-at, timeout/8)
			}
			at := c.firstCheckTime(true)
			if at <= now || at > deadline {
				t.Fatalf("a response at %v is first checked at %v, want a later time up to %v", now, at, deadline)
			}
			if at < deadline {
				wakeups[at] = true
			}
		}
		if len(wakeups) > writes/100 {
			t.Errorf("%d writes cause %d wakeups, want at most %d", writes, len(wakeups), writes/100)
		}
	})
}
