package peer

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/certs"
	"holt/raftfsm/peer/peertest"
	"holt/tests/testutil"
)

// ca is a CA that vouches for members.
func ca(t *testing.T, name string) *certs.Authority {
	t.Helper()
	a, err := certs.NewAuthority(name, 24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

type issuer func(certs.For) (cert, key []byte, err error)

// cert is what issue makes, beside the CAs that its holder trusts.
func cert(t *testing.T, issue issuer, f certs.For, trusted ...*certs.Authority) *certs.Set {
	t.Helper()
	if f.Life == 0 {
		f.Life = time.Hour
	}
	cert, key, err := issue(f)
	if err != nil {
		t.Fatal(err)
	}
	var roots []byte
	for _, a := range trusted {
		root, _, err := a.PEM()
		if err != nil {
			t.Fatal(err)
		}
		roots = append(roots, root...)
	}
	s, err := certs.Parse(cert, key, roots)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func always(s *certs.Set) *TLS { return &TLS{Now: func() *certs.Set { return s }} }

// encrypted is a member that answers echoes and wants TLS, and what it logs.
func encrypted(t *testing.T, n *peertest.Network, name string, with *TLS) (*Mux, *testutil.Buffer) {
	t.Helper()
	cfg, said := configOf(t, n, name), new(testutil.Buffer)
	cfg.TLS, cfg.Logger = with, slog.New(slog.NewTextHandler(said, nil))
	m := listen(t, cfg)
	if err := m.Serve(echoes()); err != nil {
		t.Fatal(err)
	}
	return m, said
}

func talks(t *testing.T, from *Mux, to string) error {
	t.Helper()
	c, err := from.Dial(t.Context(), at(to), nil)
	if err != nil {
		return err
	}
	defer c.Close()
	if got, err := c.Call(t.Context(), kindEcho, []byte("hi")); err != nil || string(got) != "hi" {
		t.Errorf("%q came back, %v", got, err)
	}
	return nil
}

// Members with certificates of one CA talk, with a secret and in its place, and nobody on the wire reads what they say.
func TestMembersTalkInTLS(t *testing.T) {
	for name, secret := range map[string][]byte{"besides the secret": []byte(secret), "in place of it": nil} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, oak := peertest.New(), ca(t, "oak")
				var seen *record
				open := func(name string) *Mux {
					cfg := configOf(t, n, name)
					cfg.TLS, cfg.Secret = always(cert(t, oak.IssueMember, certs.For{Name: name}, oak)), secret
					inner := cfg.Dial
					cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
						c, err := inner(ctx, network, addr)
						seen = &record{Conn: c}
						return seen, err
					}
					return listen(t, cfg)
				}
				if err := open("ash").Serve(echoes()); err != nil {
					t.Fatal(err)
				}
				c, err := open("birch").Dial(t.Context(), at("ash"), nil)
				if err != nil {
					t.Fatal(err)
				}
				word := []byte("a word that nobody else is to read")
				if got, err := c.Call(t.Context(), kindEcho, word); err != nil || !bytes.Equal(got, word) {
					t.Errorf("%q came back, %v", got, err)
				}
				c.Close()
				for _, said := range []*bytes.Buffer{&seen.read, &seen.written} {
					if said.Len() < 2*len(word) || bytes.Contains(said.Bytes(), word) || bytes.Contains(said.Bytes(), []byte(magic)) {
						t.Errorf("%d bytes, which can be read", said.Len())
					}
				}
			})
		})
	}
}

