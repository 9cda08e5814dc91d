package acceptahead

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
)

// backlog is a listener whose Accept returns the results that a test has queued.
type backlog chan accepted

func (b backlog) Accept() (net.Conn, error) {
	a, open := <-b
	if !open {
		return nil, net.ErrClosed
	}
	return a.conn, a.err
}

func (b backlog) Close() error   { close(b); return nil }
func (b backlog) Addr() net.Addr { return nil }

// dial queues a connection and returns both of its ends.
func (b backlog) dial() (client, server net.Conn) {
	client, server = net.Pipe()
	b <- accepted{conn: server}
	synctest.Wait()
	return client, server
}

// awaitByte prepares a connection by reading one byte from it.
func awaitByte(ctx context.Context, conn net.Conn) net.Conn {
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		conn.Close()
		return nil
	}
	return conn
}

func wantAccepted(t *testing.T, l net.Listener, want net.Conn) {
	t.Helper()
	if got, err := l.Accept(); got != want || err != nil {
		t.Fatalf("Accept() = %p, %v, want %p", got, err, want)
	}
}

func TestASlowConnectionDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := make(backlog, 8)
		l := Listen(inner, Config{Limit: 2, Prepare: awaitByte})
		defer l.Close()
		inner.dial()
		client, server := inner.dial()
		client.Write([]byte{0})
		wantAccepted(t, l, server)
	})
}

func TestAConnectionCountsAgainstTheLimitUntilItIsReturnedOrRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := make(backlog, 8)
		l := Listen(inner, Config{Limit: 1, Prepare: awaitByte})
		defer l.Close()
		wantWaiting := func(when string, want int) {
			t.Helper()
			synctest.Wait()
			if got := len(inner); got != want {
				t.Fatalf("%s, %d connections wait in the inner listener, want %d", when, got, want)
			}
		}
		first, server := inner.dial()
		second, _ := inner.dial()
		inner.dial()
		first.Write([]byte{0})
		wantWaiting("before Accept", 2)
		wantAccepted(t, l, server)
		wantWaiting("after Accept", 1)
		second.Close()
		wantWaiting("after a rejection", 0)
	})
}

func TestErrorsAndConnectionsWithoutPreparationPassThrough(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := make(backlog, 8)
		l := Listen(inner, Config{Limit: 1, NeedsPreparation: func(net.Conn) bool { return false }})
		defer l.Close()
		inner <- accepted{err: syscall.EMFILE}
		if _, err := l.Accept(); !errors.Is(err, syscall.EMFILE) {
			t.Errorf("Accept() = %v, want %v", err, syscall.EMFILE)
		}
		for range 2 {
			_, server := inner.dial()
			wantAccepted(t, l, server)
		}
	})
}

func TestCloseClosesTheConnectionsThatAcceptHasNotReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := make(backlog, 8)
		l := Listen(inner, Config{Limit: 2, Prepare: awaitByte})
		silent, _ := inner.dial()
		prepared, _ := inner.dial()
		prepared.Write([]byte{0})
		synctest.Wait()
		l.Close()
		for name, client := range map[string]net.Conn{"silent": silent, "prepared": prepared} {
			if _, err := client.Read(make([]byte, 1)); err != io.EOF {
				t.Errorf("Read() on the %s connection = %v, want EOF", name, err)
			}
		}
		if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Accept() = %v, want %v", err, net.ErrClosed)
		}
	})
}
