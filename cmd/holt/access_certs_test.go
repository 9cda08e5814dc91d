package main

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/tests/tier"
)

// made runs holt certs, which has to succeed.
func made(t *testing.T, args ...string) string {
	t.Helper()
	exit, out, err := holt(t.Context(), "", append([]string{"certs"}, args...)...)
	if exit != cli.ExitDone {
		t.Fatalf("holt certs %v: exit code %d, %s", args, exit, err)
	}
	return out
}

// It makes what is missing, leaves what will do, and makes anew what is to be another.
func TestCertsCanBeRunAgainAndAgain(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certs")
	if out := made(t, dir, "m1", "m2=m2.example,10.1.2.3", "--client", "bob"); strings.Count(out, " is new, ") != 4 {
		t.Errorf("the first time: %s", out)
	}
	if out := made(t, dir); strings.Contains(out, "new") || strings.Count(out, " is valid until ") != 3 {
		t.Errorf("the second time: %s", out)
	}
	if out := made(t, dir, "m2=m2.example"); strings.Count(out, " is renewed, ") != 1 || !strings.Contains(out, "m2.crt is renewed") {
		t.Errorf("with other hosts: %s", out)
	}
	if out := made(t, dir, "--renew", "--days", "1"); strings.Count(out, " is renewed, ") != 3 {
		t.Errorf("all anew: %s", out)
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "m2.crt"), filepath.Join(dir, "m2.key"))
	if err != nil || fmt.Sprint(pair.Leaf.DNSNames, pair.Leaf.IPAddresses) != "[localhost m2 m2.example] [127.0.0.1 ::1]" {
		t.Errorf("m2 is for %v and %v: %v", pair.Leaf.DNSNames, pair.Leaf.IPAddresses, err)
	}
	if info, err := os.Stat(filepath.Join(dir, "ca.key")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("anybody can read the key of the CA: %v, %v", info.Mode(), err)
	}
	for _, args := range [][]string{{dir, "ca"}, {dir, "../m"}, {dir, "m1", "m1"}, {dir, "m3=a b"}, {dir, "--days", "0"}, {dir, "--days", "826"}, {}} {
		if exit, _, err := holt(t.Context(), "", append([]string{"certs"}, args...)...); exit != cli.ExitUsage {
			t.Errorf("holt certs %q: exit code %d, %s", args, exit, err)
		}
	}
}

// What is wrong with a certificate is said with its name, and what to do.
func TestVerbsSayWhatIsWrongWithACertificate(t *testing.T) {
	tier.Slow(t)
	dir, foreign := t.TempDir(), t.TempDir()
	made(t, dir, "m1", "--client", "bob")
	made(t, foreign, "m1", "--client", "eve")
	s := serve(t)
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "m1.crt"), filepath.Join(dir, "m1.key"))
	if err != nil {
		t.Fatal(err)
	}
	trust, err := (cli.TLSFiles{CA: filepath.Join(dir, "ca.crt")}).Config()
	if err != nil {
		t.Fatal(err)
	}
	secured := func(host string) (url string) {
		server := httptest.NewUnstartedServer(s)
		server.Listener.Close()
		if server.Listener, err = net.Listen("tcp", host+":0"); err != nil && !onLinux {
			t.Skipf("this system lacks the loopback address %s: %v", host, err)
		} else if err != nil {
			t.Fatal(err)
		}
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: trust.RootCAs}
		server.StartTLS()
		t.Cleanup(server.Close)
		return "--endpoints=" + server.URL + " "
	}
	here, elsewhere := secured("127.0.0.1"), secured("127.0.0.2")
	ca := "--ca=" + filepath.Join(dir, "ca.crt")
	for _, tt := range []struct {
		args string
		exit int
		says string
	}{
		{here + ca, cli.ExitDone, ""},
		{here + ca + " --cert " + dir + "/bob.crt --key " + dir + "/bob.key", cli.ExitDone, ""},
		{here, cli.ExitUnreachable, `the certificate "m1" was signed by "holt development CA", which is not a trusted CA`},
		{here + "--ca " + foreign + "/ca.crt", cli.ExitUnreachable, "name the CA of the members with --ca"},
		{elsewhere + ca, cli.ExitUnreachable, `the certificate "m1" is valid for localhost, m1, 127.0.0.1, ::1, not for 127.0.0.2`},
		{here + ca + " --cert " + foreign + "/eve.crt --key " + foreign + "/eve.key", cli.ExitUnreachable, "pass a certificate that the members trust"},
		{"--endpoints " + strings.Replace(s.URL, "http:", "https:", 1) + " " + ca, cli.ExitUnreachable, "use http://"},
		{"--cert " + dir + "/bob.crt", cli.ExitUsage, "must be given together"},
		{"--ca " + dir + "/none.crt", cli.ExitUsage, "none.crt"},
	} {
		exit, _, err := holt(t.Context(), "", append([]string{"ls", "/"}, strings.Fields(tt.args)...)...)
		if exit != tt.exit || !strings.Contains(err, tt.says) || strings.Count(err, "\n") > 1 {
			t.Errorf("%s: exit code %d, %q; want %d, %q", tt.args, exit, err, tt.exit, tt.says)
		}
	}
	t.Setenv("HOLT_ENDPOINTS", "")
	t.Setenv("HOLT_HTTP_ADDR", strings.TrimSpace(strings.TrimPrefix(here, "--endpoints=https://")))
	t.Setenv("HOLT_TLS_CERT", filepath.Join(dir, "m1.crt"))
	if exit, out, err := holt(t.Context(), "", "health"); exit != cli.ExitDone {
		t.Errorf("the health of the member here: exit code %d, %s %s", exit, out, err)
	}
}
