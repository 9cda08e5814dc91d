package main

import (
	"log"
	"os"
	"strings"
	"testing"

	"holt/tests/needs"
	"holt/tests/processtest"
	"holt/tests/testutil"
)

// TestMain runs the test binary as holt if its first argument is a subcommand. This lets the tests, and holt itself, start
// holt as a separate process.
func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == processtest.CounterSubcommand {
		if err := processtest.Counter(os.Args[2:]); err != nil {
			log.Fatal(err)
		}
		return
	}
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		os.Exit(run())
	}
	testutil.ClearSettings()
	os.Exit(needs.Main(m))
}
