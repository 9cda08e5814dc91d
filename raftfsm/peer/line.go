package peer

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"time"
)

// Line is a connection for calls that has no goroutines of its own. The caller writes each request and reads its
// response, which saves two hand-offs per call. A Line therefore carries one call at a time, does not support pushes,
// and notices that the other member has gone only when it is used. After any error except a *RemoteError, it must be
// closed.
type Line struct {
	nc      net.Conn
	timeout time.Duration
	in      *bufio.Reader

	writing chan struct{} // held while a frame is written; guards out
	out     *bufio.Writer
}

const (
	// lineCallID is the ID of every call on a Line.
	lineCallID = 1
	// lineReadBuffer is the size in bytes of a Line's read buffer. Larger responses bypass it.
	lineReadBuffer = 512
	// lineWriteBuffer is the size in bytes up to which a frame takes one write.
	lineWriteBuffer = 64 << 10
	// lineWriteStep is the number of bytes that must be written within a Line's timeout.
	lineWriteStep = 1 << 20
)

// DialLine connects to a member like Dial. The timeout limits the wait for each response, and the time to write
// each MiB of a frame.
func (m *Mux) DialLine(ctx context.Context, t Target, timeout time.Duration) (*Line, error) {
	nc, _, err := m.connect(ctx, t, KindCalls)
	if err != nil {
		return nil, err
	}
	return newLine(nc, timeout), nil
}

func newLine(nc net.Conn, timeout time.Duration) *Line {
	return &Line{
		nc: nc, timeout: timeout, writing: make(chan struct{}, 1),
		in: bufio.NewReaderSize(nc, lineReadBuffer), out: bufio.NewWriterSize(stepWriter{nc, timeout}, lineWriteBuffer),
	}
}

// stepWriter renews the write deadline after every lineWriteStep. An append cannot be smaller than one entry, so with a single
// deadline, a slow link would fail to carry a large entry at every attempt, and the follower would never catch up.
type stepWriter struct {
	nc      net.Conn
	timeout time.Duration
}

func (w stepWriter) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		_ = w.nc.SetWriteDeadline(time.Now().Add(w.timeout))
		var n int
		n, err = w.nc.Write(b[written:min(len(b), written+lineWriteStep)])
		written += n
	}
	return written, err
}

// Request writes a call whose payload is the concatenation of parts. The caller must read its Response before the next
// Request.
func (l *Line) Request(kind byte, parts ...[]byte) error { return l.write(lineCallID, kind, parts...) }

// Send writes a one-way message. It may be called concurrently with the other methods, including while a call is
// waiting for its response.
func (l *Line) Send(kind byte, payload []byte) error { return l.write(0, kind, payload) }

func (l *Line) write(id uint64, kind byte, parts ...[]byte) error {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	if size > MaxPayload {
		return ErrTooLarge
	}
	l.writing <- struct{}{}
	defer func() { <-l.writing }()
	// The writer keeps its first error. It passes most of a large part to the connection without copying it.
	_, _ = l.out.Write(appendFrameHead(l.out.AvailableBuffer(), id, kind, size))
	for _, part := range parts {
		_, _ = l.out.Write(part)
	}
	err := l.out.Flush()
	if err != nil {
		l.nc.Close() // Another frame must not follow a partial one.
	}
	return err
}

// Response waits for the response to the last Request. An error from the handler is returned as a *RemoteError.
func (l *Line) Response() ([]byte, error) {
	_ = l.nc.SetReadDeadline(time.Now().Add(l.timeout))
	id, kind, payload, err := readFrame(l.in)
	if err != nil {
		return nil, err
	}
	if id != lineCallID {
		return nil, fmt.Errorf("%w: unexpected call ID %d", ErrFrame, id)
	}
	res, err := parseResponse(kind, payload)
	if err != nil {
		return nil, err
	}
	return res.payload, res.err
}

// Close closes the connection and interrupts the methods that are in progress.
func (l *Line) Close() error { return l.nc.Close() }
