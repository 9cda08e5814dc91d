package limits

import (
	"log/slog"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/base/background"
)

// fakeConn is a connection that only has an address and can be closed.
type fakeConn struct {
	net.Conn
	from   netip.Addr
	closed bool
}

func (c *fakeConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.from, 1))
}
func (c *fakeConn) Close() error { c.closed = true; return nil }

// oneShotListener returns one connection and then fails.
type oneShotListener struct {
	net.Listener
	next net.Conn
}

func (l *oneShotListener) Accept() (c net.Conn, err error) {
	c = l.next
	l.next = nil
	if c == nil {
		return nil, net.ErrClosed
	}
	return c, nil
}

// connect returns a new connection of a client, or nil if the Table has closed it at once.
func connect(table *Table, from ClientID) *Conn {
	c, _ := table.Listen(&oneShotListener{next: &fakeConn{from: from.Address}}).Accept()
	return ConnOf(c)
}

func isClosed(c *Conn) bool { return c.Conn.(*fakeConn).closed }

func fillConnections(table *Table, from ClientID) (all []*Conn) {
	for range table.Limit(Connections) {
		all = append(all, connect(table, from))
	}
	return all
}

// At the connection limit, a new connection evicts a long-idle connection of the client that has the most. Busy and
// recently used connections, and those of other clients, stay open.
func TestANewConnectionReplacesAnIdleOneOfTheHeaviestClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable(t, Config{MaxConnections: 64})
		modest := connect(table, address(2))
		var leaked []*Conn
		for table.InUse(Connections) < table.Limit(Connections) {
			leaked = append(leaked, connect(table, address(1)))
		}
		leaked[0].Busy()
		leaked[1].Busy()
		time.Sleep(time.Minute)
		leaked[1].Idle(time.Now())
		if c := connect(table, address(1)); c.OnProbation() {
			t.Error("the new connection is on probation, want it admitted in place of an idle one")
		}
		if isClosed(modest) || isClosed(leaked[0]) || isClosed(leaked[1]) || !isClosed(leaked[2]) {
			t.Errorf("closed: other client's = %t, busy = %t, recently used = %t, long idle = %t; want only the last", isClosed(modest), isClosed(leaked[0]), isClosed(leaked[1]), isClosed(leaked[2]))
		}
		if leaked[2].Busy() {
			t.Error("Busy() = true for an evicted connection, want false")
		}
		leaked[2].Close()
		if used := table.InUse(Connections); used != table.Limit(Connections) {
			t.Errorf("%d connections are counted, want the limit %d", used, table.Limit(Connections))
		}
	})
}

// A connection beyond the limit is accepted provisionally (on probation) until a request identifies its client. It is
// then admitted for a new client, but not for the client with the most connections.
func TestTheFirstRequestDecidesAboutAConnectionOnProbation(t *testing.T) {
	table := newTable(t, Config{MaxConnections: 64})
	proxy := address(1)
	for _, c := range fillConnections(table, proxy) {
		c.Busy()
	}
	c := connect(table, proxy)
	var same Claim
	table.Open(&same, proxy, time.Now())
	if err := c.Assign(&same); !isFull(err, Connections) || !c.OnProbation() {
		t.Errorf("Assign() to the heaviest client = %v with OnProbation() = %t, want a full pool and true", err, c.OnProbation())
	}
	if err := c.Assign(open(table, "newcomer")); err != nil || c.OnProbation() {
		t.Errorf("Assign() to a new client behind the same proxy = %v with OnProbation() = %t, want nil and false", err, c.OnProbation())
	}
}

// A client that opens many connections gets exactly the pool's limit, and none of the extra capacity that is reserved for
// light clients.
func TestAHeavyClientBehindAProxyCannotTakeTheHeadroom(t *testing.T) {
	table := newTable(t, Config{MaxConnections: 640})
	hog := open(table, "hog")
	for range 1000 {
		c := connect(table, address(1))
		c.Busy()
		if c.Assign(hog) != nil {
			c.Close()
		}
	}
	if used, limit := table.InUse(Connections), table.Limit(Connections); used != limit {
		t.Errorf("the client has %d connections, want the limit of %d", used, limit)
	}
}

// After ten times MaxConnections attempts from many addresses, exactly MaxConnections connections are open, whether
// they are busy or idle. None is counted after all are closed.
func TestConnectionsNeverExceedTheConfiguredTotal(t *testing.T) {
	const total = 64
	for _, busy := range []bool{false, true} {
		table := newTable(t, Config{MaxConnections: total})
		var all []*Conn
		for i := range 10 * total {
			if c := connect(table, address(max(0, i-2*total)%50)); c != nil {
				all = append(all, c)
				if busy {
					c.Busy()
				}
			}
		}
		open := 0
		for _, c := range all {
			if !isClosed(c) {
				open++
			}
			c.Close()
		}
		if open != total || table.InUse(Connections) != 0 || table.probation.conns.Len() != 0 {
			t.Errorf("busy=%t: %d connections were open, and after Close %d are counted and %d are on probation, want %d, 0 and 0",
				busy, open, table.InUse(Connections), table.probation.conns.Len(), total)
		}
	}
}

type failingListener struct {
	net.Listener
	err error
}

func (l failingListener) Accept() (net.Conn, error) { return nil, l.err }

// An Accept that fails with EMFILE appears in the list of background failures and is gone a minute later. An Accept on
// a closed listener is not listed.
func TestFailedAcceptIsListedAsATemporaryFailure(t *testing.T) {
	for err, want := range map[error]int{net.ErrClosed: 0, syscall.EMFILE: 1} {
		synctest.Test(t, func(t *testing.T) {
			tasks := background.NewList()
			table := &Table{log: tasks.Logger(slog.DiscardHandler)}
			table.Listen(failingListener{err: err}).Accept()
			if got := tasks.Failures(); len(got) != want {
				t.Errorf("after %q, Failures() = %v, want %d of them", err, got, want)
			}
			time.Sleep(time.Minute)
			if got := tasks.Failures(); len(got) != 0 {
				t.Errorf("a minute after %q, Failures() = %v, want none", err, got)
			}
		})
	}
}
