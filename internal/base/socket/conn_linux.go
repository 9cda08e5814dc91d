package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// maxCallBytes bounds one system call, because the garbage collector cannot stop the world until the call returns.
const maxCallBytes = 256 << 10

// Wrap returns a connection that behaves like c, which must have no deadline and must not be read or written afterwards.
// Of the additional methods of *net.TCPConn, the result has only CloseWrite; set socket options through c. A connection
// of any other type is returned unchanged.
func Wrap(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	w := &conn{Conn: tcp}
	w.in.op, w.in.poll, w.in.attempt, w.in.deadline.setOnSocket = "read", raw.Read, w.in.read, tcp.SetReadDeadline
	w.out.op, w.out.poll, w.out.attempt, w.out.deadline.setOnSocket = "write", raw.Write, w.out.write, tcp.SetWriteDeadline
	return w
}

type conn struct {
	net.Conn // a *net.TCPConn, whose ReadFrom and WriteTo must stay hidden because they would miss the deadlines
	in, out  direction
	urgent   bool // see WrapUrgent
}

// direction is the reading or the writing half of a connection. Its functions are bound once, so that a transfer
// allocates nothing.
type direction struct {
	op       string
	attempt  func(fd uintptr) (finished bool)
	poll     func(attempt func(fd uintptr) bool) error // repeats attempt whenever the socket is ready, until it has finished
	deadline deadline

	mu     sync.Mutex // held for a whole transfer; guards the fields below
	buffer []byte
	done   int // the number of bytes transferred
	errno  syscall.Errno
}

func (c *conn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	n, err := c.transfer(&c.in, b)
	if !c.urgent {
		urgent.nudgeIfDue()
	}
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

func (c *conn) Write(b []byte) (int, error) { return c.transfer(&c.out, b) }

func (c *conn) Close() error {
	if c.urgent {
		urgent.remove(c)
	}
	return c.Conn.Close()
}

func (c *conn) CloseWrite() error { return c.Conn.(*net.TCPConn).CloseWrite() }

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.deadline.set(t)
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.deadline.set(t)
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	c.in.deadline.set(t)
	c.out.deadline.set(t)
	return nil
}

// transfer reads or writes b. Its errors are the same as those of *net.TCPConn.
func (c *conn) transfer(d *direction, b []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.buffer, d.done, d.errno = b, 0, 0
	err := d.run()
	d.buffer = nil
	if err != nil {
		err = &net.OpError{Op: d.op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
	}
	return d.done, err
}

func (d *direction) run() error {
	for d.deadline.begin() {
		err := errors.Unwrap(d.poll(d.attempt)) // The error is a *net.OpError for another operation.
		timedOut := err == os.ErrDeadlineExceeded
		d.deadline.end(timedOut)
		if d.errno != 0 {
			return os.NewSyscallError(d.op, d.errno)
		}
		if !timedOut {
			return err
		}
	}
	return os.ErrDeadlineExceeded
}

func (d *direction) read(fd uintptr) (finished bool) { return d.call(syscall.SYS_READ, fd) }

func (d *direction) write(fd uintptr) (finished bool) {
	for d.done < len(d.buffer) && d.errno == 0 {
		if !d.call(syscall.SYS_WRITE, fd) {
			return false
		}
	}
	return true
}

// call makes one system call for the rest of the buffer. It returns false if the socket is not ready.
func (d *direction) call(number, fd uintptr) (ready bool) {
	rest := d.buffer[d.done:]
	for {
		n, errno := readOrWrite(number, fd, rest[:min(len(rest), maxCallBytes)])
		switch errno {
		case syscall.EINTR:
			continue
		case syscall.EAGAIN:
			return false
		case 0:
			d.done += n
		}
		d.errno = errno
		return true
	}
}
