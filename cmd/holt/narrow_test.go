package main

import (
	"slices"
	"testing"

	"holt/cmd/holt/internal/cli"
)

// The parser is built only for the subcommand on the command line, which keeps all its flags. Subcommands that need to
// know the others, such as help, are listed in aboutAll and get the complete parser.
func TestTheParserIsNarrowedToTheGivenSubcommand(t *testing.T) {
	complete, err := newParser(&commands{}, cli.OSConsole())
	if err != nil {
		t.Fatal(err)
	}
	for _, subcommand := range complete.Model.Children {
		parser, err := newParser(narrowed(&commands{}, []string{subcommand.Name}), cli.OSConsole())
		if err != nil {
			t.Fatalf("building the parser for %s: %v", subcommand.Name, err)
		}
		switch got := parser.Model.Children; {
		case slices.Contains(aboutAll, subcommand.Name):
			if len(got) != len(complete.Model.Children) {
				t.Errorf("the parser for %s has %d subcommands, want all %d", subcommand.Name, len(got), len(complete.Model.Children))
			}
		case len(got) != 1 || got[0].Summary() != subcommand.Summary() || len(got[0].Flags) != len(subcommand.Flags):
			t.Errorf("the parser for %s has %d subcommands, starting with %s and its %d flags; want only that one, with %d flags",
				subcommand.Summary(), len(got), got[0].Summary(), len(got[0].Flags), len(subcommand.Flags))
		}
	}
}
