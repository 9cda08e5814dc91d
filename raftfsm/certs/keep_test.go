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

// folder is where a test keeps a certificate, its key and a CA.
type folder struct {
	t *testing.T
	Files
}

func newFolder(t *testing.T) folder {
	dir := t.TempDir()
	return folder{t, Files{Cert: filepath.Join(dir, "crt"), Key: filepath.Join(dir, "key"), CA: filepath.Join(dir, "ca")}}
}

func (f folder) write(path string, text []byte) {
	f.t.Helper()
	if err := os.WriteFile(path, text, 0o600); err != nil {
		f.t.Fatal(err)
	}
}

// issue writes a CA and a certificate of it, and gives the latter.
func (f folder) issue(ca *Authority, of For) (cert, key []byte) {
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

// Files that are replaced count once they fit together. Until then what was in them goes on, and the log says so if they stay like that.
func TestFilesThatChangeAreReadAgain(t *testing.T) { synctest.Test(t, testFilesThatChange) }

func testFilesThatChange(t *testing.T) {
	f, ca := newFolder(t), authority(t)
	f.issue(ca, For{Name: "m1", Life: time.Hour})
	var said testutil.Buffer
	k, err := Keep(f.Files, func(s *Set) error { return s.FitsMember("m1") }, slog.New(slog.NewTextHandler(&said, nil)))
	if err != nil {
		t.Fatal(err)
	}
	go k.Run(t.Context())
	synctest.Wait()
	said.Take()
	poll := func() {
		time.Sleep(RereadEvery / 2)
		synctest.Wait()
	}
	first := k.Now()
	poll()
	if k.Now() != first || said.String() != "" {
		t.Errorf("nothing has changed, and it says %s", said.String())
	}
	cert, key, err := ca.IssueMember(For{Name: "m1", Life: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	f.write(f.Cert, cert)
	poll() // between two writes
	if k.Now() != first || said.String() != "" {
		t.Errorf("half of it is there, and it says %s", said.String())
	}
	poll()
	poll()
	if k.Now() != first || strings.Count(said.String(), "\n") != 1 || !strings.Contains(said.String(), "cannot be used") {
		t.Errorf("half of it stays, and it says %s", said.String())
	}
	f.write(f.Key, key)
	poll()
	poll()
	if k.Now() == first || !k.Now().Cert.Leaf.Equal(mustPair(t, cert, key).Leaf) || !strings.Contains(said.String(), "reloaded the certificates") {
		t.Errorf("the new one does not count: %s", said.String())
	}
	second := k.Now()
	f.issue(ca, For{Name: "m2", Life: time.Hour})
	poll()
	poll()
	if k.Now() != second || !strings.Contains(said.String(), `not for the member \"m1\"`) {
		t.Errorf("another member's counts: %s", said.String())
	}
}

func mustPair(t *testing.T, cert, key []byte) tls.Certificate {
	t.Helper()
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

// The log tells of a certificate's end before it comes, once a day, and when it is there.
func TestTheLogTellsOfTheDates(t *testing.T) {
	f, ca := newFolder(t), authority(t)
	f.issue(ca, For{Name: "m1", Life: time.Hour})
	var said bytes.Buffer
	k, err := Keep(f.Files, nil, slog.New(slog.NewTextHandler(&said, nil)))
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	for _, at := range []struct {
		now  time.Time
		says string
	}{
		{now.Add(-30 * 24 * time.Hour), "not valid yet"},
		{now, ""},
		{now.Add(50 * time.Minute), "expires soon"},
		{now.Add(55 * time.Minute), ""},
		{now.Add(61 * time.Minute), "has expired"},
		{now.Add(2 * time.Hour), ""},
		{now.Add(26 * time.Hour), "has expired"},
	} {
		said.Reset()
		k.warnAboutValidity(at.now)
		if got := said.String(); (at.says == "") != (got == "") || !strings.Contains(got, at.says) {
			t.Errorf("at %v it says %q, not %q", at.now, got, at.says)
		}
	}
}

// What is wrong with files is said with the name of the file.
func TestFilesThatCannotBeRead(t *testing.T) {
	f, ca := newFolder(t), authority(t)
	cert, _ := f.issue(ca, For{Name: "m1", Life: time.Hour})
	for _, tt := range []struct {
		path string
		text []byte
	}{
		{f.Cert, nil}, {f.Cert, []byte("no PEM")}, {f.Cert, bytes.Repeat([]byte("x"), maxFile+1)}, {f.Key, cert}, {f.CA, []byte("no PEM")}, {f.CA, nil},
	} {
		was, err := os.ReadFile(tt.path)
		if err != nil {
			t.Fatal(err)
		}
		f.write(tt.path, tt.text)
		if _, err := f.Read(); err == nil || !strings.Contains(err.Error(), tt.path) {
			t.Errorf("%s with %.20q: %v", tt.path, tt.text, err)
		}
		f.write(tt.path, was)
	}
	if err := os.Remove(f.Key); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Read(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without a key: %v", err)
	}
}

// A certificate is a member's if it has its name, alone or with a domain, and nobody else's.
func TestTheNameOfAMember(t *testing.T) {
	cert, key, err := authority(t).IssueMember(For{Name: "m1.example", Hosts: []string{"holt-0.holt.svc", "M2"}, Life: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	leaf := mustPair(t, cert, key).Leaf
	for name, want := range map[string]bool{
		"m1": true, "m1.example": true, "holt-0": true, "m2": true, "M1": true, "m": false, "m1.": false, "example": false, "holt": false, "": false,
	} {
		if NamesMember(leaf, name) != want {
			t.Errorf("%q: %t", name, !want)
		}
	}
}
