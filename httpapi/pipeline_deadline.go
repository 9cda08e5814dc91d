package httpapi

import (
	"sync"
	"time"
)

// readDeadline manages the read deadline of a pipeline: BodyTimeout for the rest of a line, and PipelineIdle between
// lines.
type readDeadline struct {
	req *request
	off bool // whether the whole body has already been read

	mu    sync.Mutex // guards the fields below
	line  uint64     // the number of the incomplete line being read, or 0
	since time.Time  // when the wait for the rest of that line began
	fixed time.Time  // the final deadline, once it is set
}

// set must be called before each Read. begun reports whether part of the line has arrived.
func (d *readDeadline) set(line uint64, begun bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch now := time.Now(); {
	case d.off, !d.fixed.IsZero():
	case !begun:
		d.line = 0
		d.req.setReadDeadline(now.Add(d.req.api.cfg.PipelineIdle))
	case line != d.line:
		d.line, d.since = line, now
		fallthrough
	default:
		d.req.setReadDeadline(d.since.Add(d.req.api.cfg.BodyTimeout))
	}
}

// lift clears the deadline while the reader is blocked elsewhere. Over HTTP/2, it would end the body even without a
// Read.
func (d *readDeadline) lift() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.line = 0
	if !d.off && d.fixed.IsZero() {
		d.req.setReadDeadline(time.Time{})
	}
}

// final sets a deadline that can no longer be extended. The reader may be blocked in a Read.
func (d *readDeadline) final(t time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.off && (d.fixed.IsZero() || t.Before(d.fixed)) {
		d.fixed = t
		d.req.setReadDeadline(t)
	}
}
