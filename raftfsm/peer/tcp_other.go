//go:build !linux

package peer

import "net"

// setUserTimeout does nothing on this platform, where only keepalive probes detect a dead peer.
func setUserTimeout(*net.TCPConn) error { return nil }
