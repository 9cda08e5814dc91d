//go:build !windows

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
)

type barrierCmd struct {
	Raise    barrierRaiseCmd    `cmd:"" help:"Put up a barrier that holds up everybody who waits at it."`
	Lift     barrierLiftCmd     `cmd:"" help:"Take it away and let all through."`
	Wait     barrierWaitCmd     `cmd:"" help:"Wait until there is no barrier."`
	Together barrierTogetherCmd `cmd:"" help:"Run a command when enough others do, and wait until theirs have ended."`
}

// barrierFlags are those of the verbs about one barrier.
type barrierFlags struct {
	clientFlags
	Path string `arg:"" help:"The barrier, a znode that need not exist." completes:"znode"`
}

// with does something with the barrier.
func (f *barrierFlags) with(do func(*recipes.Barrier) error) error {
	if err := checkPath(f.Path); err != nil {
		return err
	}
	c, err := f.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	return do(recipes.NewBarrier(c, f.Path))
}

type barrierRaiseCmd struct{ barrierFlags }

// Run raises the barrier. It is quiet, also where there is one.
func (cmd *barrierRaiseCmd) Run(ctx context.Context) error {
	return cmd.with(func(b *recipes.Barrier) error { return b.Raise(ctx) })
}

type barrierLiftCmd struct{ barrierFlags }

// Run lifts the barrier. It is quiet, also where there is none.
func (cmd *barrierLiftCmd) Run(ctx context.Context) error {
	return cmd.with(func(b *recipes.Barrier) error { return b.Lift(ctx) })
}

type barrierWaitCmd struct {
	barrierFlags
	Wait *time.Duration `placeholder:"TIME" help:"How long to wait at most; without, as long as it takes. Exit code 4 if the barrier is there still."`
}

// errRaised ends a wait at a barrier.
var errRaised = errors.New("the barrier was not lifted in time")

// Run waits at the barrier.
func (cmd *barrierWaitCmd) Run(ctx context.Context) error {
	if cmd.Wait != nil {
		if *cmd.Wait <= 0 {
			return usagef("--wait must be more than 0; holt stat tells whether there is a barrier")
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, *cmd.Wait, errRaised)
		defer cancel()
	}
	return cmd.with(func(b *recipes.Barrier) error {
		err := b.Wait(ctx)
		if err != nil && errors.Is(context.Cause(ctx), errRaised) {
			return advisedStatus{fmt.Errorf("%s was not lifted within %s", cmd.Path, *cmd.Wait), exitPrecondition}
		}
		return err
	})
}

type barrierTogetherCmd struct {
	clientFlags
	runFlags
	Path    string   `arg:"" help:"Where they meet, a znode that need not exist." completes:"znode"`
	Size    int      `arg:"" help:"How many they are, the same number for all."`
	Command []string `arg:"" name:"cmd" passthrough:"" help:"What to run, behind --."`
}

// Help is the end of the help text.
func (cmd *barrierTogetherCmd) Help() string {
	return `The command waits until so many are there, runs CMD, and ends when the CMDs of all who began together have ended. Who dies holds nobody up.
` + runHelp
}

// Run runs the command between the two barriers.
func (cmd *barrierTogetherCmd) Run(ctx context.Context) error {
	if err := checkPath(cmd.Path); err != nil {
		return err
	}
	if cmd.Size < 1 {
		return usagef("so many cannot meet: %d", cmd.Size)
	}
	return cmd.during(ctx, &cmd.clientFlags, cmd.Command, func(ctx context.Context, s *client.Session) (*lease, error) {
		b := recipes.NewDoubleBarrier(s, cmd.Path, cmd.Size)
		if err := b.Enter(ctx); err != nil {
			return nil, err
		}
		return &lease{left: s.Left, end: func(ctx context.Context, how error) error {
			if err := b.Leave(ctx); err != nil && how == nil {
				return notRun(err)
			}
			return how
		}}, nil
	})
}
