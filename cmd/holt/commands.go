package main

import (
	"context"
	"errors"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"holt/cmd/holt/internal/accesscmd"
	"holt/cmd/holt/internal/cli"
	"holt/cmd/holt/internal/clustercmd"
	"holt/cmd/holt/internal/runcmd"
	"holt/cmd/holt/internal/sessioncmd"
	"holt/cmd/holt/internal/treecmd"
	"holt/cmd/holt/internal/znodecmd"
	"holt/internal/base/setting"
)

// clientCommands are the subcommands that exist on every platform. See help.go for the group and exits tags.
type clientCommands struct {
	Get    znodecmd.Get    `cmd:"" group:"znodes" exits:"3,6,7" help:"Print a znode's data exactly as it is stored."`
	Set    znodecmd.Set    `cmd:"" group:"znodes" exits:"3,4,5,6,7" help:"Set a znode's data, creating the znode if necessary."`
	Edit   znodecmd.Edit   `cmd:"" group:"znodes" exits:"3,4,5,6,7" help:"Edit a znode's data in your editor."`
	Create znodecmd.Create `cmd:"" group:"znodes" exits:"3,4,5,6,7" help:"Create a znode and print its path."`
	Ls     znodecmd.Ls     `cmd:"" group:"znodes" exits:"3,6,7,10" help:"List a znode's children in sorted order."`
	Rm     znodecmd.Rm     `cmd:"" group:"znodes" exits:"3,4,5,6,7" help:"Delete a znode or a subtree."`
	Cp     treecmd.Cp      `cmd:"" group:"znodes" exits:"3,4,5,6,7" help:"Copy a znode and its descendants."`
	Mv     treecmd.Mv      `cmd:"" group:"znodes" exits:"3,4,5,6,7" help:"Move or rename a znode and its descendants."`
	Stat   znodecmd.Stat   `cmd:"" group:"znodes" exits:"3,6,7" help:"Print a znode's metadata."`
	Find   znodecmd.Find   `cmd:"" group:"znodes" exits:"3,6,7" help:"Search the names and data of znodes."`
	Watch  runcmd.Watch    `cmd:"" group:"znodes" exits:"3,6,7" help:"Print changes as they happen, or run a command for each."`

	History znodecmd.History `cmd:"" group:"znodes" exits:"3,6,7" help:"Show who changed a znode and when. --diff adds what changed."`
	Revert  znodecmd.Revert  `cmd:"" group:"znodes" exits:"3,4,5,6,7" help:"Return a znode or a subtree to an earlier state."`

	unixCommands
	Locks   sessioncmd.Locks   `cmd:"" group:"coordination" exits:"6,7" help:"List the locks and elections, with holders and waiters."`
	Render  runcmd.Render      `cmd:"" group:"coordination" exits:"3,6,7" help:"Render a config file from znodes and reload a service."`
	Session sessioncmd.Session `cmd:"" group:"coordination" exits:"6,7" help:"Open, renew, close and inspect sessions."`

	Txn      znodecmd.Txn      `cmd:"" group:"trees" exits:"3,4,5,6,7" help:"Apply several operations atomically."`
	Pipeline znodecmd.Pipeline `cmd:"" group:"trees" exits:"3,4,5,6,7" help:"Apply a stream of operations from standard input, in order."`
	Apply    treecmd.Apply     `cmd:"" group:"trees" exits:"4,5,6,7" help:"Merge a YAML file, a JSON file or a directory into a subtree."`
	Export   treecmd.Export    `cmd:"" group:"trees" exits:"3,6,7,10" help:"Write a consistent copy of a subtree to a file."`
	Import   treecmd.Import    `cmd:"" group:"trees" exits:"3,5,6,7,10" help:"Load an export or a ZooKeeper tree."`
	Diff     treecmd.Diff      `cmd:"" group:"trees" help:"Compare two subtrees, live or exported."`

	Status   clustercmd.Status  `cmd:"" group:"cluster" exits:"6,7" help:"Show the state of every member."`
	Doctor   clustercmd.Doctor  `cmd:"" group:"cluster" exits:"6,7,11" help:"Say what is wrong with the cluster and what to do."`
	Top      clustercmd.Top     `cmd:"" group:"cluster" exits:"6,7" help:"Show the clients that put the most load on the cluster."`
	Health   clustercmd.Health  `cmd:"" group:"cluster" help:"Run a health check against a member."`
	Cluster  clustercmd.Cluster `cmd:"" group:"cluster" exits:"3,5,6,7" help:"List and change the members, or transfer leadership."`
	Quota    clustercmd.Quota   `cmd:"" group:"cluster" help:"Limit the number of znodes and the data in a subtree."`
	Snapshot treecmd.Snapshot   `cmd:"" group:"cluster" help:"Save, verify and restore backups."`

	ACL    accesscmd.ACL    `cmd:"" name:"acl" group:"access" exits:"3,6,7" help:"Print or set a znode's access control list (ACL)."`
	Users  accesscmd.User   `cmd:"" name:"user" group:"access" help:"Manage the users and their groups."`
	Token  accesscmd.Token  `cmd:"" group:"access" help:"Create, list and revoke the tokens of a user."`
	Policy accesscmd.Policy `cmd:"" group:"access" exits:"3,6,7" help:"Set the permissions of whole subtrees."`
	Access accesscmd.Access `cmd:"" group:"access" help:"Keep the users, policies and quotas in a file."`
	Whoami accesscmd.Whoami `cmd:"" group:"access" exits:"6,7" help:"Print your identities, and your permissions on a path."`
	Digest accesscmd.Digest `cmd:"" group:"access" help:"Print a user's digest for ACLs and HOLT_SUPER."`
	Certs  accesscmd.Certs  `cmd:"" group:"access" help:"Create and renew TLS certificates with a private CA."`

	Shell      shellCmd      `cmd:"" group:"tools" help:"Run subcommands at an interactive prompt."`
	Bench      benchCmd      `cmd:"" group:"tools" help:"Measure a cluster's throughput and latency."`
	Completion completionCmd `cmd:"" group:"tools" help:"Print a completion script for bash, zsh or fish."`
	Man        manCmd        `cmd:"" group:"tools" help:"Print the manual page (holt man | man -l -)."`
	ShowHelp   helpCmd       `cmd:"" name:"help" group:"tools" help:"List all commands and exit statuses, or describe one command."`
	Version    versionCmd    `cmd:"" group:"tools" help:"Print the version."`

	Delete    znodecmd.Rm  `cmd:"" hidden:"" exits:"3,4,5,6,7" help:"Delete a znode or a subtree. This is an alias of rm."`
	BenchBare benchBareCmd `cmd:"" hidden:"" help:"Serve a constant response, as the baseline for holt bench."`
	Complete  completeCmd  `cmd:"" hidden:"" empty:"ok" help:"Print the completions of a word. The completion scripts call this."`
}

