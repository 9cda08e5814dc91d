package server

import (
	"net"
	"sync/atomic"
	"time"

	"holt/internal/base/socket"
	"holt/internal/service/limits"
)

// Every byte that reaches a client extends its belief in its session, and that includes the bytes that the kernel sends
// long after they were written. So output counts as sent only once the client's host has acknowledged it. While any is
// unacknowledged, a guard keeps the lease renewed, and resets the connection if that fails. The argument is in
// docs/design/zookeeper-leases.md.

const (
	// MaxWriteStall limits the time for which one write waits for a client that keeps pinging, unless the session timeout
	// is longer. The executor holds memory meanwhile, including an old state.
	MaxWriteStall = 2 * time.Minute
	// maxWriteBytes limits one write, so that a large response stops when the lease runs out.
	maxWriteBytes = 2 * flushBytes
	// deliveryPollInterval is how often a closing connection checks whether its output has been acknowledged.
	deliveryPollInterval = 10 * time.Millisecond
)

// output is the sending side of a connection.
type output struct {
	control socket.Control
	turn    chan struct{} // capacity 1; holds a token while a goroutine sends frames
	guard   *time.Timer   // calls checkOutput

	writing   atomic.Bool  // whether a write is in progress
	blocked   atomic.Bool  // whether that write waits for the client
	blockedAt atomic.Int64 // since when it waits, on the clock of Server.now
	guarded   atomic.Bool  // whether guard is armed
}

// initOutput prepares a new connection for sending.
func (c *conn) initOutput() {
	c.out.control, c.out.turn = limits.ConnOf(c.socket).Control(), make(chan struct{}, 1)
	c.out.guard = time.AfterFunc(time.Hour, c.checkOutput)
	c.out.guard.Stop()
	c.stream = &yieldingSocket{Conn: c.socket, owner: c, try: socket.NewTryWriter(c.socket)}
}

// send writes frames to the client, for as long as its session is certain to outlast its belief in it. It blocks while
// the client does not read, until the connection is closed.
func (c *conn) send(frames []byte, responses, events int) error {
	if len(frames) == 0 {
		return nil
	}
	select {
	case c.out.turn <- struct{}{}:
	default: // The other writer may be waiting for the client.
		c.leaveRequests()
		c.yieldReading()
		c.out.turn <- struct{}{}
	}
	defer func() { <-c.out.turn }()
	return c.sendInTurn(frames, responses, events)
}

// sendInTurn is send for a caller that holds the token of out.turn.
func (c *conn) sendInTurn(frames []byte, responses, events int) error {
	c.answered.Add(int64(responses))
	c.sent.Add(int64(responses + events))
	c.server.stats.sent.Add(int64(responses + events))
	c.claim.Count(0, len(frames))
	for len(frames) > 0 {
		n := min(len(frames), maxWriteBytes)
		if err := c.write(frames[:n], responses > 0); err != nil {
			return err
		}
		frames = frames[n:]
	}
	return nil
}

// needsLease reports whether the client may conclude from output that its session is alive.
func (c *conn) needsLease() bool { return c.session != nil && !c.sessionClosed.Load() }

// write makes one write under the lease. The caller holds the token of out.turn.
func (c *conn) write(b []byte, forResponse bool) error {
	if !c.needsLease() {
		return c.writeUnlessClosed(b)
	}
	if err := c.awaitLease(forResponse); err != nil {
		return err
	}
	c.out.writing.Store(true)
	c.armGuard(func() time.Duration { return c.firstCheckTime(forResponse) })
	err := c.writeUnlessClosed(b)
	c.out.writing.Store(false)
	now := c.server.now()
	switch {
	case err != nil:
		return err
	case now >= c.deliveryDeadline(): // The process was paused. Closing the connection cancels the effect of the write.
		return errNotRenewed
	case c.unread.Load():
		c.heard(now)
	}
	return nil
}

func (c *conn) writeUnlessClosed(b []byte) error {
	if c.ctx.Err() != nil {
		return errClosed
	}
	if _, err := c.stream.Write(b); err != nil {
		return errClosed
	}
	return nil
}

