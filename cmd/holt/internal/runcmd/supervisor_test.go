//go:build !windows

package runcmd

import (
	"context"
	"io"
	"syscall"
	"testing"
	"time"

	"holt/cmd/holt/internal/cli"
)

// Ctrl-C can end a program before it cancels holt's context. runProgram, shellRunner.run and runService therefore wait
// for that cancellation. Here it never arrives, so each must wait at least interruptWait.
func TestProgramRunnersWaitForHoltsOwnInterruptAfterASignalEndsTheProgram(t *testing.T) {
	signalled, stop := cli.NotifyContext(t.Context(), syscall.SIGUSR1)
	defer stop()
	if err := syscall.Kill(syscall.Getpid(), syscall.SIGUSR1); err != nil {
		t.Fatal(err)
	}
	<-signalled.Done()

	runners := map[string]func(context.Context, *shellRunner, string){
		"program": func(ctx context.Context, _ *shellRunner, line string) {
			_, _ = runProgram(ctx, shellArgs(line), nil, nil, 0, nil)
		},
		"command": func(ctx context.Context, sh *shellRunner, line string) { _ = sh.run(ctx, line) },
		"service": func(ctx context.Context, sh *shellRunner, line string) {
			changes := newPendingChange(0)
			changes.add(pendingRun{env: []string{"HOLT_EVENT=open"}})
			_, _ = (&Watch{Exec: line, Restart: true}).runService(ctx, sh, changes)
		},
	}
	for name, run := range runners {
		for line, ctx := range map[string]context.Context{
			"kill -INT $$": t.Context(),
			"exit 0":       context.WithoutCancel(signalled), // a program that handles the signal
		} {
			t.Run(name+"/"+line, func(t *testing.T) {
				t.Parallel()
				sh := &shellRunner{flags: &cli.ClientFlags{}, con: &cli.Console{Out: io.Discard, Err: io.Discard}}
				defer sh.close()
				began := time.Now()
				run(ctx, sh, line)
				if waited := time.Since(began); waited < interruptWait {
					t.Errorf("returned after %v, want a wait of %v for the interrupt", waited, interruptWait)
				}
			})
		}
	}
}

// expiringContext passes its deadline when it is first asked for a value. shellRunner.run does that after its command has exited,
// to find out whether it must wait for a signal.
type expiringContext struct {
	context.Context
	err error
}

func (c *expiringContext) Err() error { return c.err }

func (c *expiringContext) Value(any) any {
	c.err = context.DeadlineExceeded
	return nil
}

func TestATimeLimitThatPassesAfterACommandsSuccessDoesNotUndoIt(t *testing.T) {
	ctx := &expiringContext{Context: context.Background()}
	sh := &shellRunner{flags: &cli.ClientFlags{}, con: &cli.Console{Out: io.Discard, Err: io.Discard}}
	defer sh.close()
	if err := sh.run(ctx, "exit 0"); err != nil || ctx.Err() == nil {
		t.Errorf("run() = %v with a context that ends with %v, want nil after the deadline", err, ctx.Err())
	}
}
