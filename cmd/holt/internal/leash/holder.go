//go:build !windows

package leash

import (
	"bufio"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// reportInterval is how often the holder tells the guardian how much of the lease is left.
	reportInterval = 100 * time.Millisecond
	// outputDelay bounds the wait for an output pipe to close after the guardian has exited.
	outputDelay = 5 * time.Second
	// maxEnclosingIDs is the number of enclosing commands whose IDs a command's environment keeps.
	maxEnclosingIDs = 16
)

var errGuardianKilled = errors.New("the process that supervised the command was killed, so the command was killed too")

// Process is a command that has been started.
type Process struct {
	outcome
	command  Command
	settings settings
	guardian *exec.Cmd
	control  *os.File  // the pipe to the guardian; closing it stops the command
	pid      int       // the command's process ID, or 0 before it has started
	id       string    // appears in the environment of the command's processes, including those of a nested holder
	exitedAt time.Time // when the guardian reported the command's exit, or zero
	witness  witness
	stopping atomic.Bool
	// sentInterrupt records that the holder has sent SIGINT to the command, which is then no evidence of a Ctrl-C.
	sentInterrupt atomic.Bool
}

// Start starts a command and returns once it is running. The error is a *NotRun if the command could not be executed.
func Start(c *Command) (*Process, error) {
	p := &Process{outcome: newOutcome(), command: *c, id: rand.Text()}
	atTerminal := !c.OwnGroup && HasTerminal()
	p.settings = settings{
		grace:           c.Grace,
		id:              strings.Join(append(enclosingIDs(), p.id), idSeparator),
		sharedGroup:     atTerminal && tracksDescendants,
		keepOrphans:     c.KeepOrphans,
		jobControl:      atTerminal && !tracksDescendants,
		awaitBackground: c.AwaitBackground,
		displaced:       displacedDescriptors(),
		service:         c.Service,
		witnessed:       atTerminal && tracksDescendants,
	}
	if c.Left != nil {
		p.settings.length = c.Length
	}
	if p.settings.witnessed {
		p.witness.start()
	}
	status, err := p.startGuardian()
	if err != nil {
		p.witness.stop()
		return nil, &NotRun{Status: 125, Why: err.Error()}
	}
	started := make(chan struct{})
	go p.supervise(status, started)
	select {
	case <-started:
	case <-p.done:
		if p.pid == 0 && p.err != nil {
			return nil, p.err
		}
	}
	return p, nil
}

// enclosingIDs returns the IDs of the supervised commands that this process is a part of.
func enclosingIDs() []string {
	ids := strings.Fields(strings.ReplaceAll(os.Getenv(settingsVariable), idSeparator, " "))
	return ids[max(len(ids)-maxEnclosingIDs, 0):]
}

// Stop sends SIGTERM to the command and its descendants, and SIGKILL after the grace period. It returns when all of
// them have exited. It may be called more than once.
func (p *Process) Stop() {
	p.stopping.Store(true)
	p.reportGroupSignals()
	p.resumeGuardian()
	_ = p.control.Close()
	<-p.done
}

// Detach waits for the command to exit and then stops supervising the processes that it left behind.
func (p *Process) Detach() {
	<-p.exited
	p.send("detach", 0)
	<-p.done
}

// Notify sends a signal that asks a service to do something, such as to reload its configuration. On Linux the signal
// is sent to the outermost processes that handle it, so that neither a shell around the service nor the service's
// workers die from it. On other systems it is sent to the command's process group.
func (p *Process) Notify(sig syscall.Signal) { p.sendSignal("notify", sig) }

func (p *Process) sendSignal(word string, sig syscall.Signal) {
	if sig == syscall.SIGINT {
		p.sentInterrupt.Store(true)
	}
	p.send(word, int64(sig))
}

// send writes one message to the guardian. A guardian that has exited is detected by readStatus.
func (p *Process) send(word string, n int64) { fmt.Fprintf(p.control, "%s %d\n", word, n) }

// reportGroupSignals tells the guardian about the signals that this process group has received since the last call.
func (p *Process) reportGroupSignals() {
	p.witness.poll(func(sig syscall.Signal) { p.send("witnessed", int64(sig)) })
}

// resumeGuardian undoes a SIGSTOP, after which the guardian could not stop the command.
func (p *Process) resumeGuardian() { _ = p.guardian.Process.Signal(syscall.SIGCONT) }

