//go:build !windows

package leash

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

// suspendDelay is how long a job waits for a stop signal that it has sent to the holder to take effect.
const suspendDelay = 100 * time.Millisecond

// A job lets a command in a separate process group behave like a part of the holder's job. Only one group can use the
// terminal, and the kernel stops another that tries, so the job passes the terminal to whichever group was stopped.
type job struct {
	group      int            // the command's process group
	holderRead chan os.Signal // receives SIGTTIN when a process of the holder's group, such as a pager, reads the terminal

	// The sentinel joins the command's group when that first gets the terminal. It dies from a Ctrl-C that the holder's
	// group misses, whatever the command does about the signal. Otherwise it exits when its input is closed.
	sentinel      *exec.Cmd
	sentinelInput io.Closer
}

// controlJob shares the terminal with the command until stops is closed, which delivers the signals that have stopped
// the command. It then passes a missed Ctrl-C or hangup on to the holder's group, which includes a calling script.
func (p *Process) controlJob(stops <-chan syscall.Signal) {
	j := &job{group: p.pid, holderRead: make(chan os.Signal, 1)}
	defer signal.Stop(j.holderRead)
	if p.command.Stdin == nil && isTerminal(syscall.Stdin) && isTerminal(syscall.Stdout) {
		j.resume()
	}
	for {
		select {
		case sig, ok := <-stops:
			if !ok {
				if sig := j.finish(); sig == syscall.SIGINT && !p.sentInterrupt.Load() || sig == syscall.SIGHUP && !hasTerminal() {
					_ = syscall.Kill(0, sig)
				}
				return
			}
			// After Ctrl-Z, and in the background, the holder's group stops too, until the shell resumes it.
			j.reclaim()
			if sig == syscall.SIGTSTP || hasTerminal() && !InForeground() {
				_ = syscall.Kill(0, sig)
				time.Sleep(suspendDelay)
			}
			j.resume()
		case <-j.holderRead:
			j.reclaim()
			if !InForeground() {
				_ = syscall.Kill(os.Getpid(), syscall.SIGTSTP) // SIGTTIN would have stopped a process without a handler.
			}
		}
	}
}

// resume continues the command, and gives it the terminal if the holder has it.
func (j *job) resume() {
	if InForeground() {
		if j.sentinel == nil {
			j.startSentinel()
		}
		signal.Notify(j.holderRead, syscall.SIGTTIN)
		setForegroundGroup(j.group)
	}
	_ = syscall.Kill(-j.group, syscall.SIGCONT)
}

// startSentinel leaves the command stopped. If the command read the terminal meanwhile, the kernel could stop the
// sentinel between fork and exec, which would block the holder.
func (j *job) startSentinel() {
	_ = syscall.Kill(-j.group, syscall.SIGSTOP)
	j.sentinel = exec.Command("/bin/cat")
	j.sentinel.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: j.group}
	j.sentinelInput, _ = j.sentinel.StdinPipe()
	if j.sentinelInput != nil {
		_ = j.sentinel.Start() // This fails if the command has exited already.
	}
}

// reclaim takes the terminal back from the command, and continues the processes that were waiting for it.
func (j *job) reclaim() {
	group, ok := foregroundGroup()
	if ok && j.sentinel != nil && (group == j.group || errors.Is(syscall.Kill(-group, 0), syscall.ESRCH)) {
		setForegroundGroup(syscall.Getpgrp())
		_ = syscall.Kill(0, syscall.SIGCONT)
	}
}

// finish takes the terminal back, and returns the signal that has killed the sentinel, or 0.
func (j *job) finish() syscall.Signal {
	j.reclaim()
	if j.sentinel == nil || j.sentinel.Process == nil {
		return 0
	}
	_ = j.sentinelInput.Close()
	defer time.AfterFunc(witnessTimeout, func() { _ = j.sentinel.Process.Kill() }).Stop()
	if exit, ok := errors.AsType[*exec.ExitError](j.sentinel.Wait()); ok {
		return resultOf(exit.Sys().(syscall.WaitStatus)).Signal
	}
	return 0
}
