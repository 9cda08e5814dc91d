package server

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"holt/raftfsm/znode"
	"holt/sessions/limits"
	"holt/sessions/service"
)

const (
	// MaxQueuedRequestBytes limits the requests that wait for a connection's executor. At the limit, the connection is
	// not read, which blocks the client.
	MaxQueuedRequestBytes = 64 << 10
	// lingerTime is how long input is discarded after a final response. Closing a socket with unread input resets the
	// connection, which could destroy that response.
	lingerTime = time.Second
)

var (
	// errClosed ends the work on a connection without anything to report.
	errClosed = errors.New("the connection is closed")

	errSessionLost = &service.Error{Code: service.SessionExpired, Detail: "the session has ended or moved to another connection"}
)

// conn is the connection of one client.
type conn struct {
	server *Server
	socket net.Conn // the TCP connection
	stream net.Conn // socket, or the TLS connection on top of it
	remote netip.AddrPort
	opened time.Time
	ctx    context.Context // done once the connection is closed
	cancel context.CancelFunc
	claim  limits.Claim // see admission.go

	// The handshake sets these fields, and they never change afterwards.
	session *znode.Session
	timeout time.Duration

	in frameReader // used only by the reading goroutine

	// These fields belong to the executor.
	caller         service.Caller
	hasWatched     bool   // whether the connection has ever set a watch
	stopRevocation func() // may be nil

	watches connWatches // guarded by the mutex of the watchIndex

	// The times are on the clock of Server.now.
	lastHeard     atomic.Int64 // when the latest request arrived
	sendUntil     atomic.Int64 // the time from which nothing may be sent; see renewal.go
	renewalQueued atomic.Bool
	lost          atomic.Bool  // whether the session has ended or moved to another connection
	lastZxid      atomic.Int64 // the zxid of the latest response that was sent
	received      atomic.Int64 // requests
	answered      atomic.Int64
	sent          atomic.Int64 // responses and events

	writeMu sync.Mutex // serializes writes to stream

	mu        sync.Mutex // guards the fields below
	changed   sync.Cond  // signals that the queue was taken, the executor left, a renewal ended or the connection closed
	queue     []byte     // complete frames that wait for the executor
	queuedAt  time.Duration
	events    []event // in zxid order
	executing bool    // whether the connection has an executor
	closed    bool
}

// readRequests reads and dispatches requests until the input ends, and then releases the connection.
func (c *conn) readRequests() {
	for {
		frames, err := c.in.next()
		if bad, ok := errors.AsType[badFrameError](err); ok {
			c.warn("closed a ZooKeeper connection because of an invalid request", "error", bad)
		}
		if err != nil {
			break
		}
		if !c.dispatch(frames) {
			_, _ = io.Copy(io.Discard, c.socket) // The socket is closed, or closeAfterResponse has set a deadline.
			break
		}
	}
	c.server.release(c)
}

// dispatch executes frames or hands them to the executor. It returns false if the connection is closed.
func (c *conn) dispatch(frames []byte) bool {
	now := c.server.now()
	c.lastHeard.Store(int64(now))
	c.requestRenewal(now)
	waits, pings := c.countRequests(frames)
	if !waits && c.executeInline(frames, now) {
		return true
	}
	if pings {
		frames = c.answerPings(frames)
	}
	return c.enqueue(frames, now)
}

// executeInline executes frames on the reading goroutine and returns true, unless they would have to wait for earlier
// requests or for admission.
func (c *conn) executeInline(frames []byte, now time.Duration) bool {
	counted := needsAdmission(frames)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || c.executing || counted && !c.claim.TryAcquire(limits.Requests, 1) {
		return false
	}
	c.executing = true
	c.mu.Unlock()
	c.execute(frames, now)
	if counted {
		c.claim.Release(limits.Requests, 1)
	}
	c.mu.Lock()
	c.executing = false
	c.startExecutorLocked()
	return true
}

