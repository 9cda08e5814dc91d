package peer

import (
	"context"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// RaftAddress encodes a target as an address for the Raft transport, which identifies members only by address. See
// RaftLayer.
func RaftAddress(t Target) raft.ServerAddress {
	if t.Name == "" {
		return raft.ServerAddress(t.Addr)
	}
	return raft.ServerAddress(t.Name + " " + t.Addr)
}

// raftTarget is the inverse of RaftAddress. It relies on the fact that a host:port contains no space.
func raftTarget(a raft.ServerAddress) Target {
	s := string(a)
	i := strings.LastIndexByte(s, ' ')
	return Target{Name: s[:max(i, 0)], Addr: s[i+1:]}
}

// RaftLayer returns the stream layer for raft.NetworkTransport. The layer's address is the advertised host:port, which
// is never resolved. Its Dial method takes an address from RaftAddress, resolves the host each time and authenticates
// the connection. Dial expects the named member, or any member if the address is only a host:port.
//
// Closing the layer closes its incoming and outgoing connections, because NetworkTransport closes its layer but not its
// pooled connections. Calling RaftLayer again replaces and closes the previous layer.
//
// If an incoming request stalls for stallTimeout, its connection is closed.
func (m *Mux) RaftLayer(advertise string, stallTimeout time.Duration) raft.StreamLayer {
	l := &raftLayer{
		stallTimeout: stallTimeout,
		mux:          m,
		advertise:    advertise,
		incoming:     make(chan net.Conn, RaftBacklog),
		done:         make(chan struct{}),
		conns:        make(map[*raftConn]struct{}),
	}
	l.ctx, l.cancel = context.WithCancel(m.ctx)
	m.mu.Lock()
	old, closed := m.raft, m.closed
	m.raft = l
	m.mu.Unlock()
	if old != nil {
		old.Close()
	}
	if closed {
		l.Close()
	}
	return l
}

type raftLayer struct {
	mux          *Mux
	advertise    string
	stallTimeout time.Duration
	incoming     chan net.Conn   // authenticated connections waiting for Accept; on overflow, new ones are closed
	done         chan struct{}   // closed by Close
	ctx          context.Context // context for dials; canceled by Close
	cancel       context.CancelFunc

	mu     sync.Mutex             // guards the fields below
	conns  map[*raftConn]struct{} // open incoming and outgoing connections
	closed bool
}

// raftAddr is an unresolved host:port.
type raftAddr string

func (raftAddr) Network() string  { return "tcp" }
func (a raftAddr) String() string { return string(a) }

// raftConn is a connection that notifies its layer when Raft closes it.
type raftConn struct {
	net.Conn
	layer *raftLayer
	once  sync.Once
	done  chan struct{}
}

func (c *raftConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(func() {
		c.layer.mu.Lock()
		delete(c.layer.conns, c)
		c.layer.mu.Unlock()
		close(c.done)
	})
	return err
}

// track registers a connection with the layer. It returns false if the layer is closed.
func (l *raftLayer) track(c net.Conn) (*raftConn, bool) {
	rc := &raftConn{Conn: c, layer: l, done: make(chan struct{})}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return rc, false
	}
	l.conns[rc] = struct{}{}
	return rc, true
}

// serve passes an accepted connection to Raft and blocks until the connection is closed.
func (l *raftLayer) serve(c net.Conn) {
	rc, ok := l.track(c)
	if !ok {
		return
	}
	select {
	case l.incoming <- newAcceptedRaftConn(rc, l.stallTimeout):
		<-rc.done
	default:
		rc.Close()
	}
}

// Accept waits for the next authenticated connection.
func (l *raftLayer) Accept() (net.Conn, error) {
	select {
	case <-l.done:
		return nil, net.ErrClosed
	default:
	}
	select {
	case c := <-l.incoming:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Dial connects to the member at an address created by RaftAddress.
func (l *raftLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	defer cancel()
	c, _, err := l.mux.connect(ctx, raftTarget(address), KindRaft)
	if err != nil {
		return nil, err
	}
	rc, ok := l.track(c)
	if !ok {
		c.Close()
		return nil, net.ErrClosed
	}
	return rc, nil
}

// Addr returns the advertised address.
func (l *raftLayer) Addr() net.Addr { return raftAddr(l.advertise) }

// Close interrupts Accept and Dial and closes all of the layer's connections.
func (l *raftLayer) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	l.closed = true
	conns := make([]*raftConn, 0, len(l.conns))
	for c := range l.conns {
		conns = append(conns, c)
	}
	l.mu.Unlock()
	close(l.done)
	l.cancel()
	for _, c := range conns {
		c.Close()
	}
	return nil
}
