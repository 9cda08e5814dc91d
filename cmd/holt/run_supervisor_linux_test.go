package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"holt/tests/tier"
)

// buildWithPortableSupervisor builds holt with the supervisor that macOS gets, and returns the binary's directory.
func buildWithPortableSupervisor(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	write := func(name string, data []byte, err error) string {
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	source, err := os.ReadFile("leash/guard_other.go")
	_, unconstrained, _ := strings.Cut(string(source), "\n")
	overlay, err := json.Marshal(map[string]map[string]string{
		"Replace": {"leash/guard_linux.go": write("guard.go", []byte(unconstrained), err)},
	})
	build := exec.Command("go", "build", "-buildvcs=false", "-overlay="+write("overlay.json", overlay, err), "-o", dir, ".")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building holt: %v\n%s", err, out)
	}
	return dir
}

// holt is built with the process supervisor that systems other than Linux use. With it, each subcommand that runs a
// program must pass terminalScenarios, which cover prompts, pipelines, Ctrl-C, Ctrl-Z and a closed terminal.
func TestThePortableSupervisorPassesTheTerminalScenarios(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dir := buildWithPortableSupervisor(t)
	for name, test := range terminalScenarios() {
		t.Run(name, func(t *testing.T) {
			runConcurrently(t, func(t *testing.T, c supervisingCommand) {
				c.line = "env PATH='" + dir + `':"$PATH" ` + c.line
				c.portable = true
				test(t, c)
			})
		})
	}
}
