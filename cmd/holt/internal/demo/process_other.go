//go:build !linux && !windows

package demo

import "syscall"

// childAttrs puts a child in its own process group, so that Ctrl-C does not reach it.
func childAttrs() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
