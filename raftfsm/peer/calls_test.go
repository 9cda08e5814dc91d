package peer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/peer/peertest"
)

func number(i int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(i)) }

func TestConcurrentCallsReceiveTheirOwnResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		member(t, n, "ash", map[byte]Route{
			kindEcho:    {Handler: echo},
			kindOrdered: {Handler: echo, Ordered: true},
		})
		c := dial(t, member(t, n, "birch", nil), at("ash"), nil)
		var wg sync.WaitGroup
		for g := range 50 {
			wg.Go(func() {
				for i := range 40 {
					want := []byte(fmt.Sprintf("%d/%d", g, i))
					kind := kindEcho + byte(i%2)
					if got, err := c.Call(t.Context(), kind, want); err != nil || !bytes.Equal(got, want) {
						t.Errorf("got response %q to %q, error %v, want an echo", got, want, err)
					}
				}
			})
		}
		wg.Wait()
	})
}

// A handler's RemoteError reaches the caller unchanged. Any other error arrives as CodeInternal, truncated to
// MaxErrorText, and a call without a handler gets CodeUnknownKind.
func TestCallReturnsRemoteErrors(t *testing.T) {
	failing := func(err error) map[byte]Route {
		return map[byte]Route{kindFail: {Handler: func(context.Context, Peer, byte, []byte) ([]byte, error) { return nil, err }}}
	}
	tests := []struct {
		name string
		kind byte
		err  error
		want RemoteError
	}{
		{"a code of the handler's", kindFail, fmt.Errorf("wrapped: %w", &RemoteError{"not_leader", "ask ash"}), RemoteError{"not_leader", "ask ash"}},
		{"any other error", kindFail, errors.New("disk on fire"), RemoteError{CodeInternal, "disk on fire"}},
		{"an empty one", kindFail, &RemoteError{}, RemoteError{}},
		{"too long a text", kindFail, errors.New(strings.Repeat("x", 2*MaxErrorText)), RemoteError{CodeInternal, strings.Repeat("x", MaxErrorText)}},
		{"no such kind", kindUnknown, nil, RemoteError{CodeUnknownKind, "no call of kind 99"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := peertest.New()
				member(t, n, "ash", failing(tt.err))
				c := dial(t, member(t, n, "birch", nil), at("ash"), nil)
				_, err := c.Call(t.Context(), tt.kind, nil)
				var remote *RemoteError
				if !errors.As(err, &remote) || *remote != tt.want || errors.Is(err, ErrNotSent) {
					t.Errorf("Call() = %v, want the remote error %+v", err, tt.want)
				}
			})
		})
	}
}

// Four goroutines send numbered messages while others keep the connection busy with calls. Each sender's messages
// arrive in order, and so do the copies that the handler pushes back.
func TestOneWayMessagesKeepTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const senders, each = 4, 3000
		var next [senders]int // touched by the reader only
		n := peertest.New()
		member(t, n, "ash", map[byte]Route{
			kindEcho: {Handler: echo},
			kindOrdered: {Ordered: true, Handler: func(ctx context.Context, from Peer, _ byte, p []byte) ([]byte, error) {
				if from.Name != "birch" || from.Conn == 0 {
					t.Errorf("the sender is %+v, want birch with a connection ID", from)
				}
				g, i := int(p[0]), int(binary.BigEndian.Uint64(p[1:]))
				if next[g] != i {
					t.Errorf("sender %d: received message %d, want %d", g, i, next[g])
				}
				next[g] = i + 1
				return nil, from.Send(ctx, p[0], p[1:])
			}},
		})
		var pushed [senders]int
		all := make(chan struct{})
		total := 0
		c := dial(t, member(t, n, "birch", nil), at("ash"), func(kind byte, p []byte) {
			if i := int(binary.BigEndian.Uint64(p)); pushed[kind] != i {
				t.Errorf("sender %d: received push %d, want %d", kind, i, pushed[kind])
			}
			pushed[kind]++
			if total++; total == senders*each {
				close(all)
			}
		})
		var wg sync.WaitGroup
		for g := range senders {
			wg.Go(func() {
				for i := range each {
					if err := c.Send(t.Context(), kindOrdered, append([]byte{byte(g)}, number(i)...)); err != nil {
						t.Errorf("Send() failed: %v", err)
						return
					}
				}
			})
			wg.Go(func() {
				for range 200 {
					if _, err := c.Call(t.Context(), kindEcho, []byte("between")); err != nil {
						t.Errorf("Call() failed: %v", err)
						return
					}
				}
			})
		}
		wg.Wait()
		<-all
	})
}

