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
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// clockTick is the unit of the times in /proc.
const clockTick = 10 * time.Millisecond

// process is an entry of /proc.
type process struct {
	pid, parent, group, session int
	start                       time.Duration // since the system booted; 0 if /proc hides the process
	name                        string
	exiting                     bool // whether it has exited, or is certain to do so without running any more of its code
}

// processID identifies a process even if the system reuses its ID.
type processID struct {
	pid   int
	start time.Duration
}

func (p process) id() processID { return processID{p.pid, p.start} }

// startedBy reports whether the process had been started at the given time.
func (p process) startedBy(t time.Time) bool {
	var uptime unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &uptime) // Every supported kernel has this clock.
	return p.start <= time.Duration(uptime.Nano())-time.Since(t)
}

// signal sends a signal to the process, unless its ID has passed to another, and reports whether it did.
func (p process) signal(sig syscall.Signal) bool {
	handle, err := os.FindProcess(p.pid) // Since Linux 5.3, the handle keeps referring to the same process.
	if err != nil {
		return false
	}
	defer func() { _ = handle.Release() }()
	if current, visible := readProcess(p.pid); visible && p.start != 0 && current.start != p.start {
		return false
	}
	return handle.Signal(sig) == nil
}

// processTree maps a process ID to the children of that process.
type processTree map[int][]process

func procFile(pid int, name string) string { return "/proc/" + strconv.Itoa(pid) + "/" + name }

// listProcesses returns the processes that /proc shows.
func listProcesses() (all []process) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			if p, ok := readProcess(pid); ok {
				all = append(all, p)
			}
		}
	}
	return all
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
		startField   = 19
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
	ticks, _ := strconv.ParseInt(fields[startField], 10, 64)
	return process{
		pid:     pid,
		start:   time.Duration(ticks) * clockTick,
		parent:  number(parentField),
		group:   number(groupField),
		session: number(sessionField),
		name:    string(stat[bytes.IndexByte(stat, '(')+1 : nameEnd]),
		exiting: fields[0] == "Z" || number(flagsField)&exitFlags != 0 || number(pendingField)&killMask != 0,
	}, true
}

func readProcessTree() processTree {
	tree := processTree{}
	for _, p := range listProcesses() {
		tree[p.parent] = append(tree[p.parent], p)
	}
	if hidesProcesses() {
		tree.addHiddenDescendants(os.Getpid())
	}
	return tree
}

// hidesProcesses reports whether /proc is mounted with hidepid. It then omits other users' processes, and also those
// that protect their memory, as ssh-agent does.
var hidesProcesses = sync.OnceValue(func() bool {
	mounts, _ := os.ReadFile("/proc/self/mounts")
	return bytes.Contains(mounts, []byte("hidepid="))
})

// addHiddenDescendants adds the hidden processes that a visible parent lists as its children. The hidden child of a hidden
// process is found once the guardian has adopted it.
func (t processTree) addHiddenDescendants(parent int) {
	threads, _ := os.ReadDir(procFile(parent, "task"))
	for _, thread := range threads {
		children, _ := os.ReadFile(procFile(parent, "task/"+thread.Name()+"/children"))
		for word := range strings.FieldsSeq(string(children)) {
			pid, _ := strconv.Atoi(word)
			if _, visible := readProcess(pid); visible || pid <= 0 {
				continue
			}
			group, _ := unix.Getpgid(pid)
			if session, err := unix.Getsid(pid); err == nil {
				t[parent] = append(t[parent], process{pid: pid, parent: parent, group: group, session: session, name: "hidden process"})
			}
		}
	}
	for _, p := range t[parent] {
		t.addHiddenDescendants(p.pid)
	}
}

// descendants returns the descendants of a process, each parent before its children.
func (t processTree) descendants(pid int) (all []process) {
	for _, p := range t[pid] {
		all = append(append(all, p), t.descendants(p.pid)...)
	}
	return all
}

