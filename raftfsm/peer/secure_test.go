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

	"holt/internal/base/certs"
	"holt/raftfsm/peer/peertest"
	"holt/tests/testutil"
)

// ca returns a new certificate authority.
func ca(t *testing.T, name string) *certs.Authority {
	t.Helper()
	a, err := certs.NewAuthority(name, 24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

type issuer func(certs.For) (cert, key []byte, err error)

// cert returns a newly issued certificate together with the CAs that its holder trusts.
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

func staticTLS(s *certs.Set) *TLS { return &TLS{Now: func() *certs.Set { return s }} }

// tlsMember starts an echoing member with the given TLS settings, and returns it and its log.
func tlsMember(t *testing.T, n *peertest.Network, name string, with *TLS) (*Mux, *testutil.Buffer) {
	t.Helper()
	cfg, output := configOf(t, n, name), new(testutil.Buffer)
	cfg.TLS, cfg.Logger = with, slog.New(slog.NewTextHandler(output, nil))
	m := listen(t, cfg)
	if err := m.Serve(echoRoutes()); err != nil {
		t.Fatal(err)
	}
	return m, output
}

func dialAndEcho(t *testing.T, from *Mux, to string) error {
	t.Helper()
	c, err := from.Dial(t.Context(), at(to), nil)
	if err != nil {
		return err
	}
	defer c.Close()
	if got, err := c.Call(t.Context(), kindEcho, []byte("hi")); err != nil || string(got) != "hi" {
		t.Errorf("Call() from %s to %s = %q, %v, want an echo", from.cfg.Name, to, got, err)
	}
	return nil
}

// Members with certificates from one CA connect with or without a shared secret, and their traffic is encrypted.
func TestMembersTalkInTLS(t *testing.T) {
	for name, secret := range map[string][]byte{"besides the secret": []byte(secret), "in place of it": nil} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, clusterCA := peertest.New(), ca(t, "oak")
				var seen *recordingConn
				open := func(name string) *Mux {
					cfg := configOf(t, n, name)
					cfg.TLS, cfg.Secret = staticTLS(cert(t, clusterCA.IssueMember, certs.For{Name: name}, clusterCA)), secret
					inner := cfg.Dial
					cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
						c, err := inner(ctx, network, addr)
						seen = &recordingConn{Conn: c}
						return seen, err
					}
					return listen(t, cfg)
				}
				if err := open("ash").Serve(echoRoutes()); err != nil {
					t.Fatal(err)
				}
				c, err := open("birch").Dial(t.Context(), at("ash"), nil)
				if err != nil {
					t.Fatalf("Dial() over TLS = %v, want a connection", err)
				}
				word := []byte("a word that nobody else is to read")
				if got, err := c.Call(t.Context(), kindEcho, word); err != nil || !bytes.Equal(got, word) {
					t.Errorf("Call() = %q, %v, want an echo", got, err)
				}
				c.Close()
				for _, output := range []*bytes.Buffer{&seen.read, &seen.written} {
					if output.Len() < 2*len(word) || bytes.Contains(output.Bytes(), word) || bytes.Contains(output.Bytes(), []byte(magic)) {
						t.Errorf("recorded %q, want at least %d bytes and no plaintext", output.Bytes(), 2*len(word))
					}
				}
			})
		})
	}
}

