//go:build !windows

package runcmd

import (
	"context"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"holt/cmd/holt/internal/leash"
)

// shellArgs returns the arguments that run a command line in the system's shell.
func shellArgs(line string) []string { return []string{"/bin/sh", "-c", line} }

// serviceSignals are the signals that holt watch --signal accepts.
var serviceSignals = map[string]syscall.Signal{
	"HUP": syscall.SIGHUP, "INT": syscall.SIGINT, "QUIT": syscall.SIGQUIT, "TERM": syscall.SIGTERM,
	"USR1": syscall.SIGUSR1, "USR2": syscall.SIGUSR2, "WINCH": syscall.SIGWINCH,
}

// leadsProcessGroup reports whether this process is the first of its job, which is not the case in a script.
func leadsProcessGroup() bool { return syscall.Getpgrp() == os.Getpid() }

// propagateCtrlC makes this process die from SIGINT if ctx was cancelled by Ctrl-C. A shell aborts its script only if
// the command it was waiting for died from the signal: an exit status, even 130, means that the command handled it.
// Call it after all cleanup. In holt shell, Ctrl-C only ends the current line, so the function returns.
func propagateCtrlC(ctx context.Context) {
	if cancelledBySIGINT(ctx) {
		dieFromCtrlC()
	}
}

func cancelledBySIGINT(ctx context.Context) bool {
	// signal.NotifyContext names the signal only in the text of the cause.
	cause := context.Cause(ctx)
	return cause != nil && strings.HasPrefix(cause.Error(), os.Interrupt.String())
}

// dieFromCtrlC is like propagateCtrlC, for a caller that knows that this process has received SIGINT.
func dieFromCtrlC() {
	if os.Args[1] == "shell" || !leash.InForeground() {
		return
	}
	signal.Reset(os.Interrupt)
	_ = syscall.Kill(os.Getpid(), syscall.SIGINT)
	time.Sleep(time.Second) // another thread may receive the signal
}
