package socket

import (
	"net"
	"syscall"
)

// TryWriter writes to a connection without ever waiting for it. It is not safe for concurrent use, and the caller must
// keep other writes to the connection from running at the same time.
type TryWriter struct {
	raw     syscall.RawConn
	attempt func(fd uintptr) // bound once, so that a write allocates nothing
	buffer  []byte
	written int
}

// NewTryWriter returns a TryWriter for c, or nil if c does not implement syscall.Conn, as is the case with TLS.
func NewTryWriter(c net.Conn) *TryWriter {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return nil
	}
	w := &TryWriter{raw: raw}
	w.attempt = func(fd uintptr) { w.written = writeOnce(fd, w.buffer) }
	return w
}

// TryWrite writes as much of b as the kernel accepts now, and returns the number of bytes. It ignores the write
// deadline and reports no errors: an ordinary write of the rest either waits or fails.
func (w *TryWriter) TryWrite(b []byte) int {
	w.buffer, w.written = b, 0
	_ = w.raw.Control(w.attempt) // It fails only if the connection is closed.
	w.buffer = nil
	return w.written
}
