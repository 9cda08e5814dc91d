package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"holt/httpapi/wire"
	"holt/internal/base/background"
)

const (
	// streamIdleTimeout is how long a stream may be silent. A server sends a bookmark about every 15 s. Behind a load
	// balancer, that is the only sign of life that certainly comes from the stream's own member.
	streamIdleTimeout = 20 * time.Second
	// leaderlessIdleTimeout replaces streamIdleTimeout unless the member has named a leader. Without one, it may be cut
	// off from the quorum, in which case it sees no changes.
	leaderlessIdleTimeout = 5 * time.Second
	// maxReconnectPause caps the pause that a server may request between two connections.
	maxReconnectPause = time.Minute
	// stableConnection is how long a connection must last to reset the backoff.
	stableConnection = time.Second
	// maxFailoverPause bounds the random pause before a stream moves from a stable connection to another member.
	maxFailoverPause = 100 * time.Millisecond
	// maxMessage is the maximum size of a message in bytes. It fits one transaction with all its data escaped.
	maxMessage = 64 << 20
	// lineageHeader names the cluster to which the positions of a stream belong.
	lineageHeader = "Holt-Lineage"
)

// Reasons for which the client abandons a connection.
var (
	errStreamIdle   = errors.New("the stream is silent")
	errLeaderless   = errors.New("the member has no leader")
	errStreamClosed = errors.New("the connection ended")
	errStateMissing = errors.New("the stream resumed without the state")
)

// stream presents a series of connections to different members as one watch.
type stream struct {
	*Client
	connectionState
	lease    *sessionRef // the session whose timeout applies; nil if there is none
	q        *call
	once     bool
	initial  bool // whether the state follows every Reset
	yield    func(Message, error) bool
	onStatus func(error) // may be nil

	last          uint64        // everything up to this zxid has been delivered
	hasPosition   bool          // whether last is valid
	lineage       string        // of the cluster that sent the last message; "" if it is unknown
	nextLineage   string        // from the response of the current connection
	opened        bool          // whether an Open has arrived
	partial       bool          // whether State messages are in progress and their Open has not arrived
	repositioning bool          // whether that Open replaces last
	owesState     bool          // whether the caller has received a Reset, but not the whole state after it
	retry         time.Duration // the pause that the server requested
	heard         bool          // whether the current connection has delivered a message
	wasCurrent    bool          // whether the current connection has ever named a leader
	inCaller      time.Duration // the time that the caller has spent on the messages
	rejected      time.Time     // when the login first failed since the last message; zero if it has not
	done          bool          // whether the stream has ended
}

// run reconnects until the stream has ended.
func (s *stream) run(ctx context.Context) {
	began, endpoint, failed := time.Now(), s.endpoints.list()[0], 0
	lastCurrent, warned := began, false
	var cause *Error               // why no connection has delivered a message since the last that did
	resolving := map[string]bool{} // the endpoints whose latest connection has left its lookup running
	var foreign foreignStreak
	for {
		if failed%len(s.endpoints.list()) == 0 && s.needsSync(s.q) {
			if err := s.syncFirst(ctx, s.q); err != nil {
				s.yield(Message{}, err)
				return
			}
			endpoint = s.Endpoint()
		}
		connected := time.Now()
		s.heard = false
		s.wasCurrent = false
		s.hasLeader.Store(false)
		s.waiting.Store(nil)
		err := s.connectWithLogin(ctx, endpoint)
		if s.wasCurrent || s.heard && s.partial { // A state comes before the name of the leader.
			lastCurrent, warned = time.Now(), false
		}
		if s.heard {
			cause = nil
		} else if err != nil && ctx.Err() == nil {
			cause = bestCause(cause, err)
		}
		delete(resolving, endpoint)
		if err != nil && errors.Is(err, errLookupPending) {
			resolving[endpoint] = true
		}
		switch {
		case s.done:
			return
		case ctx.Err() != nil:
			s.yield(Message{}, s.contextError(ctx, cause))
			return
		case errors.Is(err, errStateMissing):
			continue
		case !err.retryElsewhere, !s.opened && foreign.exhausts(&s.endpoints, err):
			s.yield(Message{}, err)
			return
		case !s.opened && s.openTimedOut(err, time.Since(began)-s.inCaller, len(resolving) > 0):
			s.yield(Message{}, bestCause(cause, err))
			return
		}
		s.log.Debug("trying another member", "endpoint", err.Endpoint, "code", string(err.Code()), "error", err.Cause)
		if err.blamesMember() {
			s.discardConnections(endpoint, connected, true)
		}
		if !s.heard {
			s.reportStatus(bestCause(cause, err))
		}
		if !warned && time.Since(lastCurrent) >= s.timeout {
			warned = true
			s.warnOfOutage(bestCause(cause, err))
		}
		if s.partial {
			s.partial, s.repositioning = false, false
			s.deliver(Message{Kind: Reset, Reason: Interrupted, JSON: []byte(`{"zxid":0,"reason":"interrupted","events":[]}`)})
			if s.done {
				return
			}
		}
		// Detecting a bad member has already taken time, so there is no pause. A monitor may have chosen the next one.
		if errors.Is(err, errUnresponsive) || errors.Is(err, errNotReady) || s.heard && errors.Is(err, errStreamIdle) {
			if !errors.Is(err, errNotReady) { // That monitor has moved the calls itself, unless they have just returned.
				s.endpoints.demote(endpoint)
			}
			endpoint = s.endpoints.list()[0]
			continue
		}
		endpoint = s.endpoints.after(endpoint)
		failed++
		if s.heard && time.Since(connected) >= stableConnection {
			failed = 0
		}
		if !s.pause(ctx, failed, err.retryAfter) {
			s.yield(Message{}, s.contextError(ctx, cause))
			return
		}
	}
}