// A member that requires TLS refuses a dialer without TLS, without the shared secret, or with a certificate that is
// untrusted, outside its validity period or not issued to that member. It logs the reason for each refusal.
func TestDialerWithInvalidCredentialsIsRefused(t *testing.T) {
	now := func() time.Time { return time.Now() }
	tests := []struct {
		name   string
		dialer func(t *testing.T, cfg *Config, clusterCA *certs.Authority)
		logs   []string
	}{
		{"without TLS", func(_ *testing.T, cfg *Config, _ *certs.Authority) { cfg.TLS = nil }, []string{"cause=plain", "HOLT_PEER_TLS_OPTIONAL"}},
		{"of a foreign CA", func(t *testing.T, cfg *Config, clusterCA *certs.Authority) {
			cfg.TLS = staticTLS(cert(t, ca(t, "elm").IssueMember, certs.For{Name: "birch"}, clusterCA))
		}, []string{"cause=certificate", "birch", "signed by", "elm"}},
		{"expired", func(t *testing.T, cfg *Config, clusterCA *certs.Authority) {
			cfg.TLS = staticTLS(cert(t, clusterCA.IssueMember, certs.For{Name: "birch", From: now().Add(-2 * time.Hour)}, clusterCA))
		}, []string{"cause=certificate", "birch", "expired on 1999-12-31 23:00:00 UTC"}},
		{"not valid yet", func(t *testing.T, cfg *Config, clusterCA *certs.Authority) {
			cfg.TLS = staticTLS(cert(t, clusterCA.IssueMember, certs.For{Name: "birch", From: now().Add(2 * time.Hour)}, clusterCA))
		}, []string{"cause=certificate", "birch", "not valid before 2000-01-01 02:00:00 UTC"}},
		{"a client's", func(t *testing.T, cfg *Config, clusterCA *certs.Authority) {
			cfg.TLS = staticTLS(cert(t, clusterCA.IssueClient, certs.For{Name: "birch"}, clusterCA))
		}, []string{"cause=certificate", "birch", "a client's, not a member's"}},
		{"another member's", func(t *testing.T, cfg *Config, clusterCA *certs.Authority) {
			cfg.TLS = staticTLS(cert(t, clusterCA.IssueMember, certs.For{Name: "cedar"}, clusterCA))
		}, []string{"member refused", "member=birch", "the certificate is another member's"}},
		{"without the secret", func(_ *testing.T, cfg *Config, _ *certs.Authority) { cfg.Secret = nil }, []string{"cause=secret"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, clusterCA := peertest.New(), ca(t, "oak")
				ash, output := tlsMember(t, n, "ash", staticTLS(cert(t, clusterCA.IssueMember, certs.For{Name: "ash"}, clusterCA)))
				cfg := configOf(t, n, "birch")
				cfg.LoopbackOnly = true // This allows an empty secret.
				cfg.TLS = staticTLS(cert(t, clusterCA.IssueMember, certs.For{Name: "birch"}, clusterCA))
				tt.dialer(t, &cfg, clusterCA)
				err := dialAndEcho(t, listen(t, cfg), "ash")
				synctest.Wait()
				if err == nil || errors.Is(err, errNoTLS) {
					t.Errorf("Dial() = %v, want an error other than errNoTLS", err)
				}
				for _, part := range tt.logs {
					if !strings.Contains(output.String(), part) {
						t.Errorf("the log does not contain %q:\n%s", part, output)
					}
				}
				if ash.Counts().Plain != 0 {
					t.Errorf("%d connections without TLS are open, want 0", ash.Counts().Plain)
				}
			})
		})
	}
}

// Dial fails if the listener's certificate is untrusted, expired, another member's or a client's, and the error says
// which. Except for another member's certificate, the listener also logs that its certificate was refused.
func TestDialerRejectsAnInvalidListenerCertificate(t *testing.T) {
	for wantText, issue := range map[string]func(t *testing.T, clusterCA *certs.Authority) *certs.Set{
		"signed by \"elm\"": func(t *testing.T, clusterCA *certs.Authority) *certs.Set {
			return cert(t, ca(t, "elm").IssueMember, certs.For{Name: "ash"}, clusterCA)
		},
		"expired on": func(t *testing.T, clusterCA *certs.Authority) *certs.Set {
			return cert(t, clusterCA.IssueMember, certs.For{Name: "ash", From: time.Now().Add(-2 * time.Hour)}, clusterCA)
		},
		"does not belong to member \"ash\"": func(t *testing.T, clusterCA *certs.Authority) *certs.Set {
			return cert(t, clusterCA.IssueMember, certs.For{Name: "cedar"}, clusterCA)
		},
		"another use": func(t *testing.T, clusterCA *certs.Authority) *certs.Set {
			return cert(t, clusterCA.IssueClient, certs.For{Name: "ash"}, clusterCA)
		},
	} {
		t.Run(wantText, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, clusterCA := peertest.New(), ca(t, "oak")
				_, output := tlsMember(t, n, "ash", staticTLS(issue(t, clusterCA)))
				birch, _ := tlsMember(t, n, "birch", staticTLS(cert(t, clusterCA.IssueMember, certs.For{Name: "birch"}, clusterCA)))
				if err := dialAndEcho(t, birch, "ash"); err == nil || !strings.Contains(err.Error(), wantText) {
					t.Errorf("Dial() = %v, want an error containing %q", err, wantText)
				}
				synctest.Wait()
				if !strings.Contains(wantText, "does not belong") && !strings.Contains(output.String(), "refused this certificate") {
					t.Errorf("the listener did not log that its certificate was refused:\n%s", output)
				}
			})
		})
	}
}