// armGuard makes sure that checkOutput runs again. If the guard is not armed yet, at returns the time for it.
func (c *conn) armGuard(at func() time.Duration) {
	if !c.out.guarded.Load() && !c.out.guarded.Swap(true) {
		c.out.guard.Reset(at() - c.server.now())
	}
}

// roundCheckTime rounds t down by up to a 32nd of the timeout, so that the guards of many connections run together. Waking
// the process for each would cost about as much as the ping that armed it.
func (c *conn) roundCheckTime(t time.Duration) time.Duration { return t.Truncate(c.timeout / 32) }

// checkTime returns the time from which undelivered output needs a renewal.
func (c *conn) checkTime() time.Duration { return c.roundCheckTime(c.deliveryDeadline() - c.timeout/8) }

// recheckTime returns the time of the next check while a renewal is on its way.
func (c *conn) recheckTime() time.Duration {
	return min(c.deliveryDeadline(), c.roundCheckTime(c.server.now()+c.timeout/16))
}

// firstCheckTime returns the time of the first check after a write. A request that arrived after the latest confirmed renewal
// began has asked for another, so an immediate check would have nothing to do.
func (c *conn) firstCheckTime(forResponse bool) time.Duration {
	renewalBegan := time.Duration(c.sendUntil.Load()) - c.timeout/5
	if forResponse && time.Duration(c.lastHeard.Load()) > renewalBegan {
		return max(c.checkTime(), c.recheckTime())
	}
	return c.checkTime()
}

// checkOutput is the guard. It stays armed for as long as any output is undelivered.
func (c *conn) checkOutput() {
	c.out.guarded.Store(false) // A write that begins after the next check arms the guard by itself.
	if !c.hasUndeliveredOutput() || c.sessionClosed.Load() {
		return
	}
	now, deadline := c.server.now(), c.deliveryDeadline()
	switch {
	case now >= deadline:
		c.fail(errNotRenewed)
	case now < c.checkTime():
		c.armGuard(c.checkTime)
	default:
		if c.ctx.Err() == nil && c.heardRecently(now) {
			c.requestRenewal(now)
		}
		c.armGuard(c.recheckTime)
	}
}

func (c *conn) hasUndeliveredOutput() bool {
	return c.out.writing.Load() || c.out.control.Unacknowledged() > 0
}

// outputStalled reports whether a write has exceeded MaxWriteStall.
func (c *conn) outputStalled(now time.Duration) bool {
	return c.out.blocked.Load() && now-time.Duration(c.out.blockedAt.Load()) > max(MaxWriteStall, c.timeout)
}

// awaitDelivery waits briefly for the client's host to acknowledge the output, so that closing does not discard it.
func (c *conn) awaitDelivery() {
	for waited := time.Duration(0); waited < lingerTime && c.hasUndeliveredOutput(); waited += deliveryPollInterval {
		if c.out.control.PeerClosed() || !sleep(c.ctx, deliveryPollInterval) {
			return
		}
	}
}

// closeSocket closes the socket of a connection that has been marked as closed. The handshake has arranged for that to
// reset the connection, because the kernel would otherwise keep sending after the last renewal.
func (c *conn) closeSocket() {
	if c.sessionClosed.Load() || !c.hasUndeliveredOutput() {
		c.out.control.ResetOnClose(false)
	}
	c.socket.Close()
}

// yieldingSocket is the socket of a connection, below TLS. Before a write waits for the client, it makes sure that the
// connection is still being read.
type yieldingSocket struct {
	net.Conn
	owner *conn
	try   *socket.TryWriter // nil if the connection is not a socket
}

func (s *yieldingSocket) Write(b []byte) (int, error) {
	written := 0
	if s.try != nil {
		written = s.try.TryWrite(b)
	}
	if written == len(b) {
		return written, nil
	}
	c := s.owner
	c.out.blockedAt.Store(int64(c.server.now()))
	c.out.blocked.Store(true)
	defer c.out.blocked.Store(false)
	c.leaveRequests()
	c.yieldReading()
	c.signalChange() // The reading goroutine may now use the backlog.
	n, err := s.Conn.Write(b[written:])
	return written + n, err
}

func (s *yieldingSocket) CloseWrite() error { return limits.ConnOf(s.Conn).CloseWrite() }
