package httpapi

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"holt/internal/service/limits"
	"holt/internal/service/login"
)

// Limits of the HTTP server.
const (
	// ReadHeaderTimeout bounds the time for the header of a request to arrive.
	ReadHeaderTimeout = 5 * time.Second
	// IdleTimeout is the time after which an idle connection is closed.
	IdleTimeout = 120 * time.Second
	// MaxHeaderBytes bounds the header of a request; a larger one gets 431. The longest znode path fits even if every
	// byte is escaped.
	MaxHeaderBytes = 32 << 10
	// MaxConcurrentStreams bounds the requests in flight on one HTTP/2 connection. Further requests wait.
	MaxConcurrentStreams = 250
	// StalledWriteTimeout is the time after which an HTTP/2 connection that accepts no data is closed.
	StalledWriteTimeout = 30 * time.Second
	// stalledWriteGrace replaces StalledWriteTimeout for a write that delays the end of an aborted response.
	stalledWriteGrace = time.Second
)

// NewServer returns a server for h, which is normally API.Handler. It speaks HTTP/1.1 and HTTP/2, including plaintext
// HTTP/2 with prior knowledge. It sets no ReadTimeout or WriteTimeout, which would end streams; the handlers set
// deadlines instead.
func NewServer(addr string, h http.Handler, log *slog.Logger) *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Server{
		Addr:              addr,
		Handler:           h,
		ReadHeaderTimeout: ReadHeaderTimeout,
		IdleTimeout:       IdleTimeout,
		MaxHeaderBytes:    MaxHeaderBytes,
		Protocols:         protocols,
		ConnContext:       connectionContext(h),
		ConnState:         noteEndOfResponse,
		HTTP2:             &http.HTTP2Config{MaxConcurrentStreams: MaxConcurrentStreams, WriteByteTimeout: StalledWriteTimeout},
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
}

// noteEndOfResponse tells a connection from Listener or SecureListener that its next Write begins a response.
func noteEndOfResponse(c net.Conn, state http.ConnState) {
	if c, ok := c.(interface{ endResponse() }); ok && state == http.StateIdle {
		c.endResponse()
	}
}

// connection holds the state that the requests of one connection share.
type connection struct {
	lastLogin atomic.Pointer[acceptedLogin]
	conn      net.Conn       // nil if the request did not come through NewServer
	counted   *limits.Conn   // nil if the listener does not count connections
	http1     *http1Conn     // nil unless responses may pass their header lines to the connection
	belowTLS  *deferringConn // nil unless http1 is set and uses TLS

	remoteAddr string     // in the form of Request.RemoteAddr
	peer       netip.Addr // the IP address in remoteAddr
}

// closeIfStalled closes an HTTP/2 connection if its current write does not finish soon. A stream cannot be reset before that.
// Later writes are not affected, because the server sets a deadline for each.
func (c *connection) closeIfStalled() {
	if c.conn == nil {
		return
	}
	shortenDeadline := func() { _ = c.conn.SetWriteDeadline(time.Now().Add(stalledWriteGrace)) }
	shortenDeadline()
	time.AfterFunc(2*stalledWriteGrace, shortenDeadline) // The server retries the rest of a partial write.
}

// acceptedLogin is an Authorization header and the identity that it proved.
type acceptedLogin struct {
	header   string
	identity login.Identity
}

type connectionKey struct{}

// connectionContext returns the ConnContext of a server for h. If h wraps the API's handler, it may inspect or change
// a response, so all headers then go through the header map.
func connectionContext(h http.Handler) func(context.Context, net.Conn) context.Context {
	_, unwrapped := h.(handler)
	return func(ctx context.Context, c net.Conn) context.Context {
		state := &connection{conn: c, counted: limits.ConnOf(c), remoteAddr: c.RemoteAddr().String()}
		state.peer = parsePeer(state.remoteAddr)
		if unwrapped {
			switch c := c.(type) {
			case *http1Conn:
				state.http1 = c
			case *secureConn:
				state.http1, state.belowTLS = &c.http1Conn, c.below
			}
		}
		return context.WithValue(ctx, connectionKey{}, state)
	}
}

// connectionOf returns the state of a request's connection. A request that did not come through NewServer gets a state
// of its own.
func connectionOf(r *http.Request) *connection {
	if c, ok := r.Context().Value(connectionKey{}).(*connection); ok {
		return c
	}
	return &connection{}
}

// peer returns the IP address in Request.RemoteAddr, or the zero Addr if it has none.
func (req *request) peer() netip.Addr {
	if req.r.RemoteAddr == req.connection.remoteAddr {
		return req.connection.peer
	}
	return parsePeer(req.r.RemoteAddr)
}

func parsePeer(remoteAddr string) netip.Addr {
	peer, _ := netip.ParseAddrPort(remoteAddr)
	return peer.Addr()
}
