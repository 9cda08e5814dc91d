//go:build !linux || race

package socket

import "net"

// Wrap returns c. Direct system calls are used only on Linux, and not with the race detector, which relies on package
// syscall to learn that a write to a socket happens before the corresponding read.
func Wrap(c net.Conn) net.Conn { return c }

// WrapUrgent returns c, like Wrap.
func WrapUrgent(c net.Conn) net.Conn { return c }
