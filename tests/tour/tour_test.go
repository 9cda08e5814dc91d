package tour

import (
	"slices"
	"strings"
	"testing"
)

// Step.Matches requires a command's whole output to match the documented output. An ellipsis matches any text within
// one line, or any number of lines if it is on a line of its own.
func TestAStepMatchesOnlyItsWholeOutput(t *testing.T) {
	for _, c := range []struct {
		says, prints string
		want         bool
	}{
		{"", "", true},
		{"", "more\n", false},
		{"a", "a\n", true},
		{"a", "a\nb\n", false},
		{"a", "", false},
		{"a…c", "abc\n", true},
		{"a…c", "ab\nc\n", false},
		{"a\n…\nd", "a\nb\nc\nd\n", true},
		{"a\n…\nd", "a\nd\n", true},
		{"a\n…", "a\nd\n", true},
		{"a.c", "abc\n", false},
	} {
		s := Step{Output: strings.Split(c.says, "\n")}
		if c.says == "" {
			s.Output = nil
		}
		if got := s.Matches(c.prints); got != c.want {
			t.Errorf("Matches(%q) with the documented output %q = %v, want %v", c.prints, c.says, got, c.want)
		}
	}
}

const document = "Text\n\n```sh\n$ one\n1\n$ two\n```\n\n    $ none\n\n```json\n$ none\n```\n\n```sh\n$ three\n3\n…\n```\n" +
	"```sh\nno prompt\n$ none\n<!-- test: none -->\n```\n"

// Steps extracts the commands and their expected output from the sh blocks that begin with a prompt, and ignores other
// blocks. Compare reports a fault for each step whose actual output differs, and one if the script exited early.
func TestStepsAreExtractedFromADocumentAndComparedWithOutput(t *testing.T) {
	steps := Steps(document)
	want := []Step{{4, "one", []string{"1"}}, {6, "two", nil}, {16, "three", []string{"3", "…"}}}
	if !slices.EqualFunc(steps, want, func(a, b Step) bool {
		return a.Line == b.Line && a.Command == b.Command && slices.Equal(a.Output, b.Output)
	}) {
		t.Errorf("Steps() = %+v, want %+v", steps, want)
	}
	for printed, faults := range map[string]int{
		"\x1e1\n\x1e\x1e3\r\nmore\n":   0,
		"\x1e1\n\x1e\x1e3":             0, // curl prints no final newline
		"\x1e2\n\x1e\x1e4\n":           2,
		"\x1e1\n\x1enoise\n\x1e3\n":    1,
		"\x1e1\n\x1e":                  1,
		"before\n\x1e1\n\x1e\x1e3\n":   0,
		"\x1e1\n\x1e\x1e3\nmore\nmore": 0,
	} {
		if got := Compare(steps, printed); len(got) != faults {
			t.Errorf("Compare() of the output %q = %q, want %d faults", printed, got, faults)
		}
	}
}

// A "<!-- test: COMMAND -->" comment in a document becomes a step at that position, and its output is not compared.
func TestASetUpStepRunsInOrderAndMayPrintAnything(t *testing.T) {
	steps := Steps("<!-- test: prepare -->\n```sh\n$ one\n1\n```\n")
	if len(steps) != 2 || steps[0].Command != "prepare" {
		t.Fatalf("Steps() = %+v, want two steps, starting with prepare", steps)
	}
	if faults := Compare(steps, "\x1enoise\n\x1e1\n"); len(faults) > 0 {
		t.Errorf("Compare() = %q, want no faults", faults)
	}
}

// A shell loop in a document is parsed as one command, up to the first "done" that is not indented.
func TestALoopContinuesUpToItsUnindentedEnd(t *testing.T) {
	const loop = "while a; do\n  while b; do\n  done\ndone >log &"
	steps := Steps("```sh\n$ " + loop + "\noutput\n```\n")
	if len(steps) != 1 || steps[0].Command != loop || !slices.Equal(steps[0].Output, []string{"output"}) {
		t.Errorf("Steps() = %+v, want the loop and its output", steps)
	}
}

// In a shell example, a trailing backslash continues a command on the next line. At the end of an output line, it is
// ordinary text.
func TestABackslashContinuesOnlyACommand(t *testing.T) {
	steps := Steps("```sh\n$ echo \\\n  a \\\n  b\noutput \\\n$ next\n```\n")
	if len(steps) != 2 || steps[0].Command != "echo \\\n  a \\\n  b" || !slices.Equal(steps[0].Output, []string{`output \`}) {
		t.Errorf("Steps() = %+v, want a command of three lines with one line of output, and a second command", steps)
	}
}
