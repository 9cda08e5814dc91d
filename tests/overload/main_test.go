// Package overload runs one buggy client at a time beside five modest ones, against the built binary. The modest clients
// must keep their sessions and see no rejection, no election may happen, the members must stay within their memory, and
// holt top must name the buggy client.
//
// The buggy client runs in a process of its own, so that its goroutines cannot delay those of the modest clients.
package overload

import (
	"fmt"
	"os"
	"testing"

	"holt/tests/harness"
)

// bin is the program under test, built once.
var bin *harness.Binary

func TestMain(m *testing.M) {
	if name := os.Getenv(bugVariable); name != "" {
		runBuggyClient(name)
		return
	}
	var err error
	if bin, err = harness.Build(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	if err := bin.Close(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}
