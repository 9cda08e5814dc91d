package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"holt/internal/base/socket"
	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/internal/zookeeper/jute"
	"holt/raftfsm/znode"
)

const (
	// HandshakeTimeout limits the time from accepting a connection until it has a session.
	HandshakeTimeout = 10 * time.Second
	// maxConnectBytes limits the first frame, which normally has 45 bytes.
	maxConnectBytes = 256
	// catchUpWait is how long a handshake waits for this member to reach the last zxid that the client has seen.
	catchUpWait = time.Second
	// minLeaderWait is the least time that a handshake waits for the leader. It waits for up to a third of the session's
	// timeout, after which the client is better served by another member.
	minLeaderWait = time.Second
	// tlsRecord is the first byte of a TLS handshake. No valid frame and no four-letter word begins with it.
	tlsRecord = 0x16
)

var (
	errPlaintext    = errors.New("the client connected without TLS, and HOLT_ZOOKEEPER_PLAINTEXT is not set")
	errUnwantedTLS  = errors.New("the client connected with TLS, and HOLT_TLS_CERT is not set")
	errNotZooKeeper = errors.New("the client does not speak ZooKeeper's protocol")
)

// handshake serves a new connection until it has a session. After an error, the connection must be released.
func (c *conn) handshake() error {
	c.socket.SetDeadline(c.opened.Add(HandshakeTimeout))
	prefix, err := c.readFirstPrefix()
	if err != nil {
		return err
	}
	if isWord(prefix) {
		return c.answerWord(string(prefix))
	}
	size := binary.BigEndian.Uint32(prefix)
	if size > maxConnectBytes {
		return errNotZooKeeper
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(c.stream, body); err != nil {
		return errClosed
	}
	r, ok := decodeConnectRequest(body)
	if !ok {
		return errNotZooKeeper
	}
	return c.connect(&r)
}

// readFirstPrefix returns the first four bytes that the client sends, after a TLS handshake if it begins one.
func (c *conn) readFirstPrefix() ([]byte, error) {
	prefix := make([]byte, prefixBytes)
	if _, err := io.ReadFull(c.socket, prefix); err != nil {
		return nil, errClosed // This was probably a port check.
	}
	cfg := &c.server.cfg
	switch {
	case prefix[0] == tlsRecord && cfg.TLS == nil:
		return nil, errUnwantedTLS
	case prefix[0] == tlsRecord:
	case cfg.TLS == nil || cfg.Plaintext || string(prefix) == "ruok": // Liveness probes rarely speak TLS.
		return prefix, nil
	default:
		return nil, errPlaintext
	}
	// A client may give up while it waits, and its handshake would only delay the others.
	if c.server.turnstile.Pass(c.ctx) != nil || c.checkNotAbandoned() != nil || time.Since(c.opened) >= HandshakeTimeout {
		return nil, errClosed
	}
	secure := tls.Server(&prefixedConn{Conn: c.stream, unread: prefix}, cfg.TLS())
	if err := secure.HandshakeContext(c.ctx); err != nil {
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	c.stream = secure
	if chains := secure.ConnectionState().VerifiedChains; len(chains) > 0 {
		if err := c.server.service.Logins().Certificate(&c.caller.Identity, chains[0][0]); err != nil {
			return nil, err
		}
		c.closeOnRevocation()
	}
	if _, err := io.ReadFull(secure, prefix); err != nil {
		return nil, errClosed
	}
	return prefix, nil
}

// connect opens or takes over a session, and sends the response. Only a session that a quorum confirms to have ended is
// reported as expired. Any other failure closes the connection, and the client tries another member.
func (c *conn) connect(r *connectRequest) error {
	if c.server.turnsClientsAway() {
		return errSick
	}
	counted := limits.ConnOf(c.socket)
	if !counted.Busy() {
		return errClosed
	}
	assign := counted.Assign
	if r.session != 0 {
		assign = counted.AssignResumed
	}
	if err := assign(&c.claim); err != nil {
		return err
	}
	if err := c.awaitLastZxid(r.lastZxid); err != nil {
		return err
	}
	timeout := c.server.capTimeout(time.Duration(max(1, r.timeoutMs)) * time.Millisecond)
	patience := min(max(timeout/3, minLeaderWait), HandshakeTimeout/2)
	if r.session != 0 {
		var err error
		if patience, err = c.awaitTurnToReconnect(patience); err != nil {
			return err
		}
	}
	began := c.server.now()
	session, id, err := c.openOrTakeOver(r, timeout, patience)
	c.claim.Release(limits.Reconnections, 1)
	if err != nil && r.session != 0 && service.ErrorOf(err).Code == service.SessionExpired {
		return c.writeAndLinger(appendConnectResponse(nil, r, 0, 0, service.SessionID{}))
	}
	if err != nil {
		return err
	}
	c.session, c.timeout = session, time.Duration(session.Timeout)*time.Millisecond
	c.sessionID = uint64(cmp.Or(r.session, session.Owner))
	c.generation = session.Generation()
	if c.slowWrite == nil {
		c.leaseConfirmed(began, session.Timeout)
	} else { // The session is the one before the takeover, and awaitLease will ask for its renewal.
		c.generation++
	}
	c.caller.Session = &session.Key
	c.caller.Generation = c.generation
	c.lastZxid.Store(int64(session.Used))
	c.lastHeard.Store(int64(c.server.now()))
	c.in.src, c.in.claim, c.in.acquire = c.stream, &c.claim, c.acquireForInput
	c.in.hasInput = func() bool { return socket.HasInput(c.out.control) }
	c.out.control.ResetOnClose(true)
	if err := c.awaitLease(true); err != nil {
		return err
	}
	c.socket.SetDeadline(time.Time{})
	// The connection is registered first, so that it can be listed and displaced as soon as the client has its response.
	if !c.server.register(c) {
		return errClosed
	}
	if w := c.slowWrite; w != nil {
		go func() { // An idle client must not keep a connection whose takeover has failed.
			<-w.done
			if w.err != nil {
				c.fail(w.err)
			}
		}()
	}
	return c.send(appendConnectResponse(nil, r, session.Timeout, c.sessionID, id), 0, 0)
}

// awaitLastZxid keeps a client from reading an older state than it has seen on another member.
func (c *conn) awaitLastZxid(z znode.Zxid) error {
	svc := c.server.service
	if _, err := svc.Current(&c.caller); err != nil { // A member that is not ready must not delay the client's next attempt.
		return err
	}
	if err := svc.RequireData(&c.caller); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.ctx, catchUpWait)
	defer cancel()
	if svc.AwaitSeen(ctx, &service.Caller{Seen: z}) != nil {
		return fmt.Errorf("the client has seen zxid %#x, which this member has not reached; "+
			"if it was connected to ZooKeeper or to another cluster, import that cluster's state or restart the client", uint64(z))
	}
	return nil
}

// awaitTurnToReconnect waits for a unit of limits.Reconnections, and returns how much longer the handshake may wait for the leader.
//
// A client whose handshake is rejected returns within a second, so thousands of them are cheaper to keep waiting. Each gets
// minLeaderWait after its turn has come. Otherwise a long queue would admit only handshakes that are about to time out.
func (c *conn) awaitTurnToReconnect(patience time.Duration) (left time.Duration, err error) {
	deadline := time.Now().Add(patience)
	ctx, cancel := context.WithDeadline(c.ctx, deadline)
	defer cancel()
	if err := c.claim.Block(ctx, limits.Reconnections, 1); err != nil {
		return 0, err
	}
	return max(time.Until(deadline), minLeaderWait), nil
}

func (c *conn) openOrTakeOver(r *connectRequest, timeout, patience time.Duration) (session *znode.Session, id service.SessionID, err error) {
	svc := c.server.service
	ctx, cancel := context.WithTimeout(c.ctx, patience)
	defer cancel()
	if err := c.claim.Wait(ctx, limits.Requests, 1); err != nil {
		return nil, id, err
	}
	defer c.claim.Release(limits.Requests, 1)
	if r.session != 0 {
		if len(r.password) == len(id) { // Otherwise the ID stays zero, which is wrong too.
			id = service.SessionID(r.password)
		}
		c.caller.Seen = r.lastZxid
		t, err := svc.PrepareTakeOver(ctx, &c.caller, r.session, id, timeout, c.checkNotAbandoned)
		c.caller.Seen = 0 // It concerns only the takeover.
		if err == nil {
			session, err = c.takeOver(ctx, t)
		}
		return session, id, err
	}
	id, res, err := svc.OpenSession(ctx, &c.caller, "", Protocol, timeout)
	if err != nil {
		return nil, id, err
	}
	if res.Code != znode.OK {
		return nil, id, fmt.Errorf("opening a session was rejected with %s", res.Code)
	}
	return res.Ops[0].Session, id, nil
}

// takeoverWrite is the write that binds a session to a new connection, and fences the previous one.
type takeoverWrite struct {
	done chan struct{} // closed once the other fields are set

	session *znode.Session
	err     error
}

// takeOver writes a takeover. If that takes more than an eighth of the timeout, it sets c.slowWrite and returns the session as it
// was before. The client would otherwise give up, and lose a session that the leader can still renew.
func (c *conn) takeOver(ctx context.Context, t *service.TakeOver) (*znode.Session, error) {
	if t.ChangesTimeout() { // Until the write, a renewal would be for another timeout than the client is told.
		return t.Write(ctx)
	}
	w := &takeoverWrite{done: make(chan struct{})}
	go func() {
		defer close(w.done)
		w.session, w.err = t.Write(c.ctx)
	}()
	select {
	case <-w.done:
		return w.session, w.err
	case <-time.After(time.Duration(t.Session.Timeout) * time.Millisecond / 8):
		c.slowWrite = w
		return t.Session, nil
	}
}

// awaitTakeover lets the executor wait for c.slowWrite, until which the writes of the previous connection may still be applied.
func (c *conn) awaitTakeover() error {
	select {
	case <-c.slowWrite.done:
	default:
		c.yieldReading()
		<-c.slowWrite.done
	}
	return c.slowWrite.err
}

// checkNotAbandoned fails if the client has given up on this connection, for example while the member was paused.
func (c *conn) checkNotAbandoned() error {
	if c.out.control.PeerClosed() {
		return errClosed
	}
	return nil
}

// capTimeout applies Config.MaxSessionTimeout to a session timeout.
func (s *Server) capTimeout(timeout time.Duration) time.Duration {
	return min(timeout, cmp.Or(s.cfg.MaxSessionTimeout, timeout))
}

func appendConnectResponse(b []byte, r *connectRequest, timeoutMs int64, sessionID uint64, id service.SessionID) []byte {
	start := len(b)
	b = jute.AppendInt(jute.AppendInt(b, 0), 0) // the prefix and the protocol version
	b = jute.AppendText(jute.AppendLong(jute.AppendInt(b, int32(timeoutMs)), int64(sessionID)), string(id[:]))
	if r.hasReadOnly {
		b = jute.AppendBool(b, false)
	}
	endFrame(b[start:])
	return b
}

// writeAndLinger sends the only response of a connection that gets no session, and waits for the client to disconnect.
func (c *conn) writeAndLinger(response []byte) error {
	if err := c.send(response, 0, 0); err != nil {
		return err
	}
	c.closeAfterResponse()
	_, _ = io.Copy(io.Discard, c.socket)
	return errClosed
}

// prefixedConn is a connection whose first bytes have already been read.
type prefixedConn struct {
	net.Conn
	unread []byte
}

func (c *prefixedConn) Read(b []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}
