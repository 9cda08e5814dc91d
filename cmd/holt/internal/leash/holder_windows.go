package leash

import (
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// outputDelay bounds the wait for an output pipe to close after the command has exited.
const outputDelay = 5 * time.Second

// A terminated job's processes hold their ports and files until they have exited. These constants bound that wait.
const exitPolls, exitPollInterval = 250, 20 * time.Millisecond

// kernel32 is called directly where package windows takes a pointer as an integer, which lets its target move.
var kernel32 = windows.NewLazySystemDLL("kernel32.dll")

// Process is a command that has been started.
type Process struct {
	outcome
	job     windows.Handle // the job object that contains the command and its descendants
	release sync.Once      // closes job
}

// Start starts a command. Its arguments are joined without quoting, because cmd.exe parses its own command line. Leases
// and signals are not supported on Windows.
func Start(c *Command) (*Process, error) {
	cmd := exec.Command(c.Args[0])
	// The command is suspended until it is in the job, so that none of its children starts outside.
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: strings.Join(c.Args, " "), CreationFlags: windows.CREATE_SUSPENDED}
	cmd.Env, cmd.WaitDelay = c.Env, outputDelay
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.streams()
	if err := cmd.Start(); err != nil {
		return nil, &NotRun{Status: 126, Why: err.Error()}
	}
	p := &Process{outcome: newOutcome()}
	var err error
	_ = cmd.Process.WithHandle(func(h uintptr) { err = p.resumeInJob(windows.Handle(h), c.KeepOrphans) }) // fails only after Wait
	if err != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		p.closeJob()
		return nil, &NotRun{Status: 126, Why: "cannot supervise the command: " + err.Error()}
	}
	go func() {
		err := cmd.Wait()
		if cmd.ProcessState == nil {
			p.err = err
		} else {
			p.result.Status = cmd.ProcessState.ExitCode()
		}
		p.release.Do(p.closeJob)
		close(p.exited)
		close(p.done)
	}()
	return p, nil
}

// resumeInJob puts a suspended process into a new job. Unless keepOrphans is set, the job's processes are killed when
// it is closed, which also happens if the holder is killed.
func (p *Process) resumeInJob(process windows.Handle, keepOrphans bool) (err error) {
	if p.job, err = windows.CreateJobObject(nil, nil); err != nil {
		return err
	}
	var limits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_BREAKAWAY_OK
	if !keepOrphans {
		limits.BasicLimitInformation.LimitFlags |= windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	}
	ok, _, err := kernel32.NewProc("SetInformationJobObject").Call(uintptr(p.job), windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(&limits)), unsafe.Sizeof(limits))
	if ok == 0 {
		return err
	}
	if err := windows.AssignProcessToJobObject(p.job, process); err != nil {
		return err
	}
	if status, _, _ := windows.NewLazySystemDLL("ntdll.dll").NewProc("NtResumeProcess").Call(uintptr(process)); status != 0 {
		return windows.NTStatus(status)
	}
	return nil
}

func (p *Process) closeJob() { _ = windows.CloseHandle(p.job) }

// hasProcesses reports whether any process of the job is left.
func (p *Process) hasProcesses() bool {
	var accounting struct { // JOBOBJECT_BASIC_ACCOUNTING_INFORMATION
		_               [4]int64
		_, _, active, _ uint32
	}
	ok, _, _ := kernel32.NewProc("QueryInformationJobObject").Call(uintptr(p.job), windows.JobObjectBasicAccountingInformation,
		uintptr(unsafe.Pointer(&accounting)), unsafe.Sizeof(accounting), 0)
	return ok != 0 && accounting.active > 0
}

// Stop kills a running command and its descendants, and waits for them to exit.
func (p *Process) Stop() {
	p.release.Do(func() {
		defer p.closeJob()
		_ = windows.TerminateJobObject(p.job, 1)
		for i := 0; i < exitPolls && p.hasProcesses(); i++ {
			time.Sleep(exitPollInterval)
		}
	})
	<-p.done
}

// Detach waits for the command to exit.
func (p *Process) Detach() { <-p.done }

// Notify does nothing, because Windows has no signals.
func (p *Process) Notify(syscall.Signal) {}

// InForeground reports false, because Windows has no job control.
func InForeground() bool { return false }
