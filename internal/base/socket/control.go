package socket

import (
	"net"
	"syscall"
)

// Control gives access to the kernel's side of a TCP connection. Its methods never block and are safe for concurrent
// use. They return zero values once the connection is closed, and on systems that do not provide the information.
type Control interface {
	// Unacknowledged returns the number of written bytes that the peer has not acknowledged. The kernel may still send
	// any of them.
	Unacknowledged() int
	// PeerClosed reports whether the peer has closed or reset the connection, even if earlier input is still unread.
	PeerClosed() bool
	// ResetOnClose selects whether closing the connection resets it and discards the unacknowledged bytes. This also
	// applies if the process dies.
	ResetOnClose(reset bool)
}

// ControlOf returns the Control of a connection. A simulated connection may implement Control itself. For any other
// connection that is not a socket, the result does nothing.
func ControlOf(c net.Conn) Control {
	switch c := c.(type) {
	case Control:
		return c
	case *net.TCPConn:
		raw, err := c.SyscallConn()
		if err == nil {
			return &tcpControl{conn: c, raw: raw}
		}
	}
	return noControl{}
}

// HasInput reports whether the kernel holds unread input of the connection that c controls. It returns false if that is
// unknown. A simulated connection may provide a method HasInput.
func HasInput(c Control) bool {
	input, ok := c.(interface{ HasInput() bool })
	return ok && input.HasInput()
}

// Unread returns the number of bytes of input that the kernel holds for the connection that c controls, or 0 if that is
// unknown. A simulated connection may provide a method Unread.
func Unread(c Control) int {
	if input, ok := c.(interface{ Unread() int }); ok {
		return input.Unread()
	}
	return 0
}

type tcpControl struct {
	conn *net.TCPConn
	raw  syscall.RawConn
}

// The calls below fail only if the connection is closed.

func (c *tcpControl) Unacknowledged() (n int) {
	_ = c.raw.Control(func(fd uintptr) { n = unacknowledged(int(fd)) })
	return n
}

func (c *tcpControl) HasInput() bool { return c.Unread() > 0 }

func (c *tcpControl) Unread() (n int) {
	_ = c.raw.Control(func(fd uintptr) { n = unread(int(fd)) })
	return n
}

func (c *tcpControl) PeerClosed() (closed bool) {
	_ = c.raw.Control(func(fd uintptr) { closed = peerClosed(int(fd)) })
	return closed
}

func (c *tcpControl) ResetOnClose(reset bool) {
	linger := -1
	if reset {
		linger = 0
	}
	_ = c.conn.SetLinger(linger)
}

type noControl struct{}

func (noControl) Unacknowledged() int { return 0 }
func (noControl) PeerClosed() bool    { return false }
func (noControl) ResetOnClose(bool)   {}
