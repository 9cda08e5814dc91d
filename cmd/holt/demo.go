//go:build !windows

package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/cmd/holt/internal/demo"
	"holt/httpapi/client"
)

type demoCmd struct {
	MasterWorker demoMasterWorkerCmd `cmd:"" name:"master-worker" help:"Run a master-worker system and inject failures."`
	Master       demoMasterCmd       `cmd:"" hidden:"" help:"Run one master of the demonstration."`
	Worker       demoWorkerCmd       `cmd:"" hidden:"" help:"Run one worker of the demonstration."`
}

type demoMasterWorkerCmd struct {
	Tasks  int           `default:"12" placeholder:"N" help:"The number of tasks to submit at a time."`
	Rounds int           `default:"1" placeholder:"N" help:"The number of times to repeat the sequence of failures."`
	Pause  time.Duration `default:"3s" placeholder:"TIME" help:"The pause between steps."`
	Keep   bool          `help:"Keep everything running after the last step, until interrupted."`
}

// Help returns the detailed description for --help.
func (cmd *demoMasterWorkerCmd) Help() string {
	return `Starts three holt members, two masters and three workers as separate processes on this machine. While tasks are running,
it kills a master, a worker and a member, and disconnects a worker. It describes each step, and prints the address of
the web UI, where you can watch the tree change. Finally it counts the effects of the tasks, and exits with status 0 if
each task took effect exactly once.

The data is kept in a temporary directory, which is deleted afterwards.`
}

// Run runs the demonstration.
func (cmd *demoMasterWorkerCmd) Run(ctx context.Context, con *cli.Console) error {
	if cmd.Tasks < 1 || cmd.Tasks > demo.MaxTasks || cmd.Rounds < 1 || cmd.Rounds > demo.MaxRounds || cmd.Pause < 0 {
		return cli.Usagef("--tasks must be from 1 to %d, --rounds must be from 1 to %d, and --pause must not be negative", demo.MaxTasks, demo.MaxRounds)
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return demo.Run(ctx, demo.Config{Program: self, Out: con.Unbuffered(), Tasks: cmd.Tasks, Rounds: cmd.Rounds, Pause: cmd.Pause, Keep: cmd.Keep})
}

// demoRole holds the arguments of a master or a worker.
type demoRole struct {
	cli.ClientFlags
	Name string `arg:"" help:"The name of this master or worker."`
}

// play connects to the cluster and runs role until ctx is cancelled.
func (r *demoRole) play(ctx context.Context, con *cli.Console, role func(*client.Client, func(string, ...any))) error {
	if r.Name == "" || strings.Contains(r.Name, "/") {
		return cli.Usagef("the name %q is empty or contains a slash", r.Name)
	}
	c, err := client.New(client.Config{Endpoints: r.URLs(), Timeout: demo.Patience})
	if err != nil {
		return cli.Usage(err)
	}
	defer c.Close()
	role(c, func(format string, args ...any) {
		fmt.Fprintln(con.Out, cli.OneLine(fmt.Sprintf(format, args...)))
		_ = con.Flush() // the parent may have stopped reading
	})
	return nil
}

type demoMasterCmd struct{ demoRole }

// Run acts as a master until it is interrupted.
func (cmd *demoMasterCmd) Run(ctx context.Context, con *cli.Console) error {
	return cmd.play(ctx, con, func(c *client.Client, say func(string, ...any)) {
		(&demo.Master{Name: cmd.Name, Holt: c, Say: say}).Run(ctx)
	})
}

type demoWorkerCmd struct{ demoRole }

// Run acts as a worker until it is interrupted.
func (cmd *demoWorkerCmd) Run(ctx context.Context, con *cli.Console) error {
	return cmd.play(ctx, con, func(c *client.Client, say func(string, ...any)) {
		(&demo.Worker{Name: cmd.Name, Holt: c, Say: say}).Run(ctx)
	})
}
