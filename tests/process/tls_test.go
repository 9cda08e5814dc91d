package process

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// certificates runs holt certs to create certificates in dir.
func certificates(t *testing.T, dir string, args ...string) {
	t.Helper()
	if out, err := bin.Command(t.Context(), append([]string{"certs", dir}, args...)...).CombinedOutput(); err != nil {
		t.Fatalf("holt certs: %v\n%s", err, out)
	}
}

// clientTLSConfig returns a client configuration that trusts the CA in dir.
func clientTLSConfig(t *testing.T, dir string) *tls.Config {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(text) {
		t.Fatalf("reading ca.crt returned %q, %v, want a PEM certificate", text, err)
	}
	return &tls.Config{RootCAs: roots}
}

// restartGracefully stops a member with SIGTERM, as a service manager does, and starts it again.
func restartGracefully(m *harness.Member) {
	m.Signal(syscall.SIGTERM)
	m.Exit(harness.ReadyTime)
	m.Start().Ready()
}

// A plaintext cluster moves to TLS one member at a time, and then renews its certificates. No write fails or is lost, and
// a session survives. Afterwards, plaintext connections are refused, and the Raft port logs the cause.
func TestAClusterMovesToTLSUnderLoad(t *testing.T) {
	t.Parallel()
	c, dir := bin.NewCluster(t, 3, nil), t.TempDir()
	var names []string
	for _, m := range c.Members {
		host, _, _ := net.SplitHostPort(m.HTTPAddr)
		names = append(names, m.Name+"="+host)
	}
	certificates(t, dir, names...)
	c.Start()
	for _, m := range c.Members {
		m.Later, m.TLS = []string{"https://" + m.HTTPAddr}, clientTLSConfig(t, dir)
	}
	l := startLoad(t, c)
	s, err := c.Client(0).OpenSession(t.Context(), harness.SettleTime)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Client().Create(t.Context(), "/alive", nil, client.Ephemeral); err != nil {
		t.Fatal(err)
	}

	for _, m := range c.Members {
		for _, use := range []string{"TLS", "PEER_TLS"} {
			m.Env["HOLT_"+use+"_CERT"], m.Env["HOLT_"+use+"_KEY"] = filepath.Join(dir, m.Name+".crt"), filepath.Join(dir, m.Name+".key")
			m.Env["HOLT_"+use+"_OPTIONAL"] = "true"
		}
		m.Env["HOLT_PEER_TLS_CA"] = filepath.Join(dir, "ca.crt")
		restartGracefully(m)
		l.awaitWrites(50)
	}
	for _, m := range c.Members {
		harness.Eventually(t, harness.SettleTime, "all peer traffic to "+m.Name+" is encrypted", func() bool { return m.Metric("holt_peers_plain") == 0 })
	}
	for _, m := range c.Members {
		delete(m.Env, "HOLT_TLS_OPTIONAL")
		delete(m.Env, "HOLT_PEER_TLS_OPTIONAL")
		m.URL, m.Later = m.Later[0], []string{m.URL}
		restartGracefully(m)
		l.awaitWrites(50)
	}

	certificates(t, dir, "--renew")
	for _, m := range c.Members {
		awaitCertificate(t, m, filepath.Join(dir, m.Name+".crt"))
		l.awaitWrites(50)
	}
	restartGracefully(c.Followers()[0]) // Its peers must accept its new certificate.
	l.awaitWrites(50)
	l.end()
	if l.unknown > 0 || len(l.refused) > 0 || s.Err() != nil {
		t.Errorf("%d writes had an unknown outcome, %d were refused, and the session's error is %v, want 0, 0 and nil",
			l.unknown, len(l.refused), s.Err())
	}
	if _, err := c.Client(1).Get(t.Context(), "/alive", client.Linearizable); err != nil {
		t.Errorf("reading the session's ephemeral znode failed: %v", err)
	}
	l.verify()
	checkPlaintextRefused(t, c.Members[0])
}

// awaitCertificate waits until a member serves the certificate in file.
func awaitCertificate(t *testing.T, m *harness.Member, file string) {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(file, strings.TrimSuffix(file, ".crt")+".key")
	if err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.SettleTime, m.Name+" has its new certificate", func() bool {
		conn, err := tls.Dial("tcp", m.HTTPAddr, m.TLS)
		if err != nil {
			t.Fatalf("a TLS connection to %s after the renewal failed: %v, want it to succeed", m.Name, err)
		}
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].Equal(pair.Leaf)
	})
}

// checkPlaintextRefused checks that a member refuses plaintext on its HTTP and Raft ports.
func checkPlaintextRefused(t *testing.T, m *harness.Member) {
	t.Helper()
	res, err := http.Get("http://" + m.HTTPAddr + "/v1/znodes/")
	if err != nil {
		t.Fatalf("a plaintext HTTP request failed: %v, want status 421", err)
	}
	res.Body.Close()
	if res.StatusCode != http.StatusMisdirectedRequest {
		t.Errorf("a plaintext HTTP request returned %s, want 421", res.Status)
	}
	for cause, greeting := range map[string]string{
		"cause=plain":    "HOLT\x01R" + strings.Repeat("x", 40), // the greeting of a member without TLS
		"cause=stranger": "\x00\x00\x00\x00 as raft does",
	} {
		conn, err := net.DialTimeout("tcp", m.RaftAddr, harness.ReadyTime)
		if err != nil {
			t.Fatal(err)
		}
		conn.SetDeadline(time.Now().Add(harness.ReadyTime))
		fmt.Fprint(conn, greeting)
		if got, _ := io.ReadAll(conn); len(got) > 0 {
			t.Errorf("sending %q to the Raft port returned %q, want no response", greeting, got)
		}
		conn.Close()
		harness.Eventually(t, harness.SettleTime, "the log has a line with "+cause, func() bool { return m.Log.Has("connection refused", cause) })
	}
}
