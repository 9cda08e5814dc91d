package peer

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/peer/peertest"
)

// dialLine returns a Line, which is a connection that carries one call at a time, to a member that runs handler.
func dialLine(t *testing.T, n *peertest.Network, handler Handler) *Line {
	t.Helper()
	member(t, n, "ash", map[byte]Route{kindOrdered: {Handler: handler, Ordered: true}})
	l, err := member(t, n, "birch", nil).DialLine(t.Context(), at("ash"), time.Second)
	if err != nil {
		t.Fatalf("DialLine() = %v, want a connection", err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// A Line is a connection that carries one call at a time. The handler receives its calls and one-way messages in the order
// they were sent. A call gets its own response, or CodeUnknownKind if it has no handler.
func TestALineDeliversCallsAndMessagesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := make(chan string, 3)
		l := dialLine(t, peertest.New(), func(_ context.Context, _ Peer, _ byte, payload []byte) ([]byte, error) {
			got <- string(payload)
			return payload, nil
		})
		if err := errors.Join(l.Send(kindOrdered, []byte("a")), l.Request(kindOrdered, []byte("b")), l.Send(kindOrdered, []byte("c"))); err != nil {
			t.Fatalf("sending a message, a request and another message = %v, want nil", err)
		}
		if b, err := l.Response(); err != nil || string(b) != "b" {
			t.Errorf("the response is %q, %v; want b", b, err)
		}
		if order := []string{<-got, <-got, <-got}; !slices.Equal(order, []string{"a", "b", "c"}) {
			t.Errorf("the handler received %q, want a, b, c", order)
		}
		if err := l.Request(kindEcho, nil); err != nil {
			t.Fatalf("Request() of an unknown kind = %v, want nil", err)
		}
		_, err := l.Response()
		if remote, ok := errors.AsType[*RemoteError](err); !ok || remote.Code != CodeUnknownKind {
			t.Errorf("a call of an unknown kind returned %v, want CodeUnknownKind", err)
		}
	})
}

// A Line is a connection that carries one call at a time. Its Request method concatenates several byte slices into one
// payload, even if they are empty or larger than the write buffer.
func TestALineJoinsThePartsOfARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := dialLine(t, peertest.New(), echo)
		large := bytes.Repeat([]byte("0123456789"), lineWriteBuffer/4)
		for _, parts := range [][][]byte{{[]byte("a"), nil, []byte("b")}, {[]byte("head"), large, []byte("middle"), large[1:], []byte("tail")}} {
			if err := l.Request(kindOrdered, parts...); err != nil {
				t.Fatalf("Request() with %d parts = %v, want nil", len(parts), err)
			}
			if got, err := l.Response(); err != nil || !bytes.Equal(got, bytes.Join(parts, nil)) {
				t.Errorf("a request of %d parts came back with %d bytes and the error %v, want the joined parts", len(parts), len(got), err)
			}
		}
	})
}

// A Line is a connection that carries one call at a time. If the remote member is paused, both waiting for a response and
// writing a large request time out. After the partial write, Send fails too.
func TestALineTimesOutWhenTheMemberIsFrozen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		l := dialLine(t, n, echo)
		n.SetPaused("ash", true)
		start := time.Now()
		if err := l.Request(kindOrdered, nil); err != nil {
			t.Fatalf("a small Request() to a paused member = %v, want nil", err)
		}
		if _, err := l.Response(); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(start) != time.Second {
			t.Errorf("Response returned %v after %v, want a timeout after 1s", err, time.Since(start))
		}
		if err := l.Request(kindOrdered, make([]byte, 2*peertest.Buffer)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a large Request returned %v, want a timeout", err)
		}
		if err := l.Send(kindOrdered, nil); err == nil {
			t.Error("Send() succeeded after a partly written frame, want an error")
		}
	})
}
