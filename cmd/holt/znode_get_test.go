package main

import (
	"net/http"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
)

// get --wait prints a znode that is created during the wait, and exits with ExitNotFound if none appears in time.
func TestGetWaitsForTheZnode(t *testing.T) {
	for flag, want := range map[string]string{"--consistency=linearizable": "42", "--json": `"data":"42"`, "--document": `{".":42}` + "\n"} {
		s := serve(t)
		s.Before(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("wait") {
				put(s, "/result", "42")
			}
		})
		if exit, out, err := holt(t.Context(), "", "get", "/result", "--wait", "1m", flag); exit != 0 || !strings.Contains(out, want) {
			t.Errorf("get --wait %s: exit status %d, stdout %q, stderr %q; want 0 and %q", flag, exit, out, err, want)
		}
		if exit, _, err := holt(t.Context(), "", "get", "/none", "--wait", "10ms", flag); exit != cli.ExitNotFound {
			t.Errorf("get --wait %s of a missing znode = %d, %q, want status 3", flag, exit, err)
		}
	}
}

func TestGetRejectsANegativeWaitAndInvalidFlagCombinations(t *testing.T) {
	runCommandCases(t, []commandCase{
		{args: "get /app --wait=-1s", exit: cli.ExitUsage, err: "negative"},
		{args: "get /app --wait 1s --at 1", exit: cli.ExitUsage, err: "--at"},
		{args: "get /app --slashes escape", exit: cli.ExitUsage, err: "requires --document"},
	})
}
