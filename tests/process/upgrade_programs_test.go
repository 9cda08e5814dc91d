package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// delegateServe is a file for the main package of a release. It leaves "holt serve" to another executable.
const delegateServe = `package main

import ("os"; "syscall")

func init() {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		panic(syscall.Exec(%q, os.Args, os.Environ()))
	}
}
`

// Selected tests of the previous release's manual, shell recipes and client libraries pass when every member that they
// start runs this release.
func TestProgramsOfThePreviousReleaseKeepWorking(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	run := func(script string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "ROOT="+bin.Root, "HOLT_TEST_LONG=1")
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("the script %q failed: %v\n%s", script, err, out)
		}
		return string(out)
	}
	run(`git -C "$ROOT" archive ` + harness.PreviousCommit + ` | tar -x
		for tools in .cache tests/npm/node_modules httpapi/clients/typescript/node_modules; do ln -s "$ROOT/$tools" $tools; done`)
	if err := os.WriteFile(filepath.Join(dir, "cmd/holt/delegate.go"), fmt.Appendf(nil, delegateServe, bin.Path), 0o600); err != nil {
		t.Fatal(err)
	}
	// One test of each library gives an election an ACL at a znode without one, so it takes the upgrade step for that.
	run(`cd tests/clients/testdata
		sed -i '/client.elect(path, "secret", { acl/i await runHolt("acl", "set", path, "world:anyone:cdrwa");' client.test.js
		sed -i '/client.elect(self.path, "secret", acl/i \        run_holt("acl", "set", self.path, "world:anyone:cdrwa")' test_client.py`)
	// These are the names that the tests have in the previous release, which can differ from today's.
	for suite, tests := range map[string][]string{
		"./tests/process": {"TestTheExamplesOfTheManual", "TestShellRecipesFailSafely"},
		"./tests/clients": {
			"TestThePythonPackagePassesItsTestSuite", "TestTheTypeScriptPackagePassesItsTestSuite",
			"TestOutcomesAreDistinct", "TestHolderLearnsOfALossBeforeTheNextHolderStarts",
		},
	} {
		// The first page prints that a put has kept the former TTL, which it now replaces. The second reads a backup,
		// whose format the previous command does not know.
		const skip = " -skip 'TestTheExamplesOfTheManual/guides/writes.md|TestTheExamplesOfTheManual/operations/backups.md'"
		out := run("go test -vet=off -count=1 -v" + skip + " -run '^(" + strings.Join(tests, "|") + ")$' " + suite)
		for _, test := range tests {
			if !strings.Contains(out, "--- PASS: "+test+" ") {
				t.Errorf("go test %s of the previous release printed no PASS line for %s, want one:\n%.2000s", suite, test, out)
			}
		}
	}
}