// Who does not belong is refused, and the log of the member that refuses says why.
func TestWhoDoesNotBelongIsRefused(t *testing.T) {
	now := func() time.Time { return time.Now() }
	tests := []struct {
		name   string
		dialer func(t *testing.T, cfg *Config, oak *certs.Authority)
		logs   []string
	}{
		{"without TLS", func(_ *testing.T, cfg *Config, _ *certs.Authority) { cfg.TLS = nil }, []string{"cause=plain", "HOLT_PEER_TLS_OPTIONAL"}},
		{"of a foreign CA", func(t *testing.T, cfg *Config, oak *certs.Authority) {
			cfg.TLS = always(cert(t, ca(t, "elm").IssueMember, certs.For{Name: "birch"}, oak))
		}, []string{"cause=certificate", "birch", "signed by", "elm"}},
		{"expired", func(t *testing.T, cfg *Config, oak *certs.Authority) {
			cfg.TLS = always(cert(t, oak.IssueMember, certs.For{Name: "birch", From: now().Add(-2 * time.Hour)}, oak))
		}, []string{"cause=certificate", "birch", "expired on 1999-12-31 23:00:00 UTC"}},
		{"not valid yet", func(t *testing.T, cfg *Config, oak *certs.Authority) {
			cfg.TLS = always(cert(t, oak.IssueMember, certs.For{Name: "birch", From: now().Add(2 * time.Hour)}, oak))
		}, []string{"cause=certificate", "birch", "not valid before 2000-01-01 02:00:00 UTC"}},
		{"a client's", func(t *testing.T, cfg *Config, oak *certs.Authority) {
			cfg.TLS = always(cert(t, oak.IssueClient, certs.For{Name: "birch"}, oak))
		}, []string{"cause=certificate", "birch", "a client's, not a member's"}},
		{"another member's", func(t *testing.T, cfg *Config, oak *certs.Authority) {
			cfg.TLS = always(cert(t, oak.IssueMember, certs.For{Name: "cedar"}, oak))
		}, []string{"member refused", "member=birch", "the certificate is another member's"}},
		{"without the secret", func(_ *testing.T, cfg *Config, _ *certs.Authority) { cfg.Secret = nil }, []string{"cause=secret"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, oak := peertest.New(), ca(t, "oak")
				ash, said := encrypted(t, n, "ash", always(cert(t, oak.IssueMember, certs.For{Name: "ash"}, oak)))
				cfg := configOf(t, n, "birch")
				cfg.LoopbackOnly = true // which lets it be without a secret
				cfg.TLS = always(cert(t, oak.IssueMember, certs.For{Name: "birch"}, oak))
				tt.dialer(t, &cfg, oak)
				err := talks(t, listen(t, cfg), "ash")
				synctest.Wait()
				if err == nil || errors.Is(err, errNoTLS) {
					t.Errorf("the dialer is told %v", err)
				}
				for _, part := range tt.logs {
					if !strings.Contains(said.String(), part) {
						t.Errorf("nothing of %q in\n%s", part, said)
					}
				}
				if ash.Counts().Plain != 0 {
					t.Error("a connection without TLS is open")
				}
			})
		})
	}
}

// A dialer believes no listener whose certificate is wrong, and says what is wrong with it.
func TestNoListenerWithAWrongCertificateIsBelieved(t *testing.T) {
	for says, issue := range map[string]func(t *testing.T, oak *certs.Authority) *certs.Set{
		"signed by \"elm\"": func(t *testing.T, oak *certs.Authority) *certs.Set {
			return cert(t, ca(t, "elm").IssueMember, certs.For{Name: "ash"}, oak)
		},
		"expired on": func(t *testing.T, oak *certs.Authority) *certs.Set {
			return cert(t, oak.IssueMember, certs.For{Name: "ash", From: time.Now().Add(-2 * time.Hour)}, oak)
		},
		"does not belong to member \"ash\"": func(t *testing.T, oak *certs.Authority) *certs.Set {
			return cert(t, oak.IssueMember, certs.For{Name: "cedar"}, oak)
		},
		"another use": func(t *testing.T, oak *certs.Authority) *certs.Set {
			return cert(t, oak.IssueClient, certs.For{Name: "ash"}, oak)
		},
	} {
		t.Run(says, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, oak := peertest.New(), ca(t, "oak")
				_, said := encrypted(t, n, "ash", always(issue(t, oak)))
				birch, _ := encrypted(t, n, "birch", always(cert(t, oak.IssueMember, certs.For{Name: "birch"}, oak)))
				if err := talks(t, birch, "ash"); err == nil || !strings.Contains(err.Error(), says) {
					t.Errorf("the dialer says %v", err)
				}
				synctest.Wait()
				if !strings.Contains(says, "does not belong") && !strings.Contains(said.String(), "refused this certificate") {
					t.Errorf("the listener says\n%s", said)
				}
			})
		})
	}
}

