package limits

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/base/socket"
	"holt/raftfsm/peer/peertest"
)

// bufferedConn is a connection with a simulated send buffer.
type bufferedConn struct {
	net.Conn
	socket.Control
	buffered func() int
	closed   atomic.Bool
}

func (c *bufferedConn) Unacknowledged() int { return c.buffered() }

func (c *bufferedConn) Write(b []byte) (int, error) { return len(b), nil }

func (c *bufferedConn) Close() error {
	c.closed.Store(true)
	return nil
}

func (c *bufferedConn) RemoteAddr() net.Addr { return peertest.Addr("192.0.2.1:1") }

// oneConnListener accepts the same connection each time.
type oneConnListener struct {
	net.Listener
	conn net.Conn
}

func (l oneConnListener) Accept() (net.Conn, error) { return l.conn, nil }

// CloseStalled closes a connection whose send buffer does not drain. It keeps a connection with an empty buffer and one
// whose buffer drains slowly.
func TestCloseStalledSparesIdleAndSlowClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, err := New(Config{})
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		conns := map[string]*bufferedConn{
			"idle":    {buffered: func() int { return 0 }},
			"slow":    {buffered: func() int { return 1000 - int(time.Since(start).Seconds()) }},
			"stalled": {buffered: func() int { return 1000 }},
		}
		for _, c := range conns {
			table.Listen(oneConnListener{conn: c}).Accept()
		}
		go table.CloseStalled(t.Context(), 2*time.Second)
		time.Sleep(3 * time.Second)
		for name, c := range conns {
			if closed := c.closed.Load(); closed != (name == "stalled") {
				t.Errorf("the %s connection was closed: %v, want %v", name, closed, !closed)
			}
		}
	})
}

// A connection whose only request is sending without progress is closed, although the kernel buffers nothing. It stays
// open if it keeps writing or has another running request.
func TestCloseStalledSeesOutputThatWaitsForFlowControl(t *testing.T) {
	for name, tt := range map[string]struct {
		requests       int
		writes, closed bool
	}{
		"stalled":                          {requests: 1, closed: true},
		"slow":                             {requests: 1, writes: true},
		"another request is still running": {requests: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				table, err := New(Config{})
				if err != nil {
					t.Fatal(err)
				}
				raw := &bufferedConn{buffered: func() int { return 0 }}
				accepted, _ := table.Listen(oneConnListener{conn: raw}).Accept()
				c := ConnOf(accepted)
				for range tt.requests {
					c.Busy()
				}
				c.BeginSend()
				go table.CloseStalled(t.Context(), 2*time.Second)
				for range 3 {
					time.Sleep(time.Second)
					if tt.writes {
						c.Write([]byte("x"))
					}
				}
				if closed := raw.closed.Load(); closed != tt.closed {
					t.Errorf("the connection was closed: %v, want %v", closed, tt.closed)
				}
			})
		})
	}
}
