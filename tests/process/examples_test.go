package process

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
	"holt/tests/tour"
)

// examplesTime limits the examples of one page.
const examplesTime = 4 * time.Minute

// recipePages are the guides whose examples use the shell scripts in docs, or show how to do without the holt command.
var recipePages = []string{
	"guides/barriers.md", "guides/counters.md", "guides/master-worker.md", "guides/queues-with-curl.md", "guides/reload.md",
	"guides/service-discovery.md", "guides/shell-locks.md", "guides/shell-scripts.md", "guides/watches.md",
}

// Every example under docs/ prints the output that its page shows. Each page runs as one bash script in an empty directory, with holt
// on the PATH and a new member at the default address. A page whose first command is "holt serve" starts its own member.
// The tutorial instead begins where the README's tour ends.
func TestTheExamplesOfTheManual(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	runManual(t, runExamples)
}

func TestTheManualsExamplesWorkInZsh(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	runManual(t, runExamplesInZsh)
}

// runManual passes the examples of each page to run, in a subtest.
func runManual(t *testing.T, run func(t *testing.T, page, dir, setUp string, steps []tour.Step, limit time.Duration)) {
	commands := 0
	for _, name := range manualPages(t) {
		steps := tour.Steps(readFile(t, "docs/"+name))
		if len(steps) == 0 {
			continue
		}
		commands += len(steps)
		t.Run(name, func(t *testing.T) {
			setUp := "PATH=" + filepath.Dir(bin.Path) + ":$PATH\n"
			switch {
			case name == "tutorial.md":
				setUp = afterTheTour(t)
			case slices.Contains(recipePages, name):
				setUp += startMember(t, "holt serve") + fmt.Sprintf("cp %q/docs/*.sh .\n", bin.Root)
			case name == "guides/documents.md" || name == "reference/documents.md":
				setUp += startThreeMembers(t)
			case !strings.HasPrefix(steps[0].Command, "holt serve"):
				setUp += startMember(t, "holt serve")
			}
			run(t, name, t.TempDir(), setUp, steps, examplesTime)
		})
	}
	if commands < 100 {
		t.Errorf("found only %d commands in the manual, want at least 100", commands)
	}
}

// afterTheTour returns shell commands that leave the shell as the README's tour does: holt is in the current directory but
// not on the PATH, and the member has applied the tour's writes. Temporary files go to a directory of the test.
func afterTheTour(t *testing.T) string {
	t.Helper()
	lines := []string{fmt.Sprintf("export TMPDIR=%q; ln -s %q holt", t.TempDir(), bin.Path), startMember(t, "./holt serve")}
	for _, step := range tour.Steps(readFile(t, "README.md")) {
		lines = append(lines, step.Command)
	}
	return strings.Join(lines, "\n") + "\n"
}

// startMember returns shell commands that run serve in the background and wait until the member is ready. The member is not
// a job of the shell, so that examples can use "wait" and "jobs". It exits with the script's PID namespace.
func startMember(t *testing.T, serve string) string {
	return fmt.Sprintf(`(HOLT_DATA_DIR=%[1]q/data %[2]s >%[1]q/log 2>&1 &)
for _ in $(seq 300); do curl -sf http://127.0.0.1:7070/readyz && break; sleep 0.2; done
curl -sSf http://127.0.0.1:7070/readyz || { cat %[1]q/log; exit 1; }
`, t.TempDir(), serve)
}

// startThreeMembers is like startMember for a cluster, one of whose members has the default address.
func startThreeMembers(t *testing.T) string {
	return fmt.Sprintf(`export HOLT_CLUSTER=m7=127.0.0.1:7071=http://127.0.0.1:7070,m8=127.0.0.1:7081=http://127.0.0.1:7080,m9=127.0.0.1:7091=http://127.0.0.1:7090
for n in 7 8 9; do (holt serve --name m$n --http-addr 127.0.0.1:70${n}0 --raft-addr 127.0.0.1:70${n}1 --data-dir %[1]q/$n 2>>%[1]q/log &); done
for _ in $(seq 300); do curl -s http://127.0.0.1:7070/v1/cluster | grep -q '"cluster_version":[1-9][0-9]' && break; sleep 0.2; done
`, t.TempDir())
}

// runExamples runs setUp and then the steps in dir, and reports every step whose output differs from the page.
func runExamples(t *testing.T, page, dir, setUp string, steps []tour.Step, limit time.Duration) {
	t.Helper()
	compareExamples(t, page, dir, setUp+tour.Script(steps), steps, limit)
}

// runExamplesInZsh is like runExamples, but an interactive zsh reads the steps, as if a reader had pasted them. Such a
// shell expands its history, rejects a pattern without a match, and has no comments. It still runs setUp in bash.
func runExamplesInZsh(t *testing.T, page, dir, setUp string, steps []tour.Step, limit time.Duration) {
	t.Helper()
	needs.Program(t, "zsh")
	const zsh = "PS1= PS2= zsh -f -i -o extendedglob +o zle +o monitor +o bgnice +o promptsp +o promptcr"
	// The braces keep a command from taking the rest of the page for its input.
	input := "{\n" + tour.Script(steps) + "} </dev/null\n"
	compareExamples(t, page, dir, setUp+zsh+" <<'END_OF_PAGE'\n"+input+"END_OF_PAGE\n", steps, limit)
}

// compareExamples runs a script that contains the steps, and compares its output with theirs.
func compareExamples(t *testing.T, page, dir, script string, steps []tour.Step, limit time.Duration) {
	t.Helper()
	log := harness.NewLog(t, filepath.Base(page))
	if code := bin.Shell(t, log, dir, script).Exit(limit); code == 99 {
		t.Fatal("could not create a network namespace for the shell")
	}
	for _, fault := range tour.Compare(steps, log.String()) {
		t.Errorf("an example differs from its page: %s, %s", page, fault)
	}
}
