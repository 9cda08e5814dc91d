//go:build !windows

package main

import (
	"reflect"

	"holt/cmd/holt/member"
	"holt/cmd/holt/setting"
)

// memberVerbs run a member, or mend its folder.
type memberVerbs struct {
	Serve serveCmd `cmd:"" help:"Run a member of a cluster; of one member alone, by default."`
	Check checkCmd `cmd:"" help:"Look for damage in the log file of a member that is not running."`

	Recover recoverCmd `cmd:"" help:"Make the member that is left the only one of a new cluster, after the loss of the majority."`

	Readdress readdressCmd `cmd:"" help:"Tell a member that does not run where the others are now, when so many have moved that no majority finds each other."`
}

// runningVerbs run a command that may not outlive their session.
type runningVerbs struct {
	Lock     lockCmd     `cmd:"" help:"Run a command while holding a lock."`
	Elect    electCmd    `cmd:"" help:"Run a command while leading an election, or tell who leads."`
	Register registerCmd `cmd:"" help:"Keep an ephemeral znode for as long as a command runs."`

	Queue   queueCmd   `cmd:"" help:"Put items into a queue, and take them."`
	Barrier barrierCmd `cmd:"" help:"Wait for others: until a barrier is lifted, or until all are there."`

	Demo demoCmd `cmd:"" help:"Show what holt is for, on a cluster of its own."`

	Leash leashCmd `cmd:"" hidden:"" help:"Run a command for the process that started this: what lock and its like put between."`
}

// memberVariables are those of holt serve.
func memberVariables() (names []string) {
	for f := range reflect.TypeFor[member.Config]().Fields() {
		names = append(names, setting.Variable(f))
	}
	return names
}

// memberExit is the exit code of an error that a member gave, 0 if none did.
func memberExit(err error) int {
	return map[member.Kind]int{
		member.Transient: exitTransient, member.Misconfigured: exitUsage, member.Unusable: exitUnusable,
	}[member.KindOf(err)]
}
