// Package tour extracts the shell examples of a Markdown page and compares their real output with the output on the page.
// It does not run anything itself.
//
// An example is a code block of type "sh" whose first line starts with "$ ". Each line that starts with "$ " is a command,
// and the lines after it are its expected output. In the output, "…" matches any text within a line, and a line that
// contains only "…" matches any number of lines. All other code blocks are ignored.
//
// A command that ends with "{" continues up to a line that contains only "}". One that ends with "; do" continues up to a
// line that starts with "done". One that ends with a backslash continues on the next line.
//
// A line of the form "<!-- test: COMMAND -->" outside a code block is a set-up step. It is invisible to the reader, it runs
// in order with the examples, and its output is ignored.
package tour

import (
	"fmt"
	"regexp"
	"strings"
)

// Step is a command and the output that the page shows for it.
type Step struct {
	Line    int // line number in the page
	Command string
	Output  []string
}

var setUpLine = regexp.MustCompile(`^<!-- test: (.+) -->$`)

// Steps returns the examples and set-up steps of a page, in order.
func Steps(page string) []Step {
	var steps []Step
	inBlock, inExample := false, false
	closing := "" // the start of the line that ends the current command, or "" if the command is complete
	lines := strings.Split(page, "\n")
	for i, line := range lines {
		switch {
		case strings.HasPrefix(line, "```"):
			inBlock = !inBlock
			inExample = inBlock && line == "```sh" && i+1 < len(lines) && strings.HasPrefix(lines[i+1], "$ ")
		case !inBlock:
			if m := setUpLine.FindStringSubmatch(line); m != nil {
				steps = append(steps, Step{Line: i + 1, Command: m[1], Output: []string{wildcard}})
			}
		case !inExample:
		case closing != "":
			steps[len(steps)-1].Command += "\n" + line
			if line == closing || closing == "done" && strings.HasPrefix(line, "done ") {
				closing = ""
			}
		case strings.HasSuffix(lines[i-1], `\`) && len(steps[len(steps)-1].Output) == 0:
			steps[len(steps)-1].Command += "\n" + line
		case strings.HasPrefix(line, "$ "):
			steps = append(steps, Step{Line: i + 1, Command: line[2:]})
			closing = closingOf(line)
		default:
			steps[len(steps)-1].Output = append(steps[len(steps)-1].Output, line)
		}
	}
	return steps
}

// closingOf returns the word that ends a command with the given first line, or "" if it has only that line.
func closingOf(line string) string {
	switch {
	case strings.HasSuffix(line, "{"):
		return "}"
	case strings.HasSuffix(line, "; do"):
		return "done"
	}
	return ""
}

// wildcard matches any text within a line. Alone on a line, it matches any number of lines.
const wildcard = "…"

// Matches reports whether printed is the complete expected output of the command.
func (s Step) Matches(printed string) bool {
	var b strings.Builder
	b.WriteString("^")
	for _, line := range s.Output {
		if line == wildcard {
			b.WriteString(`(?:.*\n)*?`)
			continue
		}
		b.WriteString(strings.ReplaceAll(regexp.QuoteMeta(line), wildcard, ".*") + `\n`)
	}
	b.WriteString("$")
	return regexp.MustCompile(b.String()).MatchString(printed)
}

// mark is printed before each step, so that Compare can split the script's output.
const mark = "\x1e"

// Script returns a bash script that runs the steps. Pass its output to Compare.
func Script(steps []Step) string {
	var b strings.Builder
	b.WriteString("exec 2>&1\n")
	for _, s := range steps {
		fmt.Fprintf(&b, "printf '%s'\n%s\n", mark, s.Command)
	}
	return b.String()
}

// Compare returns one message for each step whose output differs from the page.
func Compare(steps []Step, printed string) []string {
	var faults []string
	got := strings.Split(printed, mark)[1:]
	for i, s := range steps {
		if i >= len(got) {
			return append(faults, fmt.Sprintf("line %d: the script exited before: $ %s", s.Line, s.Command))
		}
		output := strings.ReplaceAll(got[i], "\r", "")
		if output != "" && !strings.HasSuffix(output, "\n") {
			output += "\n"
		}
		if !s.Matches(output) {
			faults = append(faults, fmt.Sprintf("line %d: $ %s\nprints\n%s\nbut the page shows\n%s", s.Line, s.Command, output,
				strings.Join(s.Output, "\n")))
		}
	}
	return faults
}
