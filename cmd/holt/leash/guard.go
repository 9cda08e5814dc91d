//go:build !windows

package leash

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	// settingsVariable passes the settings to the guardian. In the command's environment it holds only the ID.
	settingsVariable = "HOLT_LEASH"

	// The command is sent SIGTERM when 1/termDivisor of the lease is left, and SIGKILL when 1/killDivisor is left.
	termDivisor, killDivisor = 3, 10
	// minKillMargin is the least time that is left of the lease when the command is sent SIGKILL.
	minKillMargin = 200 * time.Millisecond

	// pollInterval is how often the guardian checks for something that raises no event.
	pollInterval = 20 * time.Millisecond
	// idleInterval is the longest that the guardian sleeps. Timers do not run while the machine is suspended.
	idleInterval = time.Second
	// startupTime is how long after its start a service may still be about to install its signal handlers.
	startupTime = 5 * time.Second
)

// settings configure a guardian.
type settings struct {
	length      time.Duration // the duration of the lease, or 0 if there is none
	grace       time.Duration // the time between SIGTERM and SIGKILL if there is no lease
	id          string        // identifies the command's processes by their environment
	sharedGroup bool          // whether the command stays in the holder's process group
	keepOrphans bool
	jobControl  bool // whether the holder resumes a command that the terminal has stopped
}

func (s settings) String() string {
	return fmt.Sprint(s.length, " ", s.grace, " ", s.id, " ", s.sharedGroup, " ", s.keepOrphans, " ", s.jobControl)
}

// parseSettings is the inverse of String. Only the first field is required.
func parseSettings(text string) (s settings, err error) {
	var length, grace string
	_, _ = fmt.Sscan(text, &length, &grace, &s.id, &s.sharedGroup, &s.keepOrphans, &s.jobControl)
	s.grace, _ = time.ParseDuration(grace)
	if s.length, err = time.ParseDuration(length); s.length > 0 {
		s.grace = s.length / termDivisor
	}
	return s, err
}

// guardian is the state of the process between the holder and the command.
type guardian struct {
	settings
	status    *os.File // the pipe to the holder
	pid       int      // the command's process ID
	group     int      // the command's process group
	startedAt time.Time

	leaseEnd     time.Time      // the lease is certain to last until then
	holderGone   bool           // whether the holder has exited or asked for the command to be stopped
	terminatedAt time.Time      // when SIGTERM was sent, or zero
	notification syscall.Signal // a signal from Process.Notify that has not been delivered yet, or 0
	exited       bool           // whether the command itself has exited
	result       Result
}

// init runs the guardian before the rest of the program is initialized. The guardian starts while the holder's lock is
// already held, and would spend half of its startup on packages that it does not use. This works as long as the package
// has few imports: Go initializes it long before net and everything that depends on net.
func init() {
	if len(os.Args) < 2 || os.Args[1] != Subcommand {
		return
	}
	if err := Guard(os.Args[2:]); err == nil {
		os.Exit(0)
	}
	// No holder has started this process. The program reports that like any other error.
}

// Guard is the main function of the guardian. It returns when the command and all of its descendants have exited. It
// fails, without any effect, only if the process was not started by a holder.
func Guard(args []string) error {
	s, err := parseSettings(os.Getenv(settingsVariable))
	if err != nil || len(args) == 0 {
		return errors.New("this subcommand is only for holt's internal use")
	}
	runtime.LockOSThread() // the command is killed when the thread that started it exits
	// The holder forwards these signals, so the guardian discards them. A command that a closing terminal can reach
	// must inherit nohup's ignored SIGHUP, which installing a handler would prevent.
	discarded := []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT}
	if !s.sharedGroup || !signal.Ignored(syscall.SIGHUP) {
		discarded = append(discarded, syscall.SIGHUP)
	}
	signal.Notify(make(chan os.Signal, 1), discarded...)
	control, status := os.NewFile(3, "control"), os.NewFile(4, "status")
	syscall.CloseOnExec(3)
	syscall.CloseOnExec(4)
	g := &guardian{settings: s, status: status, startedAt: time.Now(), leaseEnd: time.Now().Add(s.length)}
	becomeGuardian()
	if err := g.start(args); err != nil {
		code := 126
		if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
			code = 127
		}
		g.send("failed %d %s", code, err)
		return nil
	}
	g.send("started %d", g.pid)
	g.supervise(readLines(control), reapChildren())
	g.send("ended %d", g.result.Status)
	return nil
}

func (g *guardian) send(format string, args ...any) { fmt.Fprintf(g.status, format+"\n", args...) }

func (g *guardian) start(args []string) error {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), settingsVariable+"="+g.id)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = commandAttributes(!g.sharedGroup)
	if err := cmd.Start(); err != nil {
		return err
	}
	g.pid, g.group = cmd.Process.Pid, cmd.Process.Pid
	if g.sharedGroup {
		// The guardian must keep running when the job is suspended or killed. It leaves the session as well as the
		// group, so that the kernel still ignores Ctrl-Z where no shell could resume the job.
		g.group = syscall.Getpgrp()
		_, _ = syscall.Setsid() // fails only for a group leader, which the guardian is not
	}
	return nil
}

