package main

import (
	"regexp"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
)

// session ls and session show name the user who opened a session. --of selects that user's sessions for ls and kill,
// and must not be empty.
func TestSessionsAreListedAndKilledByUser(t *testing.T) {
	_, file := accountServer(t)
	root, password := " --user root --password-file "+file("root"), file("secret")
	run := func(command string, wantExit int, want string) string {
		t.Helper()
		exit, stdout, stderr := holt(t.Context(), "", strings.Fields(command)...)
		if exit != wantExit || !regexp.MustCompile(want).MatchString(stdout+stderr) {
			t.Fatalf("holt %s exited with status %d and printed %q, want %d and %q", command, exit, stdout+stderr, wantExit, want)
		}
		return strings.TrimSpace(stdout)
	}
	run("user add pay --new-password-file "+password+root, 0, "")
	id := run("session open --user pay --password-file "+password, 0, "")
	run("session open"+root, 0, "")
	run("session open", 0, "")
	run("session ls", 0, `^s\d+ .*Z  user=pay\ns\d+ .*Z  user=root\ns\d+ .*Z\n$`)
	run("session ls --of pay --json", 0, `^\{.*"user":"pay".*\}\n$`)
	run("session show "+id, 0, `\nuser +pay\n`)
	run("session ls --of=", cli.ExitUsage, "must not be empty")
	run("session kill --of= --from 127.0.0.1"+root, cli.ExitUsage, "must not be empty")
	run("session kill --of pay --name other"+root, 0, "sessions killed: 0")
	run("session kill --of pay"+root, 0, "sessions killed: 1")
	run("session ls --of pay", 0, "^$")
}

// A service whose groups were revoked can no longer work, but still renews its session and holds its locks.
func TestLosingAGroupWarnsAboutTheUsersSessions(t *testing.T) {
	_, file := accountServer(t)
	password := file("secret")
	t.Setenv("HOLT_USER", "root")
	t.Setenv("HOLT_PASSWORD_FILE", file("root"))
	for _, user := range []string{"busy", "idle"} {
		mustExit(t, 0, "", "user", "add", user, "--group", "a", "--group", "b", "--new-password-file", password)
	}
	mustExit(t, 0, "", "session", "open", "--user", "busy", "--password-file", password)
	for _, tt := range []struct {
		command, input string
		warns          bool
	}{
		{"user groups idle --none", "", false},
		{"user groups busy a b c", "", false},
		{"user groups busy a b", "", true},
		{"access apply -", "users: {busy: {groups: [a]}}", true},
		{"user add busy --group d", "secret", true},
	} {
		if _, stderr := mustExit(t, 0, tt.input, strings.Fields(tt.command)...); strings.Contains(stderr, "holt session kill --of") != tt.warns {
			t.Errorf("holt %s printed %q, want a warning about sessions: %t", tt.command, stderr, tt.warns)
		}
	}
}
