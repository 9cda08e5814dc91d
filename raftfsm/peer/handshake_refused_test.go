package peer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/peer/peertest"
)

// A listener without the secret returns the dialer's nonce as the challenge, and the dialer's proof as its own.
func TestAReflectedHandshakeFails(t *testing.T) {
	if message := []byte("said"); bytes.Equal(proofOf(nil, roleDialer, message), proofOf(nil, roleListener, message)) {
		t.Error("the proof does not depend on the role")
	}
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		ln, _ := n.Listen("ash:7")
		defer ln.Close()
		go func() {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			defer c.Close()
			h, _, _ := readHello(c)
			challenge := newChallenge()
			copy(challenge[len(magic)+1:], h.nonce[:])
			c.Write(challenge)
			proof := make([]byte, proofSize)
			io.ReadFull(c, proof)
			c.Write(append([]byte{byte(accepted), 0, 0}, proof...))
		}()
		_, err := member(t, n, "birch", nil).Dial(t.Context(), at("ash"), nil)
		if !errors.Is(err, ErrAuth) {
			t.Errorf("Dial() = %v, want ErrAuth", err)
		}
	})
}

// A listener without the secret relays the connection to the dialer's own port or to another member. If the dialer
// asked for a name, that name does not match. Otherwise, the member detects that it has dialed itself.
func TestHandshakeRelayedToTheWrongMemberFails(t *testing.T) {
	tests := []struct {
		name, relayTo string
		to            Target
		reason        Refusal
	}{
		{"to itself, wanted by name", "birch:7", Target{Name: "ash", Addr: "evil:7"}, WrongName},
		{"to itself, without a target name", "birch:7", Target{Addr: "evil:7"}, SameName},
		{"to another member", "cedar:7", Target{Name: "ash", Addr: "evil:7"}, WrongName},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := peertest.New()
				birch := member(t, n, "birch", echoRoutes())
				member(t, n, "cedar", echoRoutes())
				ln, _ := n.Listen("evil:7")
				defer ln.Close()
				out := plain(t, n, tt.relayTo)
				go func() {
					in, err := ln.Accept()
					if err != nil {
						return
					}
					defer in.Close()
					go io.Copy(out, in)
					io.Copy(in, out)
				}()
				_, err := birch.Dial(t.Context(), tt.to, nil)
				var refused *RefusedError
				if !errors.As(err, &refused) || refused.Reason != tt.reason {
					t.Errorf("Dial() = %v, want the refusal %v", err, tt.reason)
				}
			})
		})
	}
}

// The recorded bytes of a successful handshake are replayed to each side. The listener sends only a challenge and
// disconnects, and the dialer returns ErrAuth.
func TestAReplayedHandshakeFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		member(t, n, "ash", echoRoutes())
		cfg := configOf(t, n, "birch")
		var seen *recordingConn
		inner := cfg.Dial
		cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := inner(ctx, network, addr)
			if seen == nil {
				seen = &recordingConn{Conn: c}
				return seen, err
			}
			return c, err
		}
		birch := listen(t, cfg)
		c, err := birch.Dial(t.Context(), at("ash"), nil)
		if err != nil {
			t.Fatal(err)
		}
		c.Close()

		// Replay the dialer's bytes to the listener.
		again := plain(t, n, "ash:7")
		again.Write(seen.written.Bytes())
		answer, err := io.ReadAll(again)
		if len(answer) != challengeSize {
			t.Errorf("the listener answered a replay with %d bytes, %v, want only a challenge", len(answer), err)
		}

		// Replay the listener's bytes to the dialer.
		ln, _ := n.Listen("evil:7")
		defer ln.Close()
		go func() {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			defer in.Close()
			in.Write(seen.read.Bytes())
			io.Copy(io.Discard, in)
		}()
		_, err = birch.Dial(t.Context(), Target{Name: "ash", Addr: "evil:7"}, nil)
		if !errors.Is(err, ErrAuth) {
			t.Errorf("Dial() to a replaying listener = %v, want ErrAuth", err)
		}
	})
}

// relay carries bytes from src to dst, one at a time, and changes the one at
// index flip.
func relay(dst, src net.Conn, flip int, changed *atomic.Bool) {
	defer dst.Close()
	one := make([]byte, 1)
	for i := 0; ; i++ {
		if _, err := src.Read(one); err != nil {
			return
		}
		if i == flip {
			one[0] ^= 1
			changed.Store(true)
		}
		if _, err := dst.Write(one); err != nil {
			return
		}
	}
}

// handshakeOver runs a handshake with one byte changed in transit. It reports whether that byte existed and whether
// both sides succeeded.
func handshakeOver(flipThere, flipBack int) (changed, succeeded bool) {
	a, aEnd := net.Pipe()
	b, bEnd := net.Pipe()
	// A changed length makes one side wait for bytes that never come.
	a.SetDeadline(time.Now().Add(time.Second))
	b.SetDeadline(time.Now().Add(time.Second))
	var seen atomic.Bool
	go relay(bEnd, aEnd, flipThere, &seen)
	go relay(aEnd, bEnd, flipBack, &seen)
	serverErr := make(chan error, 1)
	go func() {
		_, _, err := serverHandshake(b, [][]byte{[]byte(secret)}, func(hello) verdict { return verdict{name: "ash", cluster: "c1"} })
		b.Close()
		serverErr <- err
	}()
	_, err := clientHandshake(a, []byte(secret), hello{kind: KindRaft, name: "birch", wanted: "ash", cluster: "c1"})
	a.Close()
	return seen.Load(), <-serverErr == nil && err == nil
}

// Changing any one byte in either direction makes the handshake fail.
func TestNoByteOfTheHandshakeCanBeChanged(t *testing.T) {
	for _, dir := range []string{"to the listener", "to the dialer"} {
		t.Run(dir, func(t *testing.T) {
			for i := 0; ; i++ {
				changed, succeeded := false, false
				synctest.Test(t, func(t *testing.T) {
					if dir == "to the listener" {
						changed, succeeded = handshakeOver(i, -1)
					} else {
						changed, succeeded = handshakeOver(-1, i)
					}
				})
				if !changed {
					if !succeeded || i < challengeSize+proofSize {
						t.Errorf("the unchanged handshake had %d bytes and success = %v, want a complete, successful one", i, succeeded)
					}
					return
				}
				if succeeded {
					t.Errorf("the handshake succeeded although byte %d was changed", i)
				}
			}
		})
	}
}

func TestInvalidHelloIsDisconnectedWithoutAResponse(t *testing.T) {
	tests := map[string]string{
		"http":          "GET / HTTP/1.1\r\nHost: ash\r\n\r\n" + strings.Repeat("x", helloHead),
		"zeros":         strings.Repeat("\x00", 1000),
		"other version": magic + "\x02" + strings.Repeat("R", 1000),
		"other kind":    magic + "\x01?" + strings.Repeat("R", 1000),
		"no name":       magic + "\x01R" + strings.Repeat("n", nonceSize) + "\x00\x00\x00",
	}
	for name, message := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := peertest.New()
				member(t, n, "ash", echoRoutes())
				c := plain(t, n, "ash:7")
				start := time.Now()
				io.WriteString(c, message)
				answer, err := io.ReadAll(c)
				if len(answer) != 0 || err != nil || time.Since(start) > 0 {
					t.Errorf("received %q, %v after %v, want an immediate close without data", answer, err, time.Since(start))
				}
			})
		})
	}
}
