//go:build !linux && !windows

package leash

import (
	"strconv"
	"syscall"
)

// tracksDescendants reports whether the guardian can find descendants outside the command's process group.
const tracksDescendants = false

func becomeGuardian() {}

func commandAttributes(bool) *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func (g *guardian) hasProcesses() bool { return syscall.Kill(-g.group, 0) == nil }

func (g *guardian) signalGroup(sig syscall.Signal) { _ = syscall.Kill(-g.group, sig) }

// signalAll sends each signal to the command's process group. It describes the processes that it may signal and those
// that it may not, as far as that is possible without a list of the group's members.
func (g *guardian) signalAll(signals ...syscall.Signal) (reached, forbidden string) {
	if g.hasProcesses() && !g.endedBySignal() { // After a signal, the members may be exiting already.
		reached = "process group " + strconv.Itoa(g.group)
	}
	if !g.exited && isForbidden(g.pid) {
		forbidden = "process " + strconv.Itoa(g.pid)
	}
	for _, sig := range signals {
		g.signalGroup(sig)
	}
	return reached, forbidden
}

// mayBeShell reports true, because the program that a process runs is unknown.
func mayBeShell(int) bool { return true }

// backgroundWork has no state, because a daemon leaves the process group and is then no longer supervised.
type backgroundWork struct{}

func newBackgroundWork() backgroundWork { return backgroundWork{} }

func (*backgroundWork) onlyDaemonsRemain() bool { return false }

func (g *guardian) notify(sig syscall.Signal, _ bool) bool {
	g.signalGroup(sig)
	return true
}

func killByEnvironment(string) {}
