package member

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"holt/raftfsm/guard"
	"holt/tests/needs"
	"holt/tests/testutil"
)

// TestMain runs the test binary as a member if its first argument is "serve", so that tests can start member processes.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		if err := serve(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	if os.Getenv(benchZnodesVariable) == "" { // That benchmark passes settings to a copy of this program.
		testutil.ClearSettings()
	}
	os.Exit(needs.Main(m))
}

func serve() error {
	cfg, err := Load(Config{}, func(string) bool { return false })
	if err != nil {
		return err
	}
	return Run(cfg, testProcess())
}

// testProcess returns a Process with the version "test".
func testProcess() Process {
	return Process{
		Version:  "test",
		CheckLog: func(dir string) error { return guard.CheckFile(filepath.Join(dir, guard.BoltFile)) },
		Fatal:    func(why error) { fmt.Fprintln(os.Stderr, why); os.Exit(1) },
	}
}
