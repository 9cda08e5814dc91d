package main

import (
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
)

// This test covers cluster version 13. Delete it together with that version.

func TestApplyEnforcesTheStructureOnlyAfterTheVersionIsRaised(t *testing.T) {
	s := serve(t)
	raise := s.Node.ResetBeforeDeclaredTypes()
	unreachable := strings.Replace(s.URL, "http:", "https:", 1)
	runTypeSteps(t, []typeStep{
		{"apply /cfg - --endpoints " + unreachable, "a/b: 1", cli.ExitUnreachable, "use http://"},
		{"apply /cfg -", "{a/b: 1, c/d: 1}", 0, "a slash splits a key into two levels"},
		{"apply /cfg - --slashes escape", "e/f: 1", 0, "+ /cfg/e%2Ff"},
		{"apply /cfg -", "a: 2", 0, "/cfg/a keeps children that the document lacks"},
	})
	raise()
	runTypeSteps(t, []typeStep{
		{"apply /cfg -", "c/d: 2", cli.ExitUsage, `standard input: line 1: the key "c/d" has a slash`},
		{"apply /cfg -", "c: 2", cli.ExitUsage, "a value replaces the mapping /cfg/c"},
	})
}
