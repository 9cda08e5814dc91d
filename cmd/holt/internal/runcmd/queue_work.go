//go:build !windows

package runcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/cmd/holt/internal/leash"
	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/internal/base/background"
)

type queueWorkCmd struct {
	takeFlags
	Command cli.Program `arg:"" name:"cmd" help:"The command to run for each item, after --."`
}

// Help returns the detailed help text.
func (cmd *queueWorkCmd) Help() string {
	return `Runs CMD for one item after another, like 'holt queue take', and each time in a new session. The item's data is also on
standard input. The worker continues after a failed job, a lost session or an outage, even one at its start.

The first SIGTERM lets the running job finish or fail, and then ends the worker. A second one, SIGINT, SIGHUP and SIGQUIT
are forwarded to CMD, and end the worker too. Under systemd, set KillMode=mixed.

The exit status is 0 after the first SIGTERM or after --wait without an item, and that of CMD after a forwarded signal. It
is 125 if holt itself failed, 126 if CMD cannot be executed, and 127 if CMD was not found.`
}

// Run works until it is stopped.
func (cmd *queueWorkCmd) Run(ctx context.Context, con *cli.Console) error {
	cmd.subcommand = "queue work"
	if err := cmd.checkFlags(); err != nil {
		return err
	}
	connected := false
	for idleSince := time.Now(); ; {
		var j job
		err := cmd.runJob(ctx, con, &j)
		connected = connected || j.connected
		if j.item != nil {
			idleSince = time.Now()
		}
		switch {
		case j.interrupted(ctx):
			return err
		case errors.Is(err, errNoItem), ctx.Err() != nil && (j.item == nil || errors.Is(err, context.Canceled)):
			return nil
		case !connected && !client.IsOutage(err), j.endsWorker(err), j.item == nil && cmd.Wait != nil && time.Since(idleSince) >= *cmd.Wait:
			return err
		case j.item == nil:
			cmd.warn(con, err)
			background.Sleep(ctx, reconnectInterval)
		case err != nil:
			cmd.warn(con, fmt.Errorf("attempt %d of %s: %w", j.item.Attempt, j.item.Path, err))
		}
		if ctx.Err() != nil {
			return nil
		}
	}
}

// job is one round of a worker.
type job struct {
	connected bool          // whether a session was opened
	item      *recipes.Item // nil if none was claimed
	signalled atomic.Bool   // whether a signal was forwarded to the program
}

// runJob waits for an item and runs the program for it.
func (cmd *queueWorkCmd) runJob(ctx context.Context, con *cli.Console, j *job) error {
	done := make(chan struct{})
	defer close(done)
	return cmd.runWithItem(ctx, con, cmd.Command, func(ctx context.Context, c *client.Client, s *client.Session) (l *lease, err error) {
		j.connected = true
		if l, j.item, err = cmd.claimItem(ctx, c, s, con, j.interrupted); err != nil {
			return nil, err
		}
		l.interrupted = j.interrupted
		l.options = append(l.options, func(program *leash.Command) {
			program.Stdin = bytes.NewReader(j.item.Data)
			program.Signals = j.withoutFirstSIGTERM(program.Signals, done)
		})
		return l, nil
	})
}

// withoutFirstSIGTERM returns the signals that the program receives, until done is closed.
func (j *job) withoutFirstSIGTERM(all <-chan os.Signal, done <-chan struct{}) <-chan os.Signal {
	forwarded := make(chan os.Signal, cap(all))
	go func() {
		for first := true; ; first = false {
			select {
			case s := <-all:
				if (!first || s != syscall.SIGTERM) && len(forwarded) < cap(forwarded) {
					j.signalled.Store(true)
					forwarded <- s
				} else if first {
					forwarded <- leash.Withheld(syscall.SIGTERM)
				}
			case <-done:
				return
			}
		}
	}()
	return forwarded
}

// interrupted reports whether the worker was stopped by anything but a single SIGTERM.
func (j *job) interrupted(ctx context.Context) bool {
	cause := context.Cause(ctx) // signal.NotifyContext names the signal only in its text.
	return j.signalled.Load() || cause != nil && !strings.HasPrefix(cause.Error(), syscall.SIGTERM.String())
}

// endsWorker reports whether the job's error would recur for every item.
func (j *job) endsWorker(err error) bool {
	switch client.CodeOf(err) {
	case client.NoAuth, client.AuthFailed, client.BadArguments, client.InvalidACL:
		return true
	case client.SessionExpired:
		return errors.As(err, new(finalError)) // Only an inherited session cannot be replaced.
	}
	return errors.As(err, new(*leash.NotRun)) || !j.connected && client.CodeOf(err) == "" // The latter is from checkProgram.
}

// checkProgram is like checkStartable, and also rejects a script without a #! line. Every claim counts as an attempt, so a
// worker that cannot start its program would otherwise move healthy items to the dead letters.
func checkProgram(args []string) error {
	if err := checkStartable(args); err != nil {
		return err
	}
	path, err := exec.LookPath(args[0])
	if err != nil {
		return cli.WithStatus(err, cli.ExitNotExecutable)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil // A binary may be executable without being readable.
	}
	defer f.Close()
	var header [512]byte
	if n, _ := f.Read(header[:]); !bytes.HasPrefix(header[:n], []byte("#!")) && !bytes.ContainsRune(header[:n], 0) {
		return cli.WithStatus(fmt.Errorf("%s does not begin with #! and an interpreter", path), cli.ExitNotExecutable)
	}
	return nil
}
