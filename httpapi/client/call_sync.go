package client

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// FirstSync selects whether a client syncs before its first call. A new client has seen no zxid, so without a sync it accepts
// the state of whichever member responds, however old that state is.
//
// The sync goes to the first endpoint, and to one more every 250 ms or after a refusal. The client continues at the first
// member that a quorum confirms, and never reads a state older than that member's. Renewals, and calls that examine a
// member such as [Client.Cluster], do not wait for a sync.
type FirstSync int

const (
	// NoSync starts at the first endpoint and sends no additional request.
	NoSync FirstSync = iota
	// TrySync waits for a sync for at most 2 s, and at most a third of the call's time. If no member is confirmed, local
	// reads are served anyway, and Config.Logger receives one warning.
	TrySync
	// RequireSync is like TrySync, but local reads and watches fail unless a sync has succeeded.
	RequireSync
)

const (
	// maxFirstSync bounds the search for a member that a quorum confirms.
	maxFirstSync = 2 * time.Second
	// staggerInterval is how long a new client waits for one member before it also asks the next.
	staggerInterval = 250 * time.Millisecond
	// minSyncRequests lets the first sync get past bad members behind a single address.
	minSyncRequests = 3

	syncPath = "/v1/sync"
)

// firstSync tracks Config.FirstSync. Calls that start before it is settled each send their own sync, so that no call
// depends on the context of another.
type firstSync struct {
	mode    FirstSync
	tried   atomic.Bool // whether a sync has chosen a member, or has failed to
	settled atomic.Bool // whether a quorum has confirmed the client's zxid, or the client has begun to read without that
}

// mayBeStale reports whether a member can serve q from an old state.
func (q *call) mayBeStale() bool {
	return !q.write && !q.allowStale && q.prefix != syncPath && q.query.Get("consistency") != string(Linearizable)
}

// needsSync reports whether a sync must precede the next round of q. A call that cannot be stale uses it only to choose
// a member, so one try is enough.
func (c *shared) needsSync(q *call) bool {
	switch {
	case c.first.mode == NoSync || c.first.settled.Load() || q.renewal || q.confirms:
		return false
	case q.write:
		return !c.first.tried.Load() && !c.endpoints.single()
	}
	return q.mayBeStale() || !q.allowStale && !c.first.tried.Load()
}

// syncFirst looks for a member that a quorum confirms. It returns an error if q must not be sent.
func (c *shared) syncFirst(ctx context.Context, q *call) *Error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout) // A watch or a long poll has no such limit.
	defer cancel()
	plain := &Client{shared: c} // An error about the session belongs to q.
	confirmed, unsupported := plain.chooseMember(ctx, syncBefore(q))
	c.first.tried.Store(true)
	q.unconfirmed = false
	switch {
	case confirmed:
	case !q.mayBeStale():
		return nil
	case c.first.mode == RequireSync:
		if _, err := plain.retry(ctx, syncBefore(q)); err != nil {
			err.Problem.Path = q.path
			return err
		}
	default:
		q.unconfirmed = !unsupported
		return nil
	}
	c.first.settled.Store(true)
	return nil
}

// noteServed records that a member has served q. The warning waits for this moment, because a call that fails has no
// result that could be stale.
func (c *shared) noteServed(q *call) {
	if c.first.mode == TrySync && q.mayBeStale() && !c.first.settled.Swap(true) && q.unconfirmed {
		c.log.Warn("no member has confirmed a quorum, so the result may be stale")
	}
}

// syncBefore returns the sync that precedes q. A cluster that awaits data refuses a plain sync, but can be administered.
func syncBefore(q *call) *call {
	request := &call{method: http.MethodPost, prefix: syncPath, confirms: true, limit: maxProblem}
	for _, prefix := range []string{"/v1/cluster", "/v1/whoami", policiesPrefix, quotasPrefix, snapshotPath, usersPrefix} {
		if strings.HasPrefix(q.prefix, prefix) {
			request.header = map[string]string{"Prefer": "administration"}
		}
	}
	return request
}

// chooseMember sends the sync q to one endpoint after another without giving up on any, and prefers the first that succeeds.
// If none does, it prefers the most recent member that has responded. unsupported reports that the sync was rejected for
// a reason that says nothing about the quorum, such as a wrong login or a proxy that forwards only reads.
func (c *Client) chooseMember(ctx context.Context, q *call) (confirmed, unsupported bool) {
	deadline, _ := ctx.Deadline() // syncFirst has set one.
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, cancel := context.WithTimeout(ctx, min(maxFirstSync, time.Until(deadline)/3))
	defer cancel()

	type result struct {
		endpoint string
		err      *Error
	}
	q.identity = c.credentials.current()
	all := c.endpoints.list()
	total := max(len(all), minSyncRequests)
	results := make(chan result, total)
	var best *Error
	unsupported = true
	for sent, failed := 0, 0; failed < sent || sent < total && ctx.Err() == nil; {
		if sent < total && ctx.Err() == nil {
			endpoint := all[sent%len(all)]
			ctx := context.WithValue(ctx, detourKey{}, detour{skip: sent / len(all), keep: true})
			requests.Go(func() {
				_, err := c.send(ctx, q, endpoint) // It records the zxid.
				results <- result{endpoint, err}
			})
			sent++
		}
		select {
		case <-time.After(staggerInterval):
		case r := <-results:
			if r.err == nil || r.err.Code() == AuthFailed { // More failed logins would only hasten the rate limit.
				c.endpoints.prefer(r.endpoint)
				return r.err == nil, r.err != nil
			}
			failed++
			unsupported = unsupported && !r.err.retryElsewhere
			if !r.err.retryElsewhere || r.err.Code() == Throttled {
				total = len(all) // Another connection would get the same response.
			}
			if r.err.fromMember() && (best == nil || r.err.Problem.Zxid > best.Problem.Zxid) {
				best = r.err
			}
		}
	}
	if best != nil {
		c.endpoints.prefer(best.Endpoint)
	}
	return false, unsupported
}
