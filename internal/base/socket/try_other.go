//go:build !windows && !linux

package socket

import "syscall"

// writeOnce makes one attempt to write b to a non-blocking socket. It returns 0 if the attempt fails.
func writeOnce(fd uintptr, b []byte) int {
	n, err := syscall.Write(int(fd), b)
	if err != nil {
		return 0
	}
	return n
}
