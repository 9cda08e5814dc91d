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
