package main

import (
	"cmp"
	"fmt"
	"go/doc/comment"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"holt/cmd/holt/internal/cli"
	"holt/internal/base/setting"
)

// A subcommand describes its help with two tags on its field, which its own subcommands inherit:
//
//	group:"znodes"   its section in holt help, one of the keys in helpGroups
//	exits:"3,6,7"    the exit statuses that it can return besides 0, 1 and 2

// helpGroups are the sections of holt help, in the order in which they are printed.
var helpGroups = []kong.Group{
	{Key: "cluster", Title: "Run a cluster:"},
	{Key: "znodes", Title: "Read and write znodes:"},
	{Key: "coordination", Title: "Coordinate programs:"},
	{Key: "trees", Title: "Work with many znodes:"},
	{Key: "access", Title: "Control access:"},
	{Key: "repair", Title: "Repair a stopped member:"},
	{Key: "tools", Title: "Other tools:"},
}

// helpWidth is the column at which the list of exit statuses wraps.
const helpWidth = 80

// helpOptions configures kong's help.
func helpOptions() []kong.Option {
	common, isCommon := &kong.Group{Key: "common", Title: "Common flags:"}, commonFlags()
	return []kong.Option{
		kong.Help(printHelp),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true}),
		kong.ExplicitGroups(helpGroups),
		kong.AutoGroup(func(parent kong.Visitable, f *kong.Flag) *kong.Group {
			if node, ok := parent.(*kong.Node); ok && isCommon[f.Name] && embedsClientFlags(node) {
				return common
			}
			return nil
		}),
	}
}

// commonFlags returns the names of the flags that all client subcommands share.
func commonFlags() map[string]bool {
	names := make(map[string]bool)
	for f := range reflect.TypeFor[cli.ClientFlags]().Fields() {
		names[setting.Flag(f)] = f.IsExported()
	}
	return names
}

// embedsClientFlags reports whether a subcommand has the common flags, rather than its own flags of the same names.
func embedsClientFlags(node *kong.Node) bool {
	_, ok := node.Target.Type().FieldByName(reflect.TypeFor[cli.ClientFlags]().Name())
	return ok
}

// printHelp prints the overview for holt itself. For a subcommand it prints kong's help and the subcommand's exit statuses.
func printHelp(options kong.HelpOptions, k *kong.Context) error {
	if k.Selected() == nil {
		printOverview(k.Stdout, k.Model)
		return nil
	}
	if err := kong.DefaultHelpPrinter(options, k); err != nil {
		return err
	}
	if own := ownExitStatuses(k.Selected()); len(own) > 0 {
		printExitStatuses(k.Stdout, "Exit status (see 'holt help' for 0, 1 and 2):", own)
	}
	return nil
}

// sortByGroup puts subcommands into the order of helpGroups, and keeps their order within each group.
func sortByGroup(subcommands []*kong.Node) {
	rank := func(n *kong.Node) int {
		return slices.IndexFunc(helpGroups, func(g kong.Group) bool { return n.Group != nil && n.Group.Key == g.Key })
	}
	slices.SortStableFunc(subcommands, func(a, b *kong.Node) int { return cmp.Compare(rank(a), rank(b)) })
}

// ownExitStatuses returns the statuses in the exits tag of a subcommand, or of its closest parent that has the tag.
func ownExitStatuses(node *kong.Node) (own []cli.ExitStatus) {
	for node.Parent != nil && !node.Tag.Has("exits") {
		node = node.Parent
	}
	if node.Parent == nil {
		return nil
	}
	listed := strings.Split(node.Tag.Get("exits"), ",")
	for _, s := range cli.ExitStatuses {
		if slices.Contains(listed, strconv.Itoa(s.Status)) {
			own = append(own, s)
		}
	}
	return own
}

func printExitStatuses(w io.Writer, title string, statuses []cli.ExitStatus) {
	const indent = "       "
	fmt.Fprintln(w, "\n"+title)
	wrapper := comment.Printer{TextPrefix: indent, TextWidth: helpWidth - len(indent)}
	for _, s := range statuses {
		text := wrapper.Text(new(comment.Parser).Parse(s.Meaning))
		fmt.Fprintf(w, "  %-3d  %s", s.Status, text[len(indent):])
	}
}