// A client that is not a member receives no application data, and each refusal is logged and counted.
func TestTLSPortRefusesNonMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, clusterCA := peertest.New(), ca(t, "oak")
		ash, output := tlsMember(t, n, "ash", staticTLS(cert(t, clusterCA.IssueMember, certs.For{Name: "ash"}, clusterCA)))
		for _, raw := range []string{"GET / HTTP/1.1\r\n\r\n", "\x00\x01\x02\x03\x04\x05", magic + strings.Repeat("\x01", 100)} {
			c := plain(t, n, "ash:7")
			io.WriteString(c, raw)
			if got, err := io.ReadAll(c); len(got) != 0 || err != nil {
				t.Errorf("the response to %q is %q, %v, want a close without data", raw, got, err)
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
				t.Errorf("a client with the protocols %v and no certificate was accepted", cfg.NextProtos)
			}
			synctest.Wait()
			if !strings.Contains(output.String(), cause) {
				t.Errorf("the log does not contain %q:\n%s", cause, output)
			}
			time.Sleep(2 * refusalLogInterval)
		}
		counts := ash.Counts()
		if counts.Refused[CauseStranger] != 4 || counts.Refused[CausePlain] != 1 || strings.Count(output.String(), "connection refused") != 5 {
			t.Errorf("Counts() = %v, want 4 refused non-members and 1 plaintext refusal, each logged:\n%s", counts, output)
		}
	})
}

// A listener refuses and logs a replay of a recorded TLS connection. It also refuses a handshake that is relayed by a
// third party that has a valid member certificate but not the shared secret.
func TestTLSHandshakeCannotBeReplayedOrRelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, clusterCA := peertest.New(), ca(t, "oak")
		_, output := tlsMember(t, n, "ash", staticTLS(cert(t, clusterCA.IssueMember, certs.For{Name: "ash"}, clusterCA)))
		cfg := configOf(t, n, "birch")
		cfg.TLS = staticTLS(cert(t, clusterCA.IssueMember, certs.For{Name: "birch"}, clusterCA))
		var seen *recordingConn
		inner := cfg.Dial
		cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := inner(ctx, network, addr)
			seen = &recordingConn{Conn: c}
			return seen, err
		}
		birch := listen(t, cfg)
		if err := dialAndEcho(t, birch, "ash"); err != nil {
			t.Fatal(err)
		}
		again := plain(t, n, "ash:7")
		again.Write(seen.written.Bytes())
		io.Copy(io.Discard, again)
		synctest.Wait()
		if !strings.Contains(output.String(), "connection refused") {
			t.Errorf("the replay was not logged as refused:\n%s", output)
		}

		// An attacker with cedar's certificate and address, but without the secret, relays between birch and ash.
		thief := cert(t, clusterCA.IssueMember, certs.For{Name: "cedar"}, clusterCA)
		ln, _ := n.Listen("cedar:7")
		defer ln.Close()
		go func() {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			defer in.Close()
			from, err := staticTLS(thief).serverLink(t.Context(), in)
			if err != nil {
				return
			}
			out, _ := n.Dialer("cedar")(t.Context(), "tcp", "ash:7")
			to, err := staticTLS(thief).clientLink(t.Context(), out)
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
			t.Error("birch connected to ash through the relay, want an error")
		}
		synctest.Wait()
		if !strings.Contains(output.String(), "cause=secret") {
			t.Errorf("ash did not log cause=secret:\n%s", output)
		}
	})
}

