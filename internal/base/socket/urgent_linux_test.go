package socket

import (
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/tests/testutil"
)

// connect returns both ends of a new connection to l. The first is wrapped.
func connect(t testing.TB, l net.Listener, wrap func(net.Conn) net.Conn) (c, peer net.Conn) {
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

// A connection from WrapUrgent retries its blocked read while other connections are busy reading.
func TestReadsOfOtherConnectionsMakeAnUrgentOneTryAgain(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	other, otherPeer := connect(t, l, Wrap)
	c, peer := connect(t, l, WrapUrgent)
	var attempts atomic.Int64
	in := &c.(*conn).in
	in.attempt = func(fd uintptr) bool {
		attempts.Add(1)
		return in.read(fd)
	}
	var reader sync.WaitGroup
	reader.Go(func() { readByte(t, c) })
	defer reader.Wait()
	defer writeByte(t, peer)

	// The urgent connection has no input, so the kernel gives it no reason to try again.
	testutil.Poller{Timeout: time.Minute, Interval: time.Millisecond}.Require(t, "the urgent connection has tried several reads", func() bool {
		for range readsPerClockCheck {
			writeByte(t, otherPeer)
			readByte(t, other)
		}
		return attempts.Load() > 3
	})
}

func readByte(t testing.TB, c net.Conn) {
	if _, err := c.Read(make([]byte, 1)); err != nil {
		t.Errorf("Read() = %v, want one byte", err)
	}
}

func writeByte(t testing.TB, c net.Conn) {
	if _, err := c.Write([]byte{1}); err != nil {
		t.Errorf("Write() = %v, want no error", err)
	}
}

// BenchmarkUrgentConnection gives input to many connections, then to an ordinary one, and last to an urgent one. It reports
// the percentage of the many that are served before each of those two.
func BenchmarkUrgentConnection(b *testing.B) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	const others, workPerRead = 1500, 100 * time.Microsecond
	conns := make([]net.Conn, others+2)
	peers := make([]net.Conn, others+2)
	for i := range others + 1 {
		conns[i], peers[i] = connect(b, l, Wrap)
	}
	conns[others+1], peers[others+1] = connect(b, l, WrapUrgent)
	servedBefore := make([]int64, len(conns))
	for b.Loop() {
		var readers sync.WaitGroup
		var served atomic.Int64
		for i, c := range conns {
			readers.Go(func() {
				readByte(b, c)
				servedBefore[i] += served.Add(1) - 1
				for start := time.Now(); time.Since(start) < workPerRead; {
				}
			})
		}
		time.Sleep(nudgeInterval) // The readers begin to wait.
		for _, peer := range peers {
			writeByte(b, peer)
		}
		readers.Wait()
	}
	b.ReportMetric(100*float64(servedBefore[others])/float64(others*b.N), "%before/ordinary")
	b.ReportMetric(100*float64(servedBefore[others+1])/float64(others*b.N), "%before/urgent")
}

func TestCloseUnregistersAConnectionFromWrapUrgent(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, _ := connect(t, l, WrapUrgent)
	c.Close()
	if len(urgent.open) != 0 {
		t.Errorf("%d urgent connections remain, want 0", len(urgent.open))
	}
}
