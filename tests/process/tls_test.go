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

// certificates has holt certs make them in a folder.
func certificates(t *testing.T, dir string, args ...string) {
	t.Helper()
	if out, err := bin.Command(t.Context(), append([]string{"certs", dir}, args...)...).CombinedOutput(); err != nil {
		t.Fatalf("holt certs: %v\n%s", err, out)
	}
}

// trusting is what a client has that trusts the CA in a folder.
func trusting(t *testing.T, dir string) *tls.Config {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(text) {
		t.Fatalf("the CA cannot be read: %v", err)
	}
	return &tls.Config{RootCAs: roots}
}

// restartInOrder stops a member as its service manager does, and starts it again.
func restartInOrder(m *harness.Member) {
	m.Signal(syscall.SIGTERM)
	m.Exit(harness.ReadyTime)
	m.Start().Ready()
}

// A cluster in plain moves to TLS member by member, and then its certificates are replaced, under writes and with a session: no request fails, nothing
// is lost, and from then on whoever comes without a good certificate is refused, with a line in the log that says why.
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
		m.Later, m.TLS = []string{"https://" + m.HTTPAddr}, trusting(t, dir)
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
		restartInOrder(m)
		l.goOn(50)
	}
	for _, m := range c.Members {
		harness.Eventually(t, harness.SettleTime, "all that the others say to "+m.Name+" is encrypted", func() bool { return m.Metric("holt_peers_plain") == 0 })
	}
	for _, m := range c.Members {
		delete(m.Env, "HOLT_TLS_OPTIONAL")
		delete(m.Env, "HOLT_PEER_TLS_OPTIONAL")
		m.URL, m.Later = m.Later[0], []string{m.URL}
		restartInOrder(m)
		l.goOn(50)
	}

	certificates(t, dir, "--renew")
	for _, m := range c.Members {
		isRenewed(t, m, filepath.Join(dir, m.Name+".crt"))
		l.goOn(50)
	}
	restartInOrder(c.Followers()[0]) // which the others then know by its new certificate
	l.goOn(50)
	l.end()
	if l.unknown > 0 || len(l.refused) > 0 || s.Err() != nil {
		t.Errorf("%d writes without an answer, %d refused; the session: %v", l.unknown, len(l.refused), s.Err())
	}
	if _, err := c.Client(1).Get(t.Context(), "/alive", client.Linearizable); err != nil {
		t.Errorf("what the session holds: %v", err)
	}
	l.holds()
	strangersAreRefused(t, c.Members[0])
}

// isRenewed waits until a member serves with the certificate that is in a file.
func isRenewed(t *testing.T, m *harness.Member, file string) {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(file, strings.TrimSuffix(file, ".crt")+".key")
	if err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.SettleTime, m.Name+" has its new certificate", func() bool {
		conn, err := tls.Dial("tcp", m.HTTPAddr, m.TLS)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].Equal(pair.Leaf)
	})
}

// strangersAreRefused comes to the ports of a member that wants TLS as those who do not belong there.
func strangersAreRefused(t *testing.T, m *harness.Member) {
	t.Helper()
	res, err := http.Get("http://" + m.HTTPAddr + "/v1/znodes/")
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	if res.StatusCode != http.StatusMisdirectedRequest {
		t.Errorf("plain HTTP is answered %s", res.Status)
	}
	for cause, said := range map[string]string{
		"cause=plain":    "HOLT\x01R" + strings.Repeat("x", 40), // as a member does without TLS
		"cause=stranger": "\x00\x00\x00\x00 as raft does",
	} {
		conn, err := net.DialTimeout("tcp", m.RaftAddr, harness.ReadyTime)
		if err != nil {
			t.Fatal(err)
		}
		conn.SetDeadline(time.Now().Add(harness.ReadyTime))
		fmt.Fprint(conn, said)
		if got, _ := io.ReadAll(conn); len(got) > 0 {
			t.Errorf("%q is answered %q", said, got)
		}
		conn.Close()
		harness.Eventually(t, harness.SettleTime, "the log has a line with "+cause, func() bool { return m.Log.Has("connection refused", cause) })
	}
}
