//go:build !windows

package leash

import (
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// The guardian of every release expects its pipes as these descriptors. All other descriptors pass through the guardian
// to the command unchanged.
const (
	controlFD = 3
	statusFD  = 4
)

// displaced holds copies of the holder's inherited descriptors whose numbers the guardian's pipes take. A field is 0 if
// the holder did not inherit that descriptor.
type displaced struct{ byControl, byStatus int }

// displacedDescriptors returns the copies, which stay open for all guardians of this process.
var displacedDescriptors = sync.OnceValue(func() displaced {
	return displaced{byControl: copyIfInherited(controlFD), byStatus: copyIfInherited(statusFD)}
})

// copyIfInherited returns an inheritable copy of fd, or 0 if this process did not inherit fd. The descriptors that Go
// opens itself are recognized by their close-on-exec flag.
func copyIfInherited(fd uintptr) int {
	if flags, err := unix.FcntlInt(fd, unix.F_GETFD, 0); err != nil || flags&unix.FD_CLOEXEC != 0 {
		return 0
	}
	copied, err := unix.FcntlInt(fd, unix.F_DUPFD, statusFD+1)
	if err != nil {
		return 0 // No descriptor is free, so creating the guardian's pipes fails too.
	}
	return copied
}

// takePipe returns the guardian's pipe at fd and hides it from the command. Unless copied is 0, it moves that descriptor
// back to fd. The pipe is usable even after an error.
func takePipe(fd, copied int) (*os.File, error) {
	const name = "holder"
	if copied == 0 {
		unix.CloseOnExec(fd)
		return os.NewFile(uintptr(fd), name), nil
	}
	defer unix.Close(copied)
	moved, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, statusFD+1)
	if err != nil {
		return os.NewFile(uintptr(fd), name), err
	}
	return os.NewFile(uintptr(moved), name), unix.Dup2(copied, fd)
}
