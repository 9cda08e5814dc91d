package leash

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// tracksDescendants reports whether the guardian can find descendants outside the command's process group.
const tracksDescendants = true

// maxKillRounds bounds how often killSurvivors looks for processes that were forked in the meantime.
const maxKillRounds = 50

// maxNamedProcesses is the number of processes that a warning names.
const maxNamedProcesses = 10

// stopRequest is the signal with which a guardian asks a nested one to send SIGTERM to its processes. It is a real-time
// signal that no tool sends.
const stopRequest = syscall.Signal(60)

// becomeGuardian makes this process adopt its orphaned descendants. It also renames the process, so that it survives
// "killall -9 holt" and can stop the command. The channel receives stopRequest, even if the adoption has failed.
func becomeGuardian() (stopRequests <-chan os.Signal, adoptionErr error) {
	requests := make(chan os.Signal, 1)
	signal.Notify(requests, stopRequest)
	_ = os.WriteFile("/proc/self/comm", []byte(Subcommand), 0)
	return requests, unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
}

func commandAttributes(ownGroup bool) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: ownGroup, Pdeathsig: syscall.SIGKILL}
}

// hasProcesses reports whether any supervised process is left. It is much cheaper than reading /proc.
func (g *guardian) hasProcesses() bool {
	err := unix.Waitid(unix.P_ALL, 0, new(unix.Siginfo), unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	return !errors.Is(err, unix.ECHILD)
}

// signalGroup signals the supervised processes in the command's process group.
func (g *guardian) signalGroup(sig syscall.Signal) {
	if !g.sharedGroup && !g.exited {
		_ = syscall.Kill(-g.group, sig)
		return
	}
	for _, p := range readProcessTree().descendants(os.Getpid()) {
		if p.group == g.group {
			p.signal(sig)
		}
	}
}

// receipts holds the latest request to stop of each process that has received one.
type receipts map[processID]receipt

// add records a signal for the processes. One that ignores a signal other than SIGTERM has not been asked to stop.
func (r receipts) add(sig syscall.Signal, processes ...process) {
	for _, p := range processes {
		if sig == syscall.SIGTERM || !p.ignores(sig) {
			r[p.id()] = r[p.id()].with(sig)
		}
	}
}

// readProcesses returns the processes of the system, and forgets the receipts of those that have exited.
func (g *guardian) readProcesses() processTree {
	tree := readProcessTree()
	running := map[processID]bool{}
	for _, p := range tree.descendants(os.Getpid()) {
		running[p.id()] = true
	}
	maps.DeleteFunc(g.received, func(id processID, _ receipt) bool { return !running[id] })
	return tree
}

// mayBeShell reports whether a process is a shell or timeout(1), whose signals are meant for the commands that it runs.
func mayBeShell(pid int) bool {
	if p, ok := readProcess(pid); ok && p.timeoutMode() == timeoutOfGroup {
		return true
	}
	return process{pid: pid}.isShell()
}

func (g *guardian) forwardToCommand(sig syscall.Signal) {
	if p, ok := readProcess(g.pid); ok {
		g.received.add(sig, p)
	}
	_ = syscall.Kill(g.pid, sig)
}

// job returns the processes that a signal for the command's process group is meant for. Without holt, a shell would have
// made the command the leader of the job, so a group that the command has created belongs to it. So does that of
// timeout(1) in a script, which would otherwise keep the lease after Ctrl-C. A nested holder serves its own processes.
func (g *guardian) job(tree processTree) []process {
	all := tree.ownDescendants(os.Getpid(), func(process) bool { return true })
	groups := map[int]bool{g.group: true}
	if !g.exited {
		groups[g.pid] = true
	}
	for _, p := range all {
		if p.pid == p.group && p.session == g.background.session && p.timeoutMode() != notTimeout {
			groups[p.group] = true
		}
		if mode := p.timeoutMode(); groups[p.group] && (mode == timeoutOfGroup || mode == timeoutWithKill) {
			for _, child := range tree[p.pid] {
				groups[child.group] = true // timeout(1) signals its child in any group.
			}
		}
	}
	return slices.DeleteFunc(all, func(p process) bool {
		isCommand := !g.exited && p.pid == g.pid
		_, isStopping := g.received[p.id()]
		return p.isGuardian() || !groups[p.group] && !isCommand && !(g.exited && isStopping)
	})
}

func (g *guardian) forwardToGroup(sig syscall.Signal) {
	tree := g.readProcesses()
	g.deliver(sig, tree, g.job(tree))
}

// recordGroupSignal records a signal for the supervised members of the holder's process group.
func (g *guardian) recordGroupSignal(sig syscall.Signal) {
	members := slices.DeleteFunc(g.job(g.readProcesses()), func(p process) bool { return p.group != g.group })
	g.received.add(sig, members...)
}

// completeGroupSignal delivers a signal for the holder's process group to the part of the job that has left that group.
func (g *guardian) completeGroupSignal(sig syscall.Signal) {
	tree := g.readProcesses()
	g.deliver(sig, tree, slices.DeleteFunc(g.job(tree), func(p process) bool { return p.group == g.group }))
}

// sendTerm implements sweep, and reports whether it has spared a process.
func (g *guardian) sendTerm(patient bool) (spared bool) {
	if !g.hasProcesses() {
		return false
	}
	tree := g.readProcesses()
	// termAt has the time of the outermost SIGTERM at or above each process. isSpared fills it in, so it must see each
	// parent before its children.
	termAt := map[int]time.Time{}
	isSpared := func(p process) bool {
		r := g.received[p.id()]
		if at, ok := termAt[p.parent]; ok {
			termAt[p.pid] = at
			if !p.startedBy(at.Add(-clockTick)) { // /proc rounds the start down, and a trap starts its cleanup at once.
				return true
			}
		} else if r.signal == syscall.SIGTERM {
			termAt[p.pid] = r.at
		}
		return patient && r.isStopping()
	}
	var targets []process
	for _, p := range tree.ownDescendants(os.Getpid(), func(p process) bool { return !isSpared(p) }) {
		switch {
		case isSpared(p):
			spared = true
		case g.received[p.id()].signal == syscall.SIGTERM:
		case p.isGuardian():
			g.termSwept = true
			g.received.add(syscall.SIGTERM, p)
			p.signal(stopRequest)
		default:
			g.termSwept = true
			targets = append(targets, p)
		}
	}
	g.deliver(syscall.SIGTERM, tree, targets)
	for _, p := range tree.descendants(os.Getpid()) {
		p.signal(syscall.SIGCONT) // A suspended process cannot act on the signal.
	}
	return spared
}

// deliver makes a signal reach each of the targets once, and records it.
func (g *guardian) deliver(sig syscall.Signal, tree processTree, targets []process) {
	g.received.add(sig, targets...)
	recipients := map[int]bool{}
	for _, p := range targets {
		recipients[p.pid] = true
	}
	var suspended []process
	for _, p := range targets {
		// timeout(1) would pass the signal on to its child and then to its group, which includes that child again.
		switch mode := p.timeoutMode(); {
		case mode == notTimeout || len(tree[p.pid]) == 0:
		case mode == timeoutOfGroup:
			delete(recipients, p.pid)
			suspended = append(suspended, tree.descendants(p.pid)...)
		case p.catches(sig): // Without a handler, it may die and pass nothing on, so its child stays a recipient.
			for _, other := range targets {
				if other.parent == p.pid || mode == timeoutWithKill && other.group == p.pid && other.pid != p.pid {
					delete(recipients, other.pid)
				}
			}
		}
	}
	// A signal for a whole group also reaches a child that is being forked. After the command has exited, the group's ID
	// may be reused.
	isLeftOut := func(p process) bool { return p.group == g.group && !recipients[p.pid] }
	wholeGroup := !g.sharedGroup && !g.exited && !slices.ContainsFunc(tree.descendants(os.Getpid()), isLeftOut)
	if wholeGroup {
		_ = syscall.Kill(-g.group, sig)
	}
	for _, p := range targets {
		if recipients[p.pid] && (!wholeGroup || p.group != g.group) {
			p.signal(sig)
		}
	}
	for _, p := range suspended {
		p.signal(syscall.SIGCONT) // The terminal suspends a process that reads it from the group of timeout(1).
	}
}

// signalAll sends each signal once to every supervised process. It describes the running processes that it may signal
// and those that it may not; a description is empty if there are none.
func (g *guardian) signalAll(signals ...syscall.Signal) (reached, forbidden string) {
	if !g.hasProcesses() {
		return "", ""
	}
	wholeGroup := !g.sharedGroup && !g.exited // after the command has exited, the group's ID may be reused
	all := readProcessTree().descendants(os.Getpid())
	for _, sig := range signals {
		if wholeGroup {
			_ = syscall.Kill(-g.group, sig)
		}
		for _, p := range all {
			if !wholeGroup || p.group != g.group {
				p.signal(sig)
			}
		}
	}
	var own, foreign []process
	for _, p := range all {
		switch {
		case p.exiting:
		case isForbidden(p.pid):
			foreign = append(foreign, p)
		default:
			own = append(own, p)
		}
	}
	return describe(own), describe(foreign)
}

// describe names processes for a warning.
func describe(all []process) string {
	var names []string
	for _, p := range all[:min(len(all), maxNamedProcesses)] {
		names = append(names, fmt.Sprintf("%q (%d)", p.name, p.pid))
	}
	if more := len(all) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

// backgroundWork distinguishes the processes that may be about to finish from daemons.
type backgroundWork struct {
	session  int // the session in which the command was started
	lastSeen int // the ID of the process that was last found working; checking it first avoids reading all of /proc
}

// newBackgroundWork must be called before the guardian leaves its session.
func newBackgroundWork() backgroundWork {
	session, _ := unix.Getsid(0) // It cannot fail for the calling process.
	return backgroundWork{session: session}
}

// onlyDaemonsRemain reports whether there are running supervised processes, and all of them are daemons.
func (b *backgroundWork) onlyDaemonsRemain() bool {
	isWorking := func(p process) bool { return !p.exiting && !b.isDaemon(p) }
	if p, ok := readProcess(b.lastSeen); ok && isWorking(p) {
		return false
	}
	// Reading /proc is not atomic, so one pass misses the child of a process that forks and exits in the meantime.
	for range 2 {
		all := readProcessTree().descendants(os.Getpid())
		if i := slices.IndexFunc(all, isWorking); i >= 0 {
			b.lastSeen = all[i].pid
			return false
		}
		if !slices.ContainsFunc(all, func(p process) bool { return !p.exiting }) {
			return false
		}
	}
	return true
}

// isDaemon reports whether a process has detached itself from the command, or belongs to one that has.
func (b *backgroundWork) isDaemon(p process) bool {
	if p.session == b.session {
		return false
	}
	if leader, ok := readProcess(p.session); ok && !leader.exiting {
		return true
	}
	// The leader was either a daemon that forked again, or a script that a wrapper such as "su -c" ran in a new session.
	// Only a daemon gives up both its input and its output.
	return p.discards(syscall.Stdin) && p.discards(syscall.Stdout)
}

// notify sends sig to the processes that handle it and reports whether it did. It does nothing while no handler is
// certain, unless force is set. Then it falls back to shells that may have a trap, or else to the outermost other
// processes, which may be waiting in sigwait without /proc showing it.
func (g *guardian) notify(sig syscall.Signal, force bool) bool {
	tree := readProcessTree()
	for _, match := range []func(process) bool{
		func(p process) bool { return p.catches(sig) && !p.catchesToExit(sig) },
		func(p process) bool { return force && p.catches(sig) },
		func(p process) bool { return force && !p.isShell() },
	} {
		targets := tree.outermost(os.Getpid(), match)
		// The Go runtime catches every signal from the start, long before the program has decided to handle one.
		if !force && slices.ContainsFunc(targets, func(p process) bool { return p.catches(stopRequest) }) {
			return false
		}
		for _, p := range targets {
			p.signal(sig)
		}
		if len(targets) > 0 {
			return true
		}
	}
	return force
}

// killSurvivors is the holder's last resort after the guardian has been killed, when the command's processes are no longer
// its descendants. It kills those that have the given ID in their environment, with their descendants. Unless group is
// 0, it also kills that process group, which was certainly the command's until ownUntil.
func killSurvivors(id string, group int, ownUntil time.Time) {
	session, _ := unix.Getsid(0) // It cannot fail for the calling process.
	// The system does not reuse the ID of a group for as long as one of its members is left.
	// A command behind setsid(1) also leads its own session.
	isOldMember := func(p process) bool {
		return p.group == group && (p.session == session || p.session == group) && p.startedBy(ownUntil)
	}
	if group > 0 && slices.ContainsFunc(listProcesses(), isOldMember) {
		_ = syscall.Kill(-group, syscall.SIGKILL)
	}
	for range maxKillRounds {
		found := false
		tree := readProcessTree()
		for _, p := range slices.Concat(slices.Collect(maps.Values(tree))...) {
			if env, _ := os.ReadFile(procFile(p.pid, "environ")); bytes.Contains(env, []byte(id)) {
				for _, survivor := range append(tree.descendants(p.pid), p) {
					found = survivor.signal(syscall.SIGKILL) || found
				}
			}
		}
		if !found {
			return
		}
		time.Sleep(pollInterval)
	}
}
