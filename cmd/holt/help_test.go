package main

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"holt/cmd/holt/internal/cli"
)

func helpText(t *testing.T, args string) string {
	t.Helper()
	exit, out, err := holt(t.Context(), "", strings.Fields(args)...)
	if exit != cli.ExitDone || err != "" {
		t.Fatalf("holt %s: exit status %d, stderr %q; want 0 and no message", args, exit, err)
	}
	return out
}

// holt help lists every exit status, the short overview lists none, and the help of a subcommand lists only the
// statuses above 2 that it can return.
func TestHelpListsOnlyTheExitStatusesThatApply(t *testing.T) {
	const all = "0 1 2 3 4 5 6 7 8 9 10 11 124 125 126 127"
	for args, want := range map[string]string{
		"": "", "--help": "", "help": all, "get --help": "3 6 7", "serve --help": "8 9", "version --help": "",
		"session ls --help": "6 7", "session open --help": "5 6 7", "snapshot verify --help": "",
	} {
		var listed []string
		for _, m := range regexp.MustCompile(`(?m)^  (\d+) +\w`).FindAllStringSubmatch(helpText(t, args), -1) {
			listed = append(listed, m[1])
		}
		if got := strings.Join(listed, " "); got != want {
			t.Errorf("holt %s lists the exit statuses %q, want %q", args, got, want)
		}
	}
}

// holt help lists serve, get, lock, recover and version in that order, and omits a hidden subcommand. The help of set
// lists its own flags before the common flags.
func TestHelpStartsWithTheEverydaySubcommands(t *testing.T) {
	rest := helpText(t, "help")
	if strings.Contains(rest, "bench-bare") {
		t.Errorf("holt help lists the hidden subcommand bench-bare:\n%s", rest)
	}
	for _, next := range []string{"\nRun a cluster:\n  serve ", "\nRead and write znodes:\n  get ", "\n  lock ", "\n  recover ", "\n  version "} {
		var found bool
		if _, rest, found = strings.Cut(rest, next); !found {
			t.Fatalf("in the output of holt help, %q is missing or out of order", next)
		}
	}
	own, common, _ := strings.Cut(helpText(t, "set --help"), "\nCommon flags:\n")
	if !strings.Contains(own, "--parents") || !strings.Contains(common, "--endpoints") {
		t.Errorf("the flags of set are not listed before the common flags:\n%s\n%s", own, common)
	}
}

// The help shows --consistency=LEVEL instead of a default value. An explicit "local" turns off the check against stale
// reads, so it must not look like the default.
func TestHelpShowsNoDefaultForTheConsistency(t *testing.T) {
	for _, args := range []string{"get --help", "ls --help", "snapshot save --help"} {
		if text := helpText(t, args); !strings.Contains(text, "--consistency=LEVEL") {
			t.Errorf("holt %s does not show --consistency=LEVEL:\n%s", args, text)
		}
	}
}

func TestEverySubcommandHasAHelpGroupAndListsOnlyKnownExitStatuses(t *testing.T) {
	parser, err := newParser(&commands{}, cli.OSConsole())
	if err != nil {
		t.Fatal(err)
	}
	for _, node := range parser.Model.Leaves(true) {
		group := node.ClosestGroup()
		if group == nil || !slices.ContainsFunc(helpGroups, func(g kong.Group) bool { return g.Key == group.Key }) {
			t.Errorf("%s has no group tag from helpGroups", node.Path())
		}
		for ; node.Parent != nil; node = node.Parent {
			for status := range strings.FieldsFuncSeq(node.Tag.Get("exits"), func(r rune) bool { return r == ',' }) {
				if !slices.ContainsFunc(cli.ExitStatuses, func(s cli.ExitStatus) bool { return strconv.Itoa(s.Status) == status }) {
					t.Errorf("%s lists the exit status %q, which is not in cli.ExitStatuses", node.Path(), status)
				}
			}
		}
	}
}
