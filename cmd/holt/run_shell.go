//go:build !windows

package main

import (
	"context"
	"os/exec"
	"syscall"
)

// terminalName is the terminal of whoever runs this, whatever standard input is.
const terminalName = "/dev/tty"

// shell runs a line in a process group of its own, so that an end is for all that it starts. It is told to end with ctx.
func shell(ctx context.Context, line string) *exec.Cmd {
	sh := exec.CommandContext(ctx, "/bin/sh", "-c", line)
	sh.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	sh.Cancel = func() error { return syscall.Kill(-sh.Process.Pid, syscall.SIGTERM) }
	return sh
}

// signals are those that a service may be told of changes by.
var signals = map[string]syscall.Signal{
	"HUP": syscall.SIGHUP, "INT": syscall.SIGINT, "QUIT": syscall.SIGQUIT, "TERM": syscall.SIGTERM,
	"USR1": syscall.SIGUSR1, "USR2": syscall.SIGUSR2, "WINCH": syscall.SIGWINCH,
}

// signalGroup sends a signal to a line and all that it started.
func signalGroup(sh *exec.Cmd, s syscall.Signal) { _ = syscall.Kill(-sh.Process.Pid, s) }

func killGroup(sh *exec.Cmd) { _ = syscall.Kill(-sh.Process.Pid, syscall.SIGKILL) }
