package client

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"holt/httpapi/wire"
)

const (
	sessionsPrefix = "/v1/sessions"

	// A renewal moves to another member if it is not acknowledged within the session timeout divided by renewalDivisor.
	renewalDivisor = 4
	// renewalCopies is the most requests that one attempt of a renewal sends. See sendWithCopies.
	renewalCopies = 4
	// minRenewalInterval is the minimum time between two renewals, regardless of what the server suggests.
	minRenewalInterval = 20 * time.Millisecond
)

// SessionID is the secret token of a session: anyone who has it can act as the session. It prints as a placeholder, so
// that it does not leak into logs. Use string(id) to get the token itself.
type SessionID string

// String returns a placeholder instead of the secret ID.
func (SessionID) String() string { return "(a session's id)" }

// GoString returns a placeholder instead of the secret ID.
func (id SessionID) GoString() string { return id.String() }

// LogValue returns a placeholder instead of the secret ID.
func (id SessionID) LogValue() slog.Value { return slog.StringValue(id.String()) }

// Session is a lease. The servers keep its ephemeral znodes, locks and watches for as long as it is renewed, and it
// renews itself until Close or Leave is called. The sessions of one Client, and of the Clients derived from it, are
// renewed together in one request.
//
// A renewal counts only once it is acknowledged, and then from the moment it was sent. If no renewal is acknowledged
// for Timeout, measured by this process's clock, the session is permanently lost, even if the servers have not expired
// it yet. This lets a program stop acting for the session before the servers release its znodes.
type Session struct {
	ID      SessionID
	Owner   string        // the session's public name, which appears in the stat of its ephemeral znodes
	Timeout time.Duration // the timeout that the server granted

	base        *Client // sends requests that do not belong to the session
	client      *Client // sends requests that belong to the session
	stop        context.CancelFunc
	ended       chan struct{}  // closed when the renewal goroutine has exited
	lost        chan struct{}  // closed when the session is lost
	expiryTimer *time.Timer    // checks for expiry at the deadline, even while a renewal hangs
	cleanups    sync.WaitGroup // see cleanUp

	// renewalSchedule.mu guards these fields. It is locked before mu.
	due   time.Time     // when the next renewal is due
	batch *renewalBatch // the batch in flight that contains the session, or nil

	// rotation belongs to the batch in flight that contains the session, and otherwise to the renewal goroutine.
	rotation rotation

	mu         sync.Mutex // guards the fields below
	deadline   time.Time  // the session is certainly alive before this time
	err        error      // why the session has ended; nil while it is alive
	renewalErr *Error     // why no renewal has been acknowledged since the last; nil if none has failed
}

// OpenSession opens a session and starts renewing it. The server clamps timeout to its limits, and 0 selects the
// server's default. ctx bounds only the opening. If the response is lost, the session expires by itself.
// The session's name is HOST:PID, except on a Keyed client.
//
// On a Keyed client, OpenSession returns the session that was previously opened with that key, or SessionExpired if
// that session has ended. The key must therefore be kept as secret as the session's ID.
func (c *Client) OpenSession(ctx context.Context, timeout time.Duration) (*Session, error) {
	if c.key != "" { // Another process may repeat the request, which must then be identical.
		return c.OpenNamedSession(ctx, "", timeout)
	}
	return c.OpenNamedSession(ctx, processName(), timeout)
}

// maxHostBytes leaves room for the process ID in the name of a session.
const maxHostBytes = 100

// processName returns HOST:PID as a valid name of a session, or "" if the host has no name.
func processName() string {
	host, err := os.Hostname()
	if err != nil {
		return ""
	}
	host = strings.ToValidUTF8(host[:min(len(host), maxHostBytes)], "")
	if strings.ContainsFunc(host, unicode.IsControl) {
		return ""
	}
	return host + ":" + strconv.Itoa(os.Getpid())
}

