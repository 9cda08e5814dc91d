package client

import (
	"context"
	"time"
)

const (
	// longPoll is the longest that a member is asked to hold one request. A longer wait takes several requests.
	longPoll = 30 * time.Second
	// balancedPoll replaces longPoll if there is one endpoint, because health checks may then reach another member.
	balancedPoll = 12 * time.Second
	// maxPollRetries bounds how long one long poll is retried while no member responds.
	maxPollRetries = 24 * time.Hour
)

// poll is the state of a call that the member may hold until there is something to report.
type poll struct {
	until    time.Time // the end of the caller's wait
	final    bool      // whether the latest attempt covered the rest of the wait
	started  bool      // whether an attempt has reached a member without being rejected
	rejected time.Time // when the login first failed; zero if it has not
	refused  *identity // the credentials that were rejected then
}

// outageGrace is how long a waiting request of the session, which may be nil, outlasts a transient error. It exceeds the
// session timeout, so that a waiter survives every outage that a holder survives.
func (c *shared) outageGrace(session *sessionRef) time.Duration {
	if session.isRenewedHere() {
		return c.timeout + session.timeout
	}
	return c.timeout
}

// attemptPoll sends a long poll to one endpoint for the rest of its wait, and aborts it if the member goes silent.
func (c *Client) attemptPoll(ctx context.Context, q *call, endpoint string) (*response, *Error) {
	left := max(0, time.Until(q.poll.until))
	hold := min(left, longPoll)
	if c.endpoints.single() {
		hold = min(left, balancedPoll)
	}
	q.poll.final = hold == left
	q.query.Set("wait", hold.Round(time.Millisecond).String())

	ctx, cancel := context.WithTimeout(ctx, hold+c.timeout/2)
	defer cancel()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	defer c.monitorEndpoint(endpoint, c.silenceTimeout(c.session), abort)()
	sent := time.Now()
	a, err := c.send(ctx, q, endpoint)
	if c.endpoints.single() && time.Since(sent) >= max(hold.Truncate(time.Millisecond), time.Second) {
		c.discardConnections(endpoint, sent, false) // A member that is cut off would have nothing to report forever.
	}
	if err != nil && c.Zxid() > 0 {
		err.outlastProxy()
	}
	switch {
	case err == nil, isDial(err.Cause), err.foreign:
	case !c.credentials.mayRotate(err):
		q.poll.started = q.poll.started || err.Code() != Throttled
	case c.pollEstablished(q):
		if q.identity != q.poll.refused { // Several short-lived credentials can expire during one poll.
			q.poll.rejected, q.poll.refused = time.Time{}, q.identity
		}
		c.awaitRotation(err, &q.poll.rejected, c.session)
	}
	return a, err
}

// pollEstablished reports whether the endpoints and credentials of a long poll are known to have worked. Until then it
// fails as quickly as any other call, so that a wrong address or password is reported at once.
func (c *Client) pollEstablished(q *call) bool {
	return q.poll != nil && (q.poll.started || c.credentials.accepted.Load())
}

// pollOutlasts reports whether q is a long poll that keeps waiting after its first sync has failed with err.
func (c *Client) pollOutlasts(q *call, err *Error) bool {
	if q.poll == nil || !err.retryLater {
		return false
	}
	q.poll.started = q.poll.started || err.fromMember() && err.Code() != Throttled
	return c.pollEstablished(q) && time.Now().Before(q.poll.until)
}

// awaitRotation makes a failed login retryable for a limited time, because a member may learn of a new password before
// the client's file is replaced. since holds the time of the first failure.
func (c *shared) awaitRotation(err *Error, since *time.Time, session *sessionRef) {
	if since.IsZero() {
		*since = time.Now()
	}
	if time.Since(*since) < c.outageGrace(session) {
		err.retryElsewhere, err.retryLater = true, true
	}
}
