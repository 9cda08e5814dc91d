package limits

import (
	"container/list"
	"errors"
	"math"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"holt/internal/base/background"
	"holt/internal/base/socket"
)

const (
	// maxProbation bounds the connections on probation.
	maxProbation = 512
	// minIdleTime is how long a connection must have been idle before it is closed to make room. It leaves time for the
	// end of the last response to be sent, and for the first request to arrive.
	minIdleTime = 2 * time.Second
	// maxIdleCandidates bounds the connections that are examined to find an idle one.
	maxIdleCandidates = 64
	// maxUnsentBytes bounds what the kernel holds for a client that does not read. By default, Linux accepts up to 4 MiB
	// for each connection, which no pool would count. Data that is on its way is not limited, so neither is throughput.
	maxUnsentBytes = 128 << 10
	// closedForRoom is the value of Conn.busy once the Table has decided to close the connection. Later calls of Busy
	// cannot raise it to zero.
	closedForRoom = math.MinInt32 / 2
)

// probation holds the connections that did not fit into the pool Connections. The address of a new connection says
// little: it may be that of a proxy, or be shared by several users. So the connection stays open until its first request
// shows who the client is and whether the request belongs in a reserved lane. When probation is full, its oldest idle
// connection is closed.
type probation struct {
	limit   int
	conns   list.List // of *Conn, oldest first
	resumed int       // how many of them stay, because they carry a resumed session
}

// Conn is a client's connection that counts against the pool Connections until it is closed. The methods that are not
// part of net.Conn accept a nil Conn, which stands for a connection that is not counted.
type Conn struct {
	net.Conn
	raw       net.Conn // the connection as it was accepted, for socket options
	table     *Table
	accepted  time.Time
	busy      atomic.Int32           // the number of requests in progress, or about closedForRoom
	sending   atomic.Int32           // how many of those requests are sending; see BeginSend
	idleSince atomic.Int64           // the end of the last request, in nanoseconds after accepted
	written   atomic.Int64           // bytes
	client    atomic.Pointer[client] // nil on probation and after Close; changed only under table.mu

	// Guarded by table.mu.
	place   *list.Element // in client.conns or in probation.conns, or nil after Close
	resumed bool          // whether it counts in probation.resumed
}

// Listen wraps a listener, so that its connections are of the type *Conn and never exceed Config.MaxConnections. When
// the pool is full, each new connection closes an idle one of the heaviest client. A connection that still does not fit
// is put on probation; see Conn.Assign.
func (t *Table) Listen(l net.Listener) net.Listener {
	return &listener{Listener: l, table: t, status: background.Track(t.log, background.AcceptTask())}
}

type listener struct {
	net.Listener
	table  *Table
	status *background.Status

	mu    sync.Mutex // guards pacer
	pacer Pacer
}

func (l *listener) Accept() (net.Conn, error) {
	for {
		l.mu.Lock()
		l.pacer.Step() // A burst of connections waits in the kernel, where it costs nothing.
		l.mu.Unlock()
		raw, err := l.Listener.Accept()
		if err != nil {
			if !errors.Is(err, net.ErrClosed) {
				l.status.Report(err)
			}
			return nil, err
		}
		c := &Conn{Conn: socket.Wrap(raw), raw: raw, table: l.table, accepted: time.Now()}
		if proxied, ok := raw.(interface{ Raw() net.Conn }); ok {
			c.raw = proxied.Raw()
		}
		victim := l.table.admitConn(c)
		if victim != nil {
			victim.Conn.Close()
		}
		if victim != c {
			limitUnsent(c.raw, maxUnsentBytes)
			return c, nil
		}
	}
}

// admitConn counts a new connection. It returns the connection that must be closed to make room, which may be c itself,
// or nil.
func (t *Table) admitConn(c *Conn) (victim *Conn) {
	peer, _ := netip.ParseAddrPort(c.RemoteAddr().String())
	t.mu.Lock()
	defer t.mu.Unlock()
	cl, pl := t.lookup(ClientID{Address: peer.Addr().Unmap().WithZone("")}, c.accepted), &t.pools[Connections]
	if pl.used >= pl.limit {
		victim = t.evictIdle(&t.heaviest(Connections).conns, c.accepted, minIdleTime)
	}
	// A connection may always replace another one, since the total then stays the same.
	if victim != nil || t.fits(Connections, cl, 1) {
		c.attach(cl)
		return victim
	}
	if t.probation.conns.Len() >= t.probation.limit {
		pl.rejections++
		if victim = t.evictIdle(&t.probation.conns, c.accepted, 0); victim == nil {
			cl.rejections.total.Add(1)
			return c
		}
	}
	c.place = t.probation.conns.PushBack(c)
	return victim
}

