package main

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"holt/cmd/holt/internal/cli"
)

// In a build without the Unix-only subcommands, as on Windows, the error for each of them suggests WSL 2 or Docker.
func TestSubcommandsThatWindowsLacksNameWSLAndDocker(t *testing.T) {
	unix, err := newParser(&struct {
		memberCommands
		unixCommands
	}{}, cli.OSConsole())
	if err != nil {
		t.Fatal(err)
	}
	words := []string{"server", "cron"} // synonyms
	for _, n := range slices.DeleteFunc(unix.Model.Children, func(n *kong.Node) bool { return n.Hidden }) {
		words = append(words, n.Name)
	}
	without := &kong.Application{Node: &kong.Node{}}
	for _, word := range words {
		if err := withSuggestion(errors.New("unexpected argument"), without, []string{word}); !strings.Contains(err.Error(), "WSL 2 or Docker") {
			t.Errorf("holt %s: the error is %q, want one that names WSL 2 and Docker", word, err)
		}
	}
}

// Git Bash rewrites an argument such as /app to C:/Git/app. The error for such a path suggests MSYS_NO_PATHCONV=1.
func TestPathThatGitBashHasRewrittenGetsAHint(t *testing.T) {
	serve(t)
	for _, line := range []string{"get C:/Git/app", "ls C:/Git/", "diff C:/Git/a C:/Git/b"} {
		if _, _, message := holt(t.Context(), "", strings.Fields(line)...); !strings.Contains(message, "MSYS_NO_PATHCONV=1") {
			t.Errorf("holt %s: the error is %q, want a hint for Git Bash", line, message)
		}
	}
}
