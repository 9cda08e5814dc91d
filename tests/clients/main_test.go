// Package clients tests the Go, Python and TypeScript clients against real members. The Python and TypeScript packages
// are built as for a release and installed outside the checkout.
//
// The shared scenarios control each client through a driver: a small program that reads commands and prints their
// results. See driver_test.go.
package clients

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

var (
	// bin is the program under test, built once.
	bin *harness.Binary
	// project is a directory outside the checkout with the installed packages and a copy of testdata.
	project string
)

func TestMain(m *testing.M) {
	if os.Getenv(goDriverVariable) != "" {
		runGoDriver()
		return
	}
	if os.Getenv(goWorkerVariable) != "" {
		runGoWorker()
	}
	if os.Getenv(goServiceVariable) != "" {
		runGoService()
		return
	}
	tier.IntegrationPackage()
	harness.SideBySide()
	var err error
	if bin, err = harness.Build(); err == nil {
		project, err = os.MkdirTemp("", "holt-clients-")
	}
	code := 1
	if err == nil {
		code = needs.Main(m)
		err = errors.Join(bin.Close(), os.RemoveAll(project))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// python returns the interpreter that tests/scripts/install provides.
func python() string { return filepath.Join(bin.Root, ".cache", "python", "bin", "python") }

// shell runs a script in dir, with the repository in $ROOT and the interpreter in $PYTHON.
func shell(dir, script string) error {
	cmd := exec.Command("bash", "-euc", script)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "ROOT="+bin.Root, "PYTHON="+python())
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("this script ended with %w, want success:\n%s\nIt printed:\n%s", err, script, out)
	}
	return nil
}

var installPackages = sync.OnceValue(func() error {
	return shell(project, `
		VERSION=v1.2.3+4.g0adc4c8 "$ROOT/httpapi/clients/build" dist
		"$PYTHON" -m pip install --quiet --no-index --target site-packages dist/*.whl
		echo '{"type": "module"}' >package.json
		npm install --offline --no-audit --no-fund ./dist/*.tgz
		cp "$ROOT"/tests/clients/testdata/*.{py,js,json,sh} .`)
})

// requirePackages installs the packages in project, once.
func requirePackages(t testing.TB) {
	t.Helper()
	needs.Program(t, "npm")
	if _, err := os.Stat(python()); err != nil {
		needs.Missing(t, "Python and its tools (tests/scripts/install installs them)")
	}
	check(t, installPackages())
}

// command returns a command that runs in project, finds the installed packages, and is killed when the test ends.
func command(t testing.TB, env []string, name string, args ...string) *exec.Cmd {
	t.Helper()
	requirePackages(t)
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = project
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "PYTHONUNBUFFERED=1", "PYTHONPATH=" + filepath.Join(project, "site-packages")}, env...)
	return cmd
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// requireSuccess is like check, but for an action that is under test. The failure message names the action.
func requireSuccess(t testing.TB, action string, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%s failed: %v, want it to succeed", action, err)
	}
}