// A stranger on the port gets nothing: whatever is said, not a byte of ours, and the log has a line with the cause.
func TestAStrangerOnAPortWithTLSGetsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, oak := peertest.New(), ca(t, "oak")
		ash, said := encrypted(t, n, "ash", always(cert(t, oak.IssueMember, certs.For{Name: "ash"}, oak)))
		for _, raw := range []string{"GET / HTTP/1.1\r\n\r\n", "\x00\x01\x02\x03\x04\x05", magic + strings.Repeat("\x01", 100)} {
			c := plain(t, n, "ash:7")
			io.WriteString(c, raw)
			if got, err := io.ReadAll(c); len(got) != 0 || err != nil {
				t.Errorf("%q is answered %q, %v", raw, got, err)
			}
			time.Sleep(2 * refusalLogInterval)
		}
		for cause, cfg := range map[string]*tls.Config{
			"didn't provide a certificate":      {InsecureSkipVerify: true, NextProtos: []string{tlsProtocol}},
			"unsupported application protocols": {InsecureSkipVerify: true, NextProtos: []string{"h2", "http/1.1"}},
		} {
			c := tls.Client(plain(t, n, "ash:7"), cfg)
			err := c.HandshakeContext(t.Context())
			if err == nil {
				_, err = c.Read(make([]byte, 1))
			}
			if err == nil {
				t.Errorf("%v is let in", cfg.NextProtos)
			}
			synctest.Wait()
			if !strings.Contains(said.String(), cause) {
				t.Errorf("nothing of %q in\n%s", cause, said)
			}
			time.Sleep(2 * refusalLogInterval)
		}
		counts := ash.Counts()
		if counts.Refused[CauseStranger] != 4 || counts.Refused[CausePlain] != 1 || strings.Count(said.String(), "connection refused") != 5 {
			t.Errorf("counted %v; logged\n%s", counts, said)
		}
	})
}

// What a member said on the wire is no good a second time, and neither is what it says to somebody in the middle.
func TestNothingInTLSCanBeReplayedOrPassedOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, oak := peertest.New(), ca(t, "oak")
		_, said := encrypted(t, n, "ash", always(cert(t, oak.IssueMember, certs.For{Name: "ash"}, oak)))
		cfg := configOf(t, n, "birch")
		cfg.TLS = always(cert(t, oak.IssueMember, certs.For{Name: "birch"}, oak))
		var seen *record
		inner := cfg.Dial
		cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := inner(ctx, network, addr)
			seen = &record{Conn: c}
			return seen, err
		}
		birch := listen(t, cfg)
		if err := talks(t, birch, "ash"); err != nil {
			t.Fatal(err)
		}
		again := plain(t, n, "ash:7")
		again.Write(seen.written.Bytes())
		io.Copy(io.Discard, again)
		synctest.Wait()
		if !strings.Contains(said.String(), "connection refused") {
			t.Errorf("a replay left no line:\n%s", said)
		}

		// Somebody has cedar's certificate, but not the secret, and sits between birch and ash at cedar's address.
		thief := cert(t, oak.IssueMember, certs.For{Name: "cedar"}, oak)
		ln, _ := n.Listen("cedar:7")
		defer ln.Close()
		go func() {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			defer in.Close()
			from, err := always(thief).serverLink(t.Context(), in)
			if err != nil {
				return
			}
			out, _ := n.Dialer("cedar")(t.Context(), "tcp", "ash:7")
			to, err := always(thief).clientLink(t.Context(), out)
			if err != nil {
				return
			}
			defer to.Close()
			go io.Copy(to, from)
			io.Copy(from, to)
		}()
		time.Sleep(2 * refusalLogInterval)
		if c, err := birch.Dial(t.Context(), Target{Addr: "cedar:7"}, nil); err == nil {
			c.Close()
			t.Error("birch talks to ash through somebody else")
		}
		synctest.Wait()
		if !strings.Contains(said.String(), "cause=secret") {
			t.Errorf("ash says\n%s", said)
		}
	})
}

