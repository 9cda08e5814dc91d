//go:build !windows

package cli

import (
	"os"
	"os/signal"

	"golang.org/x/sys/unix"
)

const (
	endOfInputKey = "Ctrl-D"
	// inputPollMillis bounds the wait of awaitInput.
	inputPollMillis = 100
)

// awaitInput waits briefly for input, and reports whether a read of f would return at once.
func awaitInput(f *os.File) bool { return poll(f, inputPollMillis) != 0 }

// hasInput reports whether f has unread data.
func hasInput(f *os.File) bool { return poll(f, 0)&unix.POLLIN != 0 }

func poll(f *os.File, millis int) (events int16) {
	fds := []unix.PollFd{{Fd: int32(f.Fd()), Events: unix.POLLIN}}
	_, _ = unix.Poll(fds, millis) // An interrupted call reports no events.
	return fds[0].Revents
}

// FlushSignals waits until the kernel has delivered the pending stop signals. It sends a harmless signal after them,
// which is delivered later because it has a higher number.
func FlushSignals() {
	arrived := make(chan os.Signal, 1)
	signal.Notify(arrived, unix.SIGWINCH)
	defer signal.Stop(arrived)
	if unix.Kill(os.Getpid(), unix.SIGWINCH) == nil {
		<-arrived
	}
}

// writeWithoutSIGPIPE writes to a copy of f, because Go ends the process if descriptor 1 or 2 is a broken pipe. It
// ignores errors.
func writeWithoutSIGPIPE(f *os.File, p []byte) {
	fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, unix.Stderr+1)
	if err != nil {
		_, _ = unix.Write(int(f.Fd()), p) // No descriptor is free. This may write only a part.
		return
	}
	copied := os.NewFile(uintptr(fd), f.Name())
	defer copied.Close()
	_, _ = copied.Write(p)
}
