package main

import (
	"context"
	"errors"
	"maps"
	"os/exec"
	"slices"
	"strings"

	"holt/httpapi/client"
)

// service says whether CMD is kept running.
func (cmd *watchCmd) service() bool { return cmd.Restart || cmd.Signal != "" }

func (cmd *watchCmd) checkService() error {
	switch name := cmd.signalName(); {
	case !cmd.service():
		return nil
	case cmd.Exec == "" || cmd.Once:
		return usagef("--restart and --signal are for --exec, without --once")
	case cmd.Signal != "" && signals[name] == 0:
		return usagef("--signal is one of %s, not %s", strings.Join(slices.Sorted(maps.Keys(signals)), ", "), cmd.Signal)
	}
	return nil
}

func (cmd *watchCmd) signalName() string {
	return strings.TrimPrefix(strings.ToUpper(cmd.Signal), "SIG")
}

// errEnded ends a watch whose service has ended by itself.
var errEnded = errors.New("the service has ended")

// serve keeps CMD running, and tells it of each change.
func (cmd *watchCmd) serve(ctx context.Context, c *client.Client, con *console) error {
	watching, end := context.WithCancelCause(ctx)
	defer end(nil)
	r := newRunner(cmd, con)
	go func() {
		r.keep(ctx)
		end(errEnded)
	}()
	err := cmd.follow(watching, c, con, func(m client.Message) error {
		r.offer(m)
		return nil
	})
	failed := r.finish()
	if ctx.Err() == nil && errors.Is(context.Cause(watching), errEnded) {
		return failed
	}
	return err
}

// keep keeps CMD running until it ends by itself, which is in r.failed, or no further change will come.
func (r *runner) keep(ctx context.Context) {
	defer close(r.ended)
	var now *kept
	for {
		select {
		case <-r.ready:
			env, last := r.asked()
			switch {
			case last:
				now.stop()
				return
			case env == nil:
			case now != nil && r.cmd.Signal != "":
				signalGroup(now.sh, signals[r.cmd.signalName()])
			default:
				now.stop()
				if now, r.failed = r.start(ctx, env); r.failed != nil {
					return
				}
			}
		case <-now.done():
			r.failed = now.status()
			return
		}
	}
}

// kept is a service that runs, or nil.
type kept struct {
	sh    *exec.Cmd
	end   context.CancelFunc
	ended chan struct{}
	err   error // how it ended; for whoever waited for ended
}

func (r *runner) start(ctx context.Context, env []string) (*kept, error) {
	ctx, end := context.WithCancel(context.WithoutCancel(ctx))
	k := &kept{sh: r.command(ctx, env), end: end, ended: make(chan struct{})}
	if err := k.sh.Start(); err != nil {
		end()
		return nil, err
	}
	go func() {
		k.err = k.sh.Wait()
		killGroup(k.sh) // what it left behind
		close(k.ended)
	}()
	return k, nil
}

// stop has the service end, and waits for that.
func (k *kept) stop() {
	if k != nil {
		k.end()
		<-k.ended
	}
}

// done is closed when the service has ended; never if there is none.
func (k *kept) done() <-chan struct{} {
	if k == nil {
		return nil
	}
	return k.ended
}

// status is how the service ended by itself.
func (k *kept) status() error {
	var exit *exec.ExitError
	switch {
	case errors.As(k.err, &exit) && exit.ExitCode() > 0:
		return childStatus(exit.ExitCode())
	case errors.Is(k.err, exec.ErrWaitDelay):
		return nil
	}
	return k.err
}
