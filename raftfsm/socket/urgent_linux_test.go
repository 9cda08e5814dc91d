//go:build !race

package socket

import (
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// connect returns both ends of a new connection to l. The first is wrapped.
func connect(t *testing.T, l net.Listener, wrap func(net.Conn) net.Conn) (c, peer net.Conn) {
	t.Helper()
	peer, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { peer.Close() })
	if c, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	c = wrap(c)
	t.Cleanup(func() { c.Close() })
	return c, peer
}

func TestAnUrgentConnectionOvertakesTheOthers(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	const others, workPerRead, attempts = 1500, 100 * time.Microsecond, 10
	var conns, peers []net.Conn
	for range others {
		c, peer := connect(t, l, Wrap)
		conns, peers = append(conns, c), append(peers, peer)
	}
	c, peer := connect(t, l, WrapUrgent)
	// Without the nudges, the urgent connection is among the last in every attempt. With them, it can be late if this
	// goroutine is preempted while it writes.
	for range attempts {
		var readers sync.WaitGroup
		var served, servedBefore atomic.Int64
		read := func(c net.Conn) {
			if n, err := c.Read(make([]byte, 1)); n != 1 {
				t.Errorf("the read failed: %v", err)
			}
		}
		for _, c := range conns {
			readers.Go(func() {
				read(c)
				for start := time.Now(); time.Since(start) < workPerRead; {
				}
				served.Add(1)
			})
		}
		readers.Go(func() { read(c); servedBefore.Store(served.Load()) })
		time.Sleep(nudgeInterval) // The readers begin to wait.
		for _, p := range append(peers, peer) {
			if _, err := p.Write([]byte{1}); err != nil {
				t.Fatal(err)
			}
		}
		if readers.Wait(); servedBefore.Load() < others*2/3 {
			return
		}
	}
	t.Error("the urgent connection always waited for most of the others")
}

func TestAClosedConnectionIsNoLongerUrgent(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, _ := connect(t, l, WrapUrgent)
	if c.Close(); len(urgent.open) != 0 {
		t.Errorf("%d urgent connections remain", len(urgent.open))
	}
}
