package socket_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"holt/internal/base/socket"
)

// brief is a deadline that a test lets pass.
const brief = 10 * time.Millisecond

// compare runs a test with a plain connection and with a wrapped one, which must behave alike. peer is the other end.
func compare(t *testing.T, test func(t *testing.T, c net.Conn, peer *net.TCPConn)) {
	for name, wrap := range map[string]func(net.Conn) net.Conn{"plain": func(c net.Conn) net.Conn { return c }, "wrapped": socket.Wrap} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			peer, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer peer.Close()
			c, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			defer time.AfterFunc(time.Minute, func() { c.Close() }).Stop() // A missed deadline fails the test.
			test(t, wrap(c), peer.(*net.TCPConn))
		})
	}
}

func requireError(t *testing.T, err error, op string, want error) {
	t.Helper()
	e, ok := err.(*net.OpError)
	if !ok || e.Op != op || !errors.Is(err, want) || e.Timeout() != (want == os.ErrDeadlineExceeded) {
		t.Fatalf("the %s returned %v (%T), want a *net.OpError for %q that wraps %q, with Timeout() = %t", op, err, err, op, want, want == os.ErrDeadlineExceeded)
	}
}

func readByte(c net.Conn) error {
	_, err := c.Read(make([]byte, 1))
	return err
}

func TestDataArrivesIntactAndEndsWithEOF(t *testing.T) {
	compare(t, func(t *testing.T, c net.Conn, peer *net.TCPConn) {
		sent := make([]byte, 2<<20)
		rand.Read(sent)
		go func() {
			io.Copy(peer, peer)
			peer.CloseWrite()
		}()
		go func() {
			c.Write(nil)
			c.Write(sent)
			c.(interface{ CloseWrite() error }).CloseWrite()
		}()
		if got, err := io.ReadAll(c); err != nil || !bytes.Equal(got, sent) {
			t.Fatalf("ReadAll() = %d bytes, %v, want an identical echo of the %d bytes sent", len(got), err, len(sent))
		}
	})
}

func TestPassedDeadlineFailsEvenIfSocketIsReady(t *testing.T) {
	compare(t, func(t *testing.T, c net.Conn, peer *net.TCPConn) {
		peer.Write([]byte("x"))
		c.SetDeadline(time.Now())
		requireError(t, readByte(c), "read", os.ErrDeadlineExceeded)
		_, err := c.Write([]byte("x"))
		requireError(t, err, "write", os.ErrDeadlineExceeded)
		c.SetDeadline(time.Time{})
		if err := readByte(c); err != nil {
			t.Fatalf("Read() after the deadline was cleared = %v, want nil", err)
		}
	})
}

// A read times out at a deadline that replaced a later one, whether it was set before or during the read. Plain and
// wrapped connections behave alike.
func TestShortenedDeadlineApplies(t *testing.T) {
	compare(t, func(t *testing.T, c net.Conn, peer *net.TCPConn) {
		for _, duringRead := range []bool{false, true} {
			peer.Write([]byte("x"))
			c.SetReadDeadline(time.Now().Add(time.Hour))
			if err := readByte(c); err != nil {
				t.Fatal(err)
			}
			if duringRead {
				time.AfterFunc(brief, func() { c.SetReadDeadline(time.Unix(1, 0)) })
			} else {
				c.SetReadDeadline(time.Now().Add(brief))
			}
			t.Logf("shortening the deadline during the read: %t", duringRead)
			requireError(t, readByte(c), "read", os.ErrDeadlineExceeded)
		}
	})
}

func TestADeadlineThatWasClearedOrExtendedDoesNotFire(t *testing.T) {
	compare(t, func(t *testing.T, c net.Conn, peer *net.TCPConn) {
		for _, later := range []time.Time{{}, time.Now().Add(time.Hour)} {
			c.SetDeadline(time.Now().Add(brief))
			c.Write([]byte("x"))
			peer.Write([]byte("x"))
			consumed := readByte(c) == nil // A slow machine may miss the deadline.
			c.SetDeadline(later)
			if !consumed {
				readByte(c)
			}
			time.AfterFunc(3*brief, func() { peer.Write([]byte("x")) })
			if err := readByte(c); err != nil {
				t.Fatalf("Read() after SetDeadline(%v) = %v, want nil", later, err)
			}
			if _, err := c.Write([]byte("x")); err != nil {
				t.Fatalf("Write() after SetDeadline(%v) = %v, want nil", later, err)
			}
		}
	})
}

func TestAWriteThatTimesOutReturnsTheNumberOfBytesSent(t *testing.T) {
	compare(t, func(t *testing.T, c net.Conn, peer *net.TCPConn) {
		data := make([]byte, 32<<20)
		c.SetWriteDeadline(time.Now().Add(3 * brief))
		n, err := c.Write(data)
		requireError(t, err, "write", os.ErrDeadlineExceeded)
		c.Close()
		if got, err := io.Copy(io.Discard, peer); err != nil || got != int64(n) {
			t.Fatalf("Write() reported %d bytes, and the peer received %d with the error %v, want equal counts and no error", n, got, err)
		}
	})
}

// Closing a plain or a wrapped connection makes its blocked read return net.ErrClosed.
func TestCloseEndsRead(t *testing.T) {
	compare(t, func(t *testing.T, c net.Conn, _ *net.TCPConn) {
		time.AfterFunc(brief, func() { c.Close() })
		requireError(t, readByte(c), "read", net.ErrClosed)
	})
}

func TestAResetByThePeerFailsReadsAndWrites(t *testing.T) {
	compare(t, func(t *testing.T, c net.Conn, peer *net.TCPConn) {
		peer.SetLinger(0)
		peer.Close()
		requireError(t, readByte(c), "read", syscall.ECONNRESET)
		_, err := c.Write([]byte("x"))
		requireError(t, err, "write", syscall.EPIPE)
	})
}
