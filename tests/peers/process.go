package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// ownExecutable is the path by which a child process can execute this program.
const ownExecutable = "/proc/self/exe"

// launcher starts processes from a dedicated OS thread that never exits. Linux sends the parent-death signal when the
// thread that started a process exits, and a process inherits the seccomp filter of that thread.
type launcher struct {
	ctx   context.Context // canceling it kills all processes
	calls chan func()
}

func newLauncher(ctx context.Context) *launcher {
	l := &launcher{ctx: ctx, calls: make(chan func())}
	go func() {
		runtime.LockOSThread()
		for call := range l.calls {
			call()
		}
	}()
	return l
}

// onThread runs f on the launcher's thread and returns its error.
func (l *launcher) onThread(f func() error) error {
	result := make(chan error)
	l.calls <- func() { result <- f() }
	return <-result
}

// start starts a process that appends its output to the file at logPath. The process has only the given environment,
// so that variables such as GOGC cannot change a result unnoticed. It is killed when this program exits.
func (l *launcher) start(args, env []string, logPath string, extraFiles ...*os.File) (*process, error) {
	logFile, err := os.OpenFile(logPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer logFile.Close()
	cmd := exec.CommandContext(l.ctx, args[0], args[1:]...)
	cmd.Env = append([]string{}, env...) // A nil slice would inherit the environment.
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = logFile, logFile, extraFiles
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := l.onThread(cmd.Start); err != nil {
		return nil, err
	}
	p := &process{Process: cmd.Process, exited: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // Servers are always killed, so their exit status means nothing.
		close(p.exited)
	}()
	return p, nil
}

// process is a child process.
type process struct {
	*os.Process
	exited chan struct{} // closed when the process has exited
}

func (p *process) running() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// killAndWait sends SIGKILL and waits for the process to exit.
func (p *process) killAndWait() {
	p.Kill()
	<-p.exited
}

// cpuTime returns the user and system time of all threads of a process, or zero if the process does not exist. It reads
// the process's CPU clock, because the times in /proc have a resolution of only 10 ms.
func cpuTime(pid int) time.Duration {
	const schedulerClock = 2
	var t unix.Timespec
	if unix.ClockGettime(int32(^pid<<3|schedulerClock), &t) != nil {
		return 0
	}
	return time.Duration(t.Nano())
}

// memoryBytes returns the resident memory of a process, and the part of it that no file backs. Both are zero if the process
// does not exist.
func memoryBytes(pid int) (resident, private int) {
	var totalPages, residentPages, sharedPages int
	statm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	_, _ = fmt.Sscan(string(statm), &totalPages, &residentPages, &sharedPages)
	return residentPages * os.Getpagesize(), (residentPages - sharedPages) * os.Getpagesize()
}
