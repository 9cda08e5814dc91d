package processtest

import (
	"strconv"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// KillWithParent makes the kernel kill a process when the thread that started it exits.
func KillWithParent(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }

// unlockTerminal unlocks the other end of a new pseudo-terminal and returns its path.
func unlockTerminal(t *testing.T, fd int) string {
	t.Helper()
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return "/dev/pts/" + strconv.Itoa(number)
}
