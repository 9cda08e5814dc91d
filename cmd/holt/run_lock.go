//go:build !windows

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"time"

	"holt/cmd/holt/leash"
	"holt/httpapi/client"
)

// Exit codes of the verbs that run a command, beside its own: those of env and timeout.
const (
	exitLost   = 124 // the lock was lost, and the command told to end
	exitNotRun = 125 // holt failed, or did not get the lock in time
)

// runFlags are the flags of the verbs that run a command for as long as a session lasts.
type runFlags struct {
	openFlags
	SessionTimeout time.Duration `placeholder:"TIME" help:"How long the lock, or the znode, outlives this command if it is killed (30s, if not given)."`
}

const runHelp = `
CMD is run as it is, without a shell, in a process group of its own; TERM, INT and HUP are passed on to it. It has HOLT_SESSION, so
that what holt does in it is done only while the session lives, and HOLT_ENDPOINTS.

CMD and all that it started have ended before the session can be over, also when this command is stopped or killed: they are told to end
(TERM) when a third of the session's timeout is left, and killed in time.

The exit code is CMD's. Else it is 124 if CMD was told to end because the session might have been over, 125 if holt itself failed, 126 if CMD
cannot be run, 127 if there is none.`

type lockCmd struct {
	clientFlags
	runFlags
	Wait    *time.Duration `placeholder:"TIME" help:"How long to wait for the lock, 0s for not at all; without, as long as it takes."`
	Shared  bool           `help:"Hold it together with others who share it."`
	Limit   int            `placeholder:"N" help:"So many may hold it together, the same number for all."`
	Data    string         `placeholder:"TEXT" help:"What others see who look at the lock."`
	Path    string         `arg:"" help:"The lock, a znode that need not exist." completes:"znode"`
	Command []string       `arg:"" name:"cmd" passthrough:"" help:"What to run, behind --."`
}

// Help is the end of the help text.
func (cmd *lockCmd) Help() string {
	return `The command waits for the lock, runs CMD, and gives the lock back. CMD has the lock's HOLT_FENCING_TOKEN, which is greater than that of
every holder before, and its place in the queue, HOLT_LOCK.
` + runHelp
}

// Run runs the command once it has the lock.
func (cmd *lockCmd) Run(ctx context.Context, con *console) error {
	if err := checkPath(cmd.Path); err != nil {
		return err
	}
	how := client.LockOptions{Data: []byte(cmd.Data), Shared: cmd.Shared, Limit: cmd.Limit}
	if cmd.Limit < 0 || cmd.Wait != nil && *cmd.Wait < 0 {
		return usagef("--limit and --wait cannot be negative")
	}
	return cmd.whileLocked(ctx, &cmd.clientFlags, cmd.Path, how, cmd.Wait, cmd.Command)
}

// whileLocked runs a command while a session of its own holds a lock.
func (f *runFlags) whileLocked(ctx context.Context, flags *clientFlags, path string, how client.LockOptions, wait *time.Duration, args []string) error {
	return f.during(ctx, flags, args, func(ctx context.Context, s *client.Session) (*lease, error) {
		if wait != nil {
			if how.Try = *wait == 0; !how.Try {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, *wait)
				defer cancel()
			}
		}
		held, err := s.Lock(ctx, path, how)
		switch {
		case wait != nil && errors.Is(err, context.DeadlineExceeded):
			return nil, fmt.Errorf("%s was not free within %s", path, *wait)
		case err != nil:
			return nil, err
		}
		left := func() time.Duration {
			if held.Context().Err() != nil {
				return 0 // somebody deleted the place in the queue
			}
			return s.Left()
		}
		return &lease{left: left, env: []string{"HOLT_LOCK=" + held.Path, "HOLT_FENCING_TOKEN=" + strconv.FormatUint(held.Token, 10)}}, nil
	})
}

// lease is what a command may run on.
type lease struct {
	left func() time.Duration // how long it certainly lasts
	env  []string             // variables that tell of it
	// end is what is to be done when the command has ended, and how that was; it gives the error of all. It may be nil.
	end func(ctx context.Context, how error) error
}

// during runs a command in a session of its own, once get has what it is to have.
func (f *runFlags) during(ctx context.Context, flags *clientFlags, args []string, get func(context.Context, *client.Session) (*lease, error)) error {
	if len(args) > 0 && args[0] == "--" {
		args = args[1:]
	}
	if len(args) == 0 {
		return usagef("which command? It comes behind --")
	}
	c, err := flags.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	s, err := f.openSession(ctx, c, f.SessionTimeout)
	if err != nil {
		return notRun(err)
	}
	l, err := get(ctx, s)
	if err == nil {
		l.env = slices.Concat(inherited(), l.env, flags.files().variables(), []string{"HOLT_SESSION=" + string(s.ID), "HOLT_ENDPOINTS=" + strings.Join(flags.endpoints(), ",")})
		err = l.run(args, s.Timeout)
		if l.end != nil {
			err = l.end(ctx, err)
		}
	} else {
		err = notRun(err)
	}
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeWait)
	defer cancel()
	if cerr := s.Close(closing); cerr != nil && err == nil {
		err = notRun(cerr)
	}
	return err
}

// run runs a command, which ends before the lease can be over; length is how long that is when it was just renewed. Its status is an error, unless
// it is 0.
func (l *lease) run(args []string, length time.Duration) error {
	self, err := os.Executable()
	if err != nil {
		return notRun(err)
	}
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, endings()...)
	defer signal.Stop(signals)
	r, err := leash.Run(&leash.Command{Args: args, Env: l.env, Guardian: []string{self, "leash"}, Left: l.left, Length: length, Signals: signals})
	var unrunnable *leash.NotRun
	switch {
	case errors.As(err, &unrunnable):
		return advisedStatus{err, unrunnable.Status}
	case err != nil:
		return notRun(err)
	case r.Lost:
		return advisedStatus{errors.New("the lease was lost, or may have been, so the command was told to end"), exitLost}
	case r.Status != 0:
		return childStatus(r.Status)
	}
	return nil
}

// notRun is for what kept a command from being run, or its end from being known.
func notRun(err error) error {
	if errors.As(err, new(usageError)) {
		return err
	}
	return advisedStatus{err, exitNotRun}
}

type leashCmd struct {
	Command []string `arg:"" passthrough:""`
}

// Run is the guardian of a command.
func (cmd *leashCmd) Run() error { return leash.Guard(cmd.Command) }
