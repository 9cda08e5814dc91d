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

// signalAll sends each signal once to every supervised process.
func (g *guardian) signalAll(signals ...syscall.Signal) {
	if !g.hasProcesses() {
		return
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
type process struct{ pid, group int }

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

func readProcessTree() processTree {
	tree := processTree{}
	for _, pid := range processIDs() {
		// The file begins with "pid (name) state parent group", and the name may contain any character.
		stat, _ := os.ReadFile(procFile(pid, "stat"))
		var state string
		var parent, group int
		if _, err := fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &parent, &group); err == nil {
			tree[parent] = append(tree[parent], process{pid, group})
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

func (p process) isShell() bool {
	program, _ := os.Readlink(procFile(p.pid, "exe"))
	name := filepath.Base(strings.TrimSuffix(program, " (deleted)"))
	if name == "busybox" { // one program for the shell and for everything else
		cmdline, _ := os.ReadFile(procFile(p.pid, "cmdline"))
		first, _, _ := strings.Cut(string(cmdline), "\x00")
		name = filepath.Base(first)
	}
	return slices.Contains([]string{"sh", "ash", "bash", "dash", "ksh", "ksh93", "mksh", "zsh"}, name)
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