// countRequests updates the statistics, and reports whether any of the requests may wait and whether any is a ping.
func (c *conn) countRequests(frames []byte) (waits, pings bool) {
	n, bytes := 0, len(frames)
	for ; len(frames) > 0; n++ {
		var frame []byte
		frame, frames = cutFrame(frames)
		op := opcodeOf(frame)
		waits, pings = waits || op.waits(), pings || op == opPing
		c.server.stats.requests[op.index()].Add(1)
	}
	c.received.Add(int64(n))
	c.claim.Count(n, bytes)
	return waits, pings
}

// answerPings answers the pings among frames ahead of all other requests, and returns the other frames. It reuses the
// memory of its argument.
func (c *conn) answerPings(frames []byte) []byte {
	others := frames[:0]
	var responses []byte
	n := 0
	for len(frames) > 0 {
		var frame []byte
		frame, frames = cutFrame(frames)
		if opcodeOf(frame) != opPing || xidOf(frame) >= 0 { // A ping with an ordinary xid must keep its place.
			others = append(others, frame...)
			continue
		}
		start := len(responses)
		responses = beginFrame(responses, xidOf(frame), c.lastZxid.Load(), codeOK)
		endFrame(responses[start:])
		n++
	}
	// If the session has ended, the executor closes the connection. It may first have to answer a closeSession.
	if err := c.send(responses, n, 0); err != nil && !c.lost.Load() {
		c.fail(err)
	}
	return others
}

// enqueue waits for room in the queue and appends frames. It returns false if the connection is closed.
func (c *conn) enqueue(frames []byte, now time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.queue) > 0 && len(c.queue)+len(frames) > MaxQueuedRequestBytes && !c.closed {
		c.changed.Wait()
	}
	if c.closed || len(frames) == 0 {
		return !c.closed
	}
	if c.queue == nil {
		c.queuedAt = now
		if len(frames) > idleBufferBytes && len(frames) <= busyBufferBytes {
			c.queue = busyBuffers.Get().(*[busyBufferBytes]byte)[:0]
		}
	}
	c.queue = append(c.queue, frames...)
	c.claim.Force(limits.Bytes, int64(len(frames)))
	c.startExecutorLocked()
	return true
}

// wake makes sure that the queued events get sent.
func (c *conn) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.startExecutorLocked()
}

// sessionLost stops all output because the session has ended or moved. It leaves closing the connection to the executor,
// which may still have to answer the closeSession that ended the session.
func (c *conn) sessionLost() {
	c.lost.Store(true)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changed.Broadcast()
	c.startExecutorLocked()
}

func (c *conn) hasWorkLocked() bool {
	return !c.closed && (len(c.queue) > 0 || len(c.events) > 0 || c.lost.Load())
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
		frames, since := c.queue, c.queuedAt
		c.queue = nil
		c.changed.Broadcast()
		c.mu.Unlock()
		if !needsAdmission(frames) {
			c.execute(frames, since)
		} else if err := c.acquire(limits.Requests, 1); err != nil {
			c.fail(err)
		} else {
			c.execute(frames, since)
			c.claim.Release(limits.Requests, 1)
		}
		c.claim.Release(limits.Bytes, int64(len(frames)))
		recycle(frames)
		c.mu.Lock()
	}
	c.executing = false
	c.changed.Broadcast()
}

// send writes frames to the client once its session is certain to outlast the client's belief in it.
func (c *conn) send(frames []byte, responses, events int) error {
	if len(frames) == 0 {
		return nil
	}
	if err := c.awaitLease(responses > 0); err != nil {
		return err
	}
	return c.write(frames, responses, events)
}

// write writes frames to the client. It blocks while the client does not read, until Server.sweep finds the
// connection silent.
func (c *conn) write(frames []byte, responses, events int) error {
	c.answered.Add(int64(responses))
	c.sent.Add(int64(responses + events))
	c.server.stats.sent.Add(int64(responses + events))
	c.claim.Count(0, len(frames))
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	if _, err := c.stream.Write(frames); err != nil {
		return errClosed
	}
	return nil
}

// fail closes the connection because of an error, which leaves the client uncertain about all unanswered requests.
func (c *conn) fail(err error) {
	if c.markClosed() && !errors.Is(err, errClosed) {
		c.logFailure(err)
	}
	c.socket.Close()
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
		c.socket.Close()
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
