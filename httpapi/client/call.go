package client

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// The pause between rounds over the endpoints starts at minBackoff and doubles up to maxBackoff. Half of it is jitter.
const (
	firstPause = 50 * time.Millisecond
	longPause  = time.Second
)

// zxidHeader holds the zxid of a response, or the minimum zxid that a request accepts.
const zxidHeader = "Holt-Zxid"

// sessionHeader holds the ID of the session to which a request belongs.
const sessionHeader = "Holt-Session"

// call describes a request independently of the member that receives it. Its URL path is prefix, id, suffix and path.
type call struct {
	method string
	prefix string // such as /v1/znodes
	id     string // a session ID, owner or member name; it may be secret and never appears in errors
	under  string // such as /keepalive
	path   string // a znode path, or empty
	query  url.Values
	header map[string]string
	body   []byte
	write  bool  // whether it may change something; it then gets a key unless idempotent or Keyless
	again  bool  // whether the write can be repeated safely without a key
	secret bool  // whether the key must be kept out of errors
	stream bool  // whether the caller reads the body of a successful response
	anyAge bool  // whether to omit the zxid and session headers, so that a lagging member responds too
	limit  int64 // maximum size of the response body in bytes, unless stream is set

	within time.Duration // bounds the call including retries; 0 means the client's timeout
	each   time.Duration // bounds one attempt; 0 means the share described at Config.Timeout

	key      string    // the idempotency key; set by do
	identity *identity // the credentials of the current attempt
	poll     *poll     // nil unless the call is a long poll
}

// repeatable reports whether q may be sent again after an attempt with an unknown outcome.
func (q *call) repeatable() bool { return !q.write || q.again || q.key != "" }

// reliesOnKey reports whether only the idempotency key prevents q from being applied twice.
func (q *call) reliesOnKey() bool { return q.key != "" && !q.again }

func (q *call) op() string {
	if q.id != "" {
		return q.method + " " + q.prefix + "/{id}" + q.under
	}
	return q.method + " " + q.prefix + q.under
}

// target returns the URL's path and query. Each path segment is escaped separately, so that the server validates
// exactly the path that the caller passed.
func (q *call) target() string {
	var b strings.Builder
	b.WriteString(q.prefix)
	if q.id != "" {
		b.WriteString("/" + url.PathEscape(q.id))
	}
	b.WriteString(q.under)
	for i, name := range strings.Split(q.path, "/") {
		if i > 0 {
			b.WriteByte('/')
		}
		b.WriteString(url.PathEscape(name))
	}
	if len(q.query) > 0 {
		b.WriteString("?" + q.query.Encode())
	}
	return b.String()
}

// response is a successful response.
type answer struct {
	endpoint string
	status   int
	header   http.Header
	body     []byte        // the whole body, unless the call is a stream
	stream   io.ReadCloser // the unread body, if the call is a stream
	replayed bool          // whether this is the stored response to an earlier request
	trailer  http.Header   // valid once the stream has been read to its end
	zxid     uint64        // 0 if the response had no zxid
	sent     time.Time     // when the request was sent
}

// do sends q to one endpoint after another until it succeeds, an error is final, or time runs out.
func (c *Client) do(ctx context.Context, q *call) (*answer, error) {
	if q.path != "" && q.path[0] != '/' {
		return nil, mistake(q, "the path must begin with /")
	}
	if err := c.keyFor(q); err != nil {
		return nil, err
	}
	a, err := c.repeat(ctx, q)
	switch {
	case err != nil && err.Code() == Unreachable && context.Cause(ctx) == context.Canceled:
		return nil, fmt.Errorf("%s: %w", q.op(), context.Canceled) // The members are not at fault.
	case err != nil:
		err.Key = q.shownKey()
		return nil, err
	}
	return a, nil
}

// retry runs the rounds of a call that do has prepared.
func (c *Client) repeat(ctx context.Context, q *call) (*answer, *Error) {
	began := time.Now()
	loop, cancel := context.WithTimeout(ctx, c.within(q))
	defer cancel()
	p := past{q: q}
	for round := 0; ; round++ {
		// A write with an unknown outcome is retried even after its session is lost, to learn that outcome.
		if c.as.isRenewedHere() && (p.doubt == nil || q.poll != nil) {
			if err := c.as.over(); err != nil && p.doubt != nil {
				p.doubt.Cause = err // The queue entry may exist until the session expires, but the wait has ended.
				return nil, p.doubt
			} else if err != nil {
				return nil, notSent(q, err)
			}
		}
		r := c.round(ctx, loop, q, &p)
		switch {
		case r.err == nil:
			return r.answer, nil
		case !r.again, r.refused && p.doubt == nil && time.Since(began) >= c.unreachable && !c.as.isRenewedHere() && !c.pollEstablished(q):
			return nil, p.outcome(r.err)
		}
		if !pause(loop, round, r.wait) {
			return nil, p.outcome(r.err)
		}
	}
}

