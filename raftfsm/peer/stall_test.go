package peer

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/peer/peertest"
)

// An incoming Raft connection may be idle between requests, and a request may arrive slowly. A pause of
// RequestStallTimeout within a request closes the connection.
func TestRaftRequestMayBeSlowButMustNotStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		receiver := member(t, n, "ash", nil).RaftLayer("ash:7", RequestStallTimeout)
		out, err := member(t, n, "birch", nil).RaftLayer("birch:7", RequestStallTimeout).Dial(RaftAddress(at("ash")), time.Second)
		if err != nil {
			t.Fatal(err)
		}
		in, err := receiver.Accept()
		if err != nil {
			t.Fatal(err)
		}
		// After an idle hour, a request of ten bytes trickles in. After another, a second one stops after one byte.
		go func() {
			for _, size := range []int{10, 1} {
				time.Sleep(time.Hour)
				for range size {
					_, _ = out.Write([]byte{1})
					time.Sleep(RequestStallTimeout / 2)
				}
			}
		}()
		if _, err := io.ReadFull(in, make([]byte, 10)); err != nil {
			t.Fatalf("reading a slow request = %v, want nil", err)
		}
		if _, err := in.Write([]byte("response")); err != nil {
			t.Fatal(err)
		}
		if _, err := in.Read(make([]byte, 1)); err != nil {
			t.Fatalf("reading from a connection that was idle = %v, want nil", err)
		}
		start := time.Now()
		if _, err := in.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(start) != RequestStallTimeout {
			t.Errorf("reading a stalled request: %v after %v, want a timeout after RequestStallTimeout", err, time.Since(start))
		}
		if _, err := in.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
			t.Errorf("reading again: %v, want a closed connection", err)
		}
	})
}

// An idle connection stays open, but the receiver closes it if a frame remains incomplete for UserTimeout.
func TestStalledFrameEndsTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		member(t, n, "ash", echoRoutes())
		conn := dial(t, member(t, n, "birch", nil), at("ash"), nil)
		time.Sleep(time.Hour)
		if err := conn.Err(); err != nil {
			t.Fatalf("Err() after an idle hour = %v, want nil", err)
		}
		frame := appendFrame(nil, 1, kindEcho, []byte("payload"))
		if _, err := conn.nc.Write(frame[:len(frame)-1]); err != nil {
			t.Fatal(err)
		}
		time.Sleep(UserTimeout + time.Millisecond)
		if conn.Err() == nil {
			t.Error("the connection is open after a frame was incomplete for UserTimeout, want it closed")
		}
	})
}