// While an ordered handler is blocked, Send accepts a bounded amount of data, and then waits until its context ends or
// the handler continues. Once the handler continues, it receives every accepted message.
func TestABlockedHandlerHoldsSendersBack(t *testing.T) {
	for _, size := range []int{10, 100_000} {
		t.Run(fmt.Sprintf("%d bytes", size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				release := make(chan struct{})
				var handled atomic.Int64
				n := peertest.New()
				member(t, n, "ash", map[byte]Route{kindBlock: {Ordered: true, Handler: func(context.Context, Peer, byte, []byte) ([]byte, error) {
					<-release
					handled.Add(1)
					return nil, nil
				}}})
				c := dial(t, member(t, n, "birch", nil), at("ash"), nil)
				payload := make([]byte, size)
				sent := 0
				for {
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					err := c.Send(ctx, kindBlock, payload)
					cancel()
					if err == nil {
						sent++
						continue
					}
					if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, ErrNotSent) {
						t.Fatalf("Send() = %v, want DeadlineExceeded and ErrNotSent", err)
					}
					break
				}
				frame := frameSize(0, payload)
				elsewhere := 2*peertest.Buffer + readBuffer + QueueBytes // being written, on the way, being read
				if limit := QueueFrames + elsewhere/frame; size == 10 && sent > 2*limit {
					t.Errorf("Send() accepted %d messages, want at most twice %d", sent, limit)
				}
				if limit := 2*QueueBytes + elsewhere; sent*frame > limit {
					t.Errorf("Send() accepted %d bytes, want at most %d", sent*frame, limit)
				}
				if c.out.frames > QueueFrames || len(c.out.buf) > QueueBytes {
					t.Errorf("the queue holds %d frames and %d bytes, want at most %d and %d", c.out.frames, len(c.out.buf), QueueFrames, QueueBytes)
				}
				blocked := make(chan error)
				go func() { blocked <- c.Send(t.Context(), kindBlock, payload) }()
				synctest.Wait()
				close(release)
				if err := <-blocked; err != nil {
					t.Errorf("Send() failed after the handler was released: %v", err)
				}
				synctest.Wait()
				if got := handled.Load(); got != int64(sent+1) {
					t.Errorf("%d messages were handled, want %d", got, sent+1)
				}
			})
		})
	}
}

// Handlers of a route that is not Ordered run concurrently, up to MaxConcurrentCalls on a connection. Further calls wait
// and then succeed.
func TestUnorderedCallsRunTogetherUpToTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int64
		release := make(chan struct{})
		n := peertest.New()
		member(t, n, "ash", map[byte]Route{kindBlock: {Handler: func(context.Context, Peer, byte, []byte) ([]byte, error) {
			running.Add(1)
			<-release
			return nil, nil
		}}})
		c := dial(t, member(t, n, "birch", nil), at("ash"), nil)
		var wg sync.WaitGroup
		for range MaxConcurrentCalls + 50 {
			wg.Go(func() {
				if _, err := c.Call(t.Context(), kindBlock, nil); err != nil {
					t.Errorf("Call() failed: %v", err)
				}
			})
		}
		synctest.Wait()
		if got := running.Load(); got != MaxConcurrentCalls {
			t.Errorf("%d handlers are running, want %d", got, MaxConcurrentCalls)
		}
		close(release)
		wg.Wait()
	})
}

