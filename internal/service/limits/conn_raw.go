package limits

import (
	"errors"
	"syscall"

	"holt/internal/base/socket"
)

// SyscallConn implements syscall.Conn. It returns errors.ErrUnsupported if the accepted connection is not a socket.
func (c *Conn) SyscallConn() (syscall.RawConn, error) {
	if socket, ok := c.raw.(syscall.Conn); ok {
		return socket.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

// Control returns the kernel's side of the connection, which must not be nil.
func (c *Conn) Control() socket.Control { return socket.ControlOf(c.raw) }
