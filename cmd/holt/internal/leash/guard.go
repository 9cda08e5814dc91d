//go:build !windows

package leash

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	// pollInterval is how often the guardian checks for something that raises no event.
	pollInterval = 20 * time.Millisecond
	// idleInterval is the longest that the guardian sleeps. Timers do not run while the machine is suspended.
	idleInterval = time.Second
	// startupTime is how long after its start a service may still be about to install its signal handlers.
	startupTime = 5 * time.Second

	// backgroundTime is how long the background work of a finished command may take.
	backgroundTime = 5 * time.Second
	// warningWait is how long a guardian that has finished waits for a full standard error.
	warningWait = time.Second
)

// guardian is the state of the process between the holder and the command.
type guardian struct {
	settings
	status     *os.File // the pipe to the holder
	pid        int      // the command's process ID
	group      int      // the command's process group
	startedAt  time.Time
	background backgroundWork

	leaseEnd     time.Time      // the lease is certain to last until then
	holderGone   bool           // whether the holder has exited or asked for the command to be stopped
	terminatedAt time.Time      // when SIGTERM was sent, or zero
	notification syscall.Signal // a signal from Process.Notify that has not been delivered yet, or 0
	exited       bool           // whether the command itself has exited
	result       Result

	interruptedAt time.Time // when a signal last asked the command to stop, or zero
	backgroundEnd time.Time // when the wait for background work ends; zero if there is no such wait
	relayEnd      time.Time // when relayTime ends; zero unless the guardian is waiting for SIGTERM to be passed on
	lost          bool      // whether "lost" has been sent
	unstoppable   bool      // whether "unstoppable" has been sent

	received    receipts  // the requests to stop that the supervised processes have received
	termAsked   bool      // whether the holder has passed on SIGTERM
	termSwept   bool      // whether sweep has sent SIGTERM to any process
	witnessedAt time.Time // when the holder last reported a signal for its whole process group, or zero
	checkEnd    time.Time // when the wait for "checked" ends; zero if there is no such wait
	nextSweep   time.Time // when sweep is due again; zero unless it has spared a process

	warned   map[string]bool // the formats of the warnings so far
	warnings sync.WaitGroup  // the warnings that are being written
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
	control, controlErr := takePipe(controlFD, s.displaced.byControl)
	status, statusErr := takePipe(statusFD, s.displaced.byStatus)
	g := &guardian{
		settings:   s,
		status:     status,
		background: newBackgroundWork(),
		received:   receipts{},
		warned:     map[string]bool{},
	}
	if err := cmp.Or(controlErr, statusErr); err != nil {
		g.send("failed 125 cannot pass the file descriptors on to the command: %s", err)
		return nil
	}
	stopRequests, adoptionErr := becomeGuardian()
	messages := readLines(control)
	if !g.awaitLease(messages) {
		g.send("failed 125 %s", leaseTooShort)
		return nil
	}
	if err := g.start(args); err != nil {
		code := 126
		if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
			code = 127
		}
		g.send("failed %d %s", code, err)
		return nil
	}
	g.startedAt = time.Now()
	g.send("started %d", g.pid)
	if adoptionErr != nil && g.length > 0 {
		g.warn("a background process of the command may outlive its lease, because this system cannot adopt orphans: %v", adoptionErr)
	}
	g.supervise(messages, reapChildren(), stopRequests)
	g.send("ended %d", g.result.Status)
	g.awaitWarnings()
	return nil
}

// awaitLease reports whether the command may start: it needs no lease, or more than its grace period is left. The holder
// may have been suspended since it last checked, so its first report decides.
func (g *guardian) awaitLease(messages <-chan string) bool {
	if g.length == 0 {
		return true
	}
	g.handleMessage(<-messages) // A holder sends nothing else before the command has started.
	return time.Until(g.leaseEnd) > g.grace
}

func (g *guardian) send(format string, args ...any) { fmt.Fprintf(g.status, format+"\n", args...) }

// warn writes a warning to standard error, at most once for each format. Nothing may keep the guardian from stopping the
// command, so it writes in the background in case the pipe is full, and bypasses os.Stderr, which kills the process if
// the pipe is broken.
func (g *guardian) warn(format string, args ...any) {
	if g.warned[format] {
		return
	}
	g.warned[format] = true
	signal.Ignore(syscall.SIGTTOU) // After "stty tostop", the terminal would suspend the guardian.
	line := "holt: " + fmt.Sprintf(format, args...) + "\n"
	g.warnings.Go(func() { _, _ = syscall.Write(syscall.Stderr, []byte(line)) })
}

