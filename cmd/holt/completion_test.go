package main

import (
	"fmt"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// Bash completion offers subcommands, flags, flag values, znode paths or local files, depending on the position. If
// nothing fits or the server is unreachable, it offers nothing and reports no error.
func TestCompletionOffersSubcommandsFlagsAndPaths(t *testing.T) {
	tier.Slow(t)
	s := serve(t)
	for _, name := range []string{"/app/x/deep", "/other", "/odd $(name)"} {
		s.Apply(znode.CreateOp(znode.MustPath(name), "", znode.Persistent))
	}
	t.Setenv("HOLT_ENDPOINTS", "http://127.0.0.1:1")
	at := " --endpoints " + s.URL + " "
	for _, c := range []struct{ line, want string }{
		{"sna", "snapshot"}, {"snapshot ", "save ls verify inspect restore"}, {"snapshot ver", "verify"}, {"comple", "completion"}, {"nonsense ", ""},
		{"completion ", "bash zsh fish"}, {"get --js", "--json"}, {"get --json --js", ""}, {"-", ""}, {"get --no", ""},
		{"ls --consistency ", "local linearizable"}, {"ls --consistency=li", "--consistency=linearizable"}, {"ls --no-such=", ""}, {"ls --timeout ", ""},
		{"ls" + at + "/", "/app /odd\\ \\$\\(name\\) /other"}, {"ls" + at, "/app /odd\\ \\$\\(name\\) /other"}, {"ls" + at + "/app/", "/app/x /app/y"},
		{"ls" + at + "/app/x", "/app/x /app/x/"}, {"ls" + at + "/ap", "/app /app/"}, {"ls" + at + "/none/", ""}, {"ls" + at + "app", ""},
		{at[1:] + "ls /o", "/odd\\ \\$\\(name\\) /other"}, {"ls --endpoints=" + s.URL + " /ot", "/other"}, {"ls -lR" + at + "-- /ot", "/other"},
		{"watch" + at + "/app /ot", "/other"}, {"get" + at + "/app /ot", ""},
		{"list" + at + "/ot", "/other"}, {"remove" + at + "/ot", "/other"}, {"quota list" + at + "/ot", "/other"},
		{"get /", ""}, // The endpoint is unreachable.
		{"snapshot save ", ":files"}, {"export -o ", ":files"}, {"serve --data-dir=", ":files"}, {"set /app ", ""},
	} {
		words := strings.Split(c.line, " ")
		exit, out, err := holt(t.Context(), "", "complete", "bash", "--", "holt "+c.line, words[len(words)-1])
		if got := strings.Join(strings.Split(strings.TrimSpace(out), "\n"), " "); exit != cli.ExitDone || err != "" || got != c.want {
			t.Errorf("completing %q: exit status %d, candidates %q, stderr %q; want 0, %q and no error", c.line, exit, got, err, c.want)
		}
	}
}

// For bash, completion prints only the part of a candidate after the last typed colon or equals sign, because bash
// replaces only that part. Special characters are escaped, and a quoted word gets no candidate.
func TestBashGetsTheEndOfAWord(t *testing.T) {
	s := serve(t)
	s.Apply(znode.CreateOp(znode.MustPath("/a:b=cd"), "", znode.Persistent))
	s.Apply(znode.CreateOp(znode.MustPath("/odd name;"), "", znode.Persistent))
	for _, c := range []struct{ line, piece, want string }{
		{"holt get /a:b=c", "c", "cd\n"}, {"holt get /a:", "", "b=cd\n"}, {"holt ls --consistency=li", "li", "linearizable\n"},
		{`holt get /odd\ n`, `/odd\ n`, `/odd\ name\;` + "\n"}, {`holt get "/odd n`, "/odd n", ""}, {"holt get /a:b=c", "other", ""}, {"", "", ""}, {"holt", "", ""},
	} {
		if exit, out, err := holt(t.Context(), "", "complete", "bash", "--", c.line, c.piece); exit != cli.ExitDone || err != "" || out != c.want {
			t.Errorf("completing %q in %q: exit status %d, output %q, stderr %q; want 0, %q and no error", c.piece, c.line, exit, out, err, c.want)
		}
	}
}

// Shell completion offers at most maxCompleted znodes, and adds an entry to show that the list is incomplete.
func TestACompletionIsBounded(t *testing.T) {
	s := serve(t)
	for i := range maxCompleted + 1 {
		s.Apply(znode.CreateOp(znode.MustPath(fmt.Sprintf("/app/job-%04d", i)), "", znode.Persistent))
	}
	exit, out, err := holt(t.Context(), "", "complete", "fish", "--", "get", "/app/job-")
	lines := strings.Split(strings.TrimSpace(out), "\n")
	if exit != cli.ExitDone || err != "" || len(lines) != maxCompleted+1 || !strings.HasPrefix(lines[maxCompleted], "/app/job-\t") {
		t.Errorf("exit status %d, %d lines, the last %q, stderr %q; want 0 and %d lines, ending with the prefix itself", exit, len(lines), lines[len(lines)-1], err, maxCompleted+1)
	}
}
