package raftfsm

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/znode"
)

// The snapshot writer pauses in proportion to its last write, up to maxSnapshotPause, if the applied index has
// advanced. It does not pause if the snapshot is overdue.
func TestASnapshotPausesOnlyWhileEntriesAreApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var work time.Duration
		applied := &progress{}
		p := &pacer{progress: applied, overdue: new(atomic.Bool), resumed: time.Now(), w: writerFunc(func(b []byte) (int, error) {
			time.Sleep(work)
			return len(b), nil
		})}
		for _, tt := range []struct {
			index       uint64
			work, pause time.Duration
			overdue     bool
		}{
			{0, time.Millisecond, 0, false},
			{1, time.Millisecond, snapshotPauseFactor * time.Millisecond, false},
			{2, time.Second, maxSnapshotPause, false},
			{2, time.Millisecond, 0, false},
			{3, time.Millisecond, 0, true},
		} {
			applied.publish(&view{index: tt.index, state: &znode.State{}})
			p.overdue.Store(tt.overdue)
			start := time.Now()
			work = tt.work
			if _, err := p.Write([]byte("x")); err != nil || time.Since(start)-work != tt.pause {
				t.Errorf("case %+v: Write() paused for %s and returned %v, want %s and nil", tt, time.Since(start)-work, err, tt.pause)
			}
		}
	})
}
