package users

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Set appends one line for a new user, and reports on a second call that the user already existed. Afterwards, Fits accepts
// only that user's exact password.
func TestSetAddsAUserAndKeepsTheOtherLines(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users")
	const before = "# people\n\nann:$2y$04$0123456789012345678901uj7iLbc7QkfJEMTQ0v5bWIhR1wmLSAa" // in the format of htpasswd -B, without a final newline
	if err := os.WriteFile(path, []byte(before), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, added := range []bool{true, false} {
		if got, err := Set(path, "bob", "secret"); err != nil || got != added {
			t.Fatalf("Set() = %t, %v; want %t, nil", got, err, added)
		}
	}
	text, err := os.ReadFile(path)
	if err != nil || !strings.HasPrefix(string(text), before+"\nbob:$2a$") || strings.Count(string(text), "\n") != 4 {
		t.Errorf("the file is %q, %v; want the earlier lines and one for bob", text, err)
	}
	l, err := Open(path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatalf("after Set, Open() = %v, want nil", err)
	}
	bob := l.Hash("bob")
	if l.Hash("ann") == "" || l.Hash("cid") != "" || !l.Fits(bob, "secret") || l.Fits(bob, "Secret") || l.Fits("", "nobody") || l.Fits(bob, strings.Repeat("x", 100)) {
		t.Errorf("Hash(ann) = %q and Hash(cid) = %q, want only ann's; Fits() = %t for bob's password, %t in another case, %t without a hash and %t for 100 bytes, want only the first",
			l.Hash("ann"), l.Hash("cid"), l.Fits(bob, "secret"), l.Fits(bob, "Secret"), l.Fits("", "nobody"), l.Fits(bob, strings.Repeat("x", 100)))
	}
}

// A reload of the users file picks up a changed password. If the file is malformed or missing, the previous hash stays
// in effect.
func TestAReloadAppliesChangesButIgnoresAnUnreadableFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users")
	if _, err := Set(path, "bob", "1"); err != nil {
		t.Fatal(err)
	}
	l, err := Open(path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	old := l.Hash("bob")
	reload := func() string {
		l.reloader.Poll()
		l.reloader.Poll()
		return l.Hash("bob")
	}
	if reload() != old {
		t.Error("the hash changed although the file did not")
	}
	if _, err := Set(path, "bob", "2"); err != nil {
		t.Fatal(err)
	}
	now := reload()
	if now == old || !l.Fits(now, "2") {
		t.Error("the new password is not accepted after a reload")
	}
	if err := os.WriteFile(path, []byte("bob:plain"), 0o600); err != nil {
		t.Fatal(err)
	}
	if reload() != now {
		t.Error("reloading a malformed file changed the hash")
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if reload() != now {
		t.Error("reloading a missing file changed the hash")
	}
}

// parse rejects malformed lines, duplicate users and unsupported hashes without quoting a password. Set rejects invalid
// names and a password of more than 72 bytes without creating the file, and Open rejects a missing file.
func TestInvalidUsersFilesAndUsersAreRejected(t *testing.T) {
	const hash = "$2a$04$0123456789012345678901uj7iLbc7QkfJEMTQ0v5bWIhR1wmLSAa"
	for text, want := range map[string]string{
		"bob": "line 1", "#\nbob:leak": "line 2", ":" + hash: "line 1", "bob:" + hash + "\nbob:" + hash: "line 2: the user is listed twice",
		"bob:" + strings.Replace(hash, "$04", "$15", 1): "cost 15", "bob:{SHA}leak": "htpasswd -B",
	} {
		if _, err := parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "leak") {
			t.Errorf("parse(%q) = %v, want an error with %q and no password", text, err, want)
		}
	}
	path := filepath.Join(t.TempDir(), "users")
	for user, password := range map[string]string{"a:b": "x", "": "x", " bob": "x", "#bob": "x", "bob": strings.Repeat("x", 73)} {
		if _, err := Set(path, user, password); err == nil {
			t.Errorf("Set accepted the user %q with a password of %d bytes", user, len(password))
		}
	}
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Errorf("after the rejected calls, Stat() = %v, want no file", err)
	}
	if _, err := Open(path, slog.New(slog.DiscardHandler)); err == nil {
		t.Error("Open accepted a missing file")
	}
}

// While the file is briefly empty, the old password hash stays in effect. The new hash is loaded once it has been written.
func TestRewritingTheFileInPlaceKeepsItsUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := fileWith(t, "bob:"+firstHash)
		l, err := Open(path, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		go l.Run(t.Context())
		for _, step := range []struct{ text, want string }{{"", firstHash}, {"bob:" + secondHash, secondHash}} {
			if err := os.WriteFile(path, []byte(step.text), 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second + time.Millisecond)
			if got := l.Hash("bob"); got != step.want {
				t.Errorf("a second after writing %q, the hash is %q, want %q", step.text, got, step.want)
			}
		}
	})
}

// Even without the background loop Run, Hash reflects a rewritten users file a second after the change.
func TestLookupsReloadTheFileWithoutRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := fileWith(t, "bob:"+firstHash)
		l, err := Open(path, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("ann:"+secondHash), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if l.Hash("bob") != "" || l.Hash("ann") != secondHash {
			t.Errorf("a second after the file was rewritten, the users are %v, want only ann with her hash", l.Names())
		}
	})
}
