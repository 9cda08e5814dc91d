package process

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"

	"holt/tests/harness"
)

// rawStream reads an event stream as raw bytes, including the HTTP header and chunk framing.
type rawStream struct {
	conn *net.TCPConn
	got  bytes.Buffer
}

// dialStream requests a stream from a member. The connection is closed when the test ends.
func dialStream(t *testing.T, m *harness.Member, target string) *rawStream {
	t.Helper()
	c, err := net.DialTimeout("tcp", m.HTTPAddr, endTime)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if _, err := fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", target); err != nil {
		t.Fatal(err)
	}
	return &rawStream{conn: c.(*net.TCPConn)}
}

// received returns all bytes that have arrived so far, without blocking.
func (s *rawStream) received(t *testing.T) string {
	t.Helper()
	raw, err := s.conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	buf := make([]byte, 64<<10)
	for {
		var n int
		var readErr error
		if err := raw.Read(func(fd uintptr) bool {
			n, readErr = syscall.Read(int(fd), buf) // the descriptor never blocks
			return true
		}); err != nil {
			t.Fatal(err)
		}
		switch {
		case errors.Is(readErr, syscall.EAGAIN):
			return s.got.String()
		case errors.Is(readErr, syscall.EINTR):
		case readErr != nil || n == 0:
			t.Fatalf("the stream ended (read error: %v) after %q, want it to stay open", readErr, s.got.String())
		default:
			s.got.Write(buf[:n])
		}
	}
}

// await waits until the stream contains text.
func (s *rawStream) await(t *testing.T, text string) {
	t.Helper()
	harness.EventuallyObserved(t, endTime, fmt.Sprintf("the stream contains %q", text), func() (any, bool) {
		got := s.received(t)
		return got, strings.Contains(got, text)
	})
}
