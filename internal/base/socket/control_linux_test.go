package socket_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"holt/internal/base/socket"
	"holt/tests/testutil"
)

func connectedPair(t *testing.T) (c, peer net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if peer, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { peer.Close() })
	if c, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c, peer
}

func waitFor(t *testing.T, what string, condition func() bool) {
	t.Helper()
	testutil.Poller{Timeout: time.Minute, Interval: time.Millisecond}.Require(t, what, condition)
}

// fillBuffers writes until the kernel accepts no more, and returns the number of bytes.
func fillBuffers(c net.Conn) (written int64) {
	w, chunk := socket.NewTryWriter(c), make([]byte, 64<<10)
	for n := w.TryWrite(chunk); n > 0; n = w.TryWrite(chunk) {
		written += int64(n)
	}
	return written
}

// Unacknowledged is positive, and at most the number of bytes written, while the peer does not read and the buffers are
// full. It returns to 0 once the peer has read everything.
func TestUnacknowledgedCountsTheSendBuffer(t *testing.T) {
	c, peer := connectedPair(t)
	control := socket.ControlOf(c)
	written := fillBuffers(c)
	if n := control.Unacknowledged(); n <= 0 || int64(n) > written {
		t.Errorf("Unacknowledged() = %d after %d bytes that the peer has not read, want a positive count of at most that many", n, written)
	}
	if _, err := io.CopyN(io.Discard, peer, written); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "everything is acknowledged", func() bool { return control.Unacknowledged() == 0 })
}

func TestUnreadCountsTheReceiveBuffer(t *testing.T) {
	c, peer := connectedPair(t)
	control := socket.ControlOf(c)
	peer.Write([]byte("12345"))
	waitFor(t, "five bytes are unread", func() bool { return socket.Unread(control) == 5 && socket.HasInput(control) })
	if _, err := io.CopyN(io.Discard, c, 5); err != nil {
		t.Fatal(err)
	}
	if n := socket.Unread(control); n != 0 || socket.HasInput(control) {
		t.Errorf("Unread() = %d and HasInput() = %t after everything was read, want 0 and false", n, socket.HasInput(control))
	}
}

// After ResetOnClose(true), Close discards unsent data and the peer gets ECONNRESET. If the option is turned off again,
// the peer receives all the data.
func TestResetOnCloseDiscardsTheSendBuffer(t *testing.T) {
	for _, reset := range []bool{false, true} {
		c, peer := connectedPair(t)
		control := socket.ControlOf(c)
		control.ResetOnClose(true)
		control.ResetOnClose(reset)
		written := fillBuffers(c)
		c.Close()
		received, err := io.Copy(io.Discard, peer)
		if errors.Is(err, syscall.ECONNRESET) != reset || (received < written) != reset {
			t.Errorf("with reset = %v, the peer received %d of %d bytes and the error %v, want lost data and ECONNRESET exactly after a reset", reset, received, written, err)
		}
	}
}

func TestPeerClosedDetectsACloseOrResetDespiteUnreadInput(t *testing.T) {
	for _, reset := range []bool{false, true} {
		c, peer := connectedPair(t)
		control := socket.ControlOf(c)
		peer.Write([]byte("unread"))
		if control.PeerClosed() {
			t.Error("PeerClosed() = true for an open connection with unread input, want false")
		}
		socket.ControlOf(peer).ResetOnClose(reset)
		peer.Close()
		waitFor(t, fmt.Sprintf("PeerClosed() is true after a close with reset = %t", reset), control.PeerClosed)
	}
}
