//go:build !windows

package runcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/cmd/holt/internal/leash"
	"holt/httpapi/client"
	"holt/internal/base/background"
)

// checkExitWait is how long a health check that has been killed may take to exit before holt stops waiting for it.
const checkExitWait = time.Second

type Register struct {
	cli.ClientFlags
	cli.ACLFlags
	runFlags
	Data          string         `placeholder:"TEXT" empty:"ok" help:"The data of the znode, such as an address."`
	Check         string         `placeholder:"CHECK" help:"A shell command that checks the server's health. The znode exists only while it succeeds."`
	CheckEvery    time.Duration  `default:"5s" placeholder:"TIME" help:"How often to run the check, and how long it may take (default 5s)."`
	CheckFailures int            `default:"1" placeholder:"N" help:"Delete the znode only after N consecutive failed checks (default 1)."`
	KeepRunning   bool           `help:"Keep CMD running when the session is lost or holt is unreachable, and register again when holt is back."`
	Drain         *time.Duration `placeholder:"TIME" help:"After SIGTERM, delete the znode and wait this long before forwarding the signal to CMD."`
	Path          string         `arg:"" help:"The znode to create. Missing parents are created too." completes:"znode"`
	Command       cli.Program    `arg:"" name:"cmd" help:"The command to run, after --."`
}

// Help returns the detailed help text.
func (cmd *Register) Help() string {
	return `Creates an ephemeral znode, runs CMD, and deletes the znode when CMD exits. If the znode is deleted in the meantime, it
is created again. A new instance replaces the ephemeral znode of an earlier one, which then leaves the znode alone.

Use --keep-running for service discovery, so that an outage of holt does not stop your servers. CMD is then started even
if holt is unreachable, does not get HOLT_SESSION, and is never stopped because of the session.

Use --drain so that clients stop choosing the server before it shuts down. A second SIGTERM ends the wait.
` + runHelp
}

// Run runs the command and keeps it registered.
func (cmd *Register) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	switch {
	case cmd.CheckEvery <= 0:
		return cli.Usagef("--check-every must be more than 0")
	case cmd.CheckFailures < 1:
		return cli.Usagef("--check-failures must be at least 1")
	case cmd.Drain != nil && *cmd.Drain < 0:
		return cli.Usagef("--drain cannot be negative")
	case cmd.KeepRunning:
		return cmd.runIndependently(ctx, con, c)
	}
	register := func(ctx context.Context, c *client.Client, s *client.Session) (*lease, error) {
		r := cmd.newRegistration(c, con)
		r.session = s
		if err := r.reconcile(ctx); err != nil {
			return nil, err
		}
		stop := cmd.maintain(ctx, r)
		options := []func(*leash.Command){asService, r.withdrawOnExit}
		return &lease{left: s.Left, allowStale: true, options: options, beforeTerm: cmd.drain(r), finish: func(_ context.Context, runErr error) error {
			stop()
			return runErr
		}}, nil
	}
	return cmd.runWithLease(ctx, con, &cmd.ClientFlags, cmd.Command, leaseRequest{acquire: register})
}

// runIndependently implements --keep-running: the command has no lease, and sessions come and go while it runs.
func (cmd *Register) runIndependently(ctx context.Context, con *cli.Console, c *client.Client) error {
	r := cmd.newRegistration(c, con)
	cmd.NameAfter(cmd.Command)
	r.openSession = func(ctx context.Context) (*client.Session, error) { return cmd.OpenSession(ctx, c, cmd.SessionTimeout) }
	interrupted := true
	var late lateSignal
	// Only a mistake that waiting cannot fix, such as a missing permission, keeps the command from starting.
	err := r.reconcile(ctx)
	wrongAddress := errors.Is(err, client.Unexpected) && r.session == nil
	if err == nil || client.IsOutage(err) && !wrongAddress {
		stop := cmd.maintain(ctx, r)
		interrupted, err = runProgram(ctx, cmd.Command, childEnv(&cmd.ClientFlags), nil, 0, cmd.drain(r),
			asService, late.configure, r.withdrawOnExit)
		late.stopWatching(ctx)
		stop()
	} else {
		err = notRun(err)
	}
	if r.session != nil {
		closeAfterRun(ctx, con, r.session, err)
	}
	err = late.conclude(ctx, con, err)
	if interrupted {
		propagateCtrlC(ctx)
	}
	return err
}

