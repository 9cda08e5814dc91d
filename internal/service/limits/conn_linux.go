package limits

import (
	"net"
	"syscall"
)

// tcpNotSentLowat is TCP_NOTSENT_LOWAT, which package syscall lacks on most architectures.
const tcpNotSentLowat = 25

// limitUnsent bounds the bytes that the kernel accepts for a connection but cannot send yet. 0 selects the system's
// default. A failure only loses the bound, so it is ignored.
func limitUnsent(c net.Conn, bytes int) {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpNotSentLowat, bytes) })
	}
}