// startGuardian starts the guardian and returns the pipe from which its messages are read.
func (p *Process) startGuardian() (*os.File, error) {
	controlReader, control, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer controlReader.Close()
	status, statusWriter, err := os.Pipe()
	if err != nil {
		control.Close()
		return nil, err
	}
	defer statusWriter.Close()

	c := &p.command
	g := exec.Command(c.Guardian[0], slices.Concat(c.Guardian[1:], c.Args)...)
	g.Env = append(slices.Clip(c.Env), settingsVariable+"="+p.settings.String())
	g.Stdin, g.Stdout, g.Stderr = c.streams()
	g.ExtraFiles = []*os.File{controlReader, statusWriter}
	g.WaitDelay = outputDelay
	// A guardian in a shared group leaves it as soon as the command has inherited it.
	g.SysProcAttr = &syscall.SysProcAttr{Setpgid: !p.settings.sharedGroup}
	if err := g.Start(); err != nil {
		control.Close()
		status.Close()
		return nil, err
	}
	p.guardian, p.control = g, control
	return status, nil
}

// supervise talks to the guardian until it exits. It closes started when the command is running.
func (p *Process) supervise(status *os.File, started chan struct{}) {
	defer close(p.done)
	finished := make(chan struct{})
	var senders sync.WaitGroup
	if p.command.Left != nil {
		senders.Go(func() { p.reportLease(finished) })
	}
	if p.command.Signals != nil {
		senders.Go(func() { p.forwardSignals(started, finished) })
	}
	var once sync.Once
	report := func(r Result, err error) {
		once.Do(func() { p.result, p.err = r, err; close(p.exited) })
	}
	r, err := p.readStatus(status, started, report)
	if errors.Is(err, errGuardianKilled) {
		p.killSurvivors()
	}
	close(finished)
	status.Close()
	_ = p.control.Close()
	senders.Wait()
	p.witness.stop()
	_ = p.guardian.Wait() // its messages say how the command exited
	if s, ok := p.guardian.ProcessState.Sys().(syscall.WaitStatus); ok && p.pid == 0 && s.Signal() == syscall.SIGINT {
		r, err = resultOf(s), nil // Ctrl-C arrived before the guardian had started the command
	}
	report(r, err)
}

func (p *Process) killSurvivors() {
	group := p.pid
	if p.settings.sharedGroup {
		group = 0
	}
	killSurvivors(p.id, group, cmp.Or(p.exitedAt, time.Now()))
}

func (p *Process) reportLease(finished <-chan struct{}) {
	ticker := time.NewTicker(reportInterval)
	defer ticker.Stop()
	for {
		p.resumeGuardian()
		p.send("left", p.command.Left().Milliseconds())
		select {
		case <-ticker.C:
		case <-finished:
			return
		}
	}
}

// forwardSignals forwards the signals that the command has not received directly.
func (p *Process) forwardSignals(started, finished <-chan struct{}) {
	select {
	case <-started:
	case <-finished:
		return
	}
	// Signals that are already queued arrived before the command existed, even if they were sent to the whole group.
	for early := len(p.command.Signals); ; early-- {
		select {
		case s := <-p.command.Signals:
			p.reportGroupSignals()
			switch sig := s.(type) {
			case Withheld:
				p.witness.claim(syscall.Signal(sig))
			case syscall.Signal:
				if !p.witness.claim(sig) || early > 0 {
					p.sendSignal("signal", sig)
				} else {
					p.send("signalled", int64(sig))
				}
			}
		case <-finished:
			return
		}
	}
}

// readStatus reads the guardian's messages up to the last one. It calls reportEarly if the command exits and leaves
// processes behind that may keep running.
func (p *Process) readStatus(status *os.File, started chan<- struct{}, reportEarly func(Result, error)) (Result, error) {
	var r Result
	var job sync.WaitGroup
	stops := make(chan syscall.Signal)
	endJob := sync.OnceFunc(func() {
		close(stops)
		job.Wait()
	})
	defer endJob()
	for lines := bufio.NewScanner(status); lines.Scan(); {
		word, rest, _ := strings.Cut(lines.Text(), " ")
		first, second, _ := strings.Cut(rest, " ")
		n, _ := strconv.Atoi(first)
		switch word {
		case "started":
			p.pid = n
			if p.settings.jobControl {
				job.Go(func() { p.controlJob(stops) })
			}
			close(started)
		case "failed":
			return r, &NotRun{Status: n, Why: second}
		case "lost":
			r.Lost = !p.stopping.Load()
		case "unstoppable":
			r.Unstoppable = true
		case "stopped":
			stops <- syscall.Signal(n)
		case "exited":
			p.exitedAt = time.Now()
			endJob()
			sig, _ := strconv.Atoi(second)
			r.Status, r.Signal = n, syscall.Signal(sig)
		case "remaining":
			for _, f := range p.command.OnRemaining {
				f()
			}
			p.reportGroupSignals()
			p.send("checked", 0)
		case "orphans":
			reportEarly(r, nil)
		case "ended":
			r.Status = n
			return r, nil
		}
	}
	return r, errGuardianKilled
}
