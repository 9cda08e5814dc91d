package httpapi

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"holt/httpapi/wire"
	"holt/internal/base/acceptahead"
	"holt/internal/base/certs"
	"holt/internal/base/logthrottle"
	"holt/internal/service/limits"
)

const (
	// HandshakeTimeout bounds a TLS handshake.
	HandshakeTimeout = 5 * time.Second
	// MaxHandshakes bounds the connections that are in their handshake or wait for Accept. Further connections wait.
	MaxHandshakes = 4096
	// refuseEvery is the minimum interval between warnings about failed handshakes.
	refuseEvery = time.Second
	// tlsRecord is the first byte of a TLS handshake. No HTTP request starts with it.
	tlsRecord = 0x16
)

// TLS configures a SecureListener.
type TLS struct {
	// Config is called for each connection, so that certificates can be rotated. The result must set NextProtos.
	Config func() *tls.Config
	// Optional also accepts plaintext clients on the same port, while clients migrate to TLS.
	Optional bool
	Logger   *slog.Logger
}

// SecureListener is like Listener, for TLS. It completes the handshake before it returns a connection, so that it can
// respond to plaintext clients and log the cause of a failed handshake.
func SecureListener(l net.Listener, t TLS) net.Listener {
	h := &handshaker{tls: t, turnstile: limits.NewTurnstile(), warnings: logthrottle.Throttle[bool]{Interval: refuseEvery}}
	return acceptahead.Listen(l, acceptahead.Config{Limit: MaxHandshakes, Prepare: h.handshake})
}

// handshaker prepares the connections of a SecureListener.
type handshaker struct {
	tls       TLS
	turnstile *limits.Turnstile          // precedes each handshake
	warnings  logthrottle.Throttle[bool] // keyed by whether the failure concerns a certificate
}

// handshake performs the handshake. On failure, it closes the connection and returns nil.
func (h *handshaker) handshake(ctx context.Context, c net.Conn) net.Conn {
	defer context.AfterFunc(ctx, func() { c.SetDeadline(time.Now()) })()
	c.SetDeadline(time.Now().Add(HandshakeTimeout))
	first := make([]byte, 1)
	if _, err := io.ReadFull(c, first); err != nil {
		c.Close() // This was probably a port check.
		return nil
	}
	b := &peekedConn{Conn: c, ahead: first}
	if first[0] != tlsRecord {
		return h.handlePlaintext(b)
	}
	if h.turnstile.Pass(ctx) != nil {
		c.Close()
		return nil
	}
	c.SetDeadline(time.Now().Add(HandshakeTimeout)) // The wait was not the client's fault.
	below := &deferringConn{Conn: b}
	t := tls.Server(below, h.tls.Config())
	if err := t.HandshakeContext(ctx); err != nil {
		h.logRejected(c, err)
		c.Close()
		return nil
	}
	c.SetDeadline(time.Time{})
	if t.ConnectionState().NegotiatedProtocol == "h2" {
		return t // net/http needs a *tls.Conn for HTTP/2.
	}
	return &secureConn{http1Conn{Conn: t}, t, below}
}

var errPlain = errors.New("the client connected without TLS, and HOLT_TLS_OPTIONAL is not set")

// handlePlaintext accepts a plaintext client if TLS is optional, and otherwise tells it to use HTTPS.
func (h *handshaker) handlePlaintext(c *peekedConn) net.Conn {
	if h.tls.Optional {
		c.SetDeadline(time.Time{})
		return &http1Conn{Conn: c}
	}
	h.logRejected(c, errPlain)
	// With 421, a client that knows both URLs of this member moves on to the other one during a migration (RFC 9110,
	// 15.5.20).
	p := newProblem(wire.WrongHost, "this server requires HTTPS: use https:// instead of http://")
	_, _ = c.Write(problemText(http.StatusMisdirectedRequest, p)) // The client may have disconnected.
	c.drain()
	c.Close()
	return nil
}

// logRejected logs a rejected connection. It warns at most once per refuseEvery for each kind of reason.
func (h *handshaker) logRejected(c net.Conn, err error) {
	err = certs.Explain(err)
	level, times := h.warnings.Record(certs.Explained(err))
	h.tls.Logger.Log(context.Background(), level, "client refused", "remote", c.RemoteAddr().String(), "error", err, "times", times)
}

// secureConn is a TLS connection that carries HTTP/1.
type secureConn struct {
	http1Conn
	tls   *tls.Conn
	below *deferringConn
}

// ConnectionState lets net/http fill in Request.TLS.
func (c *secureConn) ConnectionState() tls.ConnectionState { return c.tls.ConnectionState() }

// peekedConn is a connection whose first bytes have already been read.
type peekedConn struct {
	net.Conn
	ahead []byte // the bytes that Read has yet to return
}

// NetConn lets limits.ConnOf find the underlying connection.
func (b *peekedConn) NetConn() net.Conn { return b.Conn }

func (b *peekedConn) Read(p []byte) (int, error) {
	if len(b.ahead) == 0 {
		return b.Conn.Read(p)
	}
	n := copy(p, b.ahead)
	b.ahead = b.ahead[n:]
	return n, nil
}

// CloseWrite is used by http1Conn.
func (b *peekedConn) CloseWrite() error {
	if half, ok := b.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// drain discards input briefly. Closing a connection with unread input could destroy the response before the client
// reads it.
func (b *peekedConn) drain() {
	const most = 64 << 10
	_ = b.CloseWrite()
	b.Conn.SetDeadline(time.Now().Add(refuseEvery))
	_, _ = io.CopyN(io.Discard, b.Conn, most)
}