// warnOfOutage logs that no connection has been current for a long time.
func (s *stream) warnOfOutage(cause *Error) {
	if s.heard {
		s.log.Warn("the watch may be missing changes, because its member has no leader", "endpoint", cause.Endpoint)
		return
	}
	s.log.Warn("the watch cannot reach any member and keeps trying", "error", cause)
}

// contextError returns the error for a stream whose context has ended. cause is nil unless the stream was disconnected.
func (s *stream) contextError(ctx context.Context, cause *Error) *Error {
	err := noResponseError(s.q, "", false, ctx.Err())
	if cause != nil {
		return err.withLastError(cause)
	}
	if waiting := s.waitingError(); waiting != nil {
		return err.withCause(waiting)
	}
	return err
}

// connectWithLogin is like connect, but handles a rotation of the credentials.
func (s *stream) connectWithLogin(ctx context.Context, endpoint string) *Error {
	s.q.identity = s.credentials.current()
	err := s.connect(ctx, endpoint)
	if err != nil && s.credentials.replaced(err, s.q.identity, false) {
		s.q.identity = s.credentials.current()
		err = s.connect(ctx, endpoint)
	}
	if err != nil && s.opened {
		err.outlastProxy()
	}
	if err != nil && s.credentials.mayRotate(err) && s.credentials.accepted.Load() {
		s.awaitRotation(err, &s.rejected, s.lease)
	}
	return err
}

// openTimedOut reports whether to give up on a stream that has never opened.
// While an endpoint is still resolving, the failures of the others do not show that the cluster is unreachable.
func (s *stream) openTimedOut(err *Error, tried time.Duration, resolving bool) bool {
	if s.lease.isRenewedHere() && s.lease.expired() == nil {
		return tried >= s.outageGrace(s.lease)
	}
	return tried >= s.timeout || isDial(err.Cause) && !resolving && tried >= s.unreachable
}

// pause waits before the next connection, unless members remain to be tried in this round. Before it returns to a member,
// it waits at least as long as a server requested. It adds jitter because all clients of a failed member reconnect at
// once. It returns false if ctx is done.
func (s *stream) pause(ctx context.Context, failed int, asked time.Duration) bool {
	members := len(s.endpoints.list())
	if failed == 0 && members > 1 {
		return background.Sleep(ctx, rand.N(maxFailoverPause))
	}
	if failed%members != 0 {
		return ctx.Err() == nil
	}
	d := min(minBackoff<<min(failed/members, 10), maxBackoff)
	d = d/2 + rand.N(d/2)
	if told := max(s.retry, asked); told > 0 {
		d = max(d, told+rand.N(told/4+1))
	}
	return background.Sleep(ctx, d)
}

