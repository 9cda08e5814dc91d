package main

import (
	"bytes"
	"context"
	"io"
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
		"ls /\n\n# no command\n  holt get /app":        {exitDone, "app\none"},
		"set /app 'two words'\nget /app":               {exitDone, "two words"},
		"get /none\nget /app\n":                        {exitDone, "one"},
		"get /app\nget /none\n":                        {exitNotFound, "one"},
		"get /app\nexit\nget /app":                     {exitDone, "one"},
		"\ufeffget /app\r\nget /app # again\r\n":       {exitDone, "oneone"},
		`set /app "C:\new"` + "\nget /app":             {exitDone, `C:\new`},
		"''\n":                                         {exitUsage, ""},
		"get /app\n" + strings.Repeat("x", maxInput+1): {exitFailed, "one"},
		"shell\n":     {exitUsage, ""},
		"gett /app\n": {exitUsage, ""},
		strings.Repeat("stat /app >x\n", 2) + "quit": {exitUsage, ""},
	} {
		if exit, out, err := holt(t.Context(), in, "shell"); exit != want.exit || out != want.out {
			t.Errorf("%.80q: exit %d, printed %q, said %q; want %+v", in, exit, out, err, want)
		}
		if exit, _, err := holt(t.Context(), "", "set", "/app", "one"); exit != exitDone {
			t.Fatal(err)
		}
	}
}

// The open quote used to drop the precondition, so the znode was deleted unconditionally.
func TestAnUnclosedQuoteRunsNothing(t *testing.T) {
	s := serve(t)
	exit, _, err := holt(t.Context(), "rm /app/x --tag='0.1\nrm /app/y\n", "shell")
	if exit != exitUsage || !strings.Contains(err, "line 1: column 17") || dataAt(s, "/app/x") != "é" || dataAt(s, "/app/y") != "\xff" {
		t.Errorf("in a script: exit status %d, %q", exit, err)
	}

	typed := []string{"rm /app/x --tag='0.1", "holt", "help rm", "get /app/x"}
	var out, said bytes.Buffer
	result := runLines(t.Context(), &console{out: &out, err: &said}, true, func(context.Context) (line string, err error) {
		if len(typed) == 0 {
			return "", io.EOF
		}
		line, typed = typed[0], typed[1:]
		return line, nil
	})
	if result != nil || !strings.Contains(said.String(), "syntax error") ||
		!strings.Contains(out.String(), "Usage: holt rm") || !strings.HasSuffix(out.String(), "é") {
		t.Errorf("at a prompt: %v, said %q, printed %q", result, said.String(), out.String())
	}
}
