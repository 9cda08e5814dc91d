//go:build !windows

package leash

import (
	"syscall"
	"time"
)

// reactionTime is how long after a request to stop the exit of a job is attributed to that request.
const reactionTime = 5 * time.Second

// A receipt records the request to stop that a process has received. The zero value means that there was none.
type receipt struct {
	signal syscall.Signal
	at     time.Time
}

// with returns the receipt after another signal. Only another SIGTERM replaces a SIGTERM.
func (r receipt) with(sig syscall.Signal) receipt {
	if r.signal == syscall.SIGTERM && sig != syscall.SIGTERM {
		return r
	}
	return receipt{sig, time.Now()}
}

// isStopping reports whether a process is acting on its receipt. A signal other than SIGTERM may have another meaning.
func (r receipt) isStopping() bool {
	return r.signal == syscall.SIGTERM || time.Since(r.at) < reactionTime
}

// noteSignal records that the holder has received a signal for the command. It ends the wait for background work.
func (g *guardian) noteSignal(sig syscall.Signal) {
	g.backgroundEnd = time.Time{}
	if sig != syscall.SIGHUP { // SIGHUP may be a request to reload.
		g.interruptedAt = time.Now()
	}
}

// endedBySignal reports whether the command has died from a signal, or has been asked to stop by one. A job may carry on
// after such a request, so only a recent one counts. A service may take any time to drain its connections.
func (g *guardian) endedBySignal() bool {
	if g.service && !g.interruptedAt.IsZero() {
		return true
	}
	return g.result.Signal != 0 || time.Since(g.interruptedAt) < reactionTime
}

// acceptSignal records a signal that the holder passes on, and reports whether it must be delivered.
func (g *guardian) acceptSignal(sig syscall.Signal) bool {
	g.noteSignal(sig)
	if sig == syscall.SIGTERM && !g.termAsked {
		g.termAsked = true
		// An enclosing guardian signals both the holder and this guardian, which has then already sent this SIGTERM.
		if g.termSwept {
			return false
		}
	}
	// Once the command has exited, its remaining processes are either kept, or named and stopped by stopIfDue.
	return !g.exited || !g.awaitBackground || !g.terminatedAt.IsZero()
}

// handleGroupSignal responds to a signal that the holder's process group has received, such as Ctrl-C.
func (g *guardian) handleGroupSignal(sig syscall.Signal) {
	g.witnessedAt = time.Now()
	g.recordGroupSignal(sig)
	if kept := g.exited && g.keepOrphans; sig != syscall.SIGTERM && !kept {
		g.completeGroupSignal(sig)
	}
}

// forward passes a signal on to the command.
func (g *guardian) forward(sig syscall.Signal) {
	if !g.exited && isForbidden(g.pid) {
		g.warnOfForbidden()
	}
	// A server tells its own workers about SIGTERM and SIGHUP, but a shell does not. Parents such as make and npm expect
	// the keyboard's signals to reach the whole group.
	if (sig == syscall.SIGTERM || sig == syscall.SIGHUP) && !g.exited && !mayBeShell(g.pid) {
		g.forwardToCommand(sig)
	} else {
		g.forwardToGroup(sig)
	}
	if g.jobControl {
		g.signalGroup(syscall.SIGCONT) // A process that waits for the terminal cannot act on the signal.
	}
}
