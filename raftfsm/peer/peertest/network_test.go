package peertest

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// connect opens a connection from host a to host b.
func connect(t *testing.T, n *Network) (a, b net.Conn) {
	t.Helper()
	ln, err := n.Listen("b:1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	if a, err = n.Dialer("a")(t.Context(), "tcp", "b:1"); err != nil {
		t.Fatal(err)
	}
	if b, err = ln.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	return a, b
}

func read(t *testing.T, c net.Conn, want string) {
	t.Helper()
	b := make([]byte, len(want))
	if _, err := io.ReadFull(c, b); err != nil || string(b) != want {
		t.Fatalf("read %q, %v; want %q", b, err, want)
	}
}

// Data that was written before Close is still delivered, followed by EOF. Writing to the closed peer fails with EPIPE, and
// reading from the closed end with ErrClosed.
func TestAConnectionDeliversItsDataAndThenEOF(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		a, b := connect(t, n)
		io.WriteString(a, "hello ")
		io.WriteString(a, "there")
		read(t, b, "hello there")
		io.WriteString(b, "yes?")
		b.Close()
		read(t, a, "yes?")
		if _, err := a.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("Read() after the peer closed = %v, want EOF", err)
		}
		if _, err := a.Write([]byte("x")); !errors.Is(err, syscall.EPIPE) {
			t.Errorf("Write() to a closed peer = %v, want EPIPE", err)
		}
		if _, err := b.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Read() after Close() = %v, want ErrClosed", err)
		}
		a.Close()
		if n.Conns() != 0 {
			t.Errorf("Conns() = %d after both ends closed, want 0", n.Conns())
		}
	})
}

func TestAFullBufferMakesTheWriterWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := connect(t, New())
		big := strings.Repeat("x", 3*Buffer)
		written := make(chan int)
		go func() {
			n, _ := io.WriteString(a, big)
			written <- n
		}()
		synctest.Wait()
		select {
		case <-written:
			t.Fatal("a write larger than the buffer returned before any read")
		default:
		}
		read(t, b, big)
		if n := <-written; n != len(big) {
			t.Errorf("Write() = %d bytes, want %d", n, len(big))
		}
	})
}

func TestReadsAndWritesTimeOutAtTheirDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := connect(t, New())
		start := time.Now()
		a.SetReadDeadline(start.Add(3 * time.Second))
		_, err := a.Read(make([]byte, 1))
		if !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(start) != 3*time.Second {
			t.Errorf("Read() = %v after %v, want ErrDeadlineExceeded after 3s", err, time.Since(start))
		}
		var ne net.Error
		if !errors.As(err, &ne) || !ne.Timeout() {
			t.Errorf("Read() = %v, want a net.Error that is a timeout", err)
		}
		a.SetReadDeadline(time.Time{})
		io.WriteString(b, "x")
		read(t, a, "x")
		a.SetWriteDeadline(time.Now().Add(time.Second))
		if n, err := a.Write(make([]byte, Buffer+1)); n != Buffer || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("Write() = %d, %v, want %d and ErrDeadlineExceeded", n, err, Buffer)
		}
	})
}

// While a link is cut, reads and dials across it time out. Once it is healed, the pending data and the close arrive.
func TestACutHoldsDataUntilItIsHealed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		a, b := connect(t, n)
		n.Cut("a", "b")
		io.WriteString(a, "late")
		a.Close()
		b.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := b.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("read across a cut = %v, want a timeout", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := n.Dialer("b")(ctx, "tcp", "a:9"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("dial across a cut = %v, want a timeout", err)
		}
		n.Heal("b", "a")
		b.SetReadDeadline(time.Time{})
		read(t, b, "late")
		if _, err := b.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("Read() after the peer closed = %v, want EOF", err)
		}
	})
}

func TestAOneWayCutBlocksOnlyOneDirection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		a, b := connect(t, n)
		n.CutOneWay("a", "b")
		io.WriteString(a, "lost")
		io.WriteString(b, "heard")
		read(t, a, "heard")
		b.SetReadDeadline(time.Now().Add(time.Second))
		if _, err := b.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read across a cut = %v, want a timeout", err)
		}
		n.HealAll()
		b.SetReadDeadline(time.Time{})
		read(t, b, "lost")
	})
}

// A connection survives a partition that is shorter than DeadAfter. A longer one fails both ends with ETIMEDOUT.
func TestALongCutBreaksConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		n.DeadAfter = 5 * time.Second
		a, b := connect(t, n)
		n.Cut("a", "b")
		time.Sleep(4 * time.Second) // shorter than DeadAfter
		n.HealAll()
		io.WriteString(a, "alive")
		read(t, b, "alive")
		start := time.Now()
		n.Isolate("a", "a", "b")
		_, err := b.Read(make([]byte, 1))
		if !errors.Is(err, syscall.ETIMEDOUT) || time.Since(start) != n.DeadAfter {
			t.Errorf("Read() = %v after %v, want ETIMEDOUT after %v", err, time.Since(start), n.DeadAfter)
		}
		if _, err := a.Write([]byte("x")); !errors.Is(err, syscall.ETIMEDOUT) {
			t.Errorf("Write() at the other end = %v, want ETIMEDOUT", err)
		}
	})
}

func TestAKilledHostResetsConnectionsAndRefusesDials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		a, b := connect(t, n)
		n.Kill("b")
		if _, err := a.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("Read() on the surviving host = %v, want ECONNRESET", err)
		}
		if _, err := b.Write([]byte("x")); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("Write() on the killed host = %v, want ECONNRESET", err)
		}
		if _, err := n.Dialer("a")(t.Context(), "tcp", "b:1"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("dialing the killed host = %v, want ECONNREFUSED", err)
		}
		ln, err := n.Listen("b:1")
		if err != nil {
			t.Fatalf("Listen() on the port of the killed host = %v, want nil", err)
		}
		defer ln.Close()
		c, err := n.Dialer("a")(t.Context(), "tcp", "b:1")
		if err != nil {
			t.Fatalf("dialing the restarted host = %v, want a connection", err)
		}
		c.Close()
	})
}

func TestAKillBehindACutIsNoticedOnlyAfterTheHeal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		a, _ := connect(t, n)
		n.Cut("a", "b")
		n.Kill("b")
		a.SetDeadline(time.Now().Add(time.Second))
		if _, err := a.Write([]byte("x")); err != nil {
			t.Errorf("Write() during the cut = %v, want nil", err)
		}
		if _, err := a.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("Read() during the cut = %v, want a timeout", err)
		}
		n.HealAll()
		a.SetDeadline(time.Time{})
		if _, err := a.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("Read() after the heal = %v, want ECONNRESET", err)
		}
	})
}

func TestAPortHasOnlyOneListener(t *testing.T) {
	n := New()
	ln, err := n.Listen("b:1")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Listen("b:1"); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("the second Listen() = %v, want EADDRINUSE", err)
	}
	ln.Close()
	if _, err := ln.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept() after Close() = %v, want ErrClosed", err)
	}
}
