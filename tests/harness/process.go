package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/tests/processtest"
	"holt/tests/testutil"
)

const (
	// maxLog is the maximum number of output bytes that a Log retains. When it is exceeded, the older half is
	// discarded.
	maxLog = 1 << 20
	// shownLog is the number of bytes at the end of a log that are printed when a test fails.
	shownLog = 8 << 10
	// killTimeout limits how long a killed process may take to exit. Disk I/O can delay the exit.
	killTimeout = 60 * time.Second
	// pipeTime limits the wait for remaining output after a process exits, in case one of its children holds the pipes
	// open.
	pipeTime = 10 * time.Second
)

// Process is a child process started by the harness.
type Process struct {
	Pid int

	t    testing.TB
	cmd  *exec.Cmd
	log  *Log
	done <-chan struct{} // closed when the process has exited
}

// run starts a program whose environment contains only PATH, HOME and env, and sends its output to log. The process is
// killed when the test ends.
func (b *Binary) run(t testing.TB, log *Log, dir string, env []string, attr *syscall.SysProcAttr, name string, args ...string) *Process {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir}, env...)
	cmd.Stdout, cmd.Stderr = log, log
	return b.launch(t, log, attr, cmd)
}

// StartProgram starts another program with only PATH, HOME and env in its environment, and kills it when the test ends.
func (b *Binary) StartProgram(t testing.TB, env Env, name string, args ...string) *Process {
	t.Helper()
	return b.run(t, NewLog(t, filepath.Base(name)), t.TempDir(), env.list(), nil, name, args...)
}

// launch starts cmd, which is killed when the test ends.
func (b *Binary) launch(t testing.TB, log *Log, attr *syscall.SysProcAttr, cmd *exec.Cmd) *Process {
	t.Helper()
	cmd.WaitDelay = pipeTime
	cmd.SysProcAttr = attr
	done, err := processtest.Launch(cmd)
	if err != nil {
		t.Fatalf("starting %s: %v", cmd.Args[0], err)
	}
	p := &Process{Pid: cmd.Process.Pid, t: t, cmd: cmd, log: log, done: done}
	t.Cleanup(p.Kill)
	return p
}

// Kill sends SIGKILL to the process and waits for it to exit.
func (p *Process) Kill() {
	p.t.Helper()
	_ = p.cmd.Process.Kill() // The process may have exited already.
	p.wait(killTimeout)
}

// Signal sends a signal to the process. For SIGSTOP, it also waits until the process has stopped, because on a busy
// machine its threads can keep running for a while.
func (p *Process) Signal(s syscall.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		p.t.Fatalf("sending signal %v to process %d: %v", s, p.Pid, err)
	}
	if s == syscall.SIGSTOP {
		Eventually(p.t, SettleTime, "the process has stopped", func() bool { return isStopped(p.Pid) })
	}
}

// isStopped reports whether all threads of a process are stopped.
func isStopped(pid int) bool {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, thread := range threads {
		stat, readErr := os.ReadFile(thread)
		_, state, _ := strings.Cut(string(stat), ") ")
		if readErr == nil && !strings.HasPrefix(state, "T") {
			return false
		}
	}
	return err == nil
}

// Exit waits for the process to exit and returns its exit status, or -1 if a signal terminated it.
func (p *Process) Exit(within time.Duration) int {
	p.t.Helper()
	p.wait(within)
	return p.cmd.ProcessState.ExitCode()
}

// Ended reports whether the process has exited.
func (p *Process) Ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Done returns a channel that is closed when the process exits.
func (p *Process) Done() <-chan struct{} { return p.done }

func (p *Process) wait(within time.Duration) {
	p.t.Helper()
	select {
	case <-p.done:
	case <-time.After(within):
		p.t.Fatalf("process %d has not exited after %v; its output ends with:\n%s", p.Pid, within, p.log.tail())
	}
}

// Log collects the output of one or more successive processes.
type Log struct {
	text testutil.Buffer
}

// NewLog returns an empty log. If the test fails, the end of the log is printed under the given name.
func NewLog(t testing.TB, name string) *Log {
	l := &Log{}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the output of %s ends with:\n%s", name, l.tail())
		}
	})
	return l
}

// Write implements io.Writer.
func (l *Log) Write(p []byte) (int, error) {
	defer l.text.Trim(maxLog)
	return l.text.Write(p)
}

// String returns all retained output.
func (l *Log) String() string {
	return l.text.String()
}

// Has reports whether a single line of the log contains all of parts.
func (l *Log) Has(parts ...string) bool {
	for line := range strings.Lines(l.String()) {
		all := true
		for _, part := range parts {
			all = all && strings.Contains(line, part)
		}
		if all {
			return true
		}
	}
	return false
}

func (l *Log) tail() string {
	s := l.String()
	return s[max(0, len(s)-shownLog):]
}
