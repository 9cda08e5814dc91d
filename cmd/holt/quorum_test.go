//go:build !windows

package main

import (
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/alecthomas/kong"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/apitest"
	"holt/tests/tier"
)

// The subcommands that an operator can use without a quorum, with the arguments of subcommandRows. All others need one.
var (
	// worksWithoutAQuorum lists those that need no flag, because they describe a member, follow a stream or use only files.
	worksWithoutAQuorum = []string{
		"watch", "top", "cluster status", "health", "snapshot ls", "snapshot verify", "snapshot inspect", "digest", "certs", "version",
	}
	// readsLastState lists those that fail, unless they have --consistency local.
	readsLastState = []string{
		"get", "ls", "stat", "find", "history list", "locks", "queue status", "render", "session ls", "session show", "export", "diff",
		"quota get", "quota ls", "snapshot save", "acl get", "user ls", "token ls", "policy get", "policy ls", "whoami",
	}
)

// Every subcommand that reaches a member is run against a detached one. None may succeed with the old state unless it was asked to.
func TestEverySubcommandWithoutAQuorum(t *testing.T) {
	tier.Slow(t)
	node, ids := prepareSubcommandOnNode(t)
	node.LoseQuorum()
	defer node.Fail(apitest.Faults{}) // This ends the retries of an import on the server.
	parser, err := newParser(&commands{}, cli.OSConsole())
	if err != nil {
		t.Fatal(err)
	}
	run := func(line string, flags ...string) (status int, stderr string) {
		status, _, stderr = holt(t.Context(), createOp, withFlags(os.Expand(line, func(name string) string { return ids[name] }), flags...)...)
		return status, stderr
	}
	wantSuccess := func(line string, flags ...string) {
		if status, stderr := run(line, flags...); status != cli.ExitDone {
			t.Errorf("holt %s %v: exit status %d with %q, want 0", line, flags, status, stderr)
		}
	}
	var failing sync.WaitGroup // These retry until their timeout, so they run side by side.
	for _, subcommand := range parser.Model.Leaves(false) {
		name := subcommand.Path()
		row := subcommandRows[name]
		line := name + " " + row.args
		hasFlag := slices.ContainsFunc(subcommand.Flags, func(f *kong.Flag) bool { return f.Name == "consistency" })
		if want := slices.Contains(readsLastState, name); hasFlag != want {
			t.Errorf("holt %s has --consistency: %t, want %t", name, hasFlag, want)
			continue
		}
		switch {
		case row.session == onlyParsed || name == "leash":
		case slices.Contains(worksWithoutAQuorum, name):
			wantSuccess(line)
		default:
			if hasFlag {
				wantSuccess(line, "--consistency=local")
			}
			failing.Go(func() {
				if status, _ := run(line, "--timeout=1s"); status == cli.ExitDone {
					t.Errorf("holt %s exits with 0, want a failure", line)
				}
			})
		}
	}
	failing.Wait()

	// These send further requests, which must accept the old state too.
	for _, line := range []string{
		"get /app --document", "get /app --at $FIRST", "ls -R -l /", "history /app --diff", "session ls --connections", "whoami /app",
	} {
		wantSuccess(line, "--consistency=local")
	}
	if _, out, _ := holt(t.Context(), "", strings.Fields("complete zsh -- get /ap")...); !strings.Contains(out, "/app") {
		t.Errorf("the completion of /ap is %q, want /app", out)
	}
}
