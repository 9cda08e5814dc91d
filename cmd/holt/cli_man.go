package main

import (
	"bufio"
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// manCmd is the manual page, made from what --help is made from.
type manCmd struct{}

// Run prints the page as man(1) reads it.
func (*manCmd) Run(con *console, parsed *kong.Context) error {
	p := manPage{w: bufio.NewWriter(con.out), common: commonFlags()}
	sortByGroup(parsed.Model.Children)
	p.write(parsed.Model)
	return p.w.Flush()
}

// manPage writes roff. Its writer keeps the first error.
type manPage struct {
	w      *bufio.Writer
	common map[string]bool // flags that are told once for all verbs
}

func (p *manPage) write(program *kong.Application) {
	fmt.Fprintf(p.w, ".TH HOLT 1 \"\" %q\n.ad l\n.nh\n", "holt "+buildVersion())
	p.section("NAME", "holt - "+program.Help)
	p.section("SYNOPSIS", "holt COMMAND [flags]")
	p.macro(".SH", "COMMANDS")
	verbs := program.Leaves(true)
	for _, verb := range verbs {
		p.verb(verb)
	}
	p.macro(".SH", "FLAGS OF ALL CLIENTS")
	get := verbs[slices.IndexFunc(verbs, func(v *kong.Node) bool { return v.Name == "get" })]
	p.flags(get, true)
	p.macro(".SH", "EXIT STATUS")
	for _, s := range exitStatuses {
		p.item(fmt.Sprint(s.status), s.meaning)
	}
	p.macro(".SH", "ENVIRONMENT")
	p.item("HOLT_ENDPOINTS", "Members to ask, as --endpoints.")
	p.item("HOLT_USER, HOLT_PASSWORD_FILE", "Who asks, as --user and --password-file.")
	p.item("HOLT_SESSION", "The session that a verb belongs to, as --session.")
	p.macro(".PP", "")
	p.text("Each flag of holt serve is a variable, too: --http-addr is HOLT_HTTP_ADDR.")
}

func (p *manPage) section(name, text string) {
	p.macro(".SH", name)
	p.text(text)
}

// verb is a verb with its arguments and the flags that not all have.
func (p *manPage) verb(v *kong.Node) {
	p.macro(".SS", "holt "+v.Summary())
	p.text(v.Help)
	for paragraph := range strings.SplitSeq(v.Detail, "\n\n") {
		if strings.HasPrefix(paragraph, " ") { // lines of a shell stay lines
			p.macro(".PP\n.nf", "")
			p.text(paragraph)
			p.macro(".fi", "")
			continue
		}
		p.macro(".PP", "")
		p.text(paragraph)
	}
	for _, a := range v.Positional {
		p.item("<"+a.Name+">", a.Help)
	}
	p.flags(v, false)
}

// flags are those of a verb that all clients have, or the others.
func (p *manPage) flags(v *kong.Node, common bool) {
	for _, f := range v.Flags {
		if !f.Hidden && p.common[f.Name] == common {
			p.item(f.String(), f.Help)
		}
	}
}

// item is a term with what it means.
func (p *manPage) item(term, meaning string) {
	fmt.Fprintf(p.w, ".TP\n\\fB%s\\fR\n", roff.Replace(term))
	p.text(meaning)
}

func (p *manPage) macro(name, text string) {
	fmt.Fprintln(p.w, strings.TrimSpace(name+" "+roff.Replace(text)))
}

// text is a paragraph, whose lines man breaks anew.
func (p *manPage) text(s string) {
	for line := range strings.Lines(s) {
		if line = strings.TrimSpace(line); line != "" {
			fmt.Fprintln(p.w, `\&`+roff.Replace(line))
		}
	}
}

// roff quotes what means something to man. A line of text must not begin with a dot or an apostrophe, so that all begin with \&.
var roff = strings.NewReplacer(`\`, `\e`, `-`, `\-`, `"`, `\(dq`)
