package leash

import (
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// outputDelay bounds the wait for an output pipe to close after the command has exited.
const outputDelay = 5 * time.Second

// Process is a command that has been started.
type Process struct {
	outcome
	cmd *exec.Cmd
}

// Start starts a command. Its arguments are joined without quoting, because cmd.exe parses its own command line. Leases
// and signals are not supported on Windows.
func Start(c *Command) (*Process, error) {
	cmd := exec.Command(c.Args[0])
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: strings.Join(c.Args, " ")}
	cmd.Env, cmd.WaitDelay = c.Env, outputDelay
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.streams()
	if err := cmd.Start(); err != nil {
		return nil, &NotRun{Status: 126, Why: err.Error()}
	}
	p := &Process{outcome: newOutcome(), cmd: cmd}
	go func() {
		if err := cmd.Wait(); cmd.ProcessState == nil {
			p.err = err
		} else {
			p.result.Status = cmd.ProcessState.ExitCode()
		}
		close(p.exited)
		close(p.done)
	}()
	return p, nil
}

// Stop kills the command and waits for it to exit.
func (p *Process) Stop() {
	_ = p.cmd.Process.Kill()
	<-p.done
}

// Detach waits for the command to exit.
func (p *Process) Detach() { <-p.done }

// Notify does nothing, because Windows has no signals.
func (p *Process) Notify(syscall.Signal) {}

// InForeground reports false, because Windows has no job control.
func InForeground() bool { return false }
