package certs

import (
	"bytes"
	"crypto/tls"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/tests/testutil"
)

// certDir is a temporary directory with a certificate, its key and a CA.
type certDir struct {
	t *testing.T
	Files
}

func newCertDir(t *testing.T) certDir {
	dir := t.TempDir()
	return certDir{t, Files{Cert: filepath.Join(dir, "crt"), Key: filepath.Join(dir, "key"), CA: filepath.Join(dir, "ca")}}
}

func (f certDir) write(path string, text []byte) {
	f.t.Helper()
	if err := os.WriteFile(path, text, 0o600); err != nil {
		f.t.Fatal(err)
	}
}

// issue writes the CA and a new member certificate with its key, and returns the certificate and the key.
func (f certDir) issue(ca *Authority, of For) (cert, key []byte) {
	f.t.Helper()
	root, _, err := ca.PEM()
	if err != nil {
		f.t.Fatal(err)
	}
	if cert, key, err = ca.IssueMember(of); err != nil {
		f.t.Fatal(err)
	}
	f.write(f.CA, root)
	f.write(f.Cert, cert)
	f.write(f.Key, key)
	return cert, key
}

func authority(t *testing.T) *Authority {
	t.Helper()
	ca, err := NewAuthority("oak", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// A replaced certificate is loaded once its key has been replaced too. Until then, the old certificate stays in use,
// and a mismatch that persists is logged once. A certificate for another member is rejected with a warning.
func TestFilesThatChangeAreReadAgain(t *testing.T) { synctest.Test(t, testFilesThatChange) }

func testFilesThatChange(t *testing.T) {
	f, ca := newCertDir(t), authority(t)
	f.issue(ca, For{Name: "m1", Life: time.Hour})
	var logged testutil.Buffer
	k, err := Keep(f.Files, func(s *Set) error { return s.FitsMember("m1") }, slog.New(slog.NewTextHandler(&logged, nil)))
	if err != nil {
		t.Fatal(err)
	}
	go k.Run(t.Context())
	synctest.Wait()
	logged.Take()
	poll := func() {
		time.Sleep(RereadEvery / 2)
		synctest.Wait()
	}
	first := k.Now()
	poll()
	if k.Now() != first || logged.String() != "" {
		t.Errorf("with unchanged files, reloaded = %t and the log is %q, want false and an empty log", k.Now() != first, logged.String())
	}
	cert, key, err := ca.IssueMember(For{Name: "m1", Life: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	f.write(f.Cert, cert)
	poll() // between two writes
	if k.Now() != first || logged.String() != "" {
		t.Errorf("just after a new certificate without its key, reloaded = %t and the log is %q, want false and an empty log", k.Now() != first, logged.String())
	}
	poll()
	poll()
	if k.Now() != first || strings.Count(logged.String(), "\n") != 1 || !strings.Contains(logged.String(), "cannot be used") {
		t.Errorf("after a lasting mismatch, the old certificate is in use: %t; want true and one warning in the log: %s", k.Now() == first, logged.String())
	}
	f.write(f.Key, key)
	poll()
	poll()
	if k.Now() == first || !k.Now().Cert.Leaf.Equal(mustPair(t, cert, key).Leaf) || !strings.Contains(logged.String(), "reloaded the certificates") {
		t.Errorf("after the key was replaced too, reloaded = %t, want the new certificate in use and \"reloaded the certificates\" in the log: %s", k.Now() != first, logged.String())
	}
	second := k.Now()
	f.issue(ca, For{Name: "m2", Life: time.Hour})
	poll()
	poll()
	if k.Now() != second || !strings.Contains(logged.String(), `not for the member \"m1\"`) {
		t.Errorf("with another member's certificate, reloaded = %t, want false and a warning that it is not for m1 in the log: %s", k.Now() != second, logged.String())
	}
}

// A reload adds no flaw to the certificate in use, and reports the file that it refuses. A start accepts every flaw.
func TestReloadKeepsTheBetterCertificate(t *testing.T) {
	for _, tt := range []struct {
		start, next string
		wantLog     string // empty if the replacement is loaded
	}{
		{"sound", "truncated", "truncated"},
		{"sound", "truncated in its first line", "truncated"},
		{"sound", "expired", "expired at"},
		{"sound", "for clients", "serverAuth"},
		{"truncated", "expired", "expired at"},
		{"truncated", "for clients", "serverAuth"},
		{"expired", "for clients", "serverAuth"},
		{"sound", "sound", ""},
		{"sound", "not valid yet", ""},
		{"sound", "with an expired CA", ""},
		{"truncated", "truncated", ""},
		{"truncated", "sound", ""},
		{"expired", "expired", ""},
		{"expired", "truncated", ""},
		{"for clients", "for clients", ""},
		{"for clients", "sound", ""},
	} {
		t.Run(tt.start+" to "+tt.next, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, ca := newCertDir(t), authority(t)
				f.CA = ""
				f.install(ca, tt.start)
				var logged testutil.Buffer
				k, err := Keep(f.Files, nil, slog.New(slog.NewTextHandler(&logged, nil)))
				if err != nil {
					t.Fatalf("Keep() = %v, want it to accept the certificate", err)
				}
				go k.Run(t.Context())
				first := k.Now()
				f.install(ca, tt.next)
				time.Sleep(2 * RereadEvery)
				synctest.Wait()
				got, wantReload := logged.String(), tt.wantLog == ""
				if reloaded := k.Now() != first; reloaded != wantReload || strings.Contains(got, "reloaded the") != wantReload || !strings.Contains(got, tt.wantLog) {
					t.Errorf("reloaded = %t, want %t and %q in the log: %s", reloaded, wantReload, tt.wantLog, got)
				}
			})
		})
	}
}

// install writes a key, and a chain of two certificates that is in the given state.
func (f certDir) install(ca *Authority, state string) {
	f.t.Helper()
	issue, of := ca.IssueMember, For{Name: "m1", Life: time.Minute}
	issuer := encodeCert(ca.cert.Raw)
	switch state {
	case "truncated":
		issuer = issuer[:len(issuer)/2]
	case "truncated in its first line":
		issuer = issuer[:len("-----BEGIN CERT")]
	case "expired":
		of.From = time.Now().Add(-time.Hour)
	case "not valid yet":
		of.From = time.Now().Add(time.Minute)
	case "for clients":
		issue = ca.IssueClient
	case "with an expired CA":
		expired, err := NewAuthority("elm", -time.Minute)
		if err != nil {
			f.t.Fatal(err)
		}
		issuer = append(issuer, encodeCert(expired.cert.Raw)...)
	}
	cert, key, err := issue(of)
	if err != nil {
		f.t.Fatal(err)
	}
	f.write(f.Cert, append(cert, issuer...))
	f.write(f.Key, key)
}

func mustPair(t *testing.T, cert, key []byte) tls.Certificate {
	t.Helper()
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

// A certificate that is not yet valid, expires soon or has expired causes a warning, which is repeated once a day.
func TestValidityWarningsAreLogged(t *testing.T) {
	f, ca := newCertDir(t), authority(t)
	f.issue(ca, For{Name: "m1", Life: time.Hour})
	var logged bytes.Buffer
	k, err := Keep(f.Files, nil, slog.New(slog.NewTextHandler(&logged, nil)))
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	for _, at := range []struct {
		now     time.Time
		wantLog string
	}{
		{now.Add(-30 * 24 * time.Hour), "not valid yet"},
		{now, ""},
		{now.Add(50 * time.Minute), "expires soon"},
		{now.Add(55 * time.Minute), ""},
		{now.Add(61 * time.Minute), "has expired"},
		{now.Add(2 * time.Hour), ""},
		{now.Add(26 * time.Hour), "has expired"},
	} {
		logged.Reset()
		k.warnAboutValidity(at.now)
		if got := logged.String(); (at.wantLog == "") != (got == "") || !strings.Contains(got, at.wantLog) {
			t.Errorf("warnAboutValidity() %v after the certificate was issued logged %q, want %q", at.now.Sub(now), got, at.wantLog)
		}
	}
}

// If the certificate, key or CA file is empty, too large or has the wrong contents, the error of Files.Read names that
// file. A missing key file gives ErrNotExist.
func TestReadErrorNamesTheInvalidFile(t *testing.T) {
	f, ca := newCertDir(t), authority(t)
	cert, _ := f.issue(ca, For{Name: "m1", Life: time.Hour})
	for _, tt := range []struct {
		path string
		text []byte
	}{
		{f.Cert, nil}, {f.Cert, []byte("no PEM")}, {f.Cert, bytes.Repeat([]byte("x"), maxFile+1)}, {f.Key, cert}, {f.CA, []byte("no PEM")}, {f.CA, nil},
	} {
		original, err := os.ReadFile(tt.path)
		if err != nil {
			t.Fatal(err)
		}
		f.write(tt.path, tt.text)
		if _, err := f.Read(); err == nil || !strings.Contains(err.Error(), tt.path) {
			t.Errorf("Read() with %s containing %.20q = %v, want an error that names the file", tt.path, tt.text, err)
		}
		f.write(tt.path, original)
	}
	if err := os.Remove(f.Key); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Read(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Read() without a key file = %v, want ErrNotExist", err)
	}
}

// A certificate belongs to a member if it contains the member's name, with or without a domain, ignoring case.
func TestACertificateMatchesAMemberByName(t *testing.T) {
	cert, key, err := authority(t).IssueMember(For{Name: "m1.example", Hosts: []string{"holt-0.holt.svc", "M2"}, Life: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	leaf := mustPair(t, cert, key).Leaf
	for name, want := range map[string]bool{
		"m1": true, "m1.example": true, "holt-0": true, "m2": true, "M1": true, "m": false, "m1.": false, "example": false, "holt": false, "": false,
	} {
		if NamesMember(leaf, name) != want {
			t.Errorf("NamesMember(%q) = %t, want %t", name, !want, want)
		}
	}
}
