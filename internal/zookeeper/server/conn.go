package server

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/internal/service/login"
	"holt/raftfsm/znode"
)

// lingerTime is how long input is discarded after a final response. Closing a socket with unread input resets the
// connection, which could destroy that response.
const lingerTime = time.Second

var (
	// errClosed ends the work on a connection without anything to report.
	errClosed = errors.New("the connection is closed")

	errSessionLost = &service.Error{Code: service.SessionExpired, Detail: "the session has ended or moved to another connection"}
)

// conn is the connection of one client.
type conn struct {
	server *Server
	socket net.Conn // the TCP connection
	stream net.Conn // a yieldingSocket, or the TLS connection on top of it
	remote netip.AddrPort
	opened time.Time
	ctx    context.Context // done once the connection is closed
	cancel context.CancelFunc
	claim  limits.Claim // see admission.go

	// The handshake sets these fields, and they never change afterwards.
	sessionID  uint64 // as the client knows it; it differs from session.Owner if the session was imported
	session    *znode.Session
	generation znode.Generation // that of the session once this connection has it
	timeout    time.Duration
	slowWrite  *takeoverWrite // nil unless the handshake has continued without the write of its takeover

	in     frameReader // used only by the reading goroutine
	inline atomic.Bool // whether the reading goroutine is the executor
	// unread means that the reading goroutine waits for memory, so it cannot see the client's pings. New input in the kernel and
	// progress of the output count as signs of life instead.
	unread atomic.Bool
	out    output

	// These fields belong to the executor.
	caller         service.Caller
	sasl           login.SASLExchange
	hasWatched     bool   // whether the connection has ever set a watch
	stopRevocation func() // may be nil

	watches connWatches // guarded by the mutex of the watchIndex
	// sweptSessions identifies the immutable table in which Server.sweep last looked the session up. Only sweep uses it.
	sweptSessions weak.Pointer[znode.Sessions]
	sweptInput    int // the unread bytes that noticeUnreadInput last saw

	// The times are on the clock of Server.now.
	lastHeard     atomic.Int64 // when the latest request arrived
	lastRequest   atomic.Int64 // when the latest request other than a ping arrived
	sendUntil     atomic.Int64 // the time from which nothing may be sent; see renewal.go
	renewalQueued atomic.Bool
	lost          atomic.Bool  // whether the session has ended or moved to another connection
	lastZxid      atomic.Int64 // the zxid of the latest response that was sent
	received      atomic.Int64 // requests
	answered      atomic.Int64
	sent          atomic.Int64 // responses and events
	activity      activity

	closingSession atomic.Bool // whether the executor has begun the client's closeSession
	sessionClosed  atomic.Bool // whether that request has been applied, so that the remaining output needs no lease

	mu             sync.Mutex     // guards the fields below
	changed        sync.Cond      // signals a change of these fields, of the lease or of out.blocked
	backlog        []requestGroup // the requests that precede queue; see MaxBacklogBytes
	backlogBytes   int
	queue          requestGroup
	pings          pingCounts
	events         []event // in zxid order
	executing      bool    // whether the connection has an executor
	answeringPings bool
	closed         bool
}

// wake makes sure that the queued events get sent.
func (c *conn) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.startExecutorLocked()
}

// sessionLost closes the connection because the session has ended or moved, unless the executor still has to answer the
// closeSession that ended it. It does not block.
func (c *conn) sessionLost() {
	c.lost.Store(true)
	if c.closingSession.Load() {
		c.signalChange()
	} else {
		c.fail(errSessionLost)
	}
}

func (c *conn) hasWorkLocked() bool {
	return !c.closed && (len(c.backlog) > 0 || len(c.queue.frames) > 0 || len(c.events) > 0)
}

func (c *conn) startExecutorLocked() {
	if !c.executing && c.hasWorkLocked() {
		c.executing = true
		c.server.workers.run(c)
	}
}

// executeQueued is the executor until no work is left.
func (c *conn) executeQueued() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.hasWorkLocked() {
		group, charged := c.takeRequestsLocked()
		frames, since := group.frames, group.arrived
		c.mu.Unlock()
		if !needsAdmission(frames) {
			c.execute(frames, since)
		} else if err := c.acquireParked(limits.Requests, 1); err != nil {
			c.fail(err)
		} else {
			c.execute(frames, since)
			c.claim.Release(limits.Requests, 1)
		}
		c.claim.Release(limits.Bytes, int64(charged))
		recycle(frames)
		c.mu.Lock()
	}
	c.executing = false
	c.changed.Broadcast()
}

// fail closes the connection because of an error, which leaves the client uncertain about all unanswered requests.
func (c *conn) fail(err error) {
	if c.markClosed() {
		c.countDisconnect(err)
		if !errors.Is(err, errClosed) {
			c.logFailure(err)
		}
	}
	c.closeSocket()
}

func (c *conn) logFailure(err error) {
	switch service.ErrorOf(err).Code {
	case service.SessionExpired, service.SessionMoved, service.ShuttingDown:
		c.server.log.Debug("closed a ZooKeeper connection", "remote", c.remote.String(), "error", err)
	default:
		c.warn("closed a ZooKeeper connection", "error", err)
	}
}

// close closes the connection at once. It does not block.
func (c *conn) close() { c.fail(errClosed) }

// closeAfterResponse ends the output, and gives the client a moment to read what has been sent.
func (c *conn) closeAfterResponse() {
	c.markClosed()
	c.socket.SetDeadline(time.Now().Add(lingerTime))
	if half, ok := c.stream.(interface{ CloseWrite() error }); !ok || half.CloseWrite() != nil {
		c.closeSocket()
	}
}

// markClosed stops all work on the connection, and reports whether it was still open.
func (c *conn) markClosed() (wasOpen bool) {
	c.mu.Lock()
	wasOpen, c.closed = !c.closed, true
	c.changed.Broadcast()
	c.mu.Unlock()
	c.cancel()
	return wasOpen
}

// warn logs a warning about the connection. The message must be a constant, because it is rate-limited by its text.
func (c *conn) warn(message string, args ...any) {
	c.server.warn(message, append([]any{"remote", c.remote.String()}, args...)...)
}
