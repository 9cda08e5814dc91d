package peer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/peer/peertest"
)

// recordingConn records the bytes that pass through a connection.
type recordingConn struct {
	net.Conn
	read, written bytes.Buffer
}

func (r *recordingConn) Read(b []byte) (int, error) {
	n, err := r.Conn.Read(b)
	r.read.Write(b[:n])
	return n, err
}

func (r *recordingConn) Write(b []byte) (int, error) {
	r.written.Write(b)
	return r.Conn.Write(b)
}

func TestMembersOfOneClusterConnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		member(t, n, "ash", echoRoutes())
		birch := member(t, n, "birch", nil)
		for _, to := range []Target{at("ash"), {Addr: "ash:7"}} {
			c := dial(t, birch, to, nil)
			if c.Name() != "ash" {
				t.Errorf("%v answered as %q, want ash", to, c.Name())
			}
			if got, err := c.Call(t.Context(), kindEcho, []byte("hi")); err != nil || string(got) != "hi" {
				t.Errorf("Call() to %v = %q, %v, want \"hi\"", to, got, err)
			}
		}
	})
}

// A dialer with a wrong or missing secret gets ErrAuth and receives nothing except the challenge. An authenticated
// dialer gets a RefusedError with the reason if it asks for another member, belongs to another cluster or has the
// listener's name.
func TestDialerWithTheWrongSecretNameOrClusterIsRefused(t *testing.T) {
	tests := []struct {
		name     string
		dialer   func(*Config)
		to       Target
		auth     bool // expect ErrAuth, and no data except the challenge
		reason   Refusal
		wantText string
	}{
		{name: "dialer has another secret", dialer: func(c *Config) { c.Secret = []byte("guess") }, to: at("ash"), auth: true},
		{name: "dialer has no secret", dialer: func(c *Config) { c.Secret, c.LoopbackOnly = nil, true }, to: at("ash"), auth: true},
		{name: "another member wanted", to: Target{Name: "cedar", Addr: "ash:7"}, reason: WrongName, wantText: `belongs to member "ash"`},
		{name: "another cluster", dialer: func(c *Config) { c.Cluster = "c2" }, to: at("ash"), reason: WrongCluster, wantText: `another cluster, "c1"`},
		{name: "same name", dialer: func(c *Config) { c.Name = "ash" }, to: at("ash"), reason: SameName, wantText: "two members share a name"},
		{name: "wrong secret hides a wrong name", dialer: func(c *Config) { c.Secret = []byte("guess") },
			to: Target{Name: "cedar", Addr: "ash:7"}, auth: true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := peertest.New()
				member(t, n, "ash", echoRoutes())
				cfg := configOf(t, n, "birch")
				if tt.dialer != nil {
					tt.dialer(&cfg)
				}
				var seen *recordingConn
				inner := cfg.Dial
				cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
					c, err := inner(ctx, network, addr)
					seen = &recordingConn{Conn: c}
					return seen, err
				}
				_, err := listen(t, cfg).Dial(t.Context(), tt.to, nil)
				if errors.Is(err, ErrAuth) != tt.auth {
					t.Fatalf("Dial() = %v, want ErrAuth: %t", err, tt.auth)
				}
				if tt.auth {
					if got := seen.read.Len(); got != challengeSize {
						t.Errorf("an unauthenticated dialer received %d bytes, want only the challenge's %d", got, challengeSize)
					}
					return
				}
				var refused *RefusedError
				if !errors.As(err, &refused) || refused.Reason != tt.reason || !strings.Contains(err.Error(), tt.wantText) {
					t.Errorf("Dial() = %v, want the refusal %v containing %q", err, tt.reason, tt.wantText)
				}
			})
		})
	}
}

func TestDialerRejectsAListenerWithAnotherSecret(t *testing.T) {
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
			h, helloBytes, _ := readHello(c)
			challenge := newChallenge()
			c.Write(challenge)
			io.ReadFull(c, make([]byte, proofSize))
			v := verdict{reason: accepted, name: h.wanted}
			b := v.append(nil)
			c.Write(append(b, proofOf([]byte("guess"), roleListener, helloBytes, challenge, b)...))
		}()
		_, err := member(t, n, "birch", nil).Dial(t.Context(), at("ash"), nil)
		if !errors.Is(err, ErrAuth) || !strings.Contains(err.Error(), "does not know the shared secret") {
			t.Errorf("Dial() = %v, want ErrAuth about the shared secret", err)
		}
	})
}

// The listener disconnects a dialer that sends one byte of its hello per second after HandshakeTimeout.
func TestSlowHandshakeTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		member(t, n, "ash", echoRoutes())
		c := plain(t, n, "ash:7")
		start := time.Now()
		var trickle sync.WaitGroup
		trickle.Go(func() {
			tick := time.NewTicker(time.Second)
			defer tick.Stop()
			h := hello{kind: KindCalls, name: "slow"}
			for _, b := range h.append(nil) {
				if _, err := c.Write([]byte{b}); err != nil {
					return
				}
				<-tick.C
			}
		})
		io.ReadAll(c)
		if took := time.Since(start); took != HandshakeTimeout {
			t.Errorf("the slow dialer was disconnected after %v, want %v", took, HandshakeTimeout)
		}
		trickle.Wait()
	})
}

