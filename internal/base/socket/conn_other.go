//go:build !linux

package socket

import "net"

// Wrap returns c. Direct system calls are used only on Linux.
func Wrap(c net.Conn) net.Conn { return c }

// WrapUrgent returns c, like Wrap.
func WrapUrgent(c net.Conn) net.Conn { return c }
