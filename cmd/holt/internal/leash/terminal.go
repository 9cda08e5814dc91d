//go:build !windows

package leash

import (
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

func openTerminal() (fd int, err error) {
	return unix.Open("/dev/tty", unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
}

// foregroundGroup returns the foreground process group of the controlling terminal, if there is one.
func foregroundGroup() (group int, ok bool) {
	fd, err := openTerminal()
	if err != nil {
		return 0, false
	}
	defer unix.Close(fd)
	group, err = unix.IoctlGetInt(fd, unix.TIOCGPGRP)
	return group, err == nil
}

// HasTerminal reports whether this process has a controlling terminal.
func HasTerminal() bool {
	_, ok := foregroundGroup()
	return ok
}

// InForeground reports whether this process belongs to the foreground job of a terminal, which is the job that
// receives Ctrl-C.
func InForeground() bool {
	group, ok := foregroundGroup()
	return ok && group == syscall.Getpgrp()
}

// setForegroundGroup gives the controlling terminal to a process group.
func setForegroundGroup(group int) {
	if fd, err := openTerminal(); err == nil {
		defer unix.Close(fd)
		signal.Ignore(syscall.SIGTTOU) // otherwise taking the terminal back would stop this process
		_ = unix.IoctlSetPointerInt(fd, unix.TIOCSPGRP, group)
	}
}

// isTerminal reports whether a file descriptor refers to a terminal.
func isTerminal(fd int) bool {
	_, err := unix.IoctlGetWinsize(fd, unix.TIOCGWINSZ)
	return err == nil
}
