package main

import (
	"regexp"
	"testing"

	"holt/tests/processtest"
	"holt/tests/tier"
)

func TestJSONOnATerminalHasNoC1Controls(t *testing.T) {
	tier.Slow(t)
	e := newScriptEnv(t, "")
	put(e.server, "/c1", "a\u009bb")
	const raw, escaped = "a\u009bb", `a\u009bb`
	for command, want := range map[string]string{
		"get /c1 --json":               escaped,
		"get /c1 --document":           escaped,
		"export /c1":                   escaped,
		"get --json --" + raw:          escaped, // an error
		"export /c1 -o /dev/stdout":    escaped,
		"export /c1 -o /dev/tty | cat": escaped,
		"get /c1":                      raw,
		"get /c1 --json | cat":         raw,
	} {
		t.Run(command, func(t *testing.T) {
			p := processtest.StartOnTerminal(t, e.bash("holt "+command))
			p.Await(regexp.QuoteMeta(want))
			p.Exit()
		})
	}
}
