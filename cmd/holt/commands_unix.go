//go:build !windows

package main

import (
	"reflect"

	"holt/cmd/holt/internal/cli"
	"holt/cmd/holt/internal/membercmd"
	"holt/cmd/holt/internal/runcmd"
	"holt/internal/base/setting"
	"holt/internal/member"
)

// howToServe completes the advice "Start a member".
const howToServe = "with 'holt serve'"

// memberCommands run a member or repair its data directory.
type memberCommands struct {
	Serve membercmd.Serve `cmd:"" group:"cluster" exits:"8,9" empty:"ok" help:"Run a member. By default it forms a cluster of one."`

	Check     membercmd.Check     `cmd:"" group:"repair" exits:"8" help:"Check a data directory for damage."`
	Recover   membercmd.Recover   `cmd:"" group:"repair" exits:"8" help:"Start a new cluster from one member after quorum is lost for good."`
	Readdress membercmd.Readdress `cmd:"" group:"repair" exits:"8" help:"Update the stored member addresses after most members have moved."`
}

// unixCommands are the client subcommands that need Unix process groups and signals.
type unixCommands struct {
	Lock     runcmd.Lock     `cmd:"" group:"coordination" exits:"124,125,126,127" help:"Run a command while holding a lock."`
	Elect    runcmd.Elect    `cmd:"" group:"coordination" exits:"124,125,126,127" help:"Run a command while elected leader, or observe an election."`
	Register runcmd.Register `cmd:"" group:"coordination" exits:"124,125,126,127" help:"Keep an ephemeral znode while a command runs."`
	Once     runcmd.Once     `cmd:"" group:"coordination" exits:"124,125,126,127" help:"Run a command on at most one host per period, as for a cron job."`
	Queue    runcmd.Queue    `cmd:"" group:"coordination" help:"Add items to a queue, work on them, and show its state."`
	Barrier  runcmd.Barrier  `cmd:"" group:"coordination" help:"Wait until a barrier is lifted, or until all participants arrive."`

	Demo demoCmd `cmd:"" group:"tools" help:"Run a demonstration on a temporary cluster."`

	Leash runcmd.Leash `cmd:"" hidden:"" empty:"ok" help:"Supervise a command for the parent process. Used internally by lock and similar subcommands."`
}

// memberVariables returns the names of the environment variables that holt serve reads.
func memberVariables() (names []string) {
	for f := range reflect.TypeFor[member.Config]().Fields() {
		names = append(names, setting.Variable(f))
	}
	return names
}

// withMemberStatus gives an error from package member its exit status. It returns any other error unchanged.
func withMemberStatus(err error) error {
	switch member.KindOf(err) {
	case member.Transient:
		return cli.WithStatus(err, cli.ExitTransient)
	case member.Misconfigured:
		return cli.WithStatus(err, cli.ExitUsage)
	case member.Unusable:
		return cli.WithStatus(err, cli.ExitUnusable)
	}
	return err
}
