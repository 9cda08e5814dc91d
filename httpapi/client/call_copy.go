package client

import (
	"bytes"
	"context"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holt/internal/base/background"
)

// A member that is frozen or cut off looks like one that is slow. Giving up on it early would fail on a slow cluster, and
// would turn refusals into unknown outcomes. A call whose member is silent therefore keeps its request running, looks for
// a member that a quorum confirms, and sends one copy there.

const (
	// maxPatience is how long a request may go without a response header before the client looks for a better member. It
	// is also the interval between the searches of a client, and between its unanswered copies.
	maxPatience = 2 * time.Second
	// maxCopiedBody keeps a copy from competing with its original for a slow link.
	maxCopiedBody = 64 << 10

	// paceHeader holds the longest time, in milliseconds, for which a member's disk or Apply has recently kept work waiting.
	paceHeader = "Holt-Pace-Ms"
	// slowPace is the pace from which a copy would noticeably delay the writes that follow it.
	slowPace = time.Second
	// pacesPerWrite is how many slow operations a write may have to wait for on a healthy cluster.
	pacesPerWrite = 4
)

// silentCalls coordinates the calls whose member is silent. They take turns, so that a slow cluster gets little more work.
type silentCalls struct {
	turn chan turn // holds the only turn while no call has it

	attempts atomic.Uint64 // numbers the attempts of all calls
	// These hold the number of a recent attempt that the shared connections have served. Local reads count separately,
	// because a member that is cut off still serves them.
	servedLocally, servedByQuorum atomic.Uint64
}

// A turn is the right to search and to send a copy. It passes the result of a search on to the next call.
type turn struct {
	member     confirmedMember // the zero value if there is none
	expires    time.Time       // when member becomes out of date, and the next search may begin
	lastFailed bool            // whether the latest search has found no member
}

// forgetMember drops the confirmed member and its connection.
func (t *turn) forgetMember() {
	t.member.conn.close()
	t.member = confirmedMember{}
}

// closeIdleConnection closes the connection that is kept for the next copy, unless a call has the turn.
func (s *silentCalls) closeIdleConnection() {
	select {
	case t := <-s.turn:
		t.forgetMember()
		s.turn <- t
	default:
	}
}

// patience returns maxPatience, or less if the client or its session has a short timeout.
func (c *Client) patience() time.Duration {
	return min(maxPatience, c.timeout/3, c.silenceTimeout(c.session)/2)
}

// isRead reports whether q changes nothing.
func (q *call) isRead() bool { return !q.write || q.prefix == txnPath && q.idempotent }

// needsQuorum reports whether a member that is cut off cannot serve q.
func (q *call) needsQuorum() bool { return q.write || !q.mayBeStale() && !q.allowStale }

// mayCopy reports whether q is cheap and safe to have in flight twice. Being idempotent is not enough: a late request for a
// lock would acquire it again.
func (q *call) mayCopy() bool {
	safe := q.isRead() || q.key != "" || q.fenced
	return safe && q.poll == nil && !q.checkFirst && len(q.body) <= maxCopiedBody
}

// isSettledBy reports whether the result of one of two requests for q makes the other irrelevant. err is nil for a success.
func (q *call) isSettledBy(err *Error) bool {
	return err == nil || q.isRead() && err.describesState() || q.reliesOnKey() && err.isAuthoritative()
}

// watchedAttempt is an attempt that looks for a better member if its own stays silent.
type watchedAttempt struct {
	*Client
	q        *call
	endpoint string
	began    time.Time
	number   uint64         // from silentCalls.attempts
	served   *atomic.Uint64 // the counter of silentCalls for calls such as q

	timer     *time.Timer
	endSearch context.CancelFunc
	searching sync.WaitGroup
	confirmed string // the endpoint that a quorum has confirmed, if any; valid after stop
}

