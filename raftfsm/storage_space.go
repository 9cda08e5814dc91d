package raftfsm

import (
	"sync/atomic"
	"time"
)

const (
	// diskCheckEvery is the interval between checks of free disk space.
	diskCheckEvery = time.Second
	// diskChecksPerReserve is how often free space is also checked while the log grows by the size of the reserve. A fast
	// disk can fill the whole reserve within diskCheckEvery.
	diskChecksPerReserve = 16
	// snapshotMarginShare determines the space that must remain beyond the next snapshot, as a fraction of the reserve.
	snapshotMarginShare = 2
	// DefaultDiskReserve is the free space, in bytes, below which writes that grow the state are rejected.
	DefaultDiskReserve = 256 << 20
	// reclaimTrailing is how many log entries a member keeps when disk space is low. Members that lag further receive a
	// snapshot.
	reclaimTrailing = 16
	// reclaimPause is the minimum interval between attempts to reclaim space. The interval is also at least
	// reclaimShare times the duration of the last attempt.
	reclaimPause = 5 * time.Second
	reclaimShare = 10
)

// disk tracks free disk space.
type disk struct {
	full    atomic.Bool
	free    atomic.Uint64 // free bytes at the last check
	reclaim reclaim

	unchecked uint64        // log bytes since the last signal on checkNow; only the apply goroutine uses it
	checkNow  chan struct{} // capacity 1
}

// noteLogGrowth requests a check of the free space whenever the log has grown by a fraction of the reserve.
func (n *Node) noteLogGrowth(bytes int64) {
	d := &n.disk
	if d.unchecked += uint64(bytes); d.unchecked < n.cfg.DiskReserve/diskChecksPerReserve {
		return
	}
	d.unchecked = 0
	select {
	case d.checkNow <- struct{}{}:
	default:
	}
}

// watchDisk monitors free space, so that writes that grow the state are rejected while it is low.
func (n *Node) watchDisk() {
	if n.cfg.FreeBytes == nil {
		return
	}
	tick := time.NewTicker(diskCheckEvery)
	defer tick.Stop()
	for {
		n.checkDisk()
		if n.disk.full.Load() && n.reclaimSpace() {
			n.checkDisk()
		}
		select {
		case <-tick.C:
		case <-n.disk.checkNow:
		case <-n.stop:
			return
		}
	}
}

func (n *Node) checkDisk() {
	free, required, err := n.diskSpace()
	if err == nil && free < required && required > n.cfg.DiskReserve && !n.disk.full.Load() && n.cfg.Storage.DropOlder != nil {
		n.dropOlder() // This is cheap, and it often makes enough space for the next snapshot.
		free, required, err = n.diskSpace()
	}
	if err != nil {
		n.log.Warn("failed to check free disk space", "error", err)
		return
	}
	n.disk.free.Store(free)
	full := free < required
	if n.disk.full.Swap(full) == full {
		return
	}
	if full {
		n.log.Error("the disk is nearly full: only deletes are accepted", "free_bytes", free, "reserve_bytes", required)
	} else {
		n.log.Info("the disk has enough free space again", "free_bytes", free)
	}
}

// diskSpace returns the free space, and the space that must be free for the state to grow. The latter is the reserve, or
// more if the next snapshot needs more. Only a snapshot lets the member delete its log, so a member whose log had taken that
// space could not free any.
func (n *Node) diskSpace() (free, required uint64, err error) {
	needed := n.progress.space.needed(n.progress.latest.Load().state.Size())
	free, err = n.cfg.FreeBytes()
	return free, max(n.cfg.DiskReserve, needed+n.cfg.DiskReserve/snapshotMarginShare), err
}

// reclaim records the last attempt to reclaim space. Only watchDisk's goroutine uses it.
type reclaim struct {
	next  time.Time
	index uint64 // the applied index at that attempt
}

// reclaimSpace frees the space that deleted data still occupies in the log and in older snapshots, and reports whether
// it tried. It does nothing if the last attempt was recent or no entry has been applied since.
func (n *Node) reclaimSpace() bool {
	r, s, index := &n.disk.reclaim, n.cfg.Storage, n.progress.latest.Load().index
	if s.DropOlder == nil || s.Shrink == nil || index == r.index || time.Now().Before(r.next) || !n.size.running.CompareAndSwap(false, true) {
		return false
	}
	begun := time.Now()
	n.dropOlder() // frees space for the new snapshot
	n.compact(reclaimTrailing)
	n.dropOlder()
	if err := s.Shrink(); err != nil {
		n.log.Warn("failed to release the disk space of deleted log entries", "error", err)
	}
	took := time.Since(begun)
	r.next, r.index = time.Now().Add(max(reclaimPause, reclaimShare*took)), index
	n.log.Info("deleted old log entries and snapshots because the disk is nearly full", "took", took.String())
	return true
}

func (n *Node) dropOlder() {
	if err := n.cfg.Storage.DropOlder(); err != nil {
		n.log.Warn("failed to delete older snapshots", "error", err)
	}
}
