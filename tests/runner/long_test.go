package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"holt/tests/tier"
)

// After a failure, tests/scripts/long keeps its first seed and skips the targets that have passed. It starts over after
// a complete pass, with other make arguments, or if the working tree has changed.
func TestTheLongTierContinuesWithThePartsThatHaveNotPassed(t *testing.T) {
	tier.Integration(t)
	script, err := filepath.Abs("../scripts/long")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, step := range []struct {
		command, want string
		fails         bool
	}{
		{`printf 'a:\n\ttest -e .cache/fixed\nb:\n\ttrue\nedit:\n\ttouch new\nlong:\n\t"$$LONG" a b\n' >Makefile; echo .cache >.gitignore
			git init -q; git add .; git -c user.name=test -c user.email=test@example.com commit -qm test`, "", false},
		{`FIRST_SEED=7 "$LONG" a b`, `a +FAILED .* make a FIRST_SEED=7\nb +passed in`, true},
		{`touch .cache/fixed; FIRST_SEED=8 "$LONG" a b`, `(?s)start at 7.*a +passed in.*b +passed earlier`, false},
		{`FIRST_SEED=9 "$LONG" a b`, `(?s)start at 9.*b +passed in`, false},
		{`rm .cache/fixed; FIRST_SEED=10 make long`, `start at 10`, true},
		{`make long FIRST_SEED=11`, `(?s)start at 11.*b +passed in`, true},
		{`FIRST_SEED=12 make long SEEDS=99`, `make a SEEDS=99 FIRST_SEED=12\nb +passed in`, true},
		{`FIRST_SEED=13 "$LONG" a edit`, `edit +passed in .* has changed`, true},
		{`FIRST_SEED=14 "$LONG" a b`, `(?s)start at 14.*b +passed in`, true},
		{`rm new; FIRST_SEED=15 "$LONG" b edit`, `(?s)start at 10.*b +passed earlier.*edit +passed in`, false},
	} {
		cmd := exec.Command("sh", "-ec", step.command)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "LONG="+script, "MAKEFLAGS=")
		if out, err := cmd.CombinedOutput(); (err != nil) != step.fails || !regexp.MustCompile(step.want).Match(out) {
			t.Fatalf("%s returned %v and printed:\n%s\nwant failure = %t and output that matches %s", step.command, err, out, step.fails, step.want)
		}
	}
}

// No test calls both tier.Integration and tier.Seeds. "make long-seeds" does not enable the integration tests, so it
// would fail for any that it selects.
func TestNoIntegrationTestIsASimulation(t *testing.T) {
	root := os.DirFS("../..")
	simulations, err := selectTests(root, "Seeds")
	if err != nil {
		t.Fatal(err)
	}
	integration, err := selectTests(root, "Integration")
	if err != nil {
		t.Fatal(err)
	}
	for test := range simulations {
		if integration[test] {
			t.Errorf("%s in %s is an integration test, and must call tier.SeedRange instead of tier.Seeds", test.name, test.dir)
		}
	}
}
