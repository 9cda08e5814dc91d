// Command holt runs a cluster member (holt serve) and is the command-line client (every other subcommand).
//
// This package holds the table of subcommands, the help and the interactive shell. A subcommand belongs in one of the groups
// below internal, and packaging belongs in dist. Code that a member needs belongs in the top-level directory internal.
package main

import (
	"context"
	"os"

	"holt/cmd/holt/internal/cli"
	"holt/cmd/holt/internal/runcmd"
)

// commands holds all the subcommands.
type commands struct {
	memberCommands
	clientCommands
}

func main() {
	os.Exit(run())
}

func run() int {
	// serve and shell handle signals themselves. All other subcommands stop when ctx is cancelled.
	ctx := context.Background()
	var subcommand string
	if len(os.Args) > 1 {
		subcommand = os.Args[1]
	}
	if subcommand != "serve" && subcommand != "shell" {
		var stop context.CancelFunc
		ctx, stop = cli.NotifyContext(ctx, runcmd.StopSignals(subcommand)...)
		defer stop()
	}
	return execute(ctx, &commands{}, os.Args[1:], cli.OSConsole())
}