// execute parses args into grammar, a struct with kong tags, runs the selected subcommand, reports any error on the console
// and returns the exit status. A subcommand is a struct with a method Run(context.Context, *cli.Console,
// *client.Client) error, in which any parameter may be omitted. ctx is cancelled when the process is asked to stop.
func execute(ctx context.Context, grammar any, args []string, con *cli.Console) int {
	var err error
	status := con.Execute(ctx, args, func(con *cli.Console) (name string, _ error) {
		name, err = parseAndRun(ctx, grammar, args, con)
		return name, err
	})
	runcmd.AbortScript(ctx, err)
	return status
}

// newParser returns the kong parser for grammar, with holt's options and any additional ones.
func newParser(grammar any, con *cli.Console, more ...kong.Option) (*kong.Kong, error) {
	return kong.New(grammar, slices.Concat(more, settingMappers(), helpOptions(), []kong.Option{
		kong.Name("holt"),
		kong.Description("A distributed coordination service for configuration, locks, leader election and service discovery."),
		kong.Writers(con.Out, con.Err),
		kong.Vars{"endpoint": cli.DefaultEndpoint},
		kong.KindMapper(reflect.String, kong.MapperFunc(rawText)),
		cli.ArgumentRules(),
		kong.PostBuild(addRecursiveShorts),
		kong.Bind(con, cli.Version(buildVersion())),
	})...)
}

func parseAndRun(ctx context.Context, grammar any, args []string, con *cli.Console) (name string, err error) {
	helped := false
	tidyVariables()
	parser, err := newParser(narrowed(grammar, args), con, kong.Exit(func(int) { helped = true }), kong.BindTo(ctx, (*context.Context)(nil)))
	if err != nil {
		return "", err
	}
	if len(args) == 0 {
		args = []string{"--help"}
	}
	args = normalizeArgs(parser.Model.Node, args)
	parsed, err := parser.Parse(args)
	var wrong *kong.ParseError
	switch {
	case helped:
		return "", nil // kong keeps parsing after it prints the help, and would report missing arguments
	case errors.As(err, &wrong):
		return subcommandName(wrong.Context), withSuggestion(err, parser.Model, args)
	case err != nil:
		return "", err
	}
	if name = subcommandName(parsed); !slices.Contains(withoutVariables, name) {
		if err := checkVariables(os.Environ(), parsed.Selected()); err != nil {
			return name, cli.Usage(err)
		}
	}
	run := func() error { return withMemberStatus(cli.Run(parsed, con)) }
	if printsExactly(parsed.Selected()) {
		return name, run()
	}
	return name, con.EscapingControls(run)
}

// printsExactly reports whether a subcommand is about to print data or a file, which must stay unchanged even on a terminal.
func printsExactly(selected *kong.Node) bool {
	subcommand, ok := selected.Target.Addr().Interface().(interface{ PrintsExactly() bool })
	return ok && subcommand.PrintsExactly()
}

// aboutAll lists the subcommands that need to know all the other subcommands.
var aboutAll = []string{"complete", "man", "help"}

// narrowed returns grammar reduced to the subcommand that args start with, or all of grammar if there is no such subcommand.
// Building kong's model of every subcommand takes longer than running most of them.
func narrowed(grammar any, args []string) any {
	if len(args) == 0 || slices.Contains(aboutAll, args[0]) {
		return grammar
	}
	if f, ok := subcommandField(grammar, args[0]); ok {
		return reflect.New(reflect.StructOf([]reflect.StructField{f})).Interface()
	}
	return grammar
}

// subcommandField returns the field of grammar that defines the named subcommand.
func subcommandField(grammar any, name string) (reflect.StructField, bool) {
	for _, f := range reflect.VisibleFields(reflect.TypeOf(grammar).Elem()) {
		if _, isSubcommand := f.Tag.Lookup("cmd"); isSubcommand && setting.Flag(f) == name {
			return f, true
		}
	}
	return reflect.StructField{}, false
}

// subcommandName returns the selected subcommand, such as "get" or "session open", or "" if there is none.
func subcommandName(k *kong.Context) string {
	if k == nil {
		return ""
	}
	words := strings.Fields(k.Command())
	arguments := slices.IndexFunc(words, func(w string) bool { return strings.ContainsAny(w, "<[") })
	if arguments < 0 {
		arguments = len(words)
	}
	return strings.Join(words[:arguments], " ")
}