// evictIdle removes a connection that has been idle for the given time from conns and returns it, or returns nil. The
// connections that it passes over move to the back, so that the next call examines others. t.mu must be held.
func (t *Table) evictIdle(conns *list.List, now time.Time, idle time.Duration) *Conn {
	for range min(conns.Len(), maxIdleCandidates) {
		c := conns.Front().Value.(*Conn)
		if (idle == 0 || now.Sub(c.accepted)-time.Duration(c.idleSince.Load()) >= idle) && c.busy.CompareAndSwap(0, closedForRoom) {
			c.detach()
			return c
		}
		conns.MoveToBack(c.place)
	}
	return nil
}

// attach charges the connection to a client. table.mu must be held.
func (c *Conn) attach(cl *client) {
	cl.refs++
	c.table.charge(Connections, cl, 1)
	c.place = cl.conns.PushBack(c)
	c.client.Store(cl)
}

// detach stops counting the connection. table.mu must be held.
func (c *Conn) detach() {
	if cl := c.client.Swap(nil); cl != nil {
		cl.conns.Remove(c.place)
		cl.refs--
		c.table.refund(Connections, cl, 1)
	} else if c.place != nil {
		c.table.probation.conns.Remove(c.place)
	}
	c.place = nil
	if c.resumed {
		c.resumed = false
		c.table.probation.resumed--
	}
}

// ConnOf returns the Conn below any wrappers that have a NetConn method, as tls.Conn does, or nil if there is none.
func ConnOf(c net.Conn) *Conn {
	for {
		switch inner := c.(type) {
		case *Conn:
			return inner
		case interface{ NetConn() net.Conn }:
			c = inner.NetConn()
		default:
			return nil
		}
	}
}

// Busy protects the connection from being closed to make room, until a matching call of Idle. It returns false if it is
// too late, and then the request must not be processed.
func (c *Conn) Busy() bool { return c == nil || c.busy.Add(1) > 0 }

// Idle undoes a successful call of Busy.
func (c *Conn) Idle(now time.Time) {
	if c != nil {
		c.idleSince.Store(int64(now.Sub(c.accepted)))
		c.busy.Add(-1)
	}
}

// IdleTime returns the time since the last request on the connection ended, or since it was accepted. It returns 0 for a
// nil Conn.
func (c *Conn) IdleTime() time.Duration {
	if c == nil {
		return 0
	}
	return time.Since(c.accepted) - time.Duration(c.idleSince.Load())
}

// OnProbation reports whether the connection is not charged to any client. Such a connection should be closed after its
// current request.
func (c *Conn) OnProbation() bool { return c != nil && c.client.Load() == nil }

// Assign charges the connection to the client of an open Claim. It returns a *FullError if the connection is not that
// client's yet and the client has no room for it. The connection should then be closed.
func (c *Conn) Assign(claim *Claim) error {
	if c.TryAssign(claim) {
		return nil
	}
	return claim.Reject(Connections)
}

// AssignResumed is like Assign, for a connection that takes over a session and then stays open. Its client is served even if
// it has used up its share, because it would otherwise lose the session. Such connections may take half of the headroom, and
// then three quarters of the places on probation. The rest is left to light clients, and to the requests in reserved lanes.
func (c *Conn) AssignResumed(claim *Claim) error {
	if c == nil || c.keepResumed(claim.client.Load()) {
		return nil
	}
	return claim.Reject(Connections)
}

func (c *Conn) keepResumed(cl *client) bool {
	t := c.table
	t.mu.Lock()
	defer t.mu.Unlock()
	switch pl := &t.pools[Connections]; {
	case cl == nil || c.place == nil || !c.OnProbation():
	case pl.used < pl.limit+pl.headroom/2 || t.fits(Connections, cl, 1):
		c.detach()
		c.attach(cl)
	case t.probation.resumed < t.probation.limit*3/4:
		c.resumed = true
		t.probation.resumed++
	default:
		return false
	}
	return true
}

// TryAssign is like Assign, but a failure does not count as a rejection. It is for requests in a reserved lane, which
// are served either way.
func (c *Conn) TryAssign(claim *Claim) bool {
	cl := claim.client.Load()
	if c == nil || c.client.Load() == cl {
		return true
	}
	t := c.table
	t.mu.Lock()
	defer t.mu.Unlock()
	if cl == nil || c.place == nil { // The claim or the connection has been closed.
		return true
	}
	// A connection that was admitted for a light address must still fit for the client that turns out to use it.
	previous := c.client.Load()
	if previous != nil {
		c.detach()
	}
	fits := t.fits(Connections, cl, 1)
	switch {
	case fits:
		c.detach()
		c.attach(cl)
	case previous != nil:
		c.attach(previous)
	}
	return fits
}

// BufferMore lifts the limit on unsent bytes, for a client that may send many requests before it reads a response. The
// caller must bound the number of such connections.
func (c *Conn) BufferMore() {
	if c != nil {
		limitUnsent(c.raw, 0)
	}
}

// Close closes the connection and releases its place.
func (c *Conn) Close() error {
	err := c.Conn.Close()
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	c.detach()
	return err
}

// CloseWrite shuts down the sending side, if the underlying connection supports that.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
