// Package processtest starts processes for tests, and waits for their output and their exit. The program is usually the
// test binary itself, whose TestMain acts as holt when the first argument is a subcommand.
package processtest

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"runtime"
	"syscall"
	"testing"
	"time"

	"holt/internal/base/setting"
	"holt/tests/testutil"
)

const (
	// Patience bounds every wait. It is generous because the machine may be heavily loaded.
	Patience = 2 * time.Minute
	// outputGrace bounds the wait for a background process that still holds the output pipe.
	outputGrace = 5 * time.Second
)

// Process is a process that was started by a test.
type Process struct {
	t     *testing.T
	cmd   *exec.Cmd
	out   *testutil.Buffer
	ended <-chan struct{}
}

// Serve starts holt serve on free ports with the given variables. If shell is not empty, that command runs first.
func Serve(t *testing.T, shell string, env ...string) *Process {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, "serve")
	if shell != "" {
		cmd = exec.Command("sh", "-c", shell+` && exec "$0" serve`, self)
	}
	cmd.Env = append([]string{"HOLT_NAME=m1", "HOLT_HTTP_ADDR=127.0.0.1:0", "HOLT_RAFT_ADDR=127.0.0.1:0", "HOLT_DISK_RESERVE=1"}, env...)
	return Start(t, cmd)
}

// Start starts cmd with only its own variables and PATH, in a new directory unless it has one. The process has no
// controlling terminal, even if the test has one. It is killed when the test ends.
func Start(t *testing.T, cmd *exec.Cmd) *Process {
	t.Helper()
	out := &testutil.Buffer{}
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return start(t, cmd, out)
}

func start(t *testing.T, cmd *exec.Cmd, out *testutil.Buffer) *Process {
	t.Helper()
	if cmd.Dir == "" {
		cmd.Dir = t.TempDir()
	}
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH")}, cmd.Env...)
	cmd.WaitDelay = outputGrace
	// A child inherits ignored signals, as under "nohup make test". A signal that has a handler is reset instead.
	handled := make(chan os.Signal, 1)
	signal.Notify(handled, syscall.SIGHUP, syscall.SIGINT)
	defer signal.Stop(handled)
	ended, err := Launch(cmd)
	if err != nil {
		t.Fatal(err)
	}
	p := &Process{t: t, cmd: cmd, out: out, ended: ended}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-p.ended
		if t.Failed() {
			t.Logf("the process wrote:\n%s", p.out)
		}
	})
	return p
}

// Launch starts cmd, and returns a channel that is closed once the process has exited and cmd.ProcessState is set. On
// Linux, the process is killed if the calling program ends first.
func Launch(cmd *exec.Cmd) (ended <-chan struct{}, err error) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	KillWithParent(cmd.SysProcAttr)
	started, done := make(chan error), make(chan struct{})
	go func() {
		// The kernel kills the process when this thread exits. If another goroutine could use the thread, it might end it.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		defer close(done)
		started <- cmd.Start()
		_ = cmd.Wait() // It returns at once if the process has not started.
	}()
	return done, <-started
}

// Output returns everything that the process has written so far.
func (p *Process) Output() string { return p.out.String() }

// Await waits until the process's output matches the pattern, and returns the last submatch.
func (p *Process) Await(pattern string) string {
	p.t.Helper()
	re := regexp.MustCompile(pattern)
	var found []string
	Eventually(p.t, "the process writes "+pattern, func() bool { found = re.FindStringSubmatch(p.Output()); return found != nil })
	return found[len(found)-1]
}

// Ready waits until holt serve is ready, and returns its address.
func (p *Process) Ready() string {
	p.t.Helper()
	addr := setting.Dialable(p.Await(`msg=serving .*http=(\S+)`))
	Eventually(p.t, "the member is ready", func() bool {
		res, err := http.Get("http://" + addr + "/readyz")
		if err != nil {
			return false
		}
		_, _ = io.Copy(io.Discard, res.Body)
		return res.Body.Close() == nil && res.StatusCode == http.StatusOK
	})
	return addr
}

// Signal sends the process a signal.
func (p *Process) Signal(sig syscall.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(sig); err != nil {
		p.t.Fatal(err)
	}
}

// Exit waits for the process to exit and returns its exit status, or -1 and the signal that killed it.
func (p *Process) Exit() (int, syscall.Signal) {
	p.t.Helper()
	select {
	case <-p.ended:
	case <-time.After(Patience):
		p.t.Fatalf("the process has not exited after %v", Patience)
	}
	return p.cmd.ProcessState.ExitCode(), p.cmd.ProcessState.Sys().(syscall.WaitStatus).Signal()
}

// Stop sends SIGTERM and expects exit status 0.
func (p *Process) Stop() {
	p.t.Helper()
	p.Signal(syscall.SIGTERM)
	if code, _ := p.Exit(); code != 0 {
		p.t.Fatalf("after SIGTERM, the process exited with status %d, want 0", code)
	}
}

// Eventually waits until f returns true.
func Eventually(t *testing.T, what string, f func() bool) {
	t.Helper()
	testutil.Poller{Timeout: Patience, Interval: 5 * time.Millisecond}.Require(t, what, f)
}