// ownDescendants is like descendants, but looks below a process only if descend accepts it. It omits what a nested holder
// manages itself: its witness, and the processes below its guardians.
func (t processTree) ownDescendants(pid int, descend func(process) bool) (found []process) {
	isHolder := slices.ContainsFunc(t[pid], process.isGuardian)
	for _, p := range t[pid] {
		if isHolder && p.mayBeWitness() {
			continue
		}
		found = append(found, p)
		if !p.isGuardian() && descend(p) {
			found = append(found, t.ownDescendants(p.pid, descend)...)
		}
	}
	return found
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

// args returns the command line, which has at least one element.
func (p process) args() []string {
	cmdline, _ := os.ReadFile(procFile(p.pid, "cmdline"))
	args := strings.Split(string(cmdline), "\x00")
	// In Red Hat's images, each program of coreutils is a script whose #! line adds two arguments.
	if len(args) > 2 && strings.HasPrefix(args[1], "--coreutils-prog-shebang=") {
		return args[2:]
	}
	return args
}

// program returns the name of the program that the process runs. For a script, that is its interpreter.
func (p process) program() string {
	file, _ := os.Readlink(procFile(p.pid, "exe"))
	name := filepath.Base(strings.TrimSuffix(file, " (deleted)"))
	if name == "busybox" || name == "coreutils" { // one file for many programs
		return filepath.Base(p.args()[0])
	}
	return name
}

func (p process) isGuardian() bool {
	return p.name == Subcommand && slices.Index(p.args(), Subcommand) == 1
}

// mayBeWitness reports whether the process is a shell without an environment, as the witness of every release is.
func (p process) mayBeWitness() bool {
	if p.name != "sh" {
		return false
	}
	env, err := os.ReadFile(procFile(p.pid, "environ"))
	return err == nil && len(env) == 0
}

// timeoutMode describes how timeout(1) treats a signal.
type timeoutMode int

const (
	notTimeout      timeoutMode = iota
	timeoutOfGroup              // It only passes the signal on, to its child and to its process group.
	timeoutWithKill             // With --kill-after, the signal also starts the timer for SIGKILL.
	timeoutOfChild              // With --foreground, it passes the signal on to its child alone.
)

func (p process) timeoutMode() timeoutMode {
	if p.name != "timeout" || !strings.HasSuffix(p.program(), "timeout") {
		return notTimeout
	}
	mode := timeoutOfGroup
	for args := p.args()[1:]; len(args) > 1 && strings.HasPrefix(args[0], "-"); args = args[1:] {
		option := args[0]
		switch {
		case option == "-f" || strings.HasPrefix(option, "--f"):
			return timeoutOfChild
		case strings.HasPrefix(option, "-k") || strings.HasPrefix(option, "--k"):
			mode = timeoutWithKill
		}
		if slices.Contains([]string{"-k", "--kill-after", "-s", "--signal"}, option) {
			args = args[1:] // The option's value is a separate argument.
		}
	}
	return mode
}

func (p process) isShell() bool {
	name := strings.TrimRight(strings.TrimSuffix(p.program(), "-static"), "-.0123456789") // as in ksh93 and zsh-5.9
	shells := []string{"sh", "ash", "bash", "csh", "dash", "fish", "ksh", "mksh", "tcsh", "yash", "zsh"}
	return slices.Contains(shells, name)
}

// discards reports whether a descriptor of the process is known to be closed or to refer to /dev/null.
func (p process) discards(fd int) bool {
	file, err := os.Readlink(procFile(p.pid, "fd/"+strconv.Itoa(fd)))
	return file == os.DevNull || errors.Is(err, os.ErrNotExist)
}

// catches reports whether the process has installed a handler for sig.
func (p process) catches(sig syscall.Signal) bool { return p.hasInMask("SigCgt", sig) }

func (p process) ignores(sig syscall.Signal) bool { return p.hasInMask("SigIgn", sig) }

// hasInMask reports whether sig is in the named set of /proc/PID/status.
func (p process) hasInMask(name string, sig syscall.Signal) bool {
	status, _ := os.ReadFile(procFile(p.pid, "status"))
	_, rest, _ := strings.Cut(string(status), "\n"+name+":")
	var mask uint64
	_, _ = fmt.Sscanf(strings.TrimSpace(rest), "%x", &mask)
	return mask&(1<<(sig-1)) != 0
}

// catchesToExit reports whether the process is a shell that may catch sig only to clean up and exit. Shells do that for
// SIGINT. If a script has an EXIT trap, bash does it for every fatal signal, even for one as obscure as SIGVTALRM.
func (p process) catchesToExit(sig syscall.Signal) bool {
	return p.isShell() && (sig == syscall.SIGINT || p.catches(syscall.SIGVTALRM))
}
