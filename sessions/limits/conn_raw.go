package limits

import (
	"errors"
	"syscall"
)

// SyscallConn implements syscall.Conn. It returns errors.ErrUnsupported if the accepted connection is not a socket.
func (c *Conn) SyscallConn() (syscall.RawConn, error) {
	if socket, ok := c.raw.(syscall.Conn); ok {
		return socket.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
