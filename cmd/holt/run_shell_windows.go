package main

import (
	"context"
	"os/exec"
	"syscall"
)

// terminalName is the terminal of whoever runs this, whatever standard input is.
const terminalName = "CONIN$"

// shell runs a line as the prompt does: cmd takes apart the rest of its command line by itself. It is ended with ctx.
func shell(ctx context.Context, line string) *exec.Cmd {
	sh := exec.CommandContext(ctx, "cmd.exe")
	sh.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /S /C "` + line + `"`}
	return sh
}

func killGroup(sh *exec.Cmd) { _ = sh.Process.Kill() }

// signals are none: Windows has no such thing.
var signals map[string]syscall.Signal

func signalGroup(*exec.Cmd, syscall.Signal) {}
