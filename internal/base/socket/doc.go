// Package socket makes small reads and writes on TCP connections cheaper, in two ways.
//
// Package net announces each system call to the Go scheduler, in case it blocks. In a process that was idle, this wakes
// the runtime's monitor thread, which then polls every 20 µs until the process is idle again. A member is idle between
// most messages, so the monitor takes about a tenth of its CPU time. Go's sockets are non-blocking, and a small transfer
// returns within microseconds, so this package skips the announcement. The monitor still wakes up for the next timer,
// and from then on preempts goroutines that run for long.
//
// Package net also updates a runtime timer for each change of a deadline, and net/http makes about ten such changes per
// request. This package passes a deadline on only if a transfer would otherwise miss it.
//
// The package also shows the parts of a connection that package net hides, such as the send buffer; see Control.
package socket
