package socket

import "syscall"

// writeOnce makes one attempt to write b to a non-blocking socket. It returns 0 if the attempt fails.
func writeOnce(fd uintptr, b []byte) int {
	n, errno := readOrWrite(syscall.SYS_WRITE, fd, b[:min(len(b), maxCallBytes)])
	if errno != 0 {
		return 0
	}
	return n
}
