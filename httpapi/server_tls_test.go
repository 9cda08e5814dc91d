package httpapi_test

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi"
	"holt/internal/base/certs"
	"holt/tests/tier"
)

// secured is a server with an additional TLS listener.
type secured struct {
	*server
	at   string // host:port of the TLS listener
	ca   *certs.Authority
	cert atomic.Pointer[tls.Config] // the current configuration
}

func newCA(t *testing.T) *certs.Authority {
	t.Helper()
	ca, err := certs.NewAuthority("oak", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// issue creates a certificate, and bundles it with the CA that its holder trusts.
func issue(t *testing.T, by func(certs.For) (cert, key []byte, err error), f certs.For, trusted *certs.Authority) *certs.Set {
	t.Helper()
	if f.Life == 0 {
		f.Life = time.Hour
	}
	cert, key, err := by(f)
	if err != nil {
		t.Fatal(err)
	}
	root, _, err := trusted.PEM()
	if err != nil {
		t.Fatal(err)
	}
	s, err := certs.Parse(cert, key, root)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func startSecured(t *testing.T, optional bool) *secured {
	t.Helper()
	s := &secured{server: start(t), ca: newCA(t)}
	s.renew()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.at = l.Addr().String()
	log := slog.New(slog.NewTextHandler(s.log, nil))
	srv := httpapi.NewServer(s.at, s.api.Handler(), log)
	served := make(chan struct{})
	go func() {
		_ = srv.Serve(httpapi.SecureListener(l, httpapi.TLS{Config: s.cert.Load, Optional: optional, Logger: log}))
		close(served)
	}()
	t.Cleanup(func() { _ = srv.Close(); <-served })
	return s
}

// renew gives the server another certificate.
func (s *secured) renew() {
	s.t.Helper()
	set := issue(s.t, s.ca.IssueMember, certs.For{Name: "ash", Hosts: []string{"127.0.0.1"}}, s.ca)
	s.cert.Store(&tls.Config{NextProtos: []string{"h2", "http/1.1"}, Certificates: []tls.Certificate{*set.Cert},
		ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: set.Roots})
}

// versions lists the HTTP versions that are tested over TLS.
var versions = []string{"HTTP/1.1", "HTTP/2.0"}

// as returns a client for one HTTP version. It presents cert unless that is nil.
func (s *secured) as(version string, cert *certs.Set) *http.Client {
	set := cert
	if set == nil {
		set = issue(s.t, s.ca.IssueClient, certs.For{Name: "nobody"}, s.ca)
	}
	tr := &http.Transport{Protocols: new(http.Protocols), TLSClientConfig: &tls.Config{RootCAs: set.Roots}}
	tr.Protocols.SetHTTP1(version == "HTTP/1.1")
	tr.Protocols.SetHTTP2(version == "HTTP/2.0")
	if cert != nil {
		tr.TLSClientConfig.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return cert.Cert, nil }
	}
	s.t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr, Timeout: hangTimeout}
}

func (s *secured) sendRequest(c *http.Client, method, target, body string) (*http.Response, string) {
	s.t.Helper()
	r, err := http.NewRequest(method, "https://"+s.at+target, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	res, err := c.Do(r)
	if err != nil {
		s.t.Fatalf("requesting %s %s: %v", method, target, err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		s.t.Fatalf("reading the response to %s %s failed: %v, want a complete body", method, target, err)
	}
	return res, string(b)
}

// The subject of a client certificate identifies the caller in /v1/whoami and in ACLs.
func TestACertificateIsAnIdentity(t *testing.T) {
	s := startSecured(t, false)
	for i, version := range versions {
		bob := s.as(version, issue(t, s.ca.IssueClient, certs.For{Name: "bob"}, s.ca))
		ann := s.as(version, issue(t, s.ca.IssueClient, certs.For{Name: "ann"}, s.ca))
		if res, text := s.sendRequest(bob, "GET", "/v1/whoami", ""); res.Proto != version || !strings.Contains(text, `{"scheme":"x509","id":"CN=bob"}`) {
			t.Errorf("whoami over %s returned %s, want x509:CN=bob over %s", res.Proto, text, version)
		}
		path := fmt.Sprintf("/v1/znodes/bobs%d", i)
		if res, text := s.sendRequest(bob, "PUT", path+"?acl=auth::cdrwa", "x"); res.StatusCode != http.StatusCreated {
			t.Fatalf("the PUT over %s returned %s, want 201: %s", version, res.Status, text)
		}
		for c, want := range map[*http.Client]int{bob: http.StatusOK, ann: http.StatusForbidden, s.as(version, nil): http.StatusForbidden} {
			if res, text := s.sendRequest(c, "GET", path, ""); res.StatusCode != want {
				t.Errorf("GET %s over %s returned %s, want %d: %s", path, version, res.Status, want, text)
			}
		}
	}
}

// An invalid certificate fails the handshake instead of being treated as anonymous. The client gets an alert, and the server
// logs the reason.
func TestAWrongClientCertificateIsRefused(t *testing.T) {
	tier.Slow(t)
	s := startSecured(t, false)
	otherCA := newCA(t)
	for logged, cert := range map[string]*certs.Set{
		"expired on":       issue(t, s.ca.IssueClient, certs.For{Name: "late", From: time.Now().Add(-2 * time.Hour)}, s.ca),
		"not valid before": issue(t, s.ca.IssueClient, certs.For{Name: "early", From: time.Now().Add(30 * time.Minute)}, s.ca),
		"signed by":        issue(t, otherCA.IssueClient, certs.For{Name: "foreign"}, s.ca),
	} {
		eventually(t, "the log contains "+logged, func() bool { // At most one failure is logged each second.
			// An HTTP request may fail to be written after the alert has arrived, and net/http then drops the alert.
			conn, err := tls.Dial("tcp", s.at, s.as("HTTP/1.1", cert).Transport.(*http.Transport).TLSClientConfig)
			if err == nil {
				defer conn.Close()
				_ = conn.SetReadDeadline(time.Now().Add(hangTimeout))
				_, err = conn.Read(make([]byte, 1))
			}
			if !certs.Refused(err) {
				t.Fatalf("connecting with the certificate for %q returned %v, want a TLS alert", logged, err)
			}
			return strings.Contains(s.log.String(), logged)
		})
	}
}

func TestStreamsPipelinesAndPollsWorkOverTLS(t *testing.T) {
	s := startSecured(t, false)
	for i, version := range versions {
		c, path := s.as(version, nil), fmt.Sprintf("/v1/znodes/lasting%d", i)
		s.sendRequest(c, "PUT", path, "one")
		res, err := c.Get("https://" + s.at + strings.Replace(path, "znodes", "watch", 1))
		if err != nil {
			t.Fatalf("%s: opening a watch failed: %v, want a stream", version, err)
		}
		defer res.Body.Close()
		events := bufio.NewReader(res.Body)
		until := func(text string) {
			for line := ""; !strings.Contains(line, text); {
				if line, err = events.ReadString('\n'); err != nil {
					t.Fatalf("%s: the stream ended before %q: %v", version, text, err)
				}
			}
		}
		until("event: open")

		in, out := io.Pipe()
		r, err := http.NewRequest("POST", "https://"+s.at+"/v1/pipeline", in)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/x-ndjson")
		pipe, err := c.Do(r)
		if err != nil {
			t.Fatalf("%s: opening a pipeline failed: %v, want a response before its body ends", version, err)
		}
		defer pipe.Body.Close()
		answers := bufio.NewReader(pipe.Body)
		for n := range 3 {
			fmt.Fprintf(out, `{"op":"set","path":"/lasting%d","data":"%d"}`+"\n", i, n)
			if text, err := answers.ReadString('\n'); err != nil || !strings.Contains(text, `"code":"ok"`) {
				t.Fatalf("%s: line %d returned %q, %v, want ok", version, n, text, err)
			}
			until("NodeDataChanged")
		}

		_, stat := s.sendRequest(c, "GET", path, "")
		held := make(chan string, 1)
		ready, _ := s.sendRequest(c, "HEAD", path, "")
		subscriptions, _ := s.Hub.Streams()
		go func() {
			r, _ := http.NewRequest("GET", "https://"+s.at+path+"?wait=60s", nil)
			r.Header.Set("If-None-Match", ready.Header.Get("Etag"))
			res, err := c.Do(r)
			if err != nil {
				held <- err.Error()
				return
			}
			defer res.Body.Close()
			b, _ := io.ReadAll(res.Body)
			held <- string(b)
		}()
		eventually(t, "the poll is waiting", func() bool { n, _ := s.Hub.Streams(); return n == subscriptions+1 })
		s.sendRequest(c, "PUT", path, "new")
		if got := <-held; got != "new" || stat != "2" {
			t.Errorf("%s: the poll returned %q and the earlier read %q, want new and 2", version, got, stat)
		}
		out.Close()
		if _, err := io.Copy(io.Discard, answers); err != nil {
			t.Errorf("%s: reading the rest of the pipeline failed: %v, want it to end cleanly", version, err)
		}
	}
}

// A plaintext request to the TLS port gets a 421 JSON problem that points to https://. A malformed request over TLS
// gets a JSON problem too.
func TestTLSPortRejectsPlaintextAndMalformedHTTPWithProblems(t *testing.T) {
	s := startSecured(t, false)
	res, err := http.Get("http://" + s.at + "/v1/znodes/")
	if err != nil {
		t.Fatalf("a plaintext request to the TLS port failed: %v, want a 421 response", err)
	}
	defer res.Body.Close()
	text, _ := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusMisdirectedRequest || !bytes.Contains(text, []byte("https://")) || res.Header.Get("Content-Type") != "application/problem+json" {
		t.Errorf("a plaintext request returned %s %v %s, want a 421 problem that mentions https://", res.Status, res.Header, text)
	}
	set := issue(t, s.ca.IssueClient, certs.For{Name: "bob"}, s.ca)
	c, err := tls.Dial("tcp", s.at, &tls.Config{RootCAs: set.Roots})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	io.WriteString(c, "GET /%zz HTTP/1.1\r\nHost: x\r\n\r\n")
	if res, err = http.ReadResponse(bufio.NewReader(c), nil); err != nil || res.Header.Get("Content-Type") != "application/problem+json" {
		t.Errorf("a malformed request returned %v, %v, want a problem", res, err)
	}
}

// With TLS.Optional, one port serves both plaintext and TLS requests while its certificate is replaced 20 times.
func TestOptionalTLSServesBothSchemesDuringCertificateRotation(t *testing.T) {
	s := startSecured(t, true)
	var all sync.WaitGroup
	var done atomic.Int32
	stop := make(chan struct{})
	for _, scheme := range []string{"http", "https"} {
		for _, version := range versions {
			all.Go(func() {
				c := s.as(version, nil)
				if scheme == "http" {
					c = http.DefaultClient
				}
				for n := 0; ; n++ {
					res, err := c.Get(scheme + "://" + s.at + "/v1/limits")
					if err != nil {
						t.Errorf("a request over %s failed during the rotation: %v, want 200", scheme, err)
						return
					}
					io.Copy(io.Discard, res.Body)
					res.Body.Close()
					if res.StatusCode != http.StatusOK {
						t.Errorf("a request over %s returned %s, want 200", scheme, res.Status)
						return
					}
					done.Add(1)
					c.CloseIdleConnections()
					select {
					case <-stop:
						return
					default:
					}
				}
			})
		}
	}
	for range 20 {
		s.renew()
		before := done.Load()
		eventually(t, "more requests have succeeded after the certificate was replaced", func() bool { return done.Load() > before+8 })
	}
	close(stop)
	all.Wait()
}
