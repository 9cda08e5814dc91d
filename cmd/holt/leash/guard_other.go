//go:build !linux && !windows

package leash

import "syscall"

// tracksDescendants reports whether the guardian can find descendants outside the command's process group.
const tracksDescendants = false

func becomeGuardian() {}

func commandAttributes(bool) *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func (g *guardian) hasProcesses() bool { return syscall.Kill(-g.group, 0) == nil }

func (g *guardian) signalGroup(sig syscall.Signal) { _ = syscall.Kill(-g.group, sig) }

func (g *guardian) signalAll(signals ...syscall.Signal) {
	for _, sig := range signals {
		g.signalGroup(sig)
	}
}

func (g *guardian) notify(sig syscall.Signal, _ bool) bool {
	g.signalGroup(sig)
	return true
}

func killByEnvironment(string) {}
