// Package proxyproto accepts connections through TCP load balancers that use HAProxy's PROXY protocol, version 1 or 2.
//
// Such a proxy sends the address of its client ahead of the client's own bytes. The listener of this package removes that
// header and reports the client as the remote address, so the code above it sees a direct connection. A header is read only
// from trusted addresses. It is optional there, because probes and HTTP proxies may share those addresses.
package proxyproto

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"holt/internal/base/acceptahead"
	"holt/internal/base/logthrottle"
	"holt/internal/base/socket"
)

const (
	// HeaderTimeout limits the wait for a header. A connection that has sent nothing by then is treated as direct.
	HeaderTimeout = 5 * time.Second
	// MaxPending limits the connections that wait for their header. At the limit, a new one closes the oldest, once that
	// has waited for minHeaderWait.
	MaxPending    = 512
	minHeaderWait = 100 * time.Millisecond

	// bufferBytes is the size of the buffer through which a header is read.
	bufferBytes = 256
	// warnInterval is the minimum time between two warnings about invalid headers.
	warnInterval = 10 * time.Second
)

// Listen wraps a listener. Each header is read on its own goroutine, so a slow proxy delays no other connection.
func Listen(inner net.Listener, trusted []netip.Prefix, log *slog.Logger) net.Listener {
	p := &proxies{trusted: trusted, log: log, warnings: logthrottle.Throttle[string]{Interval: warnInterval}}
	// The limit exceeds MaxPending, so that a new connection can still arrive and close the oldest pending one.
	return acceptahead.Listen(inner, acceptahead.Config{Limit: 2 * MaxPending, NeedsPreparation: p.admit, Prepare: p.prepare})
}

// proxies prepares the connections that come from trusted addresses.
type proxies struct {
	trusted  []netip.Prefix
	log      *slog.Logger
	warnings logthrottle.Throttle[string] // keyed by message

	mu      sync.Mutex    // guards pending
	pending []pendingConn // oldest first
}

// pendingConn is a connection whose header is being read.
type pendingConn struct {
	conn  net.Conn
	since time.Time
}

// admit reports whether a connection may have a header, and if so records it as pending.
func (p *proxies) admit(raw net.Conn) bool {
	if !p.trusts(raw.RemoteAddr()) {
		return false
	}
	p.addPending(raw)
	return true
}

func (p *proxies) trusts(remote net.Addr) bool {
	peer, _ := netip.ParseAddrPort(remote.String())
	return slices.ContainsFunc(p.trusted, func(n netip.Prefix) bool { return n.Contains(peer.Addr().Unmap().WithZone("")) })
}

// addPending records a connection. If there are too many, it waits until another has its header or may be closed.
func (p *proxies) addPending(raw net.Conn) {
	for {
		p.mu.Lock()
		var evicted net.Conn
		if len(p.pending) == MaxPending && time.Since(p.pending[0].since) >= minHeaderWait {
			evicted, p.pending = p.pending[0].conn, p.pending[1:]
		}
		fits := len(p.pending) < MaxPending
		if fits {
			p.pending = append(p.pending, pendingConn{raw, time.Now()})
		}
		p.mu.Unlock()
		if evicted != nil {
			evicted.Close()
		}
		if fits {
			return
		}
		time.Sleep(minHeaderWait / 20)
	}
}

// removePending reports whether the connection was still pending. If not, it has been closed to make room.
func (p *proxies) removePending(raw net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.IndexFunc(p.pending, func(c pendingConn) bool { return c.conn == raw })
	if i >= 0 {
		p.pending = slices.Delete(p.pending, i, i+1)
	}
	return i >= 0
}

// prepare reads the header of a pending connection. On failure, it closes the connection and returns nil.
func (p *proxies) prepare(ctx context.Context, raw net.Conn) net.Conn {
	c := &Conn{Conn: socket.Wrap(raw), raw: raw, remote: raw.RemoteAddr()}
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	err := c.readHeader()
	stop()
	if open := p.removePending(raw); !open || ctx.Err() != nil {
		raw.Close()
		return nil
	}
	if err != nil {
		p.warn(raw.RemoteAddr(), err)
		raw.Close()
		return nil
	}
	return c
}

func (p *proxies) warn(proxy net.Addr, err error) {
	const message = "closed a connection with an invalid PROXY protocol header"
	level, times := p.warnings.Record(message)
	p.log.Log(context.Background(), level, message, "proxy", proxy.String(), "error", err, "times", times)
}

// Conn is a connection from a trusted address, after its header.
type Conn struct {
	net.Conn
	raw    net.Conn
	remote net.Addr
	unread []byte // the input that was read together with the header
}

func (c *Conn) readHeader() error {
	// Setting a deadline fails only on a closed connection, which the next read reports.
	_ = c.SetReadDeadline(time.Now().Add(HeaderTimeout))
	defer func() { _ = c.SetReadDeadline(time.Time{}) }()
	r := bufio.NewReaderSize(c.Conn, bufferBytes)
	if _, err := r.Peek(1); err != nil {
		return nil // This is an idle connection or a port check. Its next read finds out which.
	}
	client, err := readHeader(r)
	if err != nil {
		return err
	}
	if client.IsValid() {
		c.remote = net.TCPAddrFromAddrPort(client)
	}
	unread, _ := r.Peek(r.Buffered())
	c.unread = bytes.Clone(unread)
	return nil
}

// Read reads the input that follows the header.
func (c *Conn) Read(b []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.unread)
	if c.unread = c.unread[n:]; len(c.unread) == 0 {
		c.unread = nil
	}
	return n, nil
}

// RemoteAddr returns the address of the client if the header named one, and otherwise that of the proxy.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// Raw returns the connection as it was accepted, for socket options.
func (c *Conn) Raw() net.Conn { return c.raw }

// CloseWrite shuts down the sending side, if the underlying connection supports that.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
