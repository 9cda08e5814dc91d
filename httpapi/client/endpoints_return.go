package client

import (
	"context"
	"sync"
	"time"

	"holt/internal/base/background"
)

// Every member is silent while the cluster has no quorum, and the leader is the first to be confirmed afterwards. If moves
// were final, each short outage would gather a fleet at the leader, away from its nearby members. Later calls therefore
// return to a silent member that proves right after the move that it has a quorum too. A member that is frozen or cut off
// cannot prove that.
//
// Attempts that are refused or time out move the calls while there is still no quorum, and can do so several times. The
// first member that they have left gets its chance once another one has shown a quorum.

const (
	// returnWindow is how long after a move the silent member can prove that it has a quorum.
	returnWindow = 2 * time.Second
	// maxShortOutage is how long a member that has failed an attempt is remembered while no other one shows a quorum.
	maxShortOutage = 15 * time.Second
	// minReturnInterval keeps a member that is silent again and again from delaying calls again and again.
	minReturnInterval = time.Minute
)

// departure tracks the latest move away from a silent member.
type departure struct {
	asking sync.WaitGroup

	mu       sync.Mutex // guards the fields below, and orders the moves and returns
	endpoint string     // the silent endpoint
	until    time.Time  // the end of its returnWindow or, until that has begun, of maxShortOutage
	asked    bool       // whether it has been asked for that proof
	returned time.Time  // when calls last returned to a silent endpoint, or zero
}

// isOpen reports whether calls may still return to the silent endpoint. The caller must hold d.mu.
func (d *departure) isOpen() bool { return d.endpoint != "" && time.Now().Before(d.until) }

// begin notes that the calls leave an endpoint, unless they may still return to an earlier one. The caller must hold d.mu.
func (d *departure) begin(endpoint string) {
	if !d.isOpen() && time.Since(d.returned) >= minReturnInterval {
		d.endpoint = endpoint
		d.until = time.Now().Add(maxShortOutage)
		d.asked = false
	}
}

// startWindow begins the returnWindow, unless it has begun already. The caller must hold d.mu.
func (d *departure) startWindow() {
	if time.Until(d.until) > returnWindow {
		d.until = time.Now().Add(returnWindow)
	}
}

// wait waits for the request in flight. The client's lifetime must have ended.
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
	if from == c.Endpoint() && to != from {
		d.begin(from)
		d.startWindow()
	}
	c.endpoints.prefer(to)
}

// leaveAfter is like avoid, but lets the calls return if a lack of quorum can explain err. It does not undo a return that is
// more recent than the attempt.
func (c *shared) leaveAfter(err *Error, endpoint string, sent time.Time) {
	c.discardConnections(endpoint, sent, true)
	d := &c.departure
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.returned.After(sent) {
		return
	}
	if (err.Code() == NoLeader || err.timedOut()) && endpoint == c.Endpoint() && !c.endpoints.single() {
		d.begin(endpoint)
	}
	c.endpoints.demote(endpoint)
}

// considerReturn is called after each attempt of q, whose response is nil if it has failed. A write that has succeeded at the
// endpoint that the calls have just left brings them back. Any other sign of a quorum causes one request there.
func (c *shared) considerReturn(q *call, a *response) {
	defer func() {
		if q.overtaken != nil {
			q.overtaken.abort(nil)
		}
	}()
	if a != nil && !q.isRead() && !a.replayed && c.returnTo(a.endpoint) {
		return
	}
	if a != nil && q.needsQuorum() || q.alternative != "" {
		c.returnIfConfirmed(q)
	}
}

// returnIfConfirmed asks the endpoint that the calls have just left for a proof of a quorum, unless it has been asked. The
// calls return if it succeeds. It does not block.
func (c *shared) returnIfConfirmed(q *call) {
	d := &c.departure
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.isOpen() || d.asked || c.lifetime.Err() != nil {
		return
	}
	d.startWindow()
	endpoint, request := d.endpoint, proofOfQuorum(q)
	var original *detachedRequest
	if q.overtaken != nil && q.overtaken.endpoint == endpoint {
		original, q.overtaken = q.overtaken, nil
	}
	d.asked = true
	ctx, cancel := context.WithDeadline(c.lifetime, d.until)
	d.asking.Go(func() {
		defer cancel()
		if original != nil { // A member that has not even refused the renewal is not asked again.
			original.abortWith(ctx)
			if original.err == nil {
				c.returnTo(endpoint)
			}
			if original.err == nil || original.err.Code() != NoLeader {
				return
			}
		}
		if !background.Sleep(ctx, staggerInterval) { // The member gets time to hear from a new leader.
			return
		}
		request.identity = c.credentials.current()
		if _, err := (&Client{shared: c}).send(ctx, request, endpoint); err == nil {
			c.returnTo(endpoint)
		}
	})
}

// proofOfQuorum returns the request with which a member shows a quorum after q. That is a sync, but a renewal is repeated
// instead: it is as harmless, and shows that the member can keep the sessions alive.
func proofOfQuorum(q *call) *call {
	if !q.renewal {
		return syncBefore(q)
	}
	return new(*q)
}

// returnTo makes later calls start at an endpoint that has shown a quorum, if they have just left it. It reports
// whether they had.
func (c *shared) returnTo(endpoint string) bool {
	d := &c.departure
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.isOpen() || endpoint != d.endpoint {
		return false
	}
	d.endpoint = ""
	d.returned = time.Now()
	c.endpoints.prefer(endpoint)
	return true
}
