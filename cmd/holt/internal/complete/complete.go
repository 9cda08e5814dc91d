// Package complete implements tab completion for holt. It derives subcommands and flags from the kong model that parses
// the command line, and looks up znode paths through a callback. Each shell has a small script that runs holt complete
// on every Tab.
package complete

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// Candidate is a possible completion of a word.
type Candidate struct {
	Word string
	Help string // description, for shells that show one; may be empty
}

// Values of the "completes" struct tag, which states the kind of value that an argument or flag takes.
const (
	completesZnode = "znode"
	completesFile  = "file"
)

// Znodes returns the znode paths that start with word. flags maps the flags typed so far to their values.
type Znodes func(word string, flags map[string]string) []Candidate

// Line returns the completions of the last word, which may be empty. words excludes the program name. If files is true,
// the shell should complete file names.
func Line(program *kong.Node, words []string, znodes Znodes) (found []Candidate, files bool) {
	if len(words) == 0 {
		return nil, false
	}
	l := &line{subcommand: program, given: make(map[string]string), znodes: znodes}
	last := len(words) - 1
	for _, word := range words[:last] {
		l.read(word)
	}
	return l.complete(words[last])
}

// line is the state of parsing a command line.
type line struct {
	subcommand *kong.Node
	arguments  int               // number of positional arguments so far
	given      map[string]string // values of flags, by name
	awaiting   *kong.Flag        // the flag whose value is the next word, or nil
	noFlags    bool              // -- has been read
	znodes     Znodes
}

// read consumes the next word.
func (l *line) read(word string) {
	switch {
	case l.awaiting != nil:
		l.given[l.awaiting.Name], l.awaiting = word, nil
	case l.noFlags || !strings.HasPrefix(word, "-") || word == "-":
		l.readArgument(word)
	case word == "--":
		l.noFlags = true
	default:
		l.readFlag(word)
	}
}

func (l *line) readArgument(word string) {
	if child := ChildNamed(l.subcommand, word); l.arguments == 0 && child != nil {
		l.subcommand = child
		return
	}
	l.arguments++
}

func (l *line) readFlag(word string) {
	name, value, assigned := strings.Cut(word, "=")
	flag := l.flag(name)
	switch {
	case flag == nil:
	case assigned || flag.IsBool():
		l.given[flag.Name] = value
	default:
		l.awaiting = flag
	}
}

// flag looks up a flag by its long name (--name) or by the last letter of a group of short flags (-ln). It returns nil
// if there is no such flag.
func (l *line) flag(name string) *kong.Flag {
	for _, f := range l.flags() {
		if name == "--"+f.Name || f.Short != 0 && !strings.HasPrefix(name, "--") && strings.HasSuffix(name, string(f.Short)) {
			return f
		}
	}
	return nil
}

// flags returns the flags of the current subcommand. Before a subcommand is typed, it returns those of all subcommands,
// because common flags may come first.
func (l *line) flags() []*kong.Flag {
	subcommands := []*kong.Node{l.subcommand}
	if l.subcommand.Type == kong.ApplicationNode {
		subcommands = append(subcommands, l.subcommand.Children...)
	}
	var all []*kong.Flag
	for _, v := range subcommands {
		for _, group := range v.AllFlags(true) {
			all = append(all, group...)
		}
	}
	return all
}

// complete returns the completions of word in the current state.
func (l *line) complete(word string) (found []Candidate, files bool) {
	name, value, assigned := strings.Cut(word, "=")
	switch {
	case l.awaiting != nil:
		return l.values(l.awaiting.Value, word)
	case l.noFlags || !strings.HasPrefix(word, "-"):
		return l.completeArgument(word)
	case !assigned:
		return l.flagNames(word), false
	}
	flag := l.flag(name)
	if flag == nil {
		return nil, false
	}
	found, files = l.values(flag.Value, value)
	for i := range found {
		found[i].Word = name + "=" + found[i].Word
	}
	return found, files
}

func (l *line) completeArgument(word string) (found []Candidate, files bool) {
	if l.arguments == 0 {
		for _, v := range l.subcommand.Children {
			if !v.Hidden && strings.HasPrefix(v.Name, word) {
				found = append(found, Candidate{v.Name, v.Help})
			}
		}
	}
	taken := l.subcommand.Positional
	switch {
	case l.arguments < len(taken):
		return l.values(taken[l.arguments], word)
	case len(taken) > 0 && taken[len(taken)-1].IsCumulative():
		return l.values(taken[len(taken)-1], word)
	}
	return found, false
}

// flagNames returns the flags that start with word, except those that were already given and cannot be repeated.
func (l *line) flagNames(word string) (found []Candidate) {
	if l.subcommand.Type == kong.ApplicationNode {
		return nil // flags are offered only after the subcommand
	}
	for _, f := range l.flags() {
		_, given := l.given[f.Name]
		if name := "--" + f.Name; strings.HasPrefix(name, word) && (!given || f.IsCumulative()) {
			found = append(found, Candidate{name, f.Help})
		}
	}
	return found
}

// values returns the completions for the value of an argument or flag.
func (l *line) values(v *kong.Value, word string) (found []Candidate, files bool) {
	switch {
	case v.Tag.Get("completes") == completesFile:
		return nil, true
	case v.Tag.Get("completes") == completesZnode:
		return l.znodes(word, l.given), false
	case v.Enum == "":
		return nil, false
	}
	for _, value := range v.EnumSlice() {
		if value != "" && strings.HasPrefix(value, word) {
			found = append(found, Candidate{value, ""})
		}
	}
	return found, false
}

// spellings maps a word to the subcommands that it stands for if none has that name, in the order of preference.
var spellings = map[string][]string{
	"ls": {"list", "status"}, "list": {"ls", "status"},
	"rm": {"remove", "revoke"}, "remove": {"rm", "revoke"},
}

// ChildNamed returns the subcommand of parent that a word stands for, or nil.
func ChildNamed(parent *kong.Node, word string) *kong.Node {
	for _, name := range append([]string{word}, spellings[word]...) {
		if i := slices.IndexFunc(parent.Children, func(c *kong.Node) bool { return c.Name == name }); i >= 0 {
			return parent.Children[i]
		}
	}
	return nil
}