// watchAttempt calls move on another goroutine if the attempt lasts too long and there is a better member. move must pass
// the turn on. The caller must call stop.
func (c *Client) watchAttempt(ctx context.Context, q *call, endpoint string, move func(*watchedAttempt, turn)) *watchedAttempt {
	w := &watchedAttempt{Client: c, q: q, endpoint: endpoint, began: time.Now(), number: c.silent.attempts.Add(1)}
	w.served = &c.silent.servedLocally
	if q.needsQuorum() {
		w.served = &c.silent.servedByQuorum
	}
	ctx, w.endSearch = context.WithCancel(ctx)
	w.searching.Add(1)
	w.timer = time.AfterFunc(c.patience(), func() {
		defer w.searching.Done()
		if t, found := w.awaitBetterMember(ctx); found {
			move(w, t)
		}
	})
	return w
}

// stop ends the search and waits for it. It records in the call whether a quorum has confirmed a member.
func (w *watchedAttempt) stop() {
	w.endSearch()
	if !w.timer.Stop() {
		w.searching.Wait()
	}
	w.q.alternative = w.confirmed
}

// awaitBetterMember returns the turn, with a member that may serve the call sooner than the silent one.
func (w *watchedAttempt) awaitBetterMember(ctx context.Context) (t turn, found bool) {
	for ctx.Err() == nil {
		select {
		case t = <-w.silent.turn:
		case <-ctx.Done():
			return turn{}, false
		}
		unsupported := false
		if !time.Now().Before(t.expires) && ctx.Err() == nil {
			unsupported = w.search(ctx, &t)
		}
		w.confirmed = t.member.endpoint
		if w.confirmed != "" && !w.isMerelySlow(t.member) && ctx.Err() == nil {
			return t, true
		}
		w.silent.turn <- t
		if unsupported || !background.Sleep(ctx, time.Until(t.expires)) {
			break
		}
	}
	return turn{}, false
}

// isMerelySlow reports whether a write is probably waiting for a slow cluster, where its copy would delay all later writes.
// That is so if the silent member itself is confirmed, or if the confirmed one is slow enough to explain the silence. Only
// the latter can be known behind a single endpoint, which may stand for several members.
func (w *watchedAttempt) isMerelySlow(confirmed confirmedMember) bool {
	sameMember := confirmed.endpoint == w.endpoint && !w.endpoints.single()
	explained := confirmed.pace >= slowPace && time.Since(w.began) < pacesPerWrite*confirmed.pace
	return !w.q.isRead() && (sameMember || explained)
}

// search stores a member that a quorum confirms in the turn, if it finds one, and makes later calls start at its endpoint.
func (w *watchedAttempt) search(ctx context.Context, t *turn) (unsupported bool) {
	t.forgetMember()
	t.expires = time.Now().Add(maxPatience)
	how := memberSearch{window: maxPatience, requests: w.syncRequests(), suspect: w.endpoint}
	if deadline, bounded := ctx.Deadline(); bounded {
		how.window = min(how.window, time.Until(deadline))
	}
	if t.lastFailed {
		how.requests = minSyncRequests // A fleet must not flood a cluster that has no quorum with new connections.
	}
	request := syncBefore(w.q)
	request.header = map[string]string{"Prefer": strings.TrimSuffix("pace, "+request.header["Prefer"], ", ")}
	choice := w.chooseMember(ctx, request, how)
	t.member = choice.confirmed
	t.lastFailed = t.member.endpoint == ""
	if !t.lastFailed {
		w.moveCalls(w.endpoint, t.member.endpoint, w.began)
	}
	return choice.unsupported
}

// shareConnection makes later calls use the connection to the confirmed member, if it has one of its own. It keeps the shared
// connections if they have served a later attempt: behind a balancer, their replacements could reach the bad member again.
func (w *watchedAttempt) shareConnection(t *turn) {
	if w.served.Load() < w.number && t.member.conn.share() {
		w.served.Store(w.silent.attempts.Load())
		*t = turn{} // Any call may take that connection now, so the next copy needs a search of its own.
	}
}

// moveLaterCalls ends the turn of an attempt that sends no copy.
func (w *watchedAttempt) moveLaterCalls(t turn) {
	w.shareConnection(&t)
	w.silent.turn <- t
}

