//go:build race

package socket

import (
	"errors"
	"syscall"
)

// readOrWrite makes the system call SYS_READ or SYS_WRITE through package syscall. That tells the race detector which memory
// the kernel uses, and that a write to a socket happens before the corresponding read.
func readOrWrite(number, fd uintptr, b []byte) (int, syscall.Errno) {
	call := syscall.Read
	if number == syscall.SYS_WRITE {
		call = syscall.Write
	}
	n, err := call(int(fd), b)
	errno, _ := errors.AsType[syscall.Errno](err)
	return n, errno
}
