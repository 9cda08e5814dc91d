package main

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
)

// Of a member that takes connections and never answers, the verbs that read a stream say what get says: not that somebody interrupted them.
func TestAMemberThatNeverAnswers(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0") // the system takes the connections, and nobody reads from them
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	t.Setenv("HOLT_ENDPOINTS", "http://"+l.Addr().String())
	for args, want := range map[string]int{
		"get /app": exitUnreachable, "export /app": exitUnreachable, "diff /app /other": exitUsage, // diff(1) has one code for all trouble
		"snapshot save " + filepath.Join(t.TempDir(), "snapshot"): exitUnreachable,
	} {
		exit, out, said := holt(t.Context(), "", append(strings.Fields(args), "--timeout", "200ms")...)
		if exit != want || out != "" || !strings.Contains(said, "no response") || strings.Contains(said, "interrupt") {
			t.Errorf("%s: exit %d, want %d; printed %q, said %q", args, exit, want, out, said)
		}
	}
}