// probeOrMove is like probe, but gives up early if the member is silent and there is a better one.
func (c *Client) probeOrMove(ctx context.Context, q *call, endpoint string, timeout time.Duration) (ready bool, err error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	w := c.watchAttempt(ctx, q, endpoint, func(w *watchedAttempt, t turn) {
		w.moveLaterCalls(t)
		abort(errProbeTimeout)
	})
	defer w.stop()
	ready, err = c.probe(ctx, endpoint, timeout)
	if err != nil && context.Cause(ctx) == errProbeTimeout {
		err = errProbeTimeout
	}
	return ready, err
}

// requestCopy is the second request of an attempt.
type requestCopy struct {
	detachedRequest
	settled atomic.Bool // set by the first of the two requests that settles the call
	won     bool        // whether the copy has set settled; valid once done is closed
}

// sendOrCopy is like send, but sends one copy to a better member if this one stays silent. The caller must cancel ctx once
// it has read the response.
func (c *Client) sendOrCopy(ctx context.Context, q *call, endpoint string) (*response, *Error) {
	originalCtx, abortOriginal := context.WithCancel(ctx)
	var second *requestCopy
	w := c.watchAttempt(ctx, q, endpoint, func(w *watchedAttempt, t turn) {
		if q.mayCopy() {
			second = w.startCopy(ctx, t, abortOriginal)
		} else {
			w.moveLaterCalls(t)
		}
	})
	a, err := c.sendAndNotify(originalCtx, q, endpoint, w.endSearch) // A slow download is not silence.
	w.stop()
	if q.isSettledBy(err) && w.served.Load() < w.number {
		w.served.Store(w.number)
	}
	if second == nil {
		return a, err
	}
	if q.isSettledBy(err) && !second.settled.Swap(true) {
		if q.isRead() {
			second.abort(nil)
		} else {
			go second.abortWith(c.lifetime) // A member would count an aborted write as one with an unknown outcome.
		}
		return a, err
	}
	second.abortWith(ctx)
	switch {
	case err == nil && !q.stream:
		return a, nil
	case second.won:
		a.closeStream()
		return second.response, second.err
	case second.err.Code() == OutcomeUnknown && err.Code() != OutcomeUnknown:
		return nil, second.err
	}
	return nil, err
}

// startCopy sends a copy to the member of the turn, and passes the turn on once the copy is answered or after maxPatience.
// The copy of a write ends only at the deadline of ctx, so that it can outlast its call.
func (w *watchedAttempt) startCopy(ctx context.Context, t turn, abortOriginal context.CancelFunc) *requestCopy {
	q := *w.q
	q.body = bytes.Clone(q.body)
	q.query = maps.Clone(q.query)
	q.header = maps.Clone(q.header)
	release := func() {}
	if deadline, bounded := ctx.Deadline(); bounded && !q.isRead() {
		ctx, release = context.WithDeadline(context.WithoutCancel(ctx), deadline)
	}
	r := &requestCopy{endpoint: t.member.endpoint, done: make(chan struct{})}
	ctx, r.abort = context.WithCancelCause(t.member.conn.attach(ctx))
	overdue := time.AfterFunc(maxPatience, func() { w.silent.turn <- turn{} })
	w.log.Debug("sending a copy of an unanswered request", "endpoint", w.endpoint, "to", t.member.endpoint)
	go func() {
		defer close(r.done)
		defer release()
		r.response, r.err = w.send(ctx, &q, t.member.endpoint)
		r.won = q.isSettledBy(r.err) && !r.settled.Swap(true)
		if r.won {
			w.shareConnection(&t)
			abortOriginal()
		} else {
			r.response.closeStream()
		}
		answered := r.err == nil || !r.err.retryElsewhere
		if answered && overdue.Stop() {
			w.silent.turn <- t
		} else {
			t.forgetMember()
		}
	}()
	return r
}

// closeStream discards the unread body of a response, if it has one. The receiver may be nil.
func (a *response) closeStream() {
	if a != nil && a.stream != nil {
		a.stream.Close()
	}
}
