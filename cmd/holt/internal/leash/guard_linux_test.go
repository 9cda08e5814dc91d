package leash

import (
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"holt/tests/needs"
)

// onlyDaemonsRemain is false while a child process runs in this process's Unix session. It is true once the only child
// left leads its own session, which makes it a daemon.
func TestOnlyDaemonsRemainOnceTheChildrenInThisSessionHaveExited(t *testing.T) {
	start := func(daemon bool) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), "sleep", "300")
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: daemon}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() })
		return cmd
	}
	background := newBackgroundWork()
	start(true)
	work := start(false)
	if background.onlyDaemonsRemain() {
		t.Error("onlyDaemonsRemain() = true while a process runs in this session")
	}
	_ = work.Process.Kill()
	_ = work.Wait()
	if !background.onlyDaemonsRemain() {
		t.Error("onlyDaemonsRemain() = false after that process has exited")
	}
}

// An orphaned process in another Unix session counts as a daemon only if it has given up the inherited standard input
// and output. This matters because "su -c" runs a script, and the processes that it leaves behind, in a new session.
func TestBackgroundWorkInAnotherSessionIsDistinguishedFromADaemon(t *testing.T) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0) })
	for _, test := range []struct {
		name   string
		script string
		daemon bool
	}{
		{"work with output", "sleep 300 &", false},
		{"work with input", "exec 3<&0 >/dev/null; { exec <&3; kill $$; exec sleep 300; } & wait", false},
		{"a daemon that discards its streams", "exec </dev/null >/dev/null; sleep 300 &", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "sh", "-c", test.script)
			cmd.Stdin, cmd.Stdout = newPipe(t)
			cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
				_, _ = syscall.Wait4(-cmd.Process.Pid, nil, 0, nil)
			})
			_ = cmd.Wait() // The child may kill the shell to show that it is ready.
			background := newBackgroundWork()
			if got := background.onlyDaemonsRemain(); got != test.daemon {
				t.Errorf("onlyDaemonsRemain() = %t, want %t", got, test.daemon)
			}
		})
	}
}

// A seccomp filter makes PR_SET_CHILD_SUBREAPER fail, as it does in some emulators. The command still runs.
func TestAGuardianThatCannotAdoptOrphansWarns(t *testing.T) {
	const numberOffset, firstArgumentOffset = 0, 16 // in struct seccomp_data
	const load, skipUnlessEqual = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: load, K: numberOffset},
		{Code: skipUnlessEqual, K: unix.SYS_PRCTL, Jf: 3},
		{Code: load, K: firstArgumentOffset},
		{Code: skipUnlessEqual, K: unix.PR_SET_CHILD_SUBREAPER, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EINVAL)},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	runtime.LockOSThread() // The filter applies to this thread and its children. The thread ends with the test.
	_ = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); errno != 0 {
		needs.Missing(t, "seccomp filters ("+errno.Error()+")")
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	messages, stderr := newPipe(t)
	r, err := Run(&Command{
		Args:     []string{"true"},
		Env:      os.Environ(),
		Guardian: []string{self, Subcommand},
		Stderr:   stderr,
		Left:     func() time.Duration { return time.Hour },
		Length:   time.Hour,
	})
	stderr.Close()
	if text, _ := io.ReadAll(messages); r.Status != 0 || err != nil || !strings.Contains(string(text), "may outlive its lease") {
		t.Errorf("Run() = %+v, %v with the messages %q, want status 0 and a warning", r, err, text)
	}
}
