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

// signalDelay is how long a job waits for a signal to the holder to take effect.
const signalDelay = 100 * time.Millisecond

// A job lets a command in a separate process group behave like a part of the holder's job. Only one group can use the
// terminal, and the kernel stops another that tries, so the job passes the terminal to whichever group was stopped.
type job struct {
	group       int              // the command's process group
	hadTerminal bool             // whether that group has ever been given the terminal
	holderRead  chan os.Signal   // receives SIGTTIN when a process of the holder's group, such as a pager, reads the terminal
	resumeDue   <-chan time.Time // not nil while the command waits to be resumed after the holder

	// The sentinel is a member of the command's group that reveals the terminal's signals, whatever the command does about
	// them. It stops when any member needs the terminal, and dies from Ctrl-C. Otherwise it exits when its input is closed.
	sentinel       *os.Process // nil unless it is running
	sentinelInput  io.Closer
	sentinelEvents chan syscall.WaitStatus
	missed         syscall.Signal // SIGINT or SIGHUP if that has killed a sentinel
}

// controlJob shares the terminal with the command until stops is closed, which delivers the signals that have stopped
// the command. It then passes a missed Ctrl-C or hangup on to the holder's group, which includes a calling script.
func (p *Process) controlJob(stops <-chan syscall.Signal) {
	j := &job{group: p.pid, holderRead: make(chan os.Signal, 1), sentinelEvents: make(chan syscall.WaitStatus)}
	defer signal.Stop(j.holderRead)
	j.resume(p.command.Stdin == nil && isTerminal(syscall.Stdin) && isTerminal(syscall.Stdout))
	for {
		select {
		case sig, ok := <-stops:
			if !ok {
				j.finish()
				if j.missed == syscall.SIGINT && !p.sentInterrupt.Load() || j.missed == syscall.SIGHUP && !HasTerminal() {
					_ = syscall.Kill(0, j.missed)
				}
				return
			}
			j.handleStop(sig)
		case status := <-j.sentinelEvents:
			if sig := status.StopSignal(); sig == syscall.SIGTTIN || sig == syscall.SIGTTOU {
				j.handleStop(sig)
			}
			j.recordSentinelExit(status)
		case <-j.resumeDue:
			j.resumeDue = nil
			j.resume(true)
		case <-j.holderRead:
			j.reclaim()
			if !InForeground() {
				j.suspend(os.Getpid(), syscall.SIGTSTP) // SIGTTIN would have stopped a process without a handler.
			}
		}
	}
}

// handleStop responds to a stop signal in the command's group. The guardian and the sentinel may both report it.
func (j *job) handleStop(sig syscall.Signal) {
	if j.resumeDue != nil {
		return
	}
	if group, _ := foregroundGroup(); group == j.group && sig != syscall.SIGTSTP {
		j.resume(false)
		return
	}
	j.reclaim()
	if sig != syscall.SIGTSTP && (InForeground() || !HasTerminal()) {
		j.resume(true)
		return
	}
	// After Ctrl-Z, and in the background, the holder's group stops too, until the shell resumes it.
	j.suspend(0, sig)
}

// suspend sends a stop signal to the holder or its group. The command is resumed shortly after the holder.
func (j *job) suspend(pid int, sig syscall.Signal) {
	_ = syscall.Kill(pid, sig)
	time.Sleep(signalDelay)
	// After "kill %1", the holder must forward SIGTERM before the command can stop it again.
	j.resumeDue = time.After(signalDelay)
}

// resume continues the command. If withTerminal is set and the holder has the terminal, the command gets it first.
func (j *job) resume(withTerminal bool) {
	if j.sentinel == nil {
		j.startSentinel()
	}
	if withTerminal && InForeground() {
		signal.Notify(j.holderRead, syscall.SIGTTIN)
		setForegroundGroup(j.group)
		j.hadTerminal = true
	}
	_ = syscall.Kill(-j.group, syscall.SIGCONT)
}

// startSentinel adds a sentinel to the command's group. If the command uses the terminal meanwhile, the kernel may stop
// the sentinel between fork and exec, so the group is continued until it has started. Stopping the group beforehand
// would not be safe: a child that is being forked can receive SIGSTOP and miss SIGCONT.
func (j *job) startSentinel() {
	started := make(chan struct{})
	defer close(started)
	go func() {
		for {
			select {
			case <-started:
				return
			case <-time.After(pollInterval):
				_ = syscall.Kill(-j.group, syscall.SIGCONT)
			}
		}
	}()
	cmd := exec.Command("/bin/cat")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: j.group}
	input, err := cmd.StdinPipe()
	if err != nil || cmd.Start() != nil { // Start fails if the command has exited already.
		return
	}
	j.sentinel, j.sentinelInput = cmd.Process, input
	go watchChild(cmd.Process.Pid, j.sentinelEvents)
}

// watchChild reports each stop of a child process, and finally its exit.
func watchChild(pid int, events chan<- syscall.WaitStatus) {
	for {
		var status syscall.WaitStatus // An error leaves the status of a normal exit.
		if _, err := syscall.Wait4(pid, &status, syscall.WUNTRACED, nil); errors.Is(err, syscall.EINTR) {
			continue
		}
		events <- status
		if status.Exited() || status.Signaled() {
			return
		}
	}
}

// recordSentinelExit releases the sentinel if status says that it has exited.
func (j *job) recordSentinelExit(status syscall.WaitStatus) {
	if !status.Exited() && !status.Signaled() {
		return
	}
	if sig := status.Signal(); sig == syscall.SIGINT || sig == syscall.SIGHUP {
		j.missed = sig
	}
	_ = j.sentinelInput.Close()
	_ = j.sentinel.Release()
	j.sentinel = nil
}

// reclaim takes the terminal back from the command, and continues the processes that were waiting for it.
func (j *job) reclaim() {
	group, ok := foregroundGroup()
	if ok && j.hadTerminal && (group == j.group || errors.Is(syscall.Kill(-group, 0), syscall.ESRCH)) {
		setForegroundGroup(syscall.Getpgrp())
		_ = syscall.Kill(0, syscall.SIGCONT)
	}
}

// finish takes the terminal back and waits for the sentinel to exit.
func (j *job) finish() {
	j.reclaim()
	for j.sentinel != nil {
		_ = j.sentinelInput.Close()
		select {
		case status := <-j.sentinelEvents:
			j.recordSentinelExit(status)
		case <-time.After(witnessTimeout):
			_ = j.sentinel.Kill()
		}
	}
}
