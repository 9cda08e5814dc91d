package bench

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"
)

const (
	dialTimeout  = 2 * time.Second
	readBuffer   = 8 << 10
	maxErrorBody = 200 // bytes of an error response that are retained
)

// conn is one client's HTTP/1.1 connection. To keep the load generator cheap, requests are raw bytes, and only the
// status and length of a response are parsed. It is not safe for concurrent use.
type conn struct {
	host host
	c    net.Conn
	r    *bufio.Reader
	out  []byte // the request being sent
}

// statusError is a response with a status other than 2xx.
type statusError struct {
	status int
	body   string
}

func (e *statusError) Error() string { return fmt.Sprintf("status %d: %s", e.status, e.body) }

// roundTrip sends c.out and reads the response. Any error other than a statusError closes the connection, and the next
// call reconnects.
func (c *conn) roundTrip(deadline time.Time) error {
	if c.c == nil {
		nc, err := c.host.dial(context.Background(), deadline)
		if err != nil {
			return err
		}
		c.c, c.r = nc, bufio.NewReaderSize(nc, readBuffer)
		nc.SetDeadline(deadline)
	}
	_, err := c.c.Write(c.out)
	if err == nil {
		err = c.readResponse()
	}
	var refused *statusError
	if err != nil && !errors.As(err, &refused) {
		c.close()
	}
	return err
}

// setDeadline sets the deadline of the open connection, if there is one.
func (c *conn) setDeadline(deadline time.Time) {
	if c.c != nil {
		c.c.SetDeadline(deadline)
	}
}

func (c *conn) close() {
	if c.c != nil {
		c.c.Close()
		c.c = nil
	}
}

func (c *conn) readResponse() error {
	line, err := c.r.ReadSlice('\n')
	if err != nil {
		return err
	}
	if len(line) < len("HTTP/1.1 200") || !bytes.HasPrefix(line, []byte("HTTP/1.1 ")) {
		return fmt.Errorf("not an HTTP/1.1 response: %.40q", line)
	}
	status, err := strconv.Atoi(string(line[9:12]))
	if err != nil {
		return fmt.Errorf("invalid status line: %.40q", line)
	}
	length, last, err := c.readHeader()
	if err != nil {
		return err
	}
	body := ""
	if status/100 != 2 {
		b, err := c.r.Peek(min(length, maxErrorBody))
		if err != nil {
			return err
		}
		body = string(b)
	}
	if _, err := c.r.Discard(length); err != nil {
		return err
	}
	if last {
		c.close()
	}
	if status/100 != 2 {
		return &statusError{status, body}
	}
	return nil
}

// readHeader reads the response header. It returns the length of the body and whether the server will close the
// connection.
func (c *conn) readHeader() (length int, last bool, err error) {
	length = -1
	for {
		line, err := c.r.ReadSlice('\n')
		if err != nil {
			return 0, false, err
		}
		if len(line) <= len("\r\n") {
			break
		}
		if first := line[0] | 0x20; first != 'c' {
			continue // neither Content-Length nor Connection
		}
		name, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimSpace(value)
		switch {
		case bytes.EqualFold(name, []byte("Content-Length")):
			if length, err = strconv.Atoi(string(value)); err != nil || length < 0 {
				return 0, false, fmt.Errorf("invalid Content-Length: %.40q", value)
			}
		case bytes.EqualFold(name, []byte("Connection")):
			last = bytes.EqualFold(value, []byte("close"))
		}
	}
	if length < 0 {
		return 0, false, errors.New("the response has no Content-Length")
	}
	return length, last, nil
}
