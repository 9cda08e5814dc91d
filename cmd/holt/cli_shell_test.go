package main

import (
	"strings"
	"testing"
)

// Lines that come from a file are run in turn, with quotes as in a shell; the exit code is that of the last.
func TestAShellRunsItsLines(t *testing.T) {
	serve(t)
	for in, want := range map[string]struct {
		exit int
		out  string
	}{
		"ls /\n\n# no command\n  holt get /app":      {exitDone, "app\none"},
		"set /app 'two words'\nget /app":             {exitDone, "two words"},
		"get /none\nget /app\n":                      {exitDone, "one"},
		"get /app\nget /none\n":                      {exitNotFound, "one"},
		"get /app\nexit\nget /app":                   {exitDone, "one"},
		"shell\n":                                    {exitUsage, ""},
		"gett /app\n":                                {exitUsage, ""},
		strings.Repeat("stat /app >x\n", 2) + "quit": {exitUsage, ""},
	} {
		if exit, out, err := holt(t.Context(), in, "shell"); exit != want.exit || out != want.out {
			t.Errorf("%q: exit %d, printed %q, said %q; want %+v", in, exit, out, err, want)
		}
		if exit, _, err := holt(t.Context(), "", "set", "/app", "one"); exit != exitDone {
			t.Fatal(err)
		}
	}
}