// awaitWarnings waits until the warnings have been written, but no longer than warningWait.
func (g *guardian) awaitWarnings() {
	if len(g.warned) == 0 {
		return
	}
	written := make(chan struct{})
	go func() {
		g.warnings.Wait()
		close(written)
	}()
	select {
	case <-written:
	case <-time.After(warningWait):
	}
}

func (g *guardian) start(args []string) error {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), settingsVariable+"="+g.id)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	// As the leader of a group, setsid(1) would fork and exit at once, and the job would be stopped as a daemon. Otherwise
	// it creates the group itself.
	createsGroup := filepath.Base(args[0]) == "setsid" && !g.keepOrphans
	cmd.SysProcAttr = commandAttributes(!g.sharedGroup && !createsGroup)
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
func (g *guardian) supervise(messages <-chan string, children <-chan childEvent, stopRequests <-chan os.Signal) {
	for children != nil || !tracksDescendants && g.hasProcesses() {
		select {
		case line, ok := <-messages:
			switch {
			case !ok:
				messages, g.holderGone = nil, true
			case line == "detach 0" && g.terminatedAt.IsZero():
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
		case <-stopRequests: // The enclosing guardian sends SIGKILL after its own grace period.
			g.noteSignal(syscall.SIGTERM)
			g.sweep(false)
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
		if g.acceptSignal(syscall.Signal(n)) {
			g.forward(syscall.Signal(n))
		}
	case word == "signalled":
		// The other signals were completed when they were witnessed, but the holder may delay or withhold SIGTERM.
		sweptSince := g.terminatedAt.After(g.witnessedAt)
		if sig := syscall.Signal(n); g.acceptSignal(sig) && sig == syscall.SIGTERM && !sweptSince {
			g.completeGroupSignal(sig)
		}
	case word == "witnessed":
		g.handleGroupSignal(syscall.Signal(n))
	case word == "checked":
		g.checkEnd = time.Time{}
	case word == "notify":
		g.notification = syscall.Signal(n)
	}
}

func (g *guardian) handleCommandEvent(status syscall.WaitStatus) {
	switch {
	case g.exited: // an orphan has been given the same process ID
	case status.Exited() || status.Signaled(): // On macOS, Stopped is false after SIGSTOP.
		g.handleExit(resultOf(status))
	case g.jobControl && status.Stopped() && status.StopSignal() != syscall.SIGSTOP:
		g.send("stopped %d", int(status.StopSignal()))
	case status.StopSignal() == syscall.SIGTSTP && !g.sharedGroup && g.length > 0:
		// No shell knows this process group, so nothing else would resume it.
		g.warn("the command cannot be suspended while it holds a lease")
		g.signalGroup(syscall.SIGCONT)
	}
}

// handleExit reports the exit of the command, and decides how to treat the processes that it left behind.
func (g *guardian) handleExit(r Result) {
	g.exited = true
	g.result = r
	g.send("exited %d %d", r.Status, int(r.Signal))
	if g.awaitBackground && (r.Status != 0 || g.lost) {
		g.keepOrphans = false
	}
	if !g.hasProcesses() {
		return
	}
	if g.keepOrphans {
		g.send("orphans")
		return
	}
	g.send("remaining")
	if g.witnessed {
		// A signal for the holder's group may have ended the command, and the holder may not have reported it yet.
		g.checkEnd = time.Now().Add(2 * witnessTimeout)
	}
	if g.awaitBackground && !g.lost && !g.endedBySignal() {
		g.backgroundEnd = time.Now().Add(backgroundTime)
	}
}

func resultOf(status syscall.WaitStatus) Result {
	if status.Signaled() {
		return Result{Status: 128 + int(status.Signal()), Signal: status.Signal()}
	}
	return Result{Status: status.ExitStatus()}
}

func (g *guardian) sleepTime() time.Duration {
	switch {
	case g.notification != 0, g.exited && !tracksDescendants, !g.backgroundEnd.IsZero(), !g.relayEnd.IsZero():
		return pollInterval
	case !g.terminatedAt.IsZero() && time.Since(g.terminatedAt) > g.grace+idleInterval:
		return idleInterval // The wait may last for hours, and each round of SIGKILL reads the list of all processes.
	case !g.nextSweep.IsZero():
		return max(min(g.untilNextSignal(), time.Until(g.nextSweep)), pollInterval)
	}
	return min(max(g.untilNextSignal(), pollInterval), idleInterval)
}