// When a connection is lost, pending calls return ErrConnLost and the contexts of their handlers are canceled. Only later
// calls and messages also return ErrNotSent.
func TestLostConnectionFailsPendingCalls(t *testing.T) {
	tests := map[string]func(*peertest.Network, *Mux){
		"the member is killed":            func(n *peertest.Network, _ *Mux) { n.Kill("ash") },
		"the member closes":               func(_ *peertest.Network, m *Mux) { go m.Close() },
		"the link is silent for too long": func(n *peertest.Network, _ *Mux) { n.Cut("ash", "birch") },
	}
	for name, end := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := peertest.New()
				n.DeadAfter = UserTimeout
				ended := make(chan error, 10)
				ash := member(t, n, "ash", map[byte]Route{kindBlock: {Handler: func(ctx context.Context, _ Peer, _ byte, _ []byte) ([]byte, error) {
					<-ctx.Done()
					ended <- ctx.Err()
					return nil, ctx.Err()
				}}})
				c := dial(t, member(t, n, "birch", nil), at("ash"), nil)
				failed := make(chan error, 10)
				for range 10 {
					go func() {
						_, err := c.Call(t.Context(), kindBlock, nil)
						failed <- err
					}()
				}
				synctest.Wait()
				end(n, ash)
				for range 10 {
					if err := <-failed; !errors.Is(err, ErrConnLost) || errors.Is(err, ErrNotSent) {
						t.Errorf("pending call: %v, want ErrConnLost without ErrNotSent", err)
					}
					if err := <-ended; !errors.Is(err, context.Canceled) {
						t.Errorf("the handler's context ended with %v, want Canceled", err)
					}
				}
				<-c.Closed()
				if !errors.Is(c.Err(), ErrConnLost) {
					t.Errorf("Err() = %v, want ErrConnLost", c.Err())
				}
				_, err := c.Call(t.Context(), kindBlock, nil)
				for _, err := range []error{err, c.Send(t.Context(), kindBlock, nil)} {
					if !errors.Is(err, ErrConnLost) || !errors.Is(err, ErrNotSent) {
						t.Errorf("using the lost connection returned %v, want ErrConnLost and ErrNotSent", err)
					}
				}
			})
		})
	}
}

// A call returns when its context expires, and reports ErrNotSent only if the context had expired beforehand. The late
// response is discarded, and the connection stays usable.
func TestACallEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		member(t, n, "ash", map[byte]Route{
			kindEcho: {Handler: echo},
			kindBlock: {Handler: func(context.Context, Peer, byte, []byte) ([]byte, error) {
				time.Sleep(2 * time.Second) // virtual
				return []byte("late"), nil
			}},
		})
		c := dial(t, member(t, n, "birch", nil), at("ash"), nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.Call(ctx, kindBlock, nil)
		if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrNotSent) {
			t.Errorf("Call() = %v, want DeadlineExceeded without ErrNotSent", err)
		}
		if _, err := c.Call(ctx, kindEcho, nil); !errors.Is(err, ErrNotSent) {
			t.Errorf("Call() with an expired context = %v, want ErrNotSent", err)
		}
		time.Sleep(2 * time.Second) // The late response arrives and is discarded.
		if got, err := c.Call(t.Context(), kindEcho, []byte("next")); err != nil || string(got) != "next" {
			t.Errorf("the next Call() = %q, %v, want \"next\"", got, err)
		}
		if len(c.pending) != 0 {
			t.Errorf("%d calls are pending after all have returned, want 0", len(c.pending))
		}
	})
}

