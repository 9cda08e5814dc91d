//go:build !windows

package leash

import (
	"errors"
	"strings"
	"syscall"
	"time"
)

const (
	// The command is sent SIGTERM when 1/termDivisor of the lease is left, and SIGKILL when 1/killDivisor is left.
	termDivisor, killDivisor = 3, 10
	// minKillMargin is the least time that is left of the lease when the command is sent SIGKILL.
	minKillMargin = 200 * time.Millisecond
	// relayTime is how long a program such as sudo gets to pass SIGTERM on to a process that the guardian may not signal.
	// It must be less than minKillMargin.
	relayTime = 100 * time.Millisecond
	// sweepInterval is how often the guardian checks whether a process that it has spared is due for SIGTERM.
	sweepInterval = 250 * time.Millisecond
)

// leaseAbove returns the time until only margin is left of the lease. It uses whichever of the monotonic clock and the
// wall clock shows less, because the monotonic clock stands still while the machine is suspended.
func (g *guardian) leaseAbove(margin time.Duration) time.Duration {
	if g.length == 0 {
		return idleInterval
	}
	return min(time.Until(g.leaseEnd), g.leaseEnd.Round(0).Sub(time.Now().Round(0))) - margin
}

// leaseAtRisk reports whether the lease is about to expire, or is no longer renewed because the holder is gone.
func (g *guardian) leaseAtRisk() bool {
	return g.length > 0 && (g.holderGone || g.leaseAbove(g.grace) <= 0)
}

// killMargin returns the time that is left of the lease when SIGKILL is due.
func (g *guardian) killMargin() time.Duration { return max(g.length/killDivisor, minKillMargin) }

// untilNextSignal returns the time until SIGTERM is due or, if that has been sent, until SIGKILL is due.
func (g *guardian) untilNextSignal() time.Duration {
	switch {
	case !g.terminatedAt.IsZero():
		return min(g.grace-time.Since(g.terminatedAt), g.leaseAbove(g.killMargin()))
	case g.holderGone:
		return 0
	case g.exited && !g.keepOrphans:
		return min(time.Until(g.backgroundEnd), g.leaseAbove(g.grace))
	}
	return g.leaseAbove(g.grace)
}

// stopIfDue sends SIGTERM and SIGKILL when they are due. SIGKILL is repeated, which catches processes that were forked
// in the meantime.
func (g *guardian) stopIfDue() {
	if !g.backgroundEnd.IsZero() && g.background.onlyDaemonsRemain() {
		g.backgroundEnd = time.Time{}
	}
	awaitsCheck := time.Now().Before(g.checkEnd) && !g.holderGone && !g.leaseAtRisk()
	if g.terminatedAt.IsZero() && g.untilNextSignal() <= 0 && !awaitsCheck {
		g.terminate()
	}
	if !g.nextSweep.IsZero() && time.Now().After(g.nextSweep) {
		g.sweep(g.isPatient())
	}
	if g.terminatedAt.IsZero() || time.Now().Before(g.relayEnd) {
		return
	}
	if g.untilNextSignal() <= 0 {
		g.kill()
	} else if !g.relayEnd.IsZero() {
		g.warnOfForbidden()
	}
	g.relayEnd = time.Time{}
}

// terminate sends SIGTERM to the supervised processes, which begins the grace period.
func (g *guardian) terminate() {
	g.terminatedAt = time.Now()
	g.backgroundEnd = time.Time{}
	if !g.exited {
		g.reportLost()
	}
	reached, forbidden := g.signalAll()
	// A loss is a new reason to stop, unless the same outage may have made an enclosing guardian send SIGTERM.
	if isNested := strings.Contains(g.id, idSeparator); g.leaseAtRisk() && !isNested {
		g.received = receipts{}
	}
	g.sweep(g.isPatient())
	if forbidden != "" {
		g.relayEnd = g.terminatedAt.Add(relayTime)
	}
	if !g.exited || !g.awaitBackground || reached == "" {
		return
	}
	var explanation string
	switch {
	case g.holderGone || g.leaseAbove(g.grace) <= 0:
		explanation = "; holt was killed, or its lease was lost or about to expire"
	case g.result.Status == 0 && !g.endedBySignal():
		explanation = "; make the command wait for its work, or use --keep-background with lock or once"
	}
	g.warn("stopping what the command left running: %s%s", reached, explanation)
}

// isPatient reports whether a process that has been asked to stop may still be left to stop its descendants.
func (g *guardian) isPatient() bool {
	return !g.leaseAtRisk() && time.Since(g.terminatedAt) < g.grace/2
}

// sweep sends SIGTERM to the supervised processes that have not received it. It spares the cleanup, which consists of
// the descendants that a process has started since its SIGTERM. If it is patient, it also spares the processes that are
// stopping, with all of their descendants. It is repeated for as long as it spares any.
func (g *guardian) sweep(patient bool) {
	g.nextSweep = time.Time{}
	if spared := g.sendTerm(patient); spared {
		g.nextSweep = time.Now().Add(sweepInterval)
	}
}

// kill sends SIGKILL to all supervised processes, and reports those that it may not signal.
func (g *guardian) kill() {
	if _, forbidden := g.signalAll(syscall.SIGKILL); forbidden == "" {
		return
	}
	if !g.unstoppable {
		g.unstoppable = true
		g.send("unstoppable")
		g.warnOfForbidden()
	}
	if g.leaseAbove(g.killMargin()) <= 0 {
		g.reportLost()
	}
}

func (g *guardian) reportLost() {
	if !g.lost {
		g.lost = true
		g.send("lost")
	}
}

// warnOfForbidden names the supervised processes that the guardian may not signal, if there are any.
func (g *guardian) warnOfForbidden() {
	if _, forbidden := g.signalAll(); forbidden != "" {
		g.warn("not permitted to stop %s, so waiting instead; run holt as the same user, as in 'sudo holt ...'", forbidden)
	}
}

// isForbidden reports whether the guardian lacks the permission to signal a process. The results of real signals do not
// show that: a signal to a group succeeds if it reaches any member, and SIGCONT is always permitted within a session.
func isForbidden(pid int) bool { return errors.Is(syscall.Kill(pid, 0), syscall.EPERM) }
