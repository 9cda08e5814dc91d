package process

import (
	"regexp"
	"strings"
	"testing"
)

var (
	called = regexp.MustCompile(`\bholt ([a-z]+(?: [a-z]+)?)\b`)
	given  = regexp.MustCompile("\\bholt ([a-z]+(?: [a-z]+)?)\\b([^|&;`\n]* --[^|&;`\n]*)") // up to the end of the command
	flag   = regexp.MustCompile(`--[a-z][a-z-]+`)
)

// Every flag that the manual mentions for a subcommand must exist. The test checks the example invocations on all pages
// and the subcommand's row in docs/reference/cli.md.
func TestEveryFlagInTheManualExists(t *testing.T) {
	checked := 0
	helps := map[string]string{}
	check := func(page string, subcommands []string, text string) {
		help := ""
		for _, subcommand := range subcommands {
			if helps[subcommand] == "" {
				helps[subcommand] = helpOf(t, strings.Fields(subcommand)...)
			}
			help += helps[subcommand]
		}
		for _, f := range flag.FindAllString(text, -1) {
			checked++
			if !regexp.MustCompile(f + `\b`).MatchString(help) {
				t.Errorf("%s mentions a flag that is missing from the help of holt %s: %s", page, strings.Join(subcommands, ", "), f)
			}
		}
	}
	for _, name := range manualPages(t) {
		page := "docs/" + name
		for _, m := range given.FindAllStringSubmatch(readFile(t, page), -1) {
			own, program, _ := strings.Cut(m[2], " -- ") // The flags after -- belong to the program that holt runs.
			check(page, m[1:2], own)
			for _, nested := range given.FindAllStringSubmatch(program, -1) {
				check(page, nested[1:2], nested[2])
			}
		}
	}
	for _, row := range subcommandRows(t) {
		var subcommands []string
		for _, m := range called.FindAllStringSubmatch(row[0], -1) {
			subcommands = append(subcommands, m[1])
		}
		check("docs/reference/cli.md", subcommands, row[1])
	}
	if checked < 50 {
		t.Errorf("found %d flags in the manual, want at least 50", checked)
	}
}
