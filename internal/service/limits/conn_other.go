//go:build !linux

package limits

import "net"

// limitUnsent does nothing on this platform.
func limitUnsent(net.Conn, int) {}
