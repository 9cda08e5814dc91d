package main

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/internal/service/login"
	"holt/internal/service/login/users"
	"holt/raftfsm/acl"
)

const teamAccessFile = `users:
  ann:
    groups: [superusers]
  billing:
    groups: [pay]
policies:
  /:
    - group:superusers:cdrwa
  /pay:
    - group:pay:cdrwa
quotas:
  /pay:
    count: 100
    hard: true
`

// access export prints the file that access apply applied, and omits password hashes. A dry run, an invalid file and an
// unchanged file write nothing. --prune removes unlisted entries and warns about wider access, but refuses to remove
// the caller's account.
func TestAccessApplyAndExportRoundTrip(t *testing.T) {
	node, file := accountServer(t)
	t.Setenv("HOLT_USER", "root")
	t.Setenv("HOLT_PASSWORD_FILE", file("root"))
	wantNoWrite := func(status int, text string, args ...string) (output string) {
		t.Helper()
		before := node.Proposed()
		out, warnings := mustExit(t, status, text, append([]string{"access", "apply", "-"}, args...)...)
		if node.Proposed() != before {
			t.Errorf("holt access apply - %v wrote to the cluster and printed %q, want no write", args, out+warnings)
		}
		return out + warnings
	}

	plan := wantNoWrite(cli.ExitFailed, teamAccessFile, "--dry-run")
	wantNoWrite(cli.ExitUsage, teamAccessFile+"  /b: {count: many}\n")
	wantNoWrite(cli.ExitUsage, strings.Replace(teamAccessFile, "billing", "root", 1))
	if out, _ := mustExit(t, cli.ExitDone, "", "access", "apply", file(teamAccessFile)); strings.Count(out, "+ ") != 5 || !strings.HasPrefix(plan, out) {
		t.Errorf("the dry run printed\n%s\nand the real one\n%s\nwant the same five steps", plan, out)
	}
	if out, _ := mustExit(t, cli.ExitDone, "", "access", "export"); out != teamAccessFile {
		t.Errorf("access export printed\n%s\nwant the applied file\n%s", out, teamAccessFile)
	}
	wantNoWrite(cli.ExitDone, teamAccessFile, "--dry-run", "--prune")

	// Secrets stay in the cluster, and survive a round trip.
	digest := acl.DigestOf("old", "secret").String()
	mustExit(t, cli.ExitDone, "", "policy", "set", "/legacy", digest+":r")
	mustExit(t, cli.ExitDone, "ann\n", "user", "passwd", "ann")
	for _, format := range []string{"--json=false", "--json"} {
		exported, _ := mustExit(t, cli.ExitDone, "", "access", "export", format)
		if strings.Contains(exported, digest) || !strings.Contains(exported, "digest:old:x:r") {
			t.Errorf("access export %s printed\n%s\nwant the digest entry without its hash", format, exported)
		}
		wantNoWrite(cli.ExitDone, exported, "--prune")
	}
	if out := wantNoWrite(cli.ExitDone, teamAccessFile); !strings.Contains(out, "the policy /legacy is not in the file") {
		t.Errorf("access apply without --prune printed %q, want a warning that the policy /legacy is not in the file", out)
	}

	t.Setenv("HOLT_USER", "ann")
	t.Setenv("HOLT_PASSWORD_FILE", file("ann"))
	if out := wantNoWrite(cli.ExitUsage, "users: {billing: }", "--prune"); !strings.Contains(out, "your own account") {
		t.Errorf("pruning the caller's account printed %q, want a refusal that says \"your own account\"", out)
	}
	const pruned = "users:\n  ann:\n    groups: [ops, superusers]\npolicies:\n  /:\n    - group:ops:r\nquotas: {}\n"
	if _, warnings := mustExit(t, cli.ExitDone, pruned, "access", "apply", "-", "--prune"); !strings.Contains(warnings, "group:ops gains the read permission on /pay") {
		t.Errorf("access apply --prune printed %q, want a warning that group:ops gains access to /pay", warnings)
	}
	if out, _ := mustExit(t, cli.ExitDone, "", "access", "export"); out != pruned {
		t.Errorf("the export is\n%s\nwant\n%s", out, pruned)
	}
}

// access apply and user add warn when they create a cluster account whose name is also in the members' users file. They
// do not warn about an existing account or another name.
func TestTakingOverAUserOfTheUsersFileCausesAWarning(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users")
	for _, name := range []string{"billing", "search"} {
		mustExit(t, cli.ExitDone, "secret\n", "user", "add", name, "--users-file", path)
	}
	list, err := users.Open(path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	_, file := accountServer(t, func(c *login.Config) { c.Users = list })
	t.Setenv("HOLT_USER", "root")
	t.Setenv("HOLT_PASSWORD_FILE", file("root"))
	for _, c := range []struct {
		command          string
		status, warnings int
	}{
		{"access apply - --dry-run", cli.ExitFailed, 1},
		{"access apply -", cli.ExitDone, 1},
		{"access apply -", cli.ExitDone, 0},
		{"user add search --no-password", cli.ExitDone, 1},
		{"user add other --no-password", cli.ExitDone, 0},
	} {
		if _, got := mustExit(t, c.status, teamAccessFile, strings.Fields(c.command)...); strings.Count(got, "users file") != c.warnings {
			t.Errorf("holt %s printed %q, want %d warnings about the users file", c.command, got, c.warnings)
		}
	}
}
