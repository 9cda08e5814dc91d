package processtest

import (
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"holt/tests/testutil"
)

// Terminal is a process that leads a session on its own pseudo-terminal. Its output includes the echo of typed text.
type Terminal struct {
	*Process
	master *os.File
}

// StartOnTerminal is like Start, but connects the standard streams to a new controlling terminal.
func StartOnTerminal(t *testing.T, cmd *exec.Cmd) *Terminal {
	t.Helper()
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	master := os.NewFile(uintptr(fd), "/dev/ptmx")
	t.Cleanup(func() { master.Close() })
	slave, err := os.OpenFile(unlockTerminal(t, fd), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { slave.Close() })
	cmd.Stdin, cmd.Stdout, cmd.Stderr = slave, slave, slave
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	out := &testutil.Buffer{}
	go func() { _, _ = io.Copy(out, master) }() // ends when the terminal is closed
	return &Terminal{Process: start(t, cmd, out), master: master}
}

// Type sends text as if it were typed, including control characters such as "\x03" for Ctrl-C.
func (t *Terminal) Type(text string) {
	t.t.Helper()
	if _, err := t.master.WriteString(text); err != nil {
		t.t.Fatal(err)
	}
}

// HangUp closes the terminal, as closing its window does.
func (t *Terminal) HangUp() { _ = t.master.Close() }
