package main

import (
	"net"
	"path/filepath"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/tests/processtest"
)

// If its HTTP or Raft address is in use, holt serve exits with ExitTransient and names the variable, both at the first
// start and at a restart. Another process may hold the address only briefly.
func TestAnAddressInUseIsATransientFailure(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	dir := "HOLT_DATA_DIR=" + filepath.Join(t.TempDir(), "data")
	for _, later := range []bool{false, true} {
		if later {
			s := processtest.Serve(t, "", dir)
			s.Ready()
			s.Stop()
		}
		for _, variable := range []string{"HOLT_HTTP_ADDR", "HOLT_RAFT_ADDR"} {
			s := processtest.Serve(t, "", dir, variable+"="+taken.Addr().String())
			if code, _ := s.Exit(); code != cli.ExitTransient || !strings.Contains(s.Output(), variable) || !strings.Contains(s.Output(), "is holt already running?") {
				t.Errorf("%s in use (restart: %t): exit status %d, output %q; want %d, the variable and a hint", variable, later, code, s.Output(), cli.ExitTransient)
			}
		}
	}
}
