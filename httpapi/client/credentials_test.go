package client_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/httpapi/wire"
	"holt/internal/base/certs"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// tlsRig is a member that requires client certificates, and the configuration of its client.
type tlsRig struct {
	t       *testing.T
	backend *clienttest.Server
	server  *httptest.Server
	serving atomic.Pointer[tls.Config]
	ca      *certs.Authority
	cfg     client.Config
}

func newTLSRig(t *testing.T) *tlsRig {
	dir := t.TempDir()
	r := &tlsRig{t: t, backend: clienttest.New()}
	r.server = httptest.NewUnstartedServer(r.backend)
	r.server.Config.ErrorLog = log.New(io.Discard, "", 0)
	r.server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return r.serving.Load(), nil }}
	r.server.StartTLS()
	t.Cleanup(r.server.Close)
	t.Cleanup(r.backend.Close)
	r.cfg = client.Config{Endpoints: []string{r.server.URL},
		CAFile: filepath.Join(dir, "ca"), CertFile: filepath.Join(dir, "cert"), KeyFile: filepath.Join(dir, "key")}
	r.rotateCA()
	r.issue("bob")
	return r
}

// rotateCA replaces the CA on the member and in the client's CA file.
func (r *tlsRig) rotateCA() {
	r.ca = must(certs.NewAuthority("CA", time.Hour))
	root, _, _ := r.ca.PEM()
	cert, key, _ := r.ca.IssueMember(certs.For{Name: "a", Hosts: []string{"127.0.0.1"}, Life: time.Hour})
	set := must(certs.Parse(cert, key, root))
	r.serving.Store(&tls.Config{Certificates: []tls.Certificate{*set.Cert}, ClientCAs: set.Roots, ClientAuth: tls.RequireAndVerifyClientCert})
	must(0, os.WriteFile(r.cfg.CAFile, root, 0o600))
}

// issue replaces the client's certificate and key files.
func (r *tlsRig) issue(name string) *x509.Certificate {
	cert, key, _ := r.ca.IssueClient(certs.For{Name: name, Life: time.Hour})
	must(0, os.WriteFile(r.cfg.CertFile, cert, 0o600))
	must(0, os.WriteFile(r.cfg.KeyFile, key, 0o600))
	return must(certs.Parse(cert, key, nil)).Cert.Leaf
}

// Each blocking call reconnects and completes after the CA and the client certificate are replaced and its connection
// breaks.
func TestWaitersSurviveATLSRotation(t *testing.T) {
	tier.Slow(t)
	for _, call := range waitingCalls() {
		t.Run(call.name, func(t *testing.T) {
			t.Parallel()
			secure := newTLSRig(t)
			r := &waitRig{t: t, client: connect(t, secure.cfg)}
			r.holder = must(connect(t, client.Config{Endpoints: []string{secure.backend.URL}}).OpenSession(t.Context(), time.Minute))
			defer r.holder.Leave()
			r.held = must(r.holder.Mutex("/lock").Lock(t.Context()))
			if call.useSession {
				r.session = must(r.client.OpenSession(t.Context(), time.Minute))
				defer r.session.Leave()
				r.client = r.session.Client()
			}
			// Rotate just before the member sees the waiting request, and break the connection that carried it.
			var rotated atomic.Bool
			reconnected, signal := context.WithCancel(t.Context())
			defer signal()
			secure.backend.Before(func(_ http.ResponseWriter, req *http.Request) {
				if req.TLS == nil || !req.URL.Query().Has("wait") && req.Header.Get("Accept") != "text/event-stream" {
					return
				}
				if rotated.CompareAndSwap(false, true) {
					secure.rotateCA()
					secure.issue("bob")
					panic(http.ErrAbortHandler)
				}
				signal()
			})
			done := make(chan error, 1)
			go func() { done <- call.wait(t.Context(), r) }()
			select {
			case <-reconnected.Done():
			case err := <-done:
				t.Fatalf("the call returned %v, want it to reconnect", err)
			case <-time.After(30 * time.Second):
				t.Fatal("the call did not reconnect within 30s")
			}
			r.release()
			for range 3000 { // A watch reports only the changes after it has opened.
				select {
				case err := <-done:
					if err != nil {
						t.Errorf("the call returned %v after the release, want nil", err)
					}
					return
				case <-time.After(10 * time.Millisecond):
					secure.backend.Apply(znode.PutOp(znode.MustPath("/new"), ""))
				}
			}
			t.Error("the call did not return within 30s of the release")
		})
	}
}

func TestClientReconnectsWithTheRenewedCertificateWhenTheOldOneIsRejected(t *testing.T) {
	r := newTLSRig(t)
	c := connect(t, r.cfg)
	must(c.Sync(t.Context()))
	renewed := r.issue("bob")
	r.backend.Before(func(w http.ResponseWriter, req *http.Request) {
		if !req.TLS.PeerCertificates[0].Equal(renewed) {
			w.Header().Set("Holt-Zxid", "0")
			w.WriteHeader(http.StatusUnauthorized)
			io.WriteString(w, `{"code":"auth_failed"}`)
		}
	})
	if _, err := c.Put(t.Context(), "/a", nil, client.Any()); err != nil {
		t.Errorf("Put() = %v, want success with the renewed certificate", err)
	}
}

// While its key file is incomplete, the client reconnects with its previous certificate. Once the files hold a valid
// certificate for another subject, it logs in as that subject.
func TestUnusableTLSFilesAreIgnoredAndANewSubjectIsAdopted(t *testing.T) {
	r := newTLSRig(t)
	c := connect(t, r.cfg)
	checkCaller := func(when, name string) {
		t.Helper()
		time.Sleep(300 * time.Millisecond) // until the client's copy of the files is stale
		r.server.CloseClientConnections()
		if _, err := c.Sync(t.Context()); err != nil {
			t.Fatalf("%s, Sync() on a new connection = %v, want nil", when, err)
		}
		want := wire.Identity{Scheme: "x509", ID: "CN=" + name}
		if ids, err := c.WhoAmI(t.Context()); err != nil || !slices.Contains(ids, want) {
			t.Errorf("%s, WhoAmI() = %v, %v, want it to include %v", when, ids, err, want)
		}
	}
	must(0, os.WriteFile(r.cfg.KeyFile, []byte("-----BEGIN"), 0o600))
	checkCaller("with an incomplete key file", "bob")
	r.issue("ann")
	checkCaller("with a new certificate", "ann")
}