// A cluster moves from plain to TLS member by member: at each step everybody reaches everybody.
func TestAClusterMovesToTLSMemberByMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, oak := peertest.New(), ca(t, "oak")
		names := []string{"ash", "birch", "cedar"}
		members := make(map[string]*Mux)
		restart := func(name string, with *TLS) {
			if m := members[name]; m != nil {
				m.Close()
			}
			members[name], _ = encrypted(t, n, name, with)
		}
		of := func(name string, optional bool) *TLS {
			with := always(cert(t, oak.IssueMember, certs.For{Name: name}, oak))
			with.Optional = optional
			return with
		}
		all := func(when string) {
			for _, from := range names {
				for _, to := range names {
					if from == to {
						continue
					}
					if err := talks(t, members[from], to); err != nil {
						t.Errorf("%s: %s does not reach %s: %v", when, from, to, err)
					}
				}
			}
		}
		for _, name := range names {
			restart(name, nil)
		}
		all("plain")
		for _, name := range names {
			restart(name, of(name, true))
			all(name + " has a certificate")
		}
		c := dial(t, members["ash"], at("birch"), nil)
		if plain := members["birch"].Counts().Plain; plain != 0 {
			t.Errorf("%d connections without TLS once all can", plain)
		}
		c.Close()
		for _, name := range names {
			restart(name, of(name, false))
			all(name + " wants TLS")
		}
	})
}

// Once the move is over, nobody on the wire can have two members do without TLS.
func TestNobodyCanTakeTLSAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, oak := peertest.New(), ca(t, "oak")
		birch, _ := encrypted(t, n, "birch", always(cert(t, oak.IssueMember, certs.For{Name: "birch"}, oak)))
		ln, _ := n.Listen("ash:7")
		defer ln.Close()
		var plainly atomic.Bool
		go func() {
			for { // it hangs up on TLS, as a member does that does not know it
				c, err := ln.Accept()
				if err != nil {
					return
				}
				first := make([]byte, 1)
				io.ReadFull(c, first)
				if first[0] == magic[0] {
					plainly.Store(true)
				}
				c.Close()
			}
		}()
		if err := talks(t, birch, "ash"); !errors.Is(err, errNoTLS) || plainly.Load() {
			t.Errorf("error %v, without TLS %t", err, plainly.Load())
		}
	})
}

// A certificate that is replaced counts from the next connection on, and those that there are go on.
func TestARotatedCertificateCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, oak, elm := peertest.New(), ca(t, "oak"), ca(t, "elm")
		var now atomic.Pointer[certs.Set]
		now.Store(cert(t, oak.IssueMember, certs.For{Name: "ash"}, oak, elm))
		encrypted(t, n, "ash", &TLS{Now: now.Load})
		birch, _ := encrypted(t, n, "birch", always(cert(t, oak.IssueMember, certs.For{Name: "birch", Life: 20 * time.Hour}, oak, elm)))
		c := dial(t, birch, at("ash"), nil)
		time.Sleep(2 * time.Hour)
		if err := talks(t, birch, "ash"); err == nil {
			t.Error("an expired certificate is taken")
		}
		now.Store(cert(t, elm.IssueMember, certs.For{Name: "ash"}, oak, elm))
		if err := talks(t, birch, "ash"); err != nil {
			t.Errorf("with a new certificate: %v", err)
		}
		if _, err := c.Call(t.Context(), kindEcho, nil); err != nil {
			t.Errorf("the old connection: %v", err)
		}
	})
}

func TestOnlyARefusalIsReportedAsFailedAuthentication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, oak := peertest.New(), ca(t, "oak")
		secure, _ := encrypted(t, n, "secure", always(cert(t, oak.IssueMember, certs.For{Name: "secure"}, oak)))
		plaintext := member(t, n, "plaintext", nil)
		frozen, _ := n.Listen("frozen:7")
		defer frozen.Close()
		killed, _ := n.Listen("killed:7")
		defer killed.Close()
		go func() {
			for c, err := killed.Accept(); err == nil; c, err = killed.Accept() {
				c.Read(make([]byte, 1<<16))
				c.Close()
			}
		}()
		for _, dialer := range []*Mux{plaintext, secure} {
			for _, name := range []string{"frozen", "killed"} {
				_, err := dialer.Dial(t.Context(), at(name), nil)
				if err == nil || strings.Contains(err.Error(), "authentication") || strings.Contains(err.Error(), "?") {
					t.Errorf("Dial(%s) = %v, want an interrupted connection", name, err)
				}
			}
		}
		if _, err := plaintext.Dial(t.Context(), at("secure"), nil); !errors.Is(err, ErrAuth) || !strings.Contains(err.Error(), "requires TLS") {
			t.Errorf("Dial(secure) = %v, want an error that says that TLS is required", err)
		}
	})
}
