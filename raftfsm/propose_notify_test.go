package raftfsm_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// maxNoticeDelay is the longest time for which a leader may defer a commit notice.
const maxNoticeDelay = 2 * time.Millisecond

type noWatchers struct{}

func (noWatchers) Publish(*znode.State) {}

// onlyFollower crashes one follower and returns the other, which every commit then needs. Otherwise its append could be
// sent after the commit, and would make a notice unnecessary.
func onlyFollower(c *raftfsmtest.Cluster) int {
	followers := c.Followers()
	c.Crash(followers[1])
	return followers[0]
}

// noticeDelay writes a burst of the given length through the leader after a pause, and returns how much later the
// follower has applied the last write. The simulated network and disks take no time.
func noticeDelay(t *testing.T, c *raftfsmtest.Cluster, follower, writes int) time.Duration {
	t.Helper()
	time.Sleep(2 * time.Second)
	var last znode.Zxid
	for range writes {
		last = mustPropose(t, c, c.Leader(), znode.PutOp(path("/a"), "x")).Zxid
		synctest.Wait()
	}
	start := time.Now()
	for range 1000 { // Poll, because a waiting read would ask for prompt notices.
		synctest.Wait()
		if s, err := c.Node(follower).State(); err == nil && s.Zxid >= last {
			break
		}
		time.Sleep(100 * time.Microsecond)
	}
	return time.Since(start)
}

// A commit notice tells a follower that entries are committed. After a burst of writes, it is delayed by up to
// maxNoticeDelay, unless the follower has client streams. After a single write, it is not delayed.
func TestCommitNoticesAreDeferredOnlyInABurstToAFollowerWithoutStreams(t *testing.T) {
	var streams [3]atomic.Int64
	cfg := raftfsmtest.Config{Attach: func(i int) raftfsmtest.Attachment {
		return raftfsmtest.Attachment{Watchers: noWatchers{}, Streams: func() int { return int(streams[i].Load()) }}
	}}
	withCluster(t, cfg, func(t *testing.T, c *raftfsmtest.Cluster) {
		follower := onlyFollower(c)
		if d := noticeDelay(t, c, follower, 1); d != 0 {
			t.Errorf("a single write reached the follower after %v, want no delay", d)
		}
		// Raft's own periodic append can fall into the delay, so try several times.
		longest := time.Duration(0)
		for range 5 {
			longest = max(longest, noticeDelay(t, c, follower, 5))
		}
		if longest != maxNoticeDelay {
			t.Errorf("the end of a burst reached an idle follower after up to %v, want %v", longest, maxNoticeDelay)
		}
		streams[follower].Store(1)
		if d := noticeDelay(t, c, follower, 5); d != 0 {
			t.Errorf("the end of a burst reached a follower with a stream after %v, want no delay", d)
		}
	})
}

// The leader may delay telling an idle follower of a commit. Writes through any member must still take no virtual time.
func TestWritesThroughFollowersNeverWaitForADeferredNotice(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		time.Sleep(2 * time.Second)
		start := time.Now()
		for i := range 30 {
			mustPropose(t, c, i/5%3, znode.PutOp(path("/a"), "x"))
		}
		if d := time.Since(start); d != 0 {
			t.Errorf("30 writes waited for %v, want no delay", d)
		}
	})
}

// The leader may delay telling an idle follower of a commit. Thirty calls of StateAt on a follower, each for a new
// zxid, wait for at most one such delay in total.
func TestOnlyTheFirstReadAtAZxidWaitsForADeferredNotice(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		time.Sleep(2 * time.Second)
		start := time.Now()
		for range 30 {
			mustPropose(t, c, c.Leader(), znode.PutOp(path("/a"), "x"))
			z := mustPropose(t, c, c.Leader(), znode.PutOp(path("/a"), "y")).Zxid
			if _, err := c.Node(c.Followers()[0]).StateAt(context.Background(), z); err != nil {
				t.Fatalf("StateAt(%d) on a follower = %v, want nil", z, err)
			}
		}
		if d := time.Since(start); d > maxNoticeDelay {
			t.Errorf("30 reads waited for %v, want at most %v", d, maxNoticeDelay)
		}
	})
}
