package main

import (
	"io"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi"
	"holt/httpapi/apitest"
)

// On a terminal, holt diff prints an added znode in green, and holt status prints an unreachable member in red. Without
// a terminal, holt status prints no escape sequences.
func TestATerminalShowsChangesAndFaultsInColour(t *testing.T) {
	s := serveAllModes(t)
	s.Node.Fail(apitest.Faults{Others: []httpapi.Member{{ID: "n2", Voter: true}}})
	inColour := func(args string) string {
		var out strings.Builder
		execute(t.Context(), &commands{}, strings.Fields(args), &cli.Console{In: strings.NewReader(""), Out: &out, Err: io.Discard, Colours: true})
		return out.String()
	}
	if got := inColour("diff /app/x /app --no-data"); !strings.Contains(got, "\x1b[32m+ /app/box\x1b[m\n") {
		t.Errorf("holt diff printed %q, want the added znode in green", got)
	}
	if got := inColour("status"); strings.Count(got, "\x1b[31m") != 1 || !strings.Contains(got, "\x1b[31mn2 ") || !strings.Contains(got, "\x1b[m\ncluster version") {
		t.Errorf("holt status printed %q, want only the row of n2 in red", got)
	}
	if _, plain, _ := holt(t.Context(), "", "status"); strings.Contains(plain, "\x1b") {
		t.Errorf("without a terminal, holt status printed %q, want no escape sequences", plain)
	}
}
