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

	"holt/raftfsm/logthrottle"
	"holt/raftfsm/socket"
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
	l := &listener{Listener: inner, trusted: trusted, log: log, ready: make(chan accepted)}
	l.warnings.Interval = warnInterval
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.goroutines.Go(l.acceptAll)
	return l
}

type listener struct {
	net.Listener
	trusted    []netip.Prefix
	log        *slog.Logger
	ready      chan accepted
	ctx        context.Context // done once the listener is closed
	cancel     context.CancelFunc
	goroutines sync.WaitGroup
	warnings   logthrottle.Throttle[string] // keyed by message

	mu      sync.Mutex    // guards pending
	pending []pendingConn // oldest first
}

// pendingConn is a connection whose header is being read.
type pendingConn struct {
	conn  net.Conn
	since time.Time
}

// accepted holds the results of one call of Accept.
type accepted struct {
	conn net.Conn
	err  error
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case a := <-l.ready:
		return a.conn, a.err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close also closes the connections that Accept has not returned yet.
func (l *listener) Close() error {
	l.cancel()
	err := l.Listener.Close()
	l.goroutines.Wait()
	return err
}

func (l *listener) acceptAll() {
	// slots keeps this loop from running ahead of the caller of Accept.
	slots := make(chan struct{}, 2*MaxPending)
	for l.ctx.Err() == nil {
		raw, err := l.Listener.Accept()
		if err != nil || !l.trusts(raw.RemoteAddr()) {
			l.deliver(accepted{raw, err})
			continue
		}
		l.addPending(raw)
		slots <- struct{}{}
		l.goroutines.Go(func() {
			defer func() { <-slots }()
			l.serveProxy(raw)
		})
	}
}

func (l *listener) trusts(remote net.Addr) bool {
	peer, _ := netip.ParseAddrPort(remote.String())
	return slices.ContainsFunc(l.trusted, func(p netip.Prefix) bool { return p.Contains(peer.Addr().Unmap().WithZone("")) })
}

func (l *listener) deliver(a accepted) {
	select {
	case l.ready <- a:
	case <-l.ctx.Done():
		if a.err == nil {
			a.conn.Close()
		}
	}
}

// addPending records a connection. If there are too many, it waits until another has its header or may be closed.
func (l *listener) addPending(raw net.Conn) {
	for {
		l.mu.Lock()
		var evicted net.Conn
		if len(l.pending) == MaxPending && time.Since(l.pending[0].since) >= minHeaderWait {
			evicted, l.pending = l.pending[0].conn, l.pending[1:]
		}
		fits := len(l.pending) < MaxPending
		if fits {
			l.pending = append(l.pending, pendingConn{raw, time.Now()})
		}
		l.mu.Unlock()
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
func (l *listener) removePending(raw net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.pending, func(p pendingConn) bool { return p.conn == raw })
	if i >= 0 {
		l.pending = slices.Delete(l.pending, i, i+1)
	}
	return i >= 0
}

// serveProxy reads the header of a trusted connection, and delivers or closes that connection.
func (l *listener) serveProxy(raw net.Conn) {
	c := &Conn{Conn: socket.Wrap(raw), raw: raw, remote: raw.RemoteAddr()}
	stop := context.AfterFunc(l.ctx, func() { raw.Close() })
	err := c.readHeader()
	stop()
	switch open := l.removePending(raw); {
	case !open || l.ctx.Err() != nil:
		raw.Close()
	case err != nil:
		l.warn(raw.RemoteAddr(), err)
		raw.Close()
	default:
		l.deliver(accepted{conn: c})
	}
}

func (l *listener) warn(proxy net.Addr, err error) {
	const message = "closed a connection with an invalid PROXY protocol header"
	level, times := l.warnings.Record(message)
	l.log.Log(context.Background(), level, message, "proxy", proxy.String(), "error", err, "times", times)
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