// All members can reach each other at every step of a rolling migration from plaintext to TLS.
func TestAClusterMovesToTLSMemberByMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, clusterCA := peertest.New(), ca(t, "oak")
		names := []string{"ash", "birch", "cedar"}
		members := make(map[string]*Mux)
		restart := func(name string, with *TLS) {
			if m := members[name]; m != nil {
				m.Close()
			}
			members[name], _ = tlsMember(t, n, name, with)
		}
		of := func(name string, optional bool) *TLS {
			with := staticTLS(cert(t, clusterCA.IssueMember, certs.For{Name: name}, clusterCA))
			with.Optional = optional
			return with
		}
		all := func(when string) {
			for _, from := range names {
				for _, to := range names {
					if from == to {
						continue
					}
					if err := dialAndEcho(t, members[from], to); err != nil {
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
			t.Errorf("%d plaintext connections after all members got certificates, want 0", plain)
		}
		c.Close()
		for _, name := range names {
			restart(name, of(name, false))
			all(name + " wants TLS")
		}
	})
}

func TestRequiredTLSNeverFallsBackToPlaintext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, clusterCA := peertest.New(), ca(t, "oak")
		birch, _ := tlsMember(t, n, "birch", staticTLS(cert(t, clusterCA.IssueMember, certs.For{Name: "birch"}, clusterCA)))
		ln, _ := n.Listen("ash:7")
		defer ln.Close()
		var sawPlaintext atomic.Bool
		go func() {
			for { // Close every connection, as a member without TLS support would.
				c, err := ln.Accept()
				if err != nil {
					return
				}
				first := make([]byte, 1)
				io.ReadFull(c, first)
				if first[0] == magic[0] {
					sawPlaintext.Store(true)
				}
				c.Close()
			}
		}()
		if err := dialAndEcho(t, birch, "ash"); !errors.Is(err, errNoTLS) || sawPlaintext.Load() {
			t.Errorf("Dial() = %v, tried plaintext = %t, want errNoTLS and false", err, sawPlaintext.Load())
		}
	})
}

// Dials fail once the listener's certificate has expired, and succeed after it is replaced. A connection that was opened
// earlier keeps working.
func TestRotatedCertificateAppliesToNewConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, clusterCA, otherCA := peertest.New(), ca(t, "oak"), ca(t, "elm")
		var now atomic.Pointer[certs.Set]
		now.Store(cert(t, clusterCA.IssueMember, certs.For{Name: "ash"}, clusterCA, otherCA))
		tlsMember(t, n, "ash", &TLS{Now: now.Load})
		birch, _ := tlsMember(t, n, "birch", staticTLS(cert(t, clusterCA.IssueMember, certs.For{Name: "birch", Life: 20 * time.Hour}, clusterCA, otherCA)))
		c := dial(t, birch, at("ash"), nil)
		time.Sleep(2 * time.Hour)
		if err := dialAndEcho(t, birch, "ash"); err == nil {
			t.Error("an expired certificate was accepted")
		}
		now.Store(cert(t, otherCA.IssueMember, certs.For{Name: "ash"}, clusterCA, otherCA))
		if err := dialAndEcho(t, birch, "ash"); err != nil {
			t.Errorf("Dial() with the new certificate failed: %v", err)
		}
		if _, err := c.Call(t.Context(), kindEcho, nil); err != nil {
			t.Errorf("Call() on the old connection failed: %v", err)
		}
	})
}

// The error for a frozen or killed listener does not mention authentication. In contrast, a plaintext dial to a member
// that requires TLS gets an ErrAuth that says so.
func TestAnInterruptedHandshakeIsNotDescribedAsFailedAuthentication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, clusterCA := peertest.New(), ca(t, "oak")
		secure, _ := tlsMember(t, n, "secure", staticTLS(cert(t, clusterCA.IssueMember, certs.For{Name: "secure"}, clusterCA)))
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
					t.Errorf("Dial(%s) from the %s member = %v, want an error without the word \"authentication\" or a question mark", name, dialer.cfg.Name, err)
				}
			}
		}
		if _, err := plaintext.Dial(t.Context(), at("secure"), nil); !errors.Is(err, ErrAuth) || !strings.Contains(err.Error(), "requires TLS") {
			t.Errorf("Dial(secure) = %v, want an ErrAuth that says that TLS is required", err)
		}
	})
}
