package httpapi

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"
	"time"
)

// A deferringConn buffers writes that would block, fails with errTooMuchDeferred at its limit, and later delivers the
// accepted bytes in order. The client reads nothing at first, so a write that could block would never return. The
// writes beyond the first deferred one stand for the replies that TLS sends by itself.
func TestDeferredOutputIsBoundedAndKeepsItsOrder(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	c := &deferringConn{Conn: &peekedConn{Conn: accepted}}
	defer c.Close()
	if !c.canDefer() {
		t.Fatal("canDefer() = false for a socket below TLS, want true")
	}
	c.beginDeferring()
	var sent []byte
	for i := uint32(0); err == nil && i < 1<<17; i++ {
		block := bytes.Repeat(binary.BigEndian.AppendUint32(nil, i), 250)
		if _, err = c.Write(block); err == nil {
			sent = append(sent, block...)
		}
	}
	if !errors.Is(err, errTooMuchDeferred) || !c.hasDeferred() {
		t.Fatalf("the writes ended with %v and hasDeferred() = %t, want %v and true", err, c.hasDeferred(), errTooMuchDeferred)
	}
	received := make(chan []byte)
	go func() {
		all, _ := io.ReadAll(client)
		received <- all
	}()
	_ = c.SetWriteDeadline(longAgo) // The deadline of an earlier write has passed while the stream was idle.
	err = c.endDeferring(time.Minute)
	c.Close()
	if got := <-received; err != nil || !bytes.Equal(got, sent) {
		t.Errorf("endDeferring() = %v, and the client received %d bytes; want nil and the %d written bytes in the same order", err, len(got), len(sent))
	}
}
