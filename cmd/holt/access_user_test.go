package main

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/internal/service/login/users"
)

// user add creates and updates a users file, and digest prints an ID for an ACL. Both read the password from standard
// input. An invalid name, a missing password or a missing users file setting is a usage error.
func TestUserAddWritesAUsersFileAndDigestPrintsAnID(t *testing.T) {
	list := filepath.Join(t.TempDir(), "users")
	out, _ := mustExit(t, cli.ExitDone, "secret\n", "user", "add", "bob", "--users-file", list)
	if out != "added bob to "+list+"\n" {
		t.Errorf("user add printed %q, want it to report the new user", out)
	}
	t.Setenv("HOLT_USERS_FILE", list)
	if out, _ = mustExit(t, cli.ExitDone, "better", "user", "add", "bob"); !strings.HasPrefix(out, "changed the password of bob") {
		t.Errorf("the second user add printed %q, want it to report a changed password", out)
	}
	l, err := users.Open(list, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatalf("after the password change, users.Open() = %v, want a valid users file", err)
	}
	for password, want := range map[string]bool{"better": true, "secret": false} {
		if got := l.Fits(l.Hash("bob"), password); got != want {
			t.Errorf("after the password change, Fits(%q) = %t, want %t", password, got, want)
		}
	}
	if out, _ = mustExit(t, cli.ExitDone, "secret\n", "digest", "bob"); out != "bob:huAluaVu3uER4LIpielGv9Qqk5x3YVDr6I2R/mXf2wE=\n" {
		t.Errorf("holt digest printed %q, want the SHA-256 digest of bob:secret", out)
	}
	for _, wrong := range [][]string{{"user", "add", "a:b"}, {"digest", "a:b"}, {"digest", "bob", "--password-file", "/no/such/file"}} {
		mustExit(t, cli.ExitUsage, "secret", wrong...)
	}
	mustExit(t, cli.ExitUsage, "", "user", "add", "bob")
	t.Setenv("HOLT_USERS_FILE", "")
	mustExit(t, cli.ExitUsage, "secret", "user", "add", "bob")
}
