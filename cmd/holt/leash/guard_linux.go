package leash

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// tracksDescendants reports whether the guardian can find descendants outside the command's process group.
const tracksDescendants = true

// maxKillRounds bounds how often killByEnvironment looks for processes that were forked in the meantime.
const maxKillRounds = 50

// maxNamedProcesses is the number of processes that a warning names.
const maxNamedProcesses = 10

// becomeGuardian makes this process adopt its orphaned descendants. It also renames the process, so that it survives
// "killall -9 holt" and can stop the command.
func becomeGuardian() {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	_ = os.WriteFile("/proc/self/comm", []byte("leash"), 0)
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
		if p.group == g.group || p.pid == g.pid {
			_ = syscall.Kill(p.pid, sig)
		}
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
				_ = syscall.Kill(p.pid, sig)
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
		for _, p := range targets {
			_ = syscall.Kill(p.pid, sig)
		}
		if len(targets) > 0 {
			return true
		}
	}
	return force
}

// killByEnvironment kills the processes that were started with the given NAME=value. It is the holder's last resort
// after the guardian has been killed, when they are no longer its descendants.
func killByEnvironment(variable string) {
	for range maxKillRounds {
		found := false
		for _, pid := range processIDs() {
			env, _ := os.ReadFile(procFile(pid, "environ"))
			if bytes.Contains(env, []byte(variable)) && syscall.Kill(pid, syscall.SIGKILL) == nil {
				found = true
			}
		}
		if !found {
			return
		}
		time.Sleep(pollInterval)
	}
}

// process is an entry of /proc.
type process struct {
	pid, parent, group, session int
	name                        string
	exiting                     bool // whether it has exited, or is certain to do so without running any more of its code
}

// processTree maps a process ID to the children of that process.
type processTree map[int][]process

func procFile(pid int, name string) string { return "/proc/" + strconv.Itoa(pid) + "/" + name }

func processIDs() (pids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// readProcess reads the entry of a process, and reports whether it exists.
func readProcess(pid int) (process, bool) {
	// The file begins with "pid (name)", and the name may contain any character. These are the positions of the fields
	// after it; see proc_pid_stat(5).
	const (
		parentField  = 1
		groupField   = 2
		sessionField = 3
		flagsField   = 6
		pendingField = 28
	)
	const (
		exitFlags = 0x4 | 0x400                // PF_EXITING and PF_SIGNALED
		killMask  = 1 << (syscall.SIGKILL - 1) // The kernel turns a fatal signal into a pending SIGKILL.
	)
	stat, _ := os.ReadFile(procFile(pid, "stat"))
	nameEnd := bytes.LastIndexByte(stat, ')')
	fields := strings.Fields(string(stat[nameEnd+1:]))
	if nameEnd < 0 || len(fields) <= pendingField {
		return process{}, false
	}
	number := func(field int) int {
		n, _ := strconv.ParseInt(fields[field], 10, 64)
		return int(n)
	}
	return process{
		pid:     pid,
		parent:  number(parentField),
		group:   number(groupField),
		session: number(sessionField),
		name:    string(stat[bytes.IndexByte(stat, '(')+1 : nameEnd]),
		exiting: fields[0] == "Z" || number(flagsField)&exitFlags != 0 || number(pendingField)&killMask != 0,
	}, true
}

func readProcessTree() processTree {
	tree := processTree{}
	for _, pid := range processIDs() {
		if p, ok := readProcess(pid); ok {
			tree[p.parent] = append(tree[p.parent], p)
		}
	}
	return tree
}

// descendants returns the descendants of a process, each parent before its children.
func (t processTree) descendants(pid int) (all []process) {
	for _, p := range t[pid] {
		all = append(append(all, p), t.descendants(p.pid)...)
	}
	return all
}

// outermost returns the descendants of a process that match. It does not look below a match unless that is a shell,
// which does not pass signals on to its children.
func (t processTree) outermost(pid int, match func(process) bool) (found []process) {
	for _, p := range t[pid] {
		matches := match(p)
		if matches {
			found = append(found, p)
		}
		if !matches || p.isShell() {
			found = append(found, t.outermost(p.pid, match)...)
		}
	}
	return found
}

func mayBeShell(pid int) bool { return process{pid: pid}.isShell() }

func (p process) isShell() bool {
	program, _ := os.Readlink(procFile(p.pid, "exe"))
	name := filepath.Base(strings.TrimSuffix(program, " (deleted)"))
	if name == "busybox" { // one program for the shell and for everything else
		cmdline, _ := os.ReadFile(procFile(p.pid, "cmdline"))
		first, _, _ := strings.Cut(string(cmdline), "\x00")
		name = filepath.Base(first)
	}
	name = strings.TrimRight(strings.TrimSuffix(name, "-static"), "-.0123456789") // as in ksh93 and zsh-5.9
	shells := []string{"sh", "ash", "bash", "csh", "dash", "fish", "ksh", "mksh", "tcsh", "yash", "zsh"}
	return slices.Contains(shells, name)
}

// discards reports whether a descriptor of the process is known to be closed or to refer to /dev/null.
func (p process) discards(fd int) bool {
	file, err := os.Readlink(procFile(p.pid, "fd/"+strconv.Itoa(fd)))
	return file == os.DevNull || errors.Is(err, os.ErrNotExist)
}

// catches reports whether the process has installed a handler for sig.
func (p process) catches(sig syscall.Signal) bool {
	status, _ := os.ReadFile(procFile(p.pid, "status"))
	_, rest, _ := strings.Cut(string(status), "\nSigCgt:")
	var mask uint64
	_, _ = fmt.Sscanf(strings.TrimSpace(rest), "%x", &mask)
	return mask&(1<<(sig-1)) != 0
}

// catchesToExit reports whether the process is a shell that may catch sig only to clean up and exit. Shells do that for
// SIGINT. If a script has an EXIT trap, bash does it for every fatal signal, even for one as obscure as SIGVTALRM.
func (p process) catchesToExit(sig syscall.Signal) bool {
	return p.isShell() && (sig == syscall.SIGINT || p.catches(syscall.SIGVTALRM))
}
