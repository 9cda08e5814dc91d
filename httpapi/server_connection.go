package httpapi

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"

	"holt/sessions/limits"
	"holt/sessions/login"
)

// connection holds the state that the requests of one connection share.
type connection struct {
	lastLogin atomic.Pointer[acceptedLogin]
	counted   *limits.Conn   // nil if the listener does not count connections
	http1     *http1Conn     // nil unless responses may pass their header lines to the connection
	belowTLS  *deferringConn // nil unless http1 is set and uses TLS

	remoteAddr string     // in the form of Request.RemoteAddr
	peer       netip.Addr // the IP address in remoteAddr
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
		state := &connection{counted: limits.ConnOf(c), remoteAddr: c.RemoteAddr().String()}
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
