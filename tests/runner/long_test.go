package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"holt/tests/tier"
)

func TestTheLongTierContinuesWithThePartsThatHaveNotPassed(t *testing.T) {
	tier.Integration(t)
	script, err := filepath.Abs("../long")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, step := range []struct {
		command, want string
		fails         bool
	}{
		{`printf 'a:\n\ttest -e .cache/fixed\nb:\n\ttrue\n' >Makefile; echo .cache >.gitignore
			git init -q; git add .; git -c user.name=test -c user.email=test@example.com commit -qm test`, "", false},
		{`FIRST_SEED=7 "$LONG" a b`, `a +FAILED .* make a FIRST_SEED=7\nb +passed in`, true},
		{`touch .cache/fixed; FIRST_SEED=8 "$LONG" a b`, `(?s)start at 7.*a +passed in.*b +passed earlier`, false},
		{`FIRST_SEED=9 "$LONG" a b`, `(?s)start at 9.*b +passed in`, false},
	} {
		cmd := exec.Command("sh", "-ec", step.command)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "LONG="+script, "MAKEFLAGS=")
		if out, err := cmd.CombinedOutput(); (err != nil) != step.fails || !regexp.MustCompile(step.want).Match(out) {
			t.Fatalf("%s: %v\n%s\nwant %s", step.command, err, out, step.want)
		}
	}
}
