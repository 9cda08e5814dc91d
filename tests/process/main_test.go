// Package process holds black-box tests that run the built binary with real disks and ports, and subject it to kills,
// exhausted resources and invalid input. Most tests run in parallel, because they mainly wait for timeouts, elections and
// disks. Each has its own members, addresses and directories, and must not depend on the machine's load.
package process

import (
	"fmt"
	"os"
	"testing"

	"holt/tests/harness"
	"holt/tests/needs"
)

// bin is the program under test, built once.
var bin *harness.Binary

func TestMain(m *testing.M) {
	harness.SideBySide()
	var err error
	if bin, err = harness.Build(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := needs.Main(m)
	if err := bin.Close(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}
