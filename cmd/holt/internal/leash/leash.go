// Package leash supervises a command: neither the command nor any process that it starts outlives the calling
// process, or the lease that the caller holds.
//
// The caller, called the holder, does not start the command itself. It starts a guardian, a second process of the same
// program, which starts the command. The holder keeps reporting how much of the lease is left. If the lease is about to
// expire, or the holder exits or is killed, the guardian sends SIGTERM to the command and its descendants, and SIGKILL
// after a grace period.
//
// On Linux the guardian adopts orphans, so it finds descendants in any process group or session. That lets a command
// which is started from a terminal stay in the holder's process group, where job control treats it like any other part
// of the job. On other Unix systems the command always gets its own process group, and only that group is supervised.
// The holder then passes the terminal between the two groups. On Windows there is no guardian, and a job object
// contains the descendants.
//
// A request to stop reaches each process at most once, because many programs take a second signal as an order to quit
// without cleaning up. The guardian therefore remembers which processes have received one, and repeats a SIGTERM only if
// the lease is at risk. It sends SIGTERM before SIGKILL to every process, except to the cleanup that a SIGTERM has started.
//
// The two processes exchange lines over a pair of pipes. A holder may start the guardian of a newer release, so
// messages may be added but must keep their meaning. The holder sends:
//
//	left MS      the lease lasts for at least MS more milliseconds
//	signal N     forward signal N to the command
//	signalled N  in place of "signal N", if the signal was sent to the holder's whole process group
//	witnessed N  the holder's process group has received signal N, even if the holder does not forward it
//	checked 0    the reply to "remaining": every signal for the holder's process group has been reported
//	notify N     send signal N to the processes that handle it
//	detach 0     exit, and leave the orphans of a finished command running
//
// The guardian sends:
//
//	started PID     the command is running
//	failed N TEXT   the command could not be started; N is 125, 126 or 127
//	stopped SIG     the terminal has stopped the command; sent only if the holder has asked for it
//	lost            the guardian has begun to stop the command, or the lease has ended beside an unstoppable process
//	unstoppable     the guardian is not permitted to kill a process, and waits for it
//	exited N SIG    the command has exited with status N, from signal SIG if that is not 0
//	remaining       the command left processes behind, which the guardian waits for or stops
//	orphans         the command left processes behind, and they may keep running
//	ended N         the command and all of its descendants have exited
package leash

import (
	"io"
	"os"
	"syscall"
	"time"
)

// Subcommand is the first argument that turns a program which imports this package into a guardian.
const Subcommand = "leash"

// Command describes a command to supervise.
type Command struct {
	Args []string
	Env  []string
	// Guardian is the command line that makes this program call Guard.
	Guardian []string

	// Stdin, Stdout and Stderr are the command's standard streams. A nil stream is the holder's own.
	Stdin          io.Reader
	Stdout, Stderr io.Writer

	// Left returns how long the lease is certain to last, and Length is its duration just after a renewal. The command
	// is sent SIGTERM when a third of Length is left, and SIGKILL when a tenth is left. It is not started unless more than a third
	// is left; see NotRun.LeaseTooShort. A nil Left means no lease.
	Left   func() time.Duration
	Length time.Duration
	// Grace is the time between SIGTERM and SIGKILL for a command without a lease.
	Grace time.Duration

	// Signals are forwarded to the command, except to the processes that have received them as members of the holder's
	// process group. On Linux, SIGTERM and SIGHUP go to the command alone unless it is a shell or timeout(1). All others
	// go to its process group. A value of type Withheld is not forwarded.
	Signals <-chan os.Signal
	// OwnGroup gives the command its own process group even if there is a terminal.
	OwnGroup bool
	// KeepOrphans lets the processes that the command leaves behind run until Process.Stop is called or the holder
	// exits, or for good after Process.Detach. By default they are stopped as soon as the command exits.
	KeepOrphans bool
	// AwaitBackground gives the background work of a command a few seconds to finish, within the lease, unless a signal
	// ended the command. The processes that are then stopped are named on standard error. With this option, KeepOrphans
	// applies only if the command succeeds.
	AwaitBackground bool
	// Service marks a command that runs until it is asked to stop. Its background work is not awaited after SIGTERM, SIGINT
	// or SIGQUIT, however long the command has taken to exit.
	Service bool
	// OnRemaining lists functions that are called if the command exits and its remaining processes must still be awaited or
	// stopped. They must not block.
	OnRemaining []func()
}

// Withheld is a signal that the holder has received and keeps from the command. Reporting it in Command.Signals ensures
// that the next signal is not mistaken for this one.
type Withheld syscall.Signal

// Signal implements os.Signal.
func (Withheld) Signal() {}

func (w Withheld) String() string { return syscall.Signal(w).String() }

// Result describes how a command exited.
type Result struct {
	Status int            // the exit status, or 128 plus the number of the signal that killed the command
	Signal syscall.Signal // the signal that killed the command, or 0
	Lost   bool           // whether the command was stopped because the lease might have expired
	// Unstoppable is set if a process outlasted its grace period because the guardian was not permitted to kill it.
	Unstoppable bool
}

// NotRun is the error for a command that could not be started.
type NotRun struct {
	Status int // 126 if the file is not executable, 127 if it was not found, and otherwise 125
	Why    string
}

func (e *NotRun) Error() string { return e.Why }

// leaseTooShort is the text with which the guardian refuses to start a command that it would have to stop at once.
const leaseTooShort = "the lease was about to expire"

// LeaseTooShort reports whether the command was not started because too little of its lease was left.
func (e *NotRun) LeaseTooShort() bool { return e.Why == leaseTooShort }

// Run runs a command and waits until it and all of its descendants have exited. If both KeepOrphans and
// AwaitBackground are set, the descendants of a command that succeeds are left running instead.
func Run(c *Command) (Result, error) {
	p, err := Start(c)
	if err != nil {
		return Result{}, err
	}
	defer p.Stop()
	r, err := p.Wait()
	succeeded := err == nil && r.Status == 0 && !r.Lost
	if succeeded && c.KeepOrphans && c.AwaitBackground {
		p.Detach()
	}
	return r, err
}

// outcome is the part of Process that is the same on every system.
type outcome struct {
	exited chan struct{} // closed when result and err are set
	done   chan struct{} // closed when no supervised process is left
	result Result
	err    error
}

func newOutcome() outcome { return outcome{exited: make(chan struct{}), done: make(chan struct{})} }

// Exited returns a channel that is closed when Wait would no longer block.
func (o *outcome) Exited() <-chan struct{} { return o.exited }

// Done returns a channel that is closed when the command and all of its descendants have exited.
func (o *outcome) Done() <-chan struct{} { return o.done }

// Wait waits for the command to exit and, unless KeepOrphans is set, for all of its descendants.
func (o *outcome) Wait() (Result, error) {
	<-o.exited
	return o.result, o.err
}

// streams returns the command's standard streams with the defaults filled in.
func (c *Command) streams() (stdin io.Reader, stdout, stderr io.Writer) {
	stdin, stdout, stderr = c.Stdin, c.Stdout, c.Stderr
	if stdin == nil {
		stdin = os.Stdin
	}
	if stdout == nil {
		stdout = os.Stdout
	}
	if stderr == nil {
		stderr = os.Stderr
	}
	return stdin, stdout, stderr
}
