//go:build !windows

package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"holt/cmd/holt/demo"
	"holt/httpapi/client"
)

type demoCmd struct {
	MasterWorker demoStoryCmd  `cmd:"" name:"master-worker" help:"Run a master-worker system on a cluster of its own, and break it on purpose."`
	Master       demoMasterCmd `cmd:"" hidden:"" help:"Be one of its masters."`
	Worker       demoWorkerCmd `cmd:"" hidden:"" help:"Be one of its workers."`
}

type demoStoryCmd struct {
	Tasks  int           `default:"12" placeholder:"N" help:"How many tasks are put at a time."`
	Rounds int           `default:"1" placeholder:"N" help:"How often everything is killed in turn."`
	Pause  time.Duration `default:"3s" placeholder:"TIME" help:"How long to wait between two steps."`
	Keep   bool          `help:"Let it all go on behind the end, until interrupted."`
}

// Help is the end of the help text.
func (cmd *demoStoryCmd) Help() string {
	return `Three members of holt, two masters and three workers run on this machine, each a process of its own. A master, a worker and a member are killed,
and a worker is cut off, each in the middle of tasks. A sentence tells each step, and the page whose address is printed shows the tree
as it changes. In the end the tasks are counted by what they changed: exit code 0 if each was done once.

Nothing of it stays: its data is in a temporary folder.`
}

// Run tells the story.
func (cmd *demoStoryCmd) Run(ctx context.Context, con *console) error {
	if cmd.Tasks < 1 || cmd.Tasks > demo.MaxTasks || cmd.Rounds < 1 || cmd.Rounds > demo.MaxRounds || cmd.Pause < 0 {
		return usagef("--tasks is 1 to %d, --rounds 1 to %d, and --pause cannot be negative", demo.MaxTasks, demo.MaxRounds)
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return demo.Run(ctx, demo.Config{Program: self, Out: flushed{con}, Tasks: cmd.Tasks, Rounds: cmd.Rounds, Pause: cmd.Pause, Keep: cmd.Keep})
}

// demoRole is what masters and workers are told.
type demoRole struct {
	clientFlags
	Name string `arg:"" help:"Its name."`
}

// play connects and plays a role until ctx ends.
func (r *demoRole) play(ctx context.Context, con *console, role func(*client.Client, func(string, ...any))) error {
	if r.Name == "" || strings.Contains(r.Name, "/") {
		return usagef("%q is no name", r.Name)
	}
	c, err := client.New(client.Config{Endpoints: r.endpoints(), Timeout: demo.Patience})
	if err != nil {
		return usageError{err}
	}
	defer c.Close()
	role(c, func(format string, args ...any) {
		fmt.Fprintln(con.out, oneLine(fmt.Sprintf(format, args...)))
		_ = con.flush() // who does not listen misses it
	})
	return nil
}

type demoMasterCmd struct{ demoRole }

// Run is a master until it is interrupted.
func (cmd *demoMasterCmd) Run(ctx context.Context, con *console) error {
	return cmd.play(ctx, con, func(c *client.Client, say func(string, ...any)) {
		(&demo.Master{Name: cmd.Name, Holt: c, Say: say}).Run(ctx)
	})
}

type demoWorkerCmd struct{ demoRole }

// Run is a worker until it is interrupted.
func (cmd *demoWorkerCmd) Run(ctx context.Context, con *console) error {
	return cmd.play(ctx, con, func(c *client.Client, say func(string, ...any)) {
		(&demo.Worker{Name: cmd.Name, Holt: c, Say: say}).Run(ctx)
	})
}