// OpenNamedSession is like OpenSession, but gives the session a name such as "billing-7", which appears in session
// listings and lock queues. The name need not be unique and may be empty.
func (c *Client) OpenNamedSession(ctx context.Context, name string, timeout time.Duration) (*Session, error) {
	q := &call{method: http.MethodPost, prefix: sessionsPrefix, query: url.Values{}, write: true, secretKey: true, limit: MaxJSONAnswer}
	if timeout != 0 {
		q.query.Set("timeout", timeout.String())
	}
	if name != "" {
		q.query.Set("name", name)
	}
	base := &Client{shared: c.shared, keyless: c.keyless}
	a, err := (&Client{shared: c.shared, key: c.key, keyless: c.keyless}).do(ctx, q)
	if err != nil {
		return nil, err
	}
	var in wire.SessionOpened
	if err := a.decode(q, &in); err != nil {
		return nil, err
	}
	s := &Session{ID: SessionID(in.ID), Owner: in.Owner, Timeout: millis(in.TimeoutMs), base: base,
		ended: make(chan struct{}), lost: make(chan struct{})}
	if s.ID == "" || s.Timeout <= 0 {
		return nil, invalidResponseError(q, a.endpoint, a.header, errors.New("the session has no ID or no timeout"))
	}
	if a.replayed { // The session was opened earlier, so only a renewal can establish its deadline.
		if a, err = base.do(ctx, keepaliveCall(s.ID)); err != nil {
			return nil, err
		}
	} else {
		c.first.settled.Store(true) // A quorum has just committed the session.
	}
	s.client = &Client{shared: c.shared, keyless: c.keyless, session: &sessionRef{id: s.ID, expired: s.Err, timeout: s.Timeout}}
	s.deadline = a.sent.Add(s.Timeout)
	s.expiryTimer = time.AfterFunc(time.Until(s.deadline), func() { _ = s.Err() })
	ctx, s.stop = context.WithCancel(context.WithoutCancel(ctx))
	c.renewals.plan(s, s.Timeout/3, true)
	go s.renewLoop(ctx)
	return s, nil
}

// Client returns a Client whose requests belong to the session. Its writes are applied only while the session is alive.
// After the session has ended, its calls fail with SessionExpired without being sent.
func (s *Session) Client() *Client { return s.client }

// Lost returns a channel that is closed when the session ends without having been closed: either the servers reported
// its expiry, or no renewal was acknowledged in time.
func (s *Session) Lost() <-chan struct{} { return s.lost }

// Err returns nil while the session is certainly alive. After that it always returns a SessionExpired error with the
// reason. Err checks the clock itself, so it is accurate even before the Lost channel is closed, for example right
// after the process was suspended.
func (s *Session) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil && s.leftLocked() <= 0 {
		s.lose(sessionEndedError("no renewal was acknowledged for "+s.Timeout.String(), s.renewalErrLocked()))
	}
	return s.err
}

// RenewalErr returns why renewals are failing, or nil if none has failed since the last success. It explains a shrinking
// Left before the session is lost.
func (s *Session) RenewalErr() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.renewalErrLocked()
}

func (s *Session) renewalErrLocked() error {
	if s.renewalErr == nil {
		return nil
	}
	return s.renewalErr
}

// Left returns how long the session is certain to stay alive without another renewal, or 0 if it has ended.
func (s *Session) Left() time.Duration {
	if s.Err() != nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(0, s.leftLocked())
}

// leftLocked returns the time until the deadline by the monotonic clock or the wall clock, whichever is shorter. The
// monotonic clock stops while the machine sleeps, but the servers' clocks do not. Setting the wall clock forward can
// therefore lose a session, which is safer than allowing two holders of one lock. The caller must hold s.mu.
func (s *Session) leftLocked() time.Duration {
	return min(time.Until(s.deadline), s.deadline.Round(0).Sub(time.Now().Round(0)))
}

// Close ends the session and deletes its ephemeral znodes and watches in one transaction. It returns SessionExpired if
// the session had already ended for a reason other than being closed. If ctx is already done, Close still tries for two
// seconds. If the cluster does not answer in time, Close returns the error and keeps trying in the background until the
// Client is closed.
//
// Close a lost session too, once the work that it protected has stopped. Otherwise its locks stay blocked for another
// timeout after an outage. The client never closes it by itself, because that work may still be running.
func (s *Session) Close(ctx context.Context) error {
	s.Leave()
	defer s.cleanups.Wait() // The process may exit next, which would abort their requests.
	return s.base.CloseSession(ctx, s.ID)
}

