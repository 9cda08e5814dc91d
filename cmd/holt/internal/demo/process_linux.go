package demo

import "syscall"

// childAttrs puts a child in its own process group, so that Ctrl-C does not reach it, and kills it when this process
// dies.
func childAttrs() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
