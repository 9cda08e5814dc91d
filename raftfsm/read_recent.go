package raftfsm

import (
	"slices"
	"sync/atomic"
	"time"
)

// recentWindow is how long ago a probe may have begun for its result to count as recent. The leader responds to a probe from a
// confirmation that may itself be four beats old, so with the default heartbeat, a recent state lacks no write that was
// acknowledged 5 s ago.
const recentWindow = 2500 * time.Millisecond

// recentCommits remembers the commit indexes that the recent probes of the leader have returned.
type recentCommits struct {
	marks atomic.Pointer[[]probedCommit] // newest first; never modified once stored
}

// probedCommit is a commit index of the leader from after the time at which a probe began.
type probedCommit struct {
	index uint64
	began time.Time
}

// isRecent uses both clocks, because the monotonic one stops while the machine is suspended, and the other can be put back.
func (c probedCommit) isRecent(now time.Time) bool {
	return now.Sub(c.began) < recentWindow && now.Round(0).Sub(c.began) < recentWindow
}

// record adds the result of a probe. Only one goroutine may call it.
func (r *recentCommits) record(c probedCommit) {
	marks := []probedCommit{c}
	if earlier := r.marks.Load(); earlier != nil {
		marks = append(marks, *earlier...)
	}
	now := time.Now()
	marks = slices.DeleteFunc(marks, func(c probedCommit) bool { return !c.isRecent(now) })
	r.marks.Store(&marks)
}

// HasRecentState reports whether this member has applied every write that was acknowledged more than a few seconds ago. It
// returns false if the member cannot know, because it has been cut off or paused. It sends nothing and never waits.
//
// Health cannot answer this question, because it disregards the time for which the process was paused, and tolerates a lag.
func (n *Node) HasRecentState() bool {
	marks := n.health.recent.marks.Load()
	if marks == nil {
		return false
	}
	applied := n.progress.finished.Load()
	i := slices.IndexFunc(*marks, func(c probedCommit) bool { return c.index <= applied })
	return i >= 0 && (*marks)[i].isRecent(time.Now())
}
