package main

import (
	"net"
	"path/filepath"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
)

// If a member accepts connections but never responds, get, export, diff and snapshot save fail with "no response". They
// must not mistake their timeout for an interrupt.
func TestASilentMemberIsReportedAsNotResponding(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0") // The kernel accepts the connections, which are never read.
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	t.Setenv("HOLT_ENDPOINTS", "http://"+l.Addr().String())
	for args, want := range map[string]int{
		"get /app": cli.ExitUnreachable, "export /app": cli.ExitUnreachable, "diff /app /other": cli.ExitUsage, // diff(1) has one status for all errors.
		"snapshot save " + filepath.Join(t.TempDir(), "snapshot"): cli.ExitUnreachable,
	} {
		exit, out, stderr := holt(t.Context(), "", append(strings.Fields(args), "--timeout", "200ms")...)
		if exit != want || out != "" || !strings.Contains(stderr, "no response") || strings.Contains(stderr, "interrupt") {
			t.Errorf("%s: exit status %d, want %d; stdout %q and stderr %q, want only an error about the missing response", args, exit, want, out, stderr)
		}
	}
}
