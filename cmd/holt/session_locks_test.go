package main

import (
	"regexp"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
)

// holt locks lists locks and elections with their holders and waiters, as a table or JSON, and filters them by path,
// --text or --waiting. Control characters in names and data do not reach the terminal.
func TestLocksListsHoldersAndWaiters(t *testing.T) {
	serve(t)
	run := func(wantExit int, want string, args ...string) string {
		t.Helper()
		exit, stdout, stderr := holt(t.Context(), "", args...)
		if exit != wantExit || !regexp.MustCompile(want).MatchString(stdout+stderr) {
			t.Fatalf("holt %q exited with status %d and printed %q, want %d and %q", args, exit, stdout+stderr, wantExit, want)
		}
		return strings.TrimSpace(stdout)
	}
	run(0, `^$`, "locks")
	for _, e := range []struct{ session, path, data string }{
		{"ann", "/jobs/backup/lock-", "host\t\x1b[2J"}, {"bob", "/jobs/backup/lock-", ""}, {"cy", "/web/leader/latch-", ""},
	} {
		id := run(0, "", "session", "open", "--session-name", e.session)
		run(0, "", "create", e.path, e.data, "--session", id, "--ephemeral", "--sequential", "--parents")
	}
	const (
		header = `^LOCK +KIND +HOLDERS +WAITERS +AGE +FIRST HOLDER\n`
		backup = `/jobs/backup +lock +1 +1 +\S+s +s\d+ name=ann from=\S+ data="host\\t\\x1b\[2J"\n`
		leader = `/web/leader +election +1 +0 +\S+s +s\d+ name=cy from=\S+\n`
	)
	run(0, header+backup+leader+"$", "locks")
	run(0, header+backup+"$", "locks", "--waiting")
	run(0, header+leader+"$", "locks", "/web")
	run(0, header+leader+"$", "locks", "--text", "LEAD")
	run(0, `SESSION\n/jobs/backup +lock +holding +exclusive .*name=ann.*\n/jobs/backup +lock +waiting +exclusive .*name=bob.*\n$`, "locks", "/jobs", "-l")
	run(0, `^\{"path":"/jobs/backup","kind":"lock","holder_count":1,"waiter_count":1,.*\}\n\{"path":"/web/leader".*\}\n$`, "locks", "--json")
	run(cli.ExitUsage, "", "locks", "jobs")

	// A right-to-left override would make a terminal show the following columns in reverse.
	id := run(0, "", "session", "open", "--session-name", "d\u202ee")
	run(0, "", "create", "/x\u202ey/lock-", "", "--session", id, "--ephemeral", "--sequential", "--parents")
	run(0, `\n/x y +lock .* name=d e from=`, "locks", "--text", "/x")
}

// The default session name ends with the program's name and omits its arguments. --session-name replaces or removes it.
func TestASessionIsNamedAfterItsProgram(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, `holt session ls --json`)
	const byDefault = `"name":"[^"]*:\d+ sh"`
	e.run("holt queue put /jobs sweep")
	for subcommand, want := range map[string]string{
		"lock /lock":                        byDefault,
		"elect /leader":                     byDefault,
		"register /instance":                byDefault,
		"register /instance --keep-running": byDefault,
		"queue take /jobs":                  byDefault,
		"lock /lock --session-name billing": `"name":"billing"`,
		"lock /lock --session-name ''":      "",
	} {
		status, out := e.run("holt " + subcommand + " -- sh program SECRET")
		name := regexp.MustCompile(`"name":"[^"]*"`).FindString(out)
		if status != cli.ExitDone || !strings.Contains(out, `"owner"`) || !regexp.MustCompile("^"+want+"$").MatchString(name) {
			t.Errorf("holt %s exited with status %d and listed %s, want a session with the name %#q", subcommand, status, out, want)
		}
	}
}
