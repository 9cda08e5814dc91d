// Package process holds the black-box stories: the built program as processes, with real disks and ports, killed, starved
// and lied to. Stories run side by side, since most of them wait for time, elections and disks: each has members, addresses
// and folders of its own, and measures nothing that others on the machine could change.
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
