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
	"holt/raftfsm/certs"
	"holt/tests/tier"
)

// secured is a server that also listens in TLS.
type secured struct {
	*server
	at   string // host:port of it
	ca   *certs.Authority
	cert atomic.Pointer[tls.Config] // what it has now
}

func newCA(t *testing.T) *certs.Authority {
	t.Helper()
	ca, err := certs.NewAuthority("oak", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// issue makes a certificate, with those that its holder trusts.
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

// versions are those of HTTP that TLS is spoken with.
var versions = []string{"HTTP/1.1", "HTTP/2.0"}

// as is a client that speaks one version, with a certificate if cert is not nil.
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
	return &http.Client{Transport: tr, Timeout: hang}
}

func (s *secured) ask(c *http.Client, method, target, body string) (*http.Response, string) {
	s.t.Helper()
	r, err := http.NewRequest(method, "https://"+s.at+target, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	res, err := c.Do(r)
	if err != nil {
		s.t.Fatalf("%s %s: %v", method, target, err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return res, string(b)
}

// The subject of a client's certificate is who it is, for whoami and ACLs.
func TestACertificateIsAnIdentity(t *testing.T) {
	s := startSecured(t, false)
	for i, version := range versions {
		bob := s.as(version, issue(t, s.ca.IssueClient, certs.For{Name: "bob"}, s.ca))
		ann := s.as(version, issue(t, s.ca.IssueClient, certs.For{Name: "ann"}, s.ca))
		if res, said := s.ask(bob, "GET", "/v1/whoami", ""); res.Proto != version || !strings.Contains(said, `{"scheme":"x509","id":"CN=bob"}`) {
			t.Errorf("%s: %s", res.Proto, said)
		}
		path := fmt.Sprintf("/v1/znodes/bobs%d", i)
		if res, said := s.ask(bob, "PUT", path+"?acl=auth::cdrwa", "x"); res.StatusCode != http.StatusCreated {
			t.Fatalf("%s: %s", res.Status, said)
		}
		for c, want := range map[*http.Client]int{bob: http.StatusOK, ann: http.StatusForbidden, s.as(version, nil): http.StatusForbidden} {
			if res, said := s.ask(c, "GET", path, ""); res.StatusCode != want {
				t.Errorf("%s in place of %d: %s", res.Status, want, said)
			}
		}
	}
}

// A wrong certificate never passes for none: there is no connection, both sides are told why, and the log has a line.
func TestAWrongClientCertificateIsRefused(t *testing.T) {
	tier.Slow(t)
	s := startSecured(t, false)
	elm := newCA(t)
	for logged, cert := range map[string]*certs.Set{
		"expired on":       issue(t, s.ca.IssueClient, certs.For{Name: "late", From: time.Now().Add(-2 * time.Hour)}, s.ca),
		"not valid before": issue(t, s.ca.IssueClient, certs.For{Name: "early", From: time.Now().Add(30 * time.Minute)}, s.ca),
		"signed by":        issue(t, elm.IssueClient, certs.For{Name: "foreign"}, s.ca),
	} {
		eventually(t, "the log has a line of "+logged, func() bool { // which it has of one a second
			// An HTTP request may fail to be written after the alert has arrived, and net/http then drops the alert.
			conn, err := tls.Dial("tcp", s.at, s.as("HTTP/1.1", cert).Transport.(*http.Transport).TLSClientConfig)
			if err == nil {
				defer conn.Close()
				_ = conn.SetReadDeadline(time.Now().Add(hang))
				_, err = conn.Read(make([]byte, 1))
			}
			if !certs.Refused(err) {
				t.Fatalf("%s: %v", logged, err)
			}
			return strings.Contains(s.log.String(), logged)
		})
	}
}

// Events come as they happen, a held answer when there is one, and a pipeline answers while it is written to: over both versions of HTTP.
func TestWhatLastsInTLS(t *testing.T) {
	s := startSecured(t, false)
	for i, version := range versions {
		c, path := s.as(version, nil), fmt.Sprintf("/v1/znodes/lasting%d", i)
		s.ask(c, "PUT", path, "one")
		res, err := c.Get("https://" + s.at + strings.Replace(path, "znodes", "watch", 1))
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		events := bufio.NewReader(res.Body)
		until := func(said string) {
			for line := ""; !strings.Contains(line, said); {
				if line, err = events.ReadString('\n'); err != nil {
					t.Fatalf("%s before %s: %v", version, said, err)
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
			t.Fatal(err)
		}
		defer pipe.Body.Close()
		answers := bufio.NewReader(pipe.Body)
		for n := range 3 {
			fmt.Fprintf(out, `{"op":"set","path":"/lasting%d","data":"%d"}`+"\n", i, n)
			if said, err := answers.ReadString('\n'); err != nil || !strings.Contains(said, `"code":"ok"`) {
				t.Fatalf("%s: line %d is answered %q, %v", version, n, said, err)
			}
			until("NodeDataChanged")
		}

		_, stat := s.ask(c, "GET", path, "")
		held := make(chan string, 1)
		ready, _ := s.ask(c, "HEAD", path, "")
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
		s.ask(c, "PUT", path, "new")
		if got := <-held; got != "new" || stat != "2" {
			t.Errorf("%s: the held answer is %q, before it was %q", version, got, stat)
		}
		out.Close()
		if _, err := io.Copy(io.Discard, answers); err != nil {
			t.Errorf("%s: the end of the pipeline: %v", version, err)
		}
	}
}

// What comes without TLS is told so as by a problem, and what is no HTTP within TLS as well.
func TestRefusalsBesideTLSAreProblems(t *testing.T) {
	s := startSecured(t, false)
	res, err := http.Get("http://" + s.at + "/v1/znodes/")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	said, _ := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusMisdirectedRequest || !bytes.Contains(said, []byte("https://")) || res.Header.Get("Content-Type") != "application/problem+json" {
		t.Errorf("%s %v %s", res.Status, res.Header, said)
	}
	set := issue(t, s.ca.IssueClient, certs.For{Name: "bob"}, s.ca)
	c, err := tls.Dial("tcp", s.at, &tls.Config{RootCAs: set.Roots})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	io.WriteString(c, "GET /%zz HTTP/1.1\r\nHost: x\r\n\r\n")
	if res, err = http.ReadResponse(bufio.NewReader(c), nil); err != nil || res.Header.Get("Content-Type") != "application/problem+json" {
		t.Errorf("%v, %v", res, err)
	}
}

// While TLS is optional one port serves both, and a certificate that is replaced fails no request.
func TestClientsMoveToTLSAndItsCertificateChanges(t *testing.T) {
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
						t.Errorf("%s: %v", scheme, err)
						return
					}
					io.Copy(io.Discard, res.Body)
					res.Body.Close()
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
		eventually(t, "more requests", func() bool { return done.Load() > before+8 })
	}
	close(stop)
	all.Wait()
}
