package peer

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"time"
)

// stallReader reads from a connection that may be idle between messages for any time, but must make progress within
// a message. TCP cannot detect a peer that is frozen, because its kernel keeps acknowledging packets.
//
// A stallReader is used by one goroutine at a time, and it owns the read deadline of the connection.
type stallReader struct {
	conn      net.Conn
	limit     time.Duration
	inMessage bool // set by the owner while the rest of a message is outstanding
}

// Read reads from the connection. Within a message, it closes the connection if nothing arrives for the limit, so that
// the rest of the message can never be mistaken for the start of another.
func (r *stallReader) Read(b []byte) (int, error) {
	if !r.inMessage {
		return r.conn.Read(b)
	}
	_ = r.conn.SetReadDeadline(time.Now().Add(r.limit))
	n, err := r.conn.Read(b)
	_ = r.conn.SetReadDeadline(time.Time{})
	if errors.Is(err, os.ErrDeadlineExceeded) {
		r.conn.Close()
		err = fmt.Errorf("peer: %v stopped sending for %v in the middle of a message: %w", r.conn.RemoteAddr(), r.limit, err)
	}
	return n, err
}

// frameReader reads the frames of a connection for calls, and fails if one of them stalls for UserTimeout.
type frameReader struct {
	source stallReader
	buf    *bufio.Reader
}

func newFrameReader(conn net.Conn) *frameReader {
	r := &frameReader{source: stallReader{conn: conn, limit: UserTimeout}}
	r.buf = bufio.NewReaderSize(&r.source, readBuffer)
	return r
}

// next waits for the next frame and returns it as readFrame does.
func (r *frameReader) next() (id uint64, kind byte, payload []byte, err error) {
	r.source.inMessage = false
	if _, err := r.buf.Peek(1); err != nil {
		return 0, 0, nil, err
	}
	r.source.inMessage = true
	return readFrame(r.buf)
}

// acceptedRaftConn is the receiving end of a Raft connection. Requests and responses alternate on it, so a request
// lasts from its first byte until the response is written.
//
// The library sets no deadline on this end, and it reads a snapshot on its main loop. Without a limit, a leader that
// froze during a transfer would keep the receiver from ever voting for a successor.
type acceptedRaftConn struct {
	net.Conn
	request stallReader
}

func newAcceptedRaftConn(conn net.Conn, limit time.Duration) *acceptedRaftConn {
	return &acceptedRaftConn{Conn: conn, request: stallReader{conn: conn, limit: limit}}
}

// Read reads part of a request.
func (c *acceptedRaftConn) Read(b []byte) (int, error) {
	n, err := c.request.Read(b)
	c.request.inMessage = true
	return n, err
}

// Write writes part of a response, which ends the request.
func (c *acceptedRaftConn) Write(b []byte) (int, error) {
	c.request.inMessage = false
	return c.Conn.Write(b)
}
