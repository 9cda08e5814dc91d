package raftfsm

import (
	"cmp"
	"log/slog"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"holt/raftfsm/background"
	"holt/raftfsm/command"
	"holt/raftfsm/guard"
	"holt/raftfsm/znode"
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
	// maxHistoryCut is the largest factor by which one step reduces the history, because its effect is only estimated.
	maxHistoryCut = 4
	// cutRequestTTL is how long a member reports a request to lower the budget of the history.
	cutRequestTTL = 2 * settingsEvery
	// The room from a cut of the history must last for lastingFor, at the rate at which other programs have filled the disk
	// during the last one or two intervals of shareSampleEvery.
	lastingFor       = time.Hour
	shareSampleEvery = 30 * time.Second
)

// disk tracks free disk space.
type disk struct {
	full    atomic.Bool
	free    atomic.Uint64 // free bytes at the last check
	reclaim reclaim
	shares  struct{ first, older, newer diskShare } // only watchDisk's goroutine uses them

	unchecked uint64        // log bytes since the last signal on checkNow; only the apply goroutine uses it
	checkNow  chan struct{} // capacity 1

	historyCut   atomic.Pointer[cutRequest] // the latest request, or nil
	cutRequested chan struct{}              // capacity 1

	checking, shrinking, dropping *background.Status
}

// checkDataDir is the next step after a failure in the data directory.
const checkDataDir = "check the free space and the permissions in HOLT_DATA_DIR"

