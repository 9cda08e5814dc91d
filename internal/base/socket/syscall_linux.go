//go:build !race

package socket

import (
	"syscall"
	"unsafe"
)

// readOrWrite makes the system call SYS_READ or SYS_WRITE on a non-blocking socket, without telling the scheduler.
func readOrWrite(number, fd uintptr, b []byte) (int, syscall.Errno) {
	n, _, errno := syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
	return int(n), errno
}