func TestOversizedRequestsAndResponsesFailWithTooLarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		member(t, n, "ash", map[byte]Route{
			kindEcho: {Handler: echo},
			kindFail: {Handler: func(context.Context, Peer, byte, []byte) ([]byte, error) { return make([]byte, MaxPayload+1), nil }},
		})
		c := dial(t, member(t, n, "birch", nil), at("ash"), nil)
		if got, err := c.Call(t.Context(), kindEcho, make([]byte, MaxPayload)); err != nil || len(got) != MaxPayload {
			t.Errorf("largest payload: %d bytes, %v, want a complete echo", len(got), err)
		}
		if _, err := c.Call(t.Context(), kindEcho, make([]byte, MaxPayload+1)); !errors.Is(err, ErrTooLarge) || !errors.Is(err, ErrNotSent) {
			t.Errorf("Call() with an oversized request = %v, want ErrTooLarge and ErrNotSent", err)
		}
		var remote *RemoteError
		if _, err := c.Call(t.Context(), kindFail, nil); !errors.As(err, &remote) || remote.Code != CodeTooLarge {
			t.Errorf("Call() with an oversized response = %v, want CodeTooLarge", err)
		}
	})
}

// An authenticated member that sends a malformed frame is disconnected immediately, without a response.
func TestBadFramesEndTheConnection(t *testing.T) {
	tests := map[string][]byte{
		"too large":   binary.BigEndian.AppendUint32(nil, MaxFrame+1),
		"too small":   {0, 0, 0, 1, 0},
		"id only":     {0, 0, 0, 2, 0x80, 0x80},
		"id too long": append([]byte{0, 0, 0, 20}, bytes.Repeat([]byte{0xff}, 20)...),
	}
	for name, sent := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := peertest.New()
				member(t, n, "ash", echoRoutes())
				birch := member(t, n, "birch", nil)
				c, _, err := birch.connect(t.Context(), at("ash"), KindCalls)
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				start := time.Now()
				c.Write(sent)
				if answer, _ := io.ReadAll(c); len(answer) != 0 || time.Since(start) > 0 {
					t.Errorf("received %q after %v, want an immediate close without data", answer, time.Since(start))
				}
			})
		})
	}
}

// Connections for calls are refused with NotServing before Serve, and Raft connections before RaftLayer. Serve fails for a
// route without a handler and when it is already serving.
func TestConnectionsAreRefusedUntilTheirKindIsServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		ash := member(t, n, "ash", nil)
		birch := member(t, n, "birch", nil)
		_, err := birch.Dial(t.Context(), at("ash"), nil)
		var refused *RefusedError
		if !errors.As(err, &refused) || refused.Reason != NotServing {
			t.Errorf("Dial() before Serve() = %v, want a NotServing refusal", err)
		}
		if err := ash.Serve(map[byte]Route{kindEcho: {}}); err == nil {
			t.Error("Serve() accepted a route without a handler")
		}
		if err := ash.Serve(echoRoutes()); err != nil {
			t.Fatalf("Serve() with valid routes = %v, want nil", err)
		}
		if err := ash.Serve(echoRoutes()); err == nil {
			t.Error("a second Serve() succeeded, want an error")
		}
		dial(t, birch, at("ash"), nil)
		if _, _, err := birch.connect(t.Context(), at("ash"), KindRaft); !errors.As(err, &refused) || refused.Reason != NotServing {
			t.Errorf("opening a Raft connection before RaftLayer() = %v, want a NotServing refusal", err)
		}
	})
}

// A dial beyond MaxConns is refused as Busy, and succeeds once a connection is closed. Close releases all connections.
func TestAuthenticatedConnectionsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		ash := member(t, n, "ash", echoRoutes())
		birch := member(t, n, "birch", nil)
		var conns []*Conn
		for range MaxConns {
			conns = append(conns, dial(t, birch, at("ash"), nil))
		}
		_, err := birch.Dial(t.Context(), at("ash"), nil)
		var refused *RefusedError
		if !errors.As(err, &refused) || refused.Reason != Busy {
			t.Errorf("Dial() beyond the limit = %v, want a Busy refusal", err)
		}
		conns[0].Close()
		synctest.Wait()
		dial(t, birch, at("ash"), nil)
		ash.Close()
		if len(ash.open) != 0 || ash.admitted != 0 {
			t.Errorf("after Close(), %d connections are open and %d admitted, want 0", len(ash.open), ash.admitted)
		}
	})
}
