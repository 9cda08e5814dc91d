package httpapi

import (
	"errors"
	"net"
	"sync"
	"time"

	"holt/internal/base/socket"
)

// maxDeferredBytes bounds the output that a deferringConn keeps. It allows for one push and the replies that TLS sends by
// itself. Beyond it, writes fail.
const maxDeferredBytes = 4 * maxPushBytes

var errTooMuchDeferred = errors.New("the client does not read the replies to its TLS messages")

// deferringConn is a connection whose writes can be kept from blocking. While it defers, it sends as much as the socket
// accepts and keeps the rest.
//
// Below TLS, that applies to all writers, including the goroutine that reads the connection, which answers a client's key
// update. So no writer waits for the client while it holds the lock of the tls.Conn, and a push cannot wait for that lock.
type deferringConn struct {
	net.Conn

	// mu guards the fields below. A write holds it even while it blocks, so no write is blocked once deferring has begun.
	mu        sync.Mutex
	try       *socket.TryWriter // nil until canDefer has succeeded
	deferring bool
	deferred  []byte // empty unless deferring is set
}

// NetConn lets limits.ConnOf find the underlying connection.
func (c *deferringConn) NetConn() net.Conn { return c.Conn }

func (c *deferringConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.deferring {
		return c.Conn.Write(b)
	}
	written := 0
	if len(c.deferred) == 0 {
		written = c.try.TryWrite(b)
	}
	if len(c.deferred)+len(b)-written > maxDeferredBytes {
		return written, errTooMuchDeferred
	}
	c.deferred = append(c.deferred, b[written:]...)
	return len(b), nil
}

// canDefer reports whether the connection is a socket. beginDeferring may only be called if it is.
func (c *deferringConn) canDefer() bool {
	raw := c.Conn
	if peeked, ok := raw.(*peekedConn); ok {
		raw = peeked.Conn
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.try = socket.NewTryWriter(raw)
	return c.try != nil
}

// beginDeferring waits for any write in progress, and keeps later ones from blocking.
func (c *deferringConn) beginDeferring() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deferring = true
}

// hasDeferred reports whether output is waiting for endDeferring. It may only be called while the connection defers.
func (c *deferringConn) hasDeferred() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.deferred) > 0
}

// endDeferring lets writes block again, and sends the deferred output within the given time.
func (c *deferringConn) endDeferring(timeout time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	rest := c.deferred
	c.deferring, c.deferred = false, nil
	if len(rest) == 0 {
		return nil
	}
	_ = c.SetWriteDeadline(time.Now().Add(timeout)) // It fails only if the connection is closed.
	_, err := c.Conn.Write(rest)
	if err != nil {
		c.Close() // Any later output would follow a gap.
	}
	return err
}
