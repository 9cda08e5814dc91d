package raftfsm

import (
	"io"
	"sync/atomic"
	"time"
)

const (
	// snapshotPauseFactor is the ratio of a paced snapshot's pauses to its work.
	snapshotPauseFactor = 3
	// maxSnapshotPause limits one pause, so that a slow disk does not slow the snapshot down several times over.
	maxSnapshotPause = 20 * time.Millisecond
)

// pacer spreads the work of a snapshot over time while the member is applying entries. The members of a cluster take their
// snapshots at about the same moment, so at full speed they would delay every request.
type pacer struct {
	w        io.Writer
	progress *progress
	overdue  *atomic.Bool // the next snapshot is already due
	index    uint64       // the applied index at the end of the last write
	resumed  time.Time    // the end of the last pause
}

// Write writes b, and then pauses if an entry has been applied since the last write. It does not pause once the next
// snapshot is due, because the log would then outgrow its limit.
func (p *pacer) Write(b []byte) (int, error) {
	n, err := p.w.Write(b)
	if index := p.progress.latest.Load().index; index != p.index && !p.overdue.Load() {
		p.index = index
		time.Sleep(min(snapshotPauseFactor*time.Since(p.resumed), maxSnapshotPause))
	}
	p.resumed = time.Now()
	return n, err
}