// If the listener never responds, Dial returns ErrAuth after HandshakeTimeout, or DeadlineExceeded if its context
// expires first.
func TestDialToASilentListenerTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		ln, _ := n.Listen("ash:7")
		defer ln.Close()
		birch := member(t, n, "birch", nil)
		start := time.Now()
		if _, err := birch.Dial(t.Context(), at("ash"), nil); !errors.Is(err, ErrAuth) || time.Since(start) != HandshakeTimeout {
			t.Errorf("Dial() = %v after %v, want ErrAuth after HandshakeTimeout", err, time.Since(start))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start = time.Now()
		if _, err := birch.Dial(ctx, at("ash"), nil); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != time.Second {
			t.Errorf("Dial() = %v after %v, want DeadlineExceeded after 1s", err, time.Since(start))
		}
	})
}

// While MaxHandshakes handshakes are pending, a new connection is closed immediately, but an authenticated one keeps
// working. Dialing succeeds again after the handshakes time out.
func TestUnauthenticatedConnectionsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		member(t, n, "ash", echoRoutes())
		birch := member(t, n, "birch", nil)
		authenticated := dial(t, birch, at("ash"), nil)
		synctest.Wait() // Dial can return before the listener releases its handshake slot.
		for range MaxHandshakes {
			plain(t, n, "ash:7")
		}
		synctest.Wait()
		start := time.Now()
		if b, _ := io.ReadAll(plain(t, n, "ash:7")); len(b) != 0 || time.Since(start) > 0 {
			t.Errorf("a connection beyond the limit received %q after %v, want an immediate close", b, time.Since(start))
		}
		if _, err := authenticated.Call(t.Context(), kindEcho, nil); err != nil {
			t.Errorf("Call() on the authenticated connection failed: %v", err)
		}
		time.Sleep(HandshakeTimeout) // virtual
		synctest.Wait()
		dial(t, birch, at("ash"), nil)
	})
}

// A member without a cluster ID can connect to and accept members of any cluster. After SetCluster, it refuses members of
// other clusters.
func TestAJoiningMemberNeedsNoClusterID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		member(t, n, "ash", echoRoutes())
		cfg := configOf(t, n, "birch")
		cfg.Cluster = ""
		birch := listen(t, cfg)
		birch.Serve(echoRoutes())
		dial(t, birch, at("ash"), nil)
		cfg = configOf(t, n, "cedar")
		cfg.Cluster = "c2"
		cedar := listen(t, cfg)
		dial(t, cedar, at("birch"), nil)

		birch.SetCluster("c1")
		_, err := cedar.Dial(t.Context(), at("birch"), nil)
		var refused *RefusedError
		if !errors.As(err, &refused) || refused.Reason != WrongCluster || refused.Cluster != "c1" {
			t.Errorf("Dial() after SetCluster() = %v, want a WrongCluster refusal from c1", err)
		}
	})
}

func TestValidateExplainsAnInvalidConfig(t *testing.T) {
	good := Config{Name: "ash", Secret: []byte(secret), BindAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	tests := map[string]struct {
		change   func(*Config)
		wantText string
	}{
		"good":          {func(*Config) {}, ""},
		"loopback only": {func(c *Config) { c.Secret, c.LoopbackOnly = nil, true }, ""},
		"no name":       {func(c *Config) { c.Name = "" }, "name"},
		"long name":     {func(c *Config) { c.Name = strings.Repeat("x", MaxName+1) }, "name"},
		"long cluster":  {func(c *Config) { c.Cluster = strings.Repeat("x", MaxName+1) }, "cluster"},
		"no secret":     {func(c *Config) { c.Secret = nil }, "secret"},
		"no address":    {func(c *Config) { c.BindAddr = "" }, "listen"},
		"bad limit":     {func(c *Config) { c.MaxHandshakes = -1 }, "limit"},
		"no logger":     {func(c *Config) { c.Logger = nil }, "logger"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			cfg := good
			tt.change(&cfg)
			err := cfg.Validate()
			if (err == nil) != (tt.wantText == "") || err != nil && !strings.Contains(err.Error(), tt.wantText) {
				t.Errorf("Validate() = %v, want an error containing %q (nil if empty)", err, tt.wantText)
			}
		})
	}
}

// A member with a secret and a former one connects to members with either, in both directions. Each dial first tries the
// one that last worked.
func TestMembersConnectWithEitherFormOfTheSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		marked := []byte("\ufeff" + secret)
		dials := 0
		open := func(name string, secret, former []byte) *Mux {
			cfg := configOf(t, n, name)
			cfg.Secret, cfg.FormerSecret = secret, former
			inner := cfg.Dial
			cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				dials++
				return inner(ctx, network, addr)
			}
			m := listen(t, cfg)
			if err := m.Serve(echoRoutes()); err != nil {
				t.Fatal(err)
			}
			return m
		}
		all := map[string]*Mux{
			"plain":  open("plain", []byte(secret), nil),
			"marked": open("marked", marked, nil),
			"both":   open("both", []byte(secret), marked), // during a rotation
			"other":  open("other", []byte("another"), nil),
		}
		for _, tt := range []struct {
			from, to string
			dials    int // 0 if authentication must fail
		}{
			{"both", "plain", 1}, {"both", "marked", 2}, {"both", "marked", 1}, {"both", "plain", 2},
			{"plain", "both", 1}, {"marked", "both", 1}, {"plain", "marked", 0}, {"both", "other", 0}, {"other", "both", 0},
		} {
			dials = 0
			c, err := all[tt.from].Dial(t.Context(), at(tt.to), nil)
			switch {
			case tt.dials == 0 && !errors.Is(err, ErrAuth):
				t.Errorf("%s dialed %s and got %v, want ErrAuth", tt.from, tt.to, err)
			case tt.dials > 0 && (err != nil || dials != tt.dials):
				t.Errorf("%s dialed %s %d times and got the error %v, want success after %d dials", tt.from, tt.to, dials, err, tt.dials)
			}
			if err == nil {
				c.Close()
			}
		}
	})
}