func (d *disk) track(log *slog.Logger) {
	d.checking = background.Track(log, background.Task{Name: "disk_check", Problem: "failed to check free disk space", Action: checkDataDir})
	d.shrinking = background.Track(log, background.Task{Name: "disk_cleanup", Problem: "failed to release the disk space of deleted log entries", Action: checkDataDir})
	d.dropping = background.Track(log, background.Task{Name: "disk_cleanup", Problem: "failed to delete older snapshots", Action: checkDataDir})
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
		n.sampleDiskShare()
		if n.disk.full.Load() {
			n.makeSpace()
		} else {
			n.disk.shrinking.Clear()
			n.disk.dropping.Clear()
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
	if err == nil && free < required && !n.disk.full.Load() && n.cfg.Storage.DropOlder != nil {
		n.dropOlder() // This is cheap, and it often makes enough space for the next snapshot.
		free, required, err = n.diskSpace()
	}
	n.disk.checking.Report(err)
	if err != nil {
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

// snapshotSpace tracks the figures from which the disk space for future snapshots is estimated.
type snapshotSpace struct {
	latest  atomic.Pointer[snapshotSize] // nil if there is no snapshot
	written atomic.Int64                 // the bytes that the snapshot in progress has written
}

// snapshotSize holds the sizes of a snapshot in bytes.
type snapshotSize struct{ state, file int64 }

// needed estimates the free space that a member needs to take snapshots of a state of the given size indefinitely. A
// snapshot is written before its predecessor is deleted, so the disk must hold two. The estimate assumes that the growth of
// the state since the latest snapshot cannot be compressed.
func (s *snapshotSpace) needed(stateBytes int64) uint64 {
	latest := cmp.Or(s.latest.Load(), &snapshotSize{})
	next := min(stateBytes, latest.file+max(stateBytes-latest.state, 0))
	return uint64(max(next+max(next-latest.file, 0)-s.written.Load(), 0))
}

// stateBytes estimates the change in the size of the state that changes its snapshot by fileBytes. As in needed, growth
// is assumed to be incompressible.
func (s *snapshotSpace) stateBytes(fileBytes int64) int64 {
	latest := s.latest.Load()
	if fileBytes >= 0 || latest == nil || latest.file == 0 {
		return fileBytes
	}
	return int64(max(float64(fileBytes)/float64(latest.file), -1) * float64(latest.state))
}

// reclaim records the last attempt to reclaim space. Only watchDisk's goroutine uses it.
type reclaim struct {
	next         time.Time
	index        uint64 // the applied index at that attempt
	historyBytes int64  // the budget of the history at that attempt
}

// cutRequest is a request of this member to lower the budget of the history.
type cutRequest struct {
	command.HistoryCut
	at time.Time
}

// diskShare is the space that other programs leave to this member at some time, whether it uses that space or not.
type diskShare struct {
	bytes int64
	used  int64
	at    time.Time
}

// lostSince returns the space that other programs have taken since an earlier share. It leaves out as much as the other members
// would use if they had the same disk, because a cut shrinks their files too.
func (s diskShare) lostSince(earlier diskShare, otherMembers int) int64 {
	return max(earlier.bytes-s.bytes-int64(otherMembers)*s.used, 0)
}

func (n *Node) freeBytes() int64 { return int64(min(n.disk.free.Load(), znode.MaxSettingBytes)) }

// diskShare must be called right after checkDisk.
func (n *Node) diskShare() diskShare {
	share := diskShare{bytes: n.freeBytes(), at: time.Now()}
	if dir := n.cfg.Storage.Dir; dir != "" {
		share.used = guard.UsedBytes(dir)
		share.bytes += share.used
	}
	return share
}

func (n *Node) sampleDiskShare() {
	if s := &n.disk.shares; time.Since(s.newer.at) >= shareSampleEvery {
		now := n.diskShare()
		if s.first.at.IsZero() {
			s.first = now
			if n.disk.full.Load() { // The member has not seen the disk fill up, so any other file may be the cause.
				s.first.bytes = int64(min(guard.CapacityBytes(n.cfg.Storage.Dir), znode.MaxSettingBytes))
			}
		}
		s.older = cmp.Or(s.newer, now)
		s.newer = now
	}
}

// cutWouldLast reports whether writes would keep working without the history. Otherwise it would be lost for nothing.
func (n *Node) cutWouldLast(state *znode.State) bool {
	now, shares := n.diskShare(), &n.disk.shares
	observed := now.at.Sub(shares.older.at)
	if observed < reclaimPause {
		return false
	}
	free := n.freeBytes() - max(shares.older.bytes-now.bytes, 0)*int64(lastingFor/observed)
	history := state.Versions.Bytes()
	if _, toLast := n.spareStateBytes(state, free); history+toLast >= 0 {
		return true
	}
	// A disk that is too small for any margin needs the cut too, but only if the cluster has filled it by itself.
	toResume, _ := n.spareStateBytes(state, free)
	withoutOthers, _ := n.spareStateBytes(state, n.freeBytes()+now.lostSince(shares.first, len(n.others())))
	return withoutOthers < 0 && history+toResume >= 0
}

// makeSpace is called while the disk is nearly full. It asks for a smaller history only after it has deleted the log and
// the older snapshots.
func (n *Node) makeSpace() {
	v := n.progress.latest.Load()
	if n.reclaimSpace(v) {
		n.checkDisk()
	}
	if n.disk.reclaim.index != v.index {
		return
	}
	history := v.state.Versions.Bytes()
	_, toLast := n.spareStateBytes(v.state, n.freeBytes())
	if toLast >= 0 || history == 0 || !n.cutWouldLast(v.state) {
		return
	}
	budget := max(history+toLast, history/maxHistoryCut, 1) // 0 would turn the history off.
	n.disk.historyCut.Store(&cutRequest{command.HistoryCut{From: v.state.Settings.HistoryBytes, To: budget}, time.Now()})
	select {
	case n.disk.cutRequested <- struct{}{}:
	default:
	}
}

// spareStateBytes estimates by how much the state may grow, or if negative must shrink, for this member to accept writes:
// toResume at this moment, and toLast also while the log grows and the next snapshot is written.
func (n *Node) spareStateBytes(state *znode.State, free int64) (toResume, toLast int64) {
	reserve := int64(min(n.cfg.DiskReserve, znode.MaxSettingBytes))
	next := int64(n.progress.space.needed(state.Size()))
	log := min(2*n.cfg.SnapshotBytes, reserve/2)
	// A byte of the state takes space in the latest snapshot, and again in the next one.
	now := min(free-reserve, (free-next-reserve/snapshotMarginShare)/2)
	lasting := min(free-reserve-log, (free-next-reserve-log)/2)
	return n.progress.space.stateBytes(now), n.progress.space.stateBytes(lasting)
}

// reportHistorySpace adds to r how much history the disk can hold.
func (n *Node) reportHistorySpace(r *Report, state *znode.State) {
	if n.cfg.FreeBytes == nil {
		return
	}
	_, spare := n.spareStateBytes(state, n.freeBytes())
	r.HistorySpace = max(state.Versions.Bytes()+spare, 1)
	if request := n.disk.historyCut.Load(); request != nil && time.Since(request.at) < cutRequestTTL {
		r.HistoryCut = request.HistoryCut
	}
}

// historyBudgetForDisks returns the budget that the leader should propose if the members are configured for wanted.
//
// The budget falls only if a voter has run out of space and no quorum has enough. Otherwise a leader with a full disk
// transfers its leadership. The budget rises as far as a quorum has space, but in large steps, so that it does not oscillate.
func historyBudgetForDisks(state *znode.State, wanted int64, servers []server, reports map[string]Report) int64 {
	current := state.Settings.HistoryBytes
	var spaces []int64
	var cut int64
	for _, s := range servers {
		switch r, reported := reports[s.Name]; {
		case !s.Voter:
		case !reported:
			spaces = append(spaces, 0)
		default:
			spaces = append(spaces, cmp.Or(r.HistorySpace, math.MaxInt64))
			if r.HistoryCut.From == current {
				cut = max(cut, r.HistoryCut.To)
			}
		}
	}
	if len(spaces) == 0 {
		return wanted
	}
	slices.Sort(spaces)
	switch quorumSpace := spaces[(len(spaces)-1)/2]; {
	case current == 0:
		return wanted
	case cut > 0 && quorumSpace < state.Versions.Bytes():
		return min(wanted, max(cut, quorumSpace))
	case quorumSpace >= min(wanted, 2*current):
		return min(wanted, quorumSpace)
	}
	return min(wanted, current)
}

// reclaimSpace frees the space that deleted data still occupies in the log and in older snapshots, and reports whether
// it tried. v is the current view. It does nothing if no entry has been applied since the last attempt, or if that attempt
// was recent and the history has not been cut since.
func (n *Node) reclaimSpace(v *view) bool {
	r, s := &n.disk.reclaim, n.cfg.Storage
	paused := time.Now().Before(r.next) && v.state.Settings.HistoryBytes >= r.historyBytes
	if s.DropOlder == nil || s.Shrink == nil || v.index == r.index || paused || !n.size.running.CompareAndSwap(false, true) {
		return false
	}
	begun := time.Now()
	n.dropOlder() // frees space for the new snapshot
	n.compact(reclaimTrailing)
	n.dropOlder()
	n.disk.shrinking.Report(s.Shrink())
	took := time.Since(begun)
	*r = reclaim{next: time.Now().Add(max(reclaimPause, reclaimShare*took)), index: v.index, historyBytes: v.state.Settings.HistoryBytes}
	n.log.Info("deleted old log entries and snapshots because the disk is nearly full", "took", took.String())
	return true
}

func (n *Node) dropOlder() {
	n.disk.dropping.Report(n.cfg.Storage.DropOlder())
}