// callTimeout returns the time limit of a call. A keyed write is not retried after the servers may have forgotten its
// outcome.
func (c *Client) within(q *call) time.Duration {
	switch {
	case q.poll != nil:
		return min(max(0, time.Until(q.poll.until)), maxPollRetries) + c.outageGrace(c.as)
	case q.within > 0:
		return q.within
	case q.key != "":
		return min(c.timeout, maxRepeat)
	}
	return c.timeout
}

// roundResult is the result of trying every endpoint once.
type roundResult struct {
	answer  *answer
	err     *Error
	again   bool          // whether another round may help
	refused bool          // whether no endpoint accepted a connection
	wait    time.Duration // the shortest pause that an endpoint requested, if any
}

// attemptHistory summarizes the failed attempts of a call.
type past struct {
	q       *call
	last    *Error        // nil before the first attempt
	slowest time.Duration // the duration of the slowest attempt
	doubt   *Error        // the latest attempt that may have been applied, if any
}

// record adds a failed attempt.
func (p *past) note(err *Error, took time.Duration) {
	p.last, p.slowest = err, max(p.slowest, took)
	if err.Code() == OutcomeUnknown {
		p.doubt = err
	}
}

// isFinal reports whether err ends the call and describes the outcome of all its attempts. After an attempt with an
// unknown outcome, only a rejection by the replicated state does that for a keyed write. An error that concerns just
// the latest request, such as 401 or 403, does not.
func (p *past) final(err *Error) bool {
	if err.elsewhere || p.doubt == nil || p.doubt == err {
		return !err.elsewhere
	}
	return err.judged() || !p.q.reliesOnKey() && (err.Code() != AuthFailed || p.q.poll != nil)
}

// outcome returns err, or the unknown outcome of an earlier attempt if err does not settle it.
func (p *past) outcome(err *Error) *Error {
	if p.doubt != nil && !p.final(err) {
		return p.doubt
	}
	err.doubted = p.doubt != nil
	return err
}

// outOfTime reports whether there is no time for another attempt. A write is not retried with less time left than an
// earlier attempt took, because that could only turn a definite failure into an unknown outcome.
func (p *past) over(loop context.Context) bool {
	end, bounded := loop.Deadline()
	return loop.Err() != nil ||
		p.q.write && p.q.poll == nil && p.last != nil && p.doubt == nil && bounded && time.Until(end) <= p.slowest
}

// round tries every endpoint once, starting with the preferred one.
func (c *Client) round(ctx, loop context.Context, q *call, p *past) roundResult {
	r := roundResult{refused: true}
	for _, endpoint := range c.endpoints.list() {
		if p.over(loop) {
			if p.last == nil {
				p.last = broken(q, endpoint, false, loop.Err())
			}
			return roundResult{err: p.last}
		}
		sent := time.Now()
		pinned := q.reliesOnKey() && p.doubt != nil
		q.identity = c.credentials.next(q.identity, pinned)
		a, err := c.attempt(ctx, loop, q, endpoint)
		if err != nil && c.credentials.replaced(err, q.identity, pinned) {
			q.identity = c.credentials.next(q.identity, pinned)
			a, err = c.attempt(ctx, loop, q, endpoint)
		}
		if err == nil {
			c.endpoints.prefer(endpoint)
			return roundResult{answer: a}
		}
		r.err = err
		p.note(err, time.Since(sent))
		if err.Problem.Status == 0 && ctx.Err() == nil {
			// The member may keep accepting connections without responding, so start the next request elsewhere.
			c.endpoints.demote(endpoint)
		}
		if p.final(err) {
			r.again = false
			return r
		}
		c.log.Debug("trying another member", "endpoint", err.Endpoint, "code", string(err.Code()), "error", err.Cause)
		r.again = r.again || err.later
		r.refused = r.refused && isDial(err.Cause)
		if err.retryAfter > 0 && (r.wait == 0 || err.retryAfter < r.wait) {
			r.wait = err.retryAfter
		}
	}
	return r
}

// pause waits before the next round. It returns false if the context ends first.
func pause(ctx context.Context, round int, asked time.Duration) bool {
	d := min(firstPause<<min(round, 10), longPause)
	d = max(d/2+rand.N(d/2), asked)
	if end, ok := ctx.Deadline(); ok && time.Until(end) <= d {
		return false // The deadline would pass during the pause.
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// retryAfter returns the pause that a Retry-After header requests in seconds. A date is ignored, because clocks differ.
func retryAfter(h http.Header) time.Duration {
	n, err := strconv.Atoi(h.Get("Retry-After"))
	if err != nil || n < 0 {
		return 0
	}
	return time.Duration(n) * time.Second
}
