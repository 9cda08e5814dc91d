//go:build !windows

package leash

import (
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// witnessTimeout bounds the wait for a witness, which does not reply while it is stopped.
const witnessTimeout = time.Second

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

func hasTerminal() bool {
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

// A witness finds out whether a signal was sent to the holder alone or to its whole process group, as Ctrl-C is. A
// command in the same group has then received it already, and many programs treat a second signal as an order to quit
// without cleaning up.
//
// Go does not reveal the sender of a signal. The witness is therefore a small process in the group that echoes lines
// and exits on any forwarded signal. A pending signal is handled before the next line, so a reply proves that the
// witness was not signalled. If no witness is running, every signal is forwarded.
type witness struct {
	cmd     *exec.Cmd
	request io.WriteCloser
	reply   io.ReadCloser
}

func (w *witness) start() {
	cmd := exec.Command("/bin/sh", "-c", "trap exit HUP INT QUIT TERM; while read -r line; do echo; done")
	cmd.Env = []string{}
	var err error
	if w.request, err = cmd.StdinPipe(); err != nil {
		return
	}
	if w.reply, err = cmd.StdoutPipe(); err == nil && cmd.Start() == nil {
		w.cmd = cmd
	}
}

func (w *witness) stop() {
	if w.cmd != nil {
		_ = w.cmd.Process.Kill()
		_ = w.cmd.Wait()
		w.cmd = nil
	}
}

// groupWasSignalled reports whether the process group has received a signal since the previous call.
func (w *witness) groupWasSignalled() bool {
	if w.cmd == nil {
		return false
	}
	if f, ok := w.reply.(*os.File); ok {
		_ = f.SetReadDeadline(time.Now().Add(witnessTimeout))
	}
	_, _ = io.WriteString(w.request, "\n") // if the witness has exited, the read reports it
	_, err := w.reply.Read(make([]byte, 1))
	if err != nil {
		w.stop()
		w.start()
	}
	return err == io.EOF
}
