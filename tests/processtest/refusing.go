package processtest

import (
	"net"
	"testing"
)

// RefusingAddr returns a loopback address that refuses connections until the test ends. It is the local end of an open
// connection, because a port that merely seems free could be taken by another process, and macOS does not respond at
// all on a port that is only bound.
func RefusingAddr(t *testing.T) string {
	t.Helper()
	loopback := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
	listener, err := net.ListenTCP("tcp", loopback)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	conn, err := net.DialTCP("tcp", loopback, listener.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn.LocalAddr().String()
}
