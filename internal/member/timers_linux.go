package member

import (
	"runtime"
	"syscall"
	"time"
)

// timerSlack is how late the kernel may end a thread's sleep. It matches the resolution of Go's timers on Linux.
const timerSlack = time.Millisecond

// relaxTimers makes the Go runtime's monitor thread poll less often. Each sync of the log wakes that thread, which then
// polls every 20 µs until the member is idle again. On two processors it competes with the member's own threads, and
// causes half of a write's context switches.
//
// The setting can only be applied to all threads, and it also makes an idle thread slower to take over work. It is
// therefore not used with more processors, where the monitor has one to itself, or with a single one, which the monitor
// must hand over promptly during a sync.
func relaxTimers() {
	if runtime.GOMAXPROCS(0) == 2 {
		// The call fails in a program that was built with cgo, which is harmless.
		_, _, _ = syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(timerSlack.Nanoseconds()), 0)
	}
}
