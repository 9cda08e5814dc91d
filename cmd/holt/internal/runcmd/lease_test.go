//go:build !windows

package runcmd

import (
	"context"
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/httpapi/wire"
)

// lateInterrupt is a context that is cancelled only when Done is called.
type lateInterrupt struct {
	context.Context
	deliver context.CancelFunc
}

func (c lateInterrupt) Done() <-chan struct{} {
	c.deliver()
	return c.Context.Done()
}

// If the program exits with status 130 before Ctrl-C has cancelled holt's context, runProgram waits for the
// cancellation and reports an interrupt.
func TestCtrlCIsNoticedWhenTheProgramDiesFromItFirst(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	interrupted, err := runProgram(lateInterrupt{ctx, cancel}, shellArgs("exit 130"), os.Environ(), nil, 0, nil)
	if !interrupted {
		t.Fatalf("runProgram() = false, %v, want true for an interrupt", err)
	}
	if ctx.Err() == nil {
		t.Error("runProgram returned before holt's own signal arrived, so a calling script would continue")
	}
}

func TestRunProgramReturnsCanceledIfASignalArrivedBeforeTheStart(t *testing.T) {
	signalled, stop := cli.NotifyContext(t.Context(), syscall.SIGUSR1)
	defer stop()
	if err := syscall.Kill(os.Getpid(), syscall.SIGUSR1); err != nil {
		t.Fatal(err)
	}
	<-signalled.Done()
	ctx, cancel := context.WithCancel(context.WithoutCancel(signalled))
	defer cancel()
	if _, err := runProgram(lateInterrupt{ctx, cancel}, shellArgs("true"), os.Environ(), nil, 0, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("runProgram() = %v, want the program not to start", err)
	}
}

// If the session is lost while holt waits for a lock, and --wait expires while it opens a new one, the error still
// gives the cause of the loss and is not an unknown outcome.
func TestEndOfTheWaitDoesNotHideWhyTheSessionWasLost(t *testing.T) {
	t.Parallel()
	server := clienttest.New()
	defer server.Close()
	c, err := client.New(client.Config{Endpoints: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	const cause = "the quorum is lost"
	acquire := func(context.Context, *client.Client, *client.Session) (*lease, error) {
		server.Before(func(_ http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				<-r.Context().Done()
			}
		})
		return nil, &client.Error{Problem: wire.Problem{Code: wire.SessionExpired, Detail: cause}}
	}
	_, _, err = new(runFlags).acquireLease(t.Context(), c, leaseRequest{acquire: acquire, wait: new(time.Second), retry: true})
	if err == nil || !strings.Contains(cli.FormatError("lock", err), cause) || cli.ExitCode(err) == cli.ExitUnknown {
		t.Errorf("acquireLease() = %v with the exit status %d, want an error that contains %q and a status other than %d (unknown outcome)",
			err, cli.ExitCode(err), cause, cli.ExitUnknown)
	}
}

func TestOnlyAQuickRepetitionOfASignalIsDropped(t *testing.T) {
	const term, interrupt = syscall.SIGTERM, syscall.SIGINT
	for _, test := range []struct {
		name       string
		interval   time.Duration
		sent, want []os.Signal
	}{
		{"an echo", time.Millisecond, []os.Signal{term, term}, []os.Signal{term}},
		{"a later signal", 2 * signalEchoTime, []os.Signal{term, term}, []os.Signal{term, term}},
		{"another signal", time.Millisecond, []os.Signal{term, interrupt, term}, []os.Signal{term, interrupt, term}},
		{"an echo does not extend the time", signalEchoTime * 2 / 3, []os.Signal{term, term, term}, []os.Signal{term, term}},
	} {
		synctest.Test(t, func(t *testing.T) {
			in := make(chan os.Signal, len(test.sent))
			out := withoutEchoes(in, t.Context().Done())
			for _, sig := range test.sent {
				in <- sig
				time.Sleep(test.interval)
			}
			var got []os.Signal
			for len(out) > 0 {
				got = append(got, <-out)
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("%s: withoutEchoes relayed %v, want %v", test.name, got, test.want)
			}
		})
	}
}

func TestAQuickRepeatCountsOnlyForSIGHUP(t *testing.T) {
	for sig, want := range map[syscall.Signal]int{syscall.SIGTERM: 1, syscall.SIGINT: 1, syscall.SIGHUP: 2} {
		synctest.Test(t, func(t *testing.T) {
			in, done := make(chan os.Signal, 2), make(chan struct{})
			defer close(done)
			out := withoutEchoes(in, done)
			for range 2 {
				in <- sig
				time.Sleep(signalEchoTime / 2)
			}
			if len(out) != want {
				t.Errorf("of two quick signals %q, %d were relayed, want %d", sig, len(out), want)
			}
		})
	}
}