// resumeHeaders returns the headers that resume the stream after its last message. For a new stream, they require a
// member that has caught up with the zxid that the client has seen.
func (s *stream) resumeHeaders() map[string]string {
	h := map[string]string{}
	switch {
	case s.opened && s.hasPosition:
		h["Last-Event-ID"] = strconv.FormatUint(s.last, 10)
		if s.lineage != "" {
			h[lineageHeader] = s.lineage
		}
	case !s.hasPosition && s.seen.Load() > 0:
		h[zxidHeader] = strconv.FormatUint(s.seen.Load(), 10)
	}
	if s.session != nil {
		h[sessionHeader] = string(s.session.id)
	}
	return h
}

// handleMessage processes one message, whose event ID may be empty. An error ends the connection.
func (s *stream) handleMessage(kind Kind, id string, text []byte) *Error {
	m, err := decodeMessage(kind, text)
	if err != nil {
		return invalidResponseError(s.q, "", nil, err)
	}
	if kind == Reset && s.hasPosition && m.Zxid < s.last {
		return s.lostDataError(m.Zxid)
	}
	s.heard, s.rejected = true, time.Time{}
	s.lineage = s.nextLineage
	if kind == Open && s.owesState && s.hasPosition && !s.partial {
		// The reason for an interrupted Reset has passed, or does not apply to this member. The member has accepted the
		// position, so it belongs to the same cluster. Only a stream without a position is certain to begin with the state.
		s.hasPosition = false
		s.q.query.Del("since")
		return noResponseError(s.q, "", false, errStateMissing)
	}
	if kind == Open || kind == Bookmark {
		s.hasLeader.Store(m.Leader != "")
		s.wasCurrent = s.wasCurrent || m.Leader != ""
		defer s.reportLeader()
	}
	if !s.advance(&m, id) {
		return nil
	}
	s.Seen(m.Zxid)
	switch kind {
	case Changed, Open, Bookmark, State, Reset, Ended:
		s.deliver(m)
	}
	return nil
}

// lostDataError returns the error for a member that offers to continue from a lower zxid than the client has seen. Older
// releases do that after the cluster has lost its data.
func (s *stream) lostDataError(zxid uint64) *Error {
	e := noResponseError(s.q, "", false, nil)
	e.Problem.Code, e.Problem.Title = wire.Behind, "The server has not caught up"
	e.Problem.Detail = fmt.Sprintf("the client has seen zxid %d, but the cluster is only at zxid %d; if the cluster was rebuilt, "+
		"restore its backup; if its data was wiped on purpose, restart the client", s.last, zxid)
	return e
}

// advance updates the stream's position and reports whether the message should be delivered.
func (s *stream) advance(m *Message, id string) bool {
	switch m.Kind {
	case State:
		s.partial = true
	case Open:
		if s.repositioning || !s.hasPosition {
			s.last, s.hasPosition = m.Zxid, true
		}
		again := s.opened && !s.partial && !s.owesState
		s.owesState = false
		s.opened, s.partial, s.repositioning = true, false, false
		return !again // Open is delivered the first time and after State messages.
	case Reset:
		s.owesState = s.initial
		if s.initial || id != strconv.FormatUint(m.Zxid, 10) {
			s.partial, s.repositioning = true, true // State messages follow; keep the position until all have arrived.
			return true
		}
		s.last, s.hasPosition = m.Zxid, true
	case Ended: // always delivered
	default:
		if s.hasPosition && (m.Zxid < s.last || m.Zxid == s.last && m.Kind == Changed) {
			return false // already delivered
		}
		s.last, s.hasPosition = m.Zxid, true
	}
	return true
}

// deliver passes a message to the caller.
func (s *stream) deliver(m Message) {
	began := time.Now()
	defer func() { s.inCaller += time.Since(began) }()
	if !s.yield(m, nil) || m.Kind == Ended || s.once && (m.Kind == Changed || m.Kind == Reset) {
		s.done = true
	}
}

// reportLeader reports the stream as current if its member has a leader.
func (s *stream) reportLeader() {
	if s.hasLeader.Load() {
		s.reportStatus(nil)
	} else {
		s.reportStatus(noResponseError(s.q, "", false, errLeaderless))
	}
}

func (s *stream) reportStatus(err error) {
	if s.onStatus != nil && s.opened && !s.done {
		s.onStatus(err)
	}
}
