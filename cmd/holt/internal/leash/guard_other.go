//go:build !linux && !windows

package leash

import (
	"os"
	"strconv"
	"syscall"
	"time"
)

// tracksDescendants reports whether the guardian can find descendants outside the command's process group.
const tracksDescendants = false

func becomeGuardian() (stopRequests <-chan os.Signal, adoptionErr error) { return nil, nil }

func commandAttributes(bool) *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func (g *guardian) hasProcesses() bool { return syscall.Kill(-g.group, 0) == nil }

func (g *guardian) signalGroup(sig syscall.Signal) { _ = syscall.Kill(-g.group, sig) }

// receipts holds a single receipt, because every signal goes to the command's whole process group.
type receipts struct{ group receipt }

func (g *guardian) forwardToGroup(sig syscall.Signal) {
	g.received.group = g.received.group.with(sig)
	g.signalGroup(sig)
}

func (g *guardian) forwardToCommand(sig syscall.Signal) { g.forwardToGroup(sig) }

// The command never shares the holder's process group, so a signal for that group needs no special treatment.
func (*guardian) recordGroupSignal(syscall.Signal)   {}
func (*guardian) completeGroupSignal(syscall.Signal) {}

// sendTerm sends SIGTERM to the command's process group unless it has received it. Only the system knows which members
// ignore another signal, so it spares none.
func (g *guardian) sendTerm(bool) (spared bool) {
	if g.received.group.signal != syscall.SIGTERM {
		g.termSwept = true
		g.forwardToGroup(syscall.SIGTERM)
	}
	g.signalGroup(syscall.SIGCONT)
	return false
}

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

// killSurvivors kills the command's process group after the guardian has been killed. The guardian exits as soon as that
// group is empty, so its ID was still in use a moment ago.
func killSurvivors(_ string, group int, _ time.Time) {
	if group > 0 {
		_ = syscall.Kill(-group, syscall.SIGKILL)
	}
}