func (cmd *Register) newRegistration(c *client.Client, con *cli.Console) *registration {
	var mu sync.Mutex // serializes the messages of the health check and the registration
	r := &registration{client: c, path: cmd.Path, data: []byte(cmd.Data), acl: string(cmd.ACL), changed: make(chan struct{}, 1), log: func(err error) {
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintln(con.Err, cli.FormatError("register", err))
	}}
	r.withdrawn = make(chan struct{}, 1)
	r.healthy.Store(cmd.Check == "")
	return r
}

// drain returns the function that runs before SIGTERM is forwarded, or nil without --drain.
func (cmd *Register) drain(r *registration) func(context.Context) {
	if cmd.Drain == nil {
		return nil
	}
	return func(ctx context.Context) {
		r.withdraw(ctx)
		background.Sleep(ctx, *cmd.Drain)
	}
}

// maintain keeps the registration up to date in the background until stop is called. An interrupt does not end it,
// because the command decides for itself when to exit.
func (cmd *Register) maintain(ctx context.Context, r *registration) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { r.reconcileOnChange(ctx) })
	running.Go(func() { r.watchZnode(ctx) })
	if cmd.Check != "" {
		running.Go(func() { cmd.checkHealth(ctx, r) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// checkHealth runs the health check periodically and passes its verdict to the registration.
func (cmd *Register) checkHealth(ctx context.Context, r *registration) {
	failures := 0
	reported := false // whether the current series of failures has been reported
	check := healthCheck{cmd: cmd, log: r.log}
	defer check.awaitExit(context.WithoutCancel(ctx), checkExitWait)
	for {
		began := time.Now()
		switch err := check.run(ctx); {
		case ctx.Err() != nil:
			return
		case err == nil:
			if reported && !r.draining.Load() {
				r.log(fmt.Errorf("registering %s because the check succeeded", cmd.Path))
			}
			failures, reported = 0, false
			r.setHealthy(true)
		case reported:
		case !r.healthy.Load():
			reported = true
			r.log(fmt.Errorf("not registering %s yet because the check failed: %w", cmd.Path, err))
		default:
			failures++
			if failures >= cmd.CheckFailures {
				reported = true
				r.setHealthy(false)
				r.log(fmt.Errorf("deregistering %s because the check failed: %w", cmd.Path, err))
			}
		}
		if !background.Sleep(ctx, cmd.CheckEvery-time.Since(began)) {
			return
		}
	}
}

// healthCheck runs the command of --check. It is not safe for concurrent use.
type healthCheck struct {
	cmd    *Register
	log    func(error)
	exited chan struct{} // closed when no process of the latest run is left; nil before the first run
	stuck  bool          // whether the latest run has been reported as impossible to stop
}

// run runs the check once. It fails at the timeout even if the check cannot be killed, or its start blocks, as when a disk
// hangs. While a process of the previous run is left, it fails without starting another.
func (h *healthCheck) run(ctx context.Context) error {
	timeout := h.cmd.CheckEvery
	if !h.awaitExit(ctx, max(timeout, checkExitWait)) {
		if !h.stuck && ctx.Err() == nil {
			h.stuck = true
			h.log(errors.New("the check cannot be stopped, so no other is started until it has exited"))
		}
		return errors.New("an earlier check is still running")
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	verdict := make(chan error, 1)
	exited := make(chan struct{})
	h.exited, h.stuck = exited, false
	go func() {
		defer close(exited)
		verdict <- h.cmd.runCheck(ctx)
	}()
	select {
	case err := <-verdict:
		if !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	case <-ctx.Done():
	}
	return fmt.Errorf("it did not finish within %s", timeout)
}

// awaitExit waits for at most limit until no process of the latest run is left, and reports whether that is the case.
func (h *healthCheck) awaitExit(ctx context.Context, limit time.Duration) bool {
	if h.exited == nil {
		return true
	}
	select {
	case <-h.exited:
		return true
	case <-time.After(limit):
	case <-ctx.Done():
	}
	return false
}

// runCheck runs the command of --check and waits for all of its processes. They are killed when ctx is done.
func (cmd *Register) runCheck(ctx context.Context) error {
	c, err := supervisedCommand(shellArgs(cmd.Check), childEnv(&cmd.ClientFlags))
	if err != nil {
		return err
	}
	c.Stdin, c.Stdout, c.Stderr = strings.NewReader(""), io.Discard, io.Discard
	c.OwnGroup, c.Grace = true, 0
	p, err := leash.Start(c)
	if err != nil {
		return err
	}
	return awaitSuccess(ctx, p)
}
