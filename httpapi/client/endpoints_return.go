package client

import (
	"context"
	"sync"
	"time"

	"holt/raftfsm/background"
)

// Every member is silent while the cluster has no quorum, and the leader is the first to be confirmed afterwards. If moves
// were final, each short outage would gather a fleet at the leader, away from its nearby members. Later calls therefore
// return to a silent member that proves right after the move that it has a quorum too. A member that is frozen or cut off
// cannot prove that.

const (
	// returnWindow is how long after a move the silent member can prove that it has a quorum.
	returnWindow = 2 * time.Second
	// minReturnInterval keeps a member that is silent again and again from delaying calls again and again.
	minReturnInterval = time.Minute
)

// departure tracks the latest move away from a silent member.
type departure struct {
	asking sync.WaitGroup

	mu       sync.Mutex // guards the fields below, and orders the moves and returns
	endpoint string     // the silent endpoint
	until    time.Time  // the end of its returnWindow
	asked    bool       // whether it has been sent its sync
	returned time.Time  // when calls last returned to a silent endpoint, or zero
}

// isOpen reports whether calls may still return to the endpoint. The caller must hold d.mu.
func (d *departure) isOpen(endpoint string) bool {
	return endpoint == d.endpoint && time.Now().Before(d.until)
}

// wait waits for the sync in flight. The client's lifetime must have ended.
func (d *departure) wait() {
	d.mu.Lock()
	d.endpoint = ""
	d.mu.Unlock()
	d.asking.Wait()
}

// moveCalls makes later calls start at the endpoint to, which has responded during an attempt at the endpoint from. It does
// nothing if the calls have returned to a member since the given time, because that is the more recent decision.
func (c *shared) moveCalls(from, to string, since time.Time) {
	d := &c.departure
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.returned.After(since) {
		return
	}
	leaves := from == c.Endpoint() && to != from
	if leaves && time.Since(d.returned) >= minReturnInterval {
		d.endpoint = from
		d.until = time.Now().Add(returnWindow)
		d.asked = false
	}
	c.endpoints.prefer(to)
}

// considerReturn is called after each attempt of q, whose response is nil if it has failed. If the calls have just left the
// endpoint, a write that has succeeded there brings them back. After any other result, an attempt that has
// seen another member confirmed sends one sync.
func (c *shared) considerReturn(q *call, endpoint string, a *response) {
	if a != nil && a.endpoint == endpoint && !q.isRead() && !a.replayed {
		c.returnTo(endpoint)
	} else if q.alternative != "" {
		c.returnIfConfirmed(endpoint, syncBefore(q))
	}
}

// returnIfConfirmed sends a sync in the background to an endpoint that the calls have just left, unless it has had one. The
// calls return if it succeeds.
func (c *shared) returnIfConfirmed(endpoint string, request *call) {
	d := &c.departure
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.isOpen(endpoint) || d.asked || c.lifetime.Err() != nil {
		return
	}
	d.asked = true
	ctx, cancel := context.WithDeadline(c.lifetime, d.until)
	d.asking.Go(func() {
		defer cancel()
		if !background.Sleep(ctx, staggerInterval) { // The member gets time to hear from a new leader.
			return
		}
		request.identity = c.credentials.current()
		if _, err := (&Client{shared: c}).send(ctx, request, endpoint); err == nil {
			c.returnTo(endpoint)
		}
	})
}

// returnTo makes later calls start at an endpoint that has shown a quorum, if they have just left it.
func (c *shared) returnTo(endpoint string) {
	d := &c.departure
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isOpen(endpoint) {
		d.endpoint = ""
		d.returned = time.Now()
		c.endpoints.prefer(endpoint)
	}
}