// cleanUp runs f in the background, unless the session has ended. f must return soon after the session's end.
func (s *Session) cleanUp(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.cleanups.Go(f)
	}
}

// Leave stops renewing the session without closing it. The session expires unless another holder of its ID renews it.
// A request that is already renewing it together with other sessions runs to its end, which takes at most a quarter of
// the timeout. The Session cannot be used afterwards.
func (s *Session) Leave() {
	s.stop()
	<-s.ended
	s.expiryTimer.Stop()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = sessionEndedError("the session was closed", nil)
	}
}

// renewLoop renews the session, alone or in batches, until the session ends or ctx is done.
func (s *Session) renewLoop(ctx context.Context) {
	defer close(s.ended)
	schedule := &s.base.renewals
	defer schedule.remove(s)
	for ctx.Err() == nil && s.Err() == nil {
		var batchDone <-chan struct{}
		var due <-chan time.Time
		switch batch, wait := schedule.next(ctx, s); {
		case batch != nil:
			batchDone = batch.done
		case wait > 0:
			due = time.After(min(wait, s.Left()))
		default:
			wait, renewed := s.renewAlone(ctx)
			schedule.plan(s, wait, renewed)
			continue
		}
		select {
		case <-batchDone:
		case <-due:
		case <-s.lost:
		case <-ctx.Done():
		}
	}
}

// renewAlone sends one renewal and returns the time to wait before the next.
func (s *Session) renewAlone(ctx context.Context) (wait time.Duration, renewed bool) {
	left := s.Left()
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	q := keepaliveCall(s.ID)
	q.timeout, q.attemptTimeout, q.rotation = left, s.Timeout/renewalDivisor, &s.rotation
	q.onFailure = s.recordFailure // The lease can end before the call does.
	a, err := s.base.do(ctx, q)
	var in wire.Kept
	if err == nil {
		err = a.decode(q, &in)
		s.recordFailure(err)
	}
	if err != nil {
		return max(minRenewalInterval, s.Timeout/20), false
	}
	s.rotation = rotation{}
	return s.acknowledge(a.sent, millis(in.NextKeepaliveMs)), true
}

// acknowledge extends the deadline for a successful renewal that was sent at the given time, unless the session has
// ended. It returns the time to wait before the next renewal, for which the server has suggested the interval next.
func (s *Session) acknowledge(sent time.Time, next time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.deadline, s.renewalErr = sent.Add(s.Timeout), nil
		s.expiryTimer.Reset(time.Until(s.deadline))
	}
	if next <= 0 || next > s.Timeout/2 {
		next = s.Timeout / 3
	}
	return max(minRenewalInterval, next-time.Since(sent))
}

// recordFailure notes the error of a renewal, if any. The session is lost if the servers say that it has ended.
func (s *Session) recordFailure(err error) {
	failed, ok := errors.AsType[*Error](err)
	if !ok {
		return
	}
	e := *failed
	if e.Code() == OutcomeUnknown {
		// The error becomes the cause of later ones, which must not suggest that a write of the caller is in doubt.
		e.Problem.Code = wire.Code(Unreachable)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.Code() == SessionExpired {
		s.lose(&e)
	} else {
		s.renewalErr = bestCause(s.renewalErr, &e)
	}
}

// lose marks the session as lost, keeping the first reason. The caller must hold s.mu.
func (s *Session) lose(err error) {
	if s.err == nil {
		s.err = err
		close(s.lost)
	}
}

// sessionEndedError returns the error for a session that the client considers ended.
func sessionEndedError(detail string, cause error) *Error {
	e := &Error{Op: "session", Cause: cause}
	e.Problem = wire.Problem{Code: wire.SessionExpired, Title: "Session expired", Detail: detail}
	return e
}

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
