package ui

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"strconv"
	"testing"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

// The binary under test, which is built once, and the browser that all tests share.
var (
	bin      *harness.Binary
	chromium *Browser
)

// defaultParallelism is the default for -parallel. It exceeds the number of CPUs because the tests mostly wait.
const defaultParallelism = "4"

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	os.Exit(run(m))
}

func run(m *testing.M) (code int) {
	if err := flag.Set("test.parallel", defaultParallelism); err != nil {
		panic(err) // The testing package always defines this flag.
	}
	var err error
	if bin, err = harness.Build(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() {
		if err := bin.Close(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}()
	if chromium, err = Start(); errors.Is(err, exec.ErrNotFound) {
		return needs.Whole("Chromium (tests/scripts/install installs it)")
	} else if err != nil {
		fmt.Fprintln(os.Stderr, "the browser does not start:", err)
		return 1
	}
	defer chromium.Close()
	return needs.Main(m)
}

// countFromEnv returns the number in an environment variable, or fallback if the variable is not set.
func countFromEnv(t *testing.T, variable string, fallback int) int {
	t.Helper()
	s := os.Getenv(variable)
	if s == "" {
		return fallback
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 {
		t.Fatalf("%s = %q, want a positive integer", variable, s)
	}
	return n
}

// serve starts a member and waits until it is ready.
func serve(t *testing.T, more harness.Env) *harness.Member {
	t.Helper()
	m := bin.NewMember(t, "a")
	maps.Copy(m.Env, more)
	return m.Start().Ready()
}