// readLines returns the holder's messages. The channel is closed when the holder closes the pipe or exits.
func readLines(control *os.File) <-chan string {
	lines := make(chan string)
	go func() {
		defer close(lines)
		for in := bufio.NewScanner(control); in.Scan(); {
			lines <- in.Text()
		}
	}()
	return lines
}

// childEvent reports that a child has exited or has been stopped.
type childEvent struct {
	pid    int
	status syscall.WaitStatus
}

// reapChildren waits for the command and for adopted orphans. The channel is closed when no child is left.
func reapChildren() <-chan childEvent {
	events := make(chan childEvent)
	go func() {
		defer close(events)
		for {
			var status syscall.WaitStatus
			pid, err := syscall.Wait4(-1, &status, syscall.WUNTRACED, nil)
			if err == nil {
				events <- childEvent{pid, status}
			} else if !errors.Is(err, syscall.EINTR) {
				return
			}
		}
	}()
	return events
}

// supervise is the guardian's event loop. It returns when no supervised process is left.
func (g *guardian) supervise(messages <-chan string, children <-chan childEvent) {
	for children != nil || !tracksDescendants && g.hasProcesses() {
		select {
		case line, ok := <-messages:
			switch {
			case !ok:
				messages, g.holderGone = nil, true
			case line == "detach 0":
				return
			default:
				g.handleMessage(line)
			}
		case e, ok := <-children:
			if !ok {
				children = nil
			} else if e.pid == g.pid {
				g.handleCommandEvent(e.status)
			}
		case <-time.After(g.sleepTime()):
		}
		if g.notification != 0 && g.notify(g.notification, time.Since(g.startedAt) >= startupTime) {
			g.notification = 0
		}
		if children != nil || !tracksDescendants {
			g.stopIfDue()
		}
	}
}

func (g *guardian) handleMessage(line string) {
	word, rest, _ := strings.Cut(line, " ")
	n, err := strconv.Atoi(rest)
	switch {
	case err != nil:
	case word == "left":
		g.leaseEnd = time.Now().Add(time.Duration(n) * time.Millisecond)
	case word == "signal":
		g.signalGroup(syscall.Signal(n))
		if g.jobControl {
			g.signalGroup(syscall.SIGCONT) // A process that waits for the terminal cannot act on the signal.
		}
	case word == "notify":
		g.notification = syscall.Signal(n)
	}
}

func (g *guardian) handleCommandEvent(status syscall.WaitStatus) {
	switch {
	case g.exited: // an orphan has been given the same process ID
	case status.Exited() || status.Signaled(): // On macOS, Stopped is false after SIGSTOP.
		g.exited, g.result = true, resultOf(status)
		g.send("exited %d %d", g.result.Status, int(g.result.Signal))
		if g.keepOrphans && g.hasProcesses() {
			g.send("orphans")
		}
	case g.jobControl && status.Stopped() && status.StopSignal() != syscall.SIGSTOP:
		g.send("stopped %d", int(status.StopSignal()))
	case status.StopSignal() == syscall.SIGTSTP && !g.sharedGroup && g.length > 0:
		// No shell knows this process group, so nothing else would resume it.
		fmt.Fprintln(os.Stderr, "holt: the command cannot be suspended while it holds a lease")
		g.signalGroup(syscall.SIGCONT)
	}
}

func resultOf(status syscall.WaitStatus) Result {
	if status.Signaled() {
		return Result{Status: 128 + int(status.Signal()), Signal: status.Signal()}
	}
	return Result{Status: status.ExitStatus()}
}

// leaseAbove returns the time until only margin is left of the lease. It uses whichever of the monotonic clock and the
// wall clock shows less, because the monotonic clock stands still while the machine is suspended.
func (g *guardian) leaseAbove(margin time.Duration) time.Duration {
	if g.length == 0 {
		return idleInterval
	}
	return min(time.Until(g.leaseEnd), g.leaseEnd.Round(0).Sub(time.Now().Round(0))) - margin
}

// untilNextSignal returns the time until SIGTERM is due or, if that has been sent, until SIGKILL is due.
func (g *guardian) untilNextSignal() time.Duration {
	switch {
	case !g.terminatedAt.IsZero():
		return min(g.grace-time.Since(g.terminatedAt), g.leaseAbove(max(g.length/killDivisor, minKillMargin)))
	case g.holderGone, g.exited && !g.keepOrphans:
		return 0
	}
	return g.leaseAbove(g.grace)
}

func (g *guardian) sleepTime() time.Duration {
	if g.notification != 0 || g.exited && !tracksDescendants {
		return pollInterval
	}
	return min(max(g.untilNextSignal(), pollInterval), idleInterval)
}

// stopIfDue sends SIGTERM and SIGKILL when they are due. SIGKILL is repeated, which catches processes that were forked
// in the meantime.
func (g *guardian) stopIfDue() {
	if g.terminatedAt.IsZero() && g.untilNextSignal() <= 0 {
		g.terminatedAt = time.Now()
		if !g.exited {
			g.send("lost")
		}
		g.signalAll(syscall.SIGTERM, syscall.SIGCONT)
	}
	if !g.terminatedAt.IsZero() && g.untilNextSignal() <= 0 {
		g.signalAll(syscall.SIGKILL)
	}
}
