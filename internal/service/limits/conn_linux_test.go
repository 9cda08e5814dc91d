package limits

import (
	"net"
	"testing"
	"time"
)

// On a connection from Table.Listen whose client reads nothing, the kernel buffers at most 1 MiB of a 16 MiB write.
func TestTheKernelAcceptsLittleOfAnUnreadResponse(t *testing.T) {
	raw, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := newTable(t, Config{}).Listen(raw)
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(200 * time.Millisecond))
	if n, _ := c.Write(make([]byte, 16<<20)); n > 1<<20 {
		t.Errorf("the kernel accepted %d bytes, want at most 1 MiB", n)
	}
}
