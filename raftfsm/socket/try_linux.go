//go:build !race

package socket

import (
	"syscall"
	"unsafe"
)

// writeOnce makes one attempt to write b to a non-blocking socket. It returns 0 if the attempt fails.
func writeOnce(fd uintptr, b []byte) int {
	n, _, errno := syscall.RawSyscall(syscall.SYS_WRITE, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(min(len(b), maxCallBytes)))
	if errno != 0 {
		return 0
	}
	return int(n)
}
