package bench

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"time"
)

// host is a server that a client connects to.
type host struct {
	addr   string      // host:port
	secure *tls.Config // nil for plaintext
	login  string      // addr followed by an Authorization header, or "" without a login
}

// headers returns the text that follows "Host: " in a request.
func (h host) headers() string { return cmp.Or(h.login, h.addr) }

// dial connects to the host. A zero deadline means that only dialTimeout applies.
func (h host) dial(ctx context.Context, deadline time.Time) (net.Conn, error) {
	d := &net.Dialer{Timeout: dialTimeout, Deadline: deadline}
	if h.secure == nil {
		return d.DialContext(ctx, "tcp", h.addr)
	}
	return (&tls.Dialer{NetDialer: d, Config: h.secure}).DialContext(ctx, "tcp", h.addr)
}
