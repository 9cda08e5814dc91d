package client

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"holt/httpapi/client/internal/cleanup"
	"holt/httpapi/wire"
)

// Renewal is the result of renewing one session.
type Renewal struct {
	ID        SessionID
	Timeout   time.Duration
	ExpiresIn time.Duration // measured from the time of the request
	Next      time.Duration // when the next renewal is due
	Err       error         // nil if the session was renewed, SessionExpired if it has ended, AuthFailed if its user has lost access
}

func keepaliveCall(id SessionID) *call {
	return &call{method: http.MethodPost, prefix: sessionsPrefix, id: string(id), suffix: "/keepalive",
		write: true, idempotent: true, allowStale: true, renewal: true, limit: MaxJSONAnswer}
}

// Keepalive renews the given sessions, which any client may have opened. The results are in the same order as ids. If
// the call itself fails, no session is known to have been renewed.
func (c *Client) Keepalive(ctx context.Context, ids ...SessionID) ([]Renewal, error) {
	renewals, _, err := c.keepaliveAll(ctx, ids, 0, nil)
	return renewals, err
}

// keepaliveAll is Keepalive with a time limit, all of which one attempt may use, or with the default limits if that is
// 0. It also returns the time at which the successful attempt was sent.
func (c *Client) keepaliveAll(ctx context.Context, ids []SessionID, limit time.Duration, r *rotation) (_ []Renewal, sent time.Time, err error) {
	q := &call{method: http.MethodPost, prefix: "/v1/keepalive", jsonBody: ids, write: true, idempotent: true, allowStale: true,
		renewal: true, limit: MaxJSONAnswer, rotation: r}
	q.timeout, q.attemptTimeout = limit, 2*limit // Only the call's limit may end an attempt, or another would begin with no time.
	if limit == 0 && c.first.mode != NoSync {    // The renewal itself looks for a good member, as a sync would.
		q.rotation = &rotation{}
		q.attemptTimeout = c.timeout / 2
		q.copyInterval = staggerInterval
	}
	a, err := c.do(ctx, q)
	if err != nil {
		return nil, sent, err
	}
	var in []wire.KeepaliveResult
	if err := a.decode(q, &in); err != nil {
		return nil, sent, err
	}
	if !slices.EqualFunc(in, ids, func(r wire.KeepaliveResult, id SessionID) bool { return r.ID == string(id) }) {
		return nil, sent, invalidResponseError(q, a.endpoint, a.header, errors.New("the results do not match the sessions in the request"))
	}
	out := make([]Renewal, len(ids))
	for i, r := range in {
		out[i] = Renewal{ID: ids[i]}
		if r.Kept != nil {
			out[i].Timeout, out[i].ExpiresIn, out[i].Next = millis(r.TimeoutMs), millis(r.ExpiresInMs), millis(r.NextKeepaliveMs)
			continue
		}
		e := sessionEndedError("the session has ended: "+r.Reason, nil)
		e.Problem.Code, e.Problem.Reason = r.Code, r.Reason
		if r.Reason == "killed" && a.header.Get(restoredHeader) == "true" {
			e.Restored = true
			e.Problem.Detail = "the session was ended by a restore"
		}
		if r.Code == wire.AuthFailed {
			e.Problem.Status, e.Problem.Detail = http.StatusUnauthorized, "the session is no longer renewed, because its user has lost access"
		}
		out[i].Err = e
	}
	return out, a.sent, nil
}

// Session returns information about a session without renewing it. The session is identified by its owner (its public
// name) or its ID. It returns SessionExpired if the session has ended.
func (c *Client) Session(ctx context.Context, ownerOrID string) (*wire.Session, error) {
	return doJSON[wire.Session](ctx, c, &call{method: http.MethodGet, prefix: sessionsPrefix, id: ownerOrID, limit: MaxJSONAnswer})
}

// Sessions iterates over all sessions in order of owner, reading them page by page. It stops after the last session or
// the first error.
func (c *Client) Sessions(ctx context.Context) iter.Seq2[wire.SessionRow, error] {
	return c.SessionsOf(ctx, "")
}

// SessionsOf is like Sessions, but yields only the sessions of a user, unless user is "".
func (c *Client) SessionsOf(ctx context.Context, user string) iter.Seq2[wire.SessionRow, error] {
	return func(yield func(wire.SessionRow, error) bool) {
		v := url.Values{"limit": {strconv.Itoa(DefaultPage)}}
		if user != "" {
			v.Set("user", user)
		}
		for {
			in, err := doJSON[wire.Sessions](ctx, c, &call{method: http.MethodGet, prefix: sessionsPrefix, query: v, limit: MaxJSONAnswer})
			if err != nil {
				yield(wire.SessionRow{}, err)
				return
			}
			for _, s := range in.Sessions {
				if !yield(s, nil) {
					return
				}
			}
			if in.Next == "" {
				return
			}
			v.Set("after", in.Next)
		}
	}
}

// CloseSession closes the session with the given ID, like Session.Close.
func (c *Client) CloseSession(ctx context.Context, id SessionID) error {
	ctx, cancel := cleanup.Context(ctx)
	defer cancel()
	err := c.endSession(ctx, string(id))
	if endedBy(err, "closed") {
		return nil // An earlier attempt, whose response was lost, may have closed it.
	}
	if isUnanswered(err) || c.mayBeRotating(err) {
		c.closeLater(id)
	}
	return err
}

// KillSession ends another client's session, identified by its owner (its public name). It returns SessionExpired if
// the session had already ended for a reason other than being killed.
func (c *Client) KillSession(ctx context.Context, owner string) error {
	err := c.endSession(ctx, owner)
	if endedBy(err, "killed") {
		return nil // An earlier attempt, whose response was lost, may have killed it.
	}
	return err
}

// endedBy reports whether err says that the session ended for the given reason.
func endedBy(err error, reason string) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Code() == SessionExpired && e.Problem.Reason == reason
}

func (c *Client) endSession(ctx context.Context, ownerOrID string) error {
	_, err := c.do(ctx, &call{method: http.MethodDelete, prefix: sessionsPrefix, id: ownerOrID, write: true, idempotent: true,
		limit: MaxJSONAnswer, rotation: &rotation{}, attemptTimeout: c.timeout * 3 / 4})
	return err
}
