package main

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/tests/tier"
)

// holt shell runs the lines of its input in order, with shell quoting, and exits with the status of the last one.
func TestAShellRunsItsLines(t *testing.T) {
	serve(t)
	for in, want := range map[string]struct {
		exit int
		out  string
	}{
		"ls /\n\n# no command\n  holt get /app":            {cli.ExitDone, "app\none"},
		"set /app 'two words'\nget /app":                   {cli.ExitDone, "two words"},
		"get /none\nget /app\n":                            {cli.ExitDone, "one"},
		"get /app\nget /none\n":                            {cli.ExitNotFound, "one"},
		"get /app\nexit\nget /app":                         {cli.ExitDone, "one"},
		"\ufeffget /app\r\nget /app # again\r\n":           {cli.ExitDone, "oneone"},
		`set /app "C:\new"` + "\nget /app":                 {cli.ExitDone, `C:\new`},
		"''\n":                                             {cli.ExitUsage, ""},
		"get /app\n" + strings.Repeat("x", cli.MaxInput+1): {cli.ExitFailed, "one"},
		"shell\n":     {cli.ExitUsage, ""},
		"gett /app\n": {cli.ExitUsage, ""},
		strings.Repeat("stat /app >x\n", 2) + "quit": {cli.ExitUsage, ""},
	} {
		if exit, out, err := holt(t.Context(), in, "shell"); exit != want.exit || out != want.out {
			t.Errorf("%.80q: exit status %d, stdout %q, stderr %q; want %+v", in, exit, out, err, want)
		}
		if exit, _, err := holt(t.Context(), "", "set", "/app", "one"); exit != cli.ExitDone {
			t.Fatal(err)
		}
	}
}

func TestTheShellNamesTheEncodingOfAScriptInUTF16(t *testing.T) {
	for _, script := range []string{"\xff\xfel\x00s\x00\n\x00", "\xfe\xff\x00l\x00s\x00\n"} {
		exit, _, err := holt(t.Context(), script, "shell")
		if exit != cli.ExitUsage || !strings.Contains(err, "as UTF-8") {
			t.Errorf("%q: exit status %d, stderr %q; want a usage error that advises UTF-8", script, exit, err)
		}
	}
}

// At a line with an unclosed quote, holt shell stops if it runs a script, and continues with the next line if it is
// interactive. Ignoring the text after the quote could drop a precondition, and delete a znode unconditionally.
func TestTheShellDoesNotRunALineWithAnUnclosedQuote(t *testing.T) {
	s := serve(t)
	exit, _, err := holt(t.Context(), "rm /app/x --tag='0.1\nrm /app/y\n", "shell")
	if exit != cli.ExitUsage || !strings.Contains(err, "line 1: column 17") || dataAt(s, "/app/x") != "é" || dataAt(s, "/app/y") != "\xff" {
		t.Errorf("in a script: exit status %d, stderr %q, /app/x = %q, /app/y = %q; want 2, the position of the quote and no deletion",
			exit, err, dataAt(s, "/app/x"), dataAt(s, "/app/y"))
	}

	typed := []string{"rm /app/x --tag='0.1", "holt", "help rm", "get /app/x"}
	var out, stderr bytes.Buffer
	result := runLines(t.Context(), &cli.Console{Out: &out, Err: &stderr}, true, func(context.Context) (line string, err error) {
		if len(typed) == 0 {
			return "", io.EOF
		}
		line, typed = typed[0], typed[1:]
		return line, nil
	})
	if result != nil || !strings.Contains(stderr.String(), "syntax error") ||
		!strings.Contains(out.String(), "Usage: holt rm") || !strings.HasSuffix(out.String(), "é") {
		t.Errorf("at a prompt: %v, stderr %q, printed %q; want a syntax error, and the later lines to run", result, stderr.String(), out.String())
	}
}

// holt shell suggests single quotes if its quoting rules strip the double quotes from a JSON argument. It prints no
// warning for correctly quoted JSON, for other text, or with --json.
func TestTheShellWarnsWhenItRemovesQuotesFromJSON(t *testing.T) {
	s := serve(t)
	for _, tt := range []struct {
		typed, stored string
		warns         bool
	}{
		{`{"a":"b c"}`, `{a:b c}`, true},
		{`["1"]`, `[1]`, true},
		{`"{"a":1}"`, `{a:1}`, true},
		{`{"a":1} --json`, `{a:1}`, false},
		{`'{"a":1}'`, `{"a":1}`, false},
		{`"{\"a\":1}"`, `{"a":1}`, false},
		{`'["it'"'"'s"]'`, `["it's"]`, false},
		{`"[1, 2]"`, `[1, 2]`, false},
		{`"text" # {"a":1}`, `text`, false},
		{`}{`, `}{`, false},
	} {
		_, stderr := mustExit(t, cli.ExitDone, "set /app "+tt.typed, "shell")
		if got := dataAt(s, "/app"); got != tt.stored || strings.Contains(stderr, "single quotes") != tt.warns {
			t.Errorf("set /app %s stored %s and printed %q, want %s and a warning: %t", tt.typed, got, stderr, tt.stored, tt.warns)
		}
	}
}

func TestTheShellRefusesAWrongFile(t *testing.T) {
	tier.Slow(t)
	for in, want := range map[string]string{
		strings.Repeat("x\n", 21):              "limit of 20 consecutive lines",
		strings.Repeat("x", 2000):              "limit of 1024 bytes",
		"get" + strings.Repeat(" x", 10_000):   "limit of 10000 words",
		"get " + strings.Repeat("''", 1<<20):   "limit of 1048576 words, quotes",
		"get $(" + strings.Repeat("a;", 1<<20): "limit of 1048576 words, quotes",
	} {
		if exit, _, err := holt(t.Context(), in, "shell"); exit != cli.ExitUsage || !strings.Contains(err, want) {
			t.Errorf("%.20q: exit status %d, stderr %.200q; want a usage error with %q", in, exit, err, want)
		}
	}
	s := serve(t)
	value := strings.Repeat(`{ $( `, 200_000)
	mustExit(t, cli.ExitDone, "set /app '"+value+"'", "shell")
	if dataAt(s, "/app") != value {
		t.Error("the shell did not store a large quoted value")
	}
}
