package raftfsm_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

const (
	heartbeat = raftfsm.DefaultHeartbeat
	// recoveryLimit is how long a connected majority may take to accept a write. In the worst case a stalled snapshot
	// must time out (two heartbeats), the followers must notice that the leader is gone (up to three), and an election
	// must be repeated after a split vote (up to two each time).
	recoveryLimit = 10 * heartbeat
)

// writeEntries commits count log entries through member i.
func writeEntries(t *testing.T, c *raftfsmtest.Cluster, i, count int) {
	t.Helper()
	for k := range count {
		mustPropose(t, c, i, znode.PutOp(path("/filler"), fmt.Sprint(k, strings.Repeat("x", 200))))
	}
}

// requireWrite fails the test unless a write through member i succeeds within limit.
func requireWrite(t *testing.T, c *raftfsmtest.Cluster, i int, limit time.Duration) {
	t.Helper()
	if _, err := propose(t, c, i, limit, znode.PutOp(path("/probe"), "x")); err != nil {
		t.Fatalf("a write through %s with a timeout of %v returned %v, want nil\n%s", c.Name(i), limit, err, c.Describe())
	}
}

// requireCatchUp fails the test unless the follower applies the leader's whole log within limit.
func requireCatchUp(t *testing.T, c *raftfsmtest.Cluster, follower, leader int, limit time.Duration) {
	t.Helper()
	want, start := c.Node(leader).Stats().LastIndex, time.Now()
	c.Eventually("the follower catches up", func() bool { return c.Node(follower).Stats().AppliedIndex >= want })
	if took := time.Since(start); took > limit {
		t.Fatalf("%s caught up after %v, want at most %v", c.Name(follower), took, limit)
	}
}

// The sender or the receiver of a snapshot freezes, as if by SIGSTOP, at the start, middle or end of the transfer. A
// write through the third member still succeeds within recoveryLimit, and all members converge after the freeze ends.
func TestClusterSurvivesAFreezeDuringASnapshotTransfer(t *testing.T) {
	for name, side := range map[string]raftfsmtest.Side{"sender": raftfsmtest.Sender, "receiver": raftfsmtest.Receiver} {
		for _, fraction := range []float64{0, 0.5, 1} {
			t.Run(fmt.Sprint(name, " at ", fraction), func(t *testing.T) {
				withCluster(t, raftfsmtest.Config{SnapshotBytes: 16 << 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
					leader, behind, other := c.Leader(), c.Followers()[0], c.Followers()[1]
					c.Crash(behind)
					writeEntries(t, c, leader, 300)
					frozen := c.FreezeInSnapshot(side, fraction)
					c.Start(behind)
					c.Eventually("the member freezes", frozen.Fired)
					requireWrite(t, c, other, recoveryLimit)
					c.Heal()
					c.Converge()
				})
			})
		}
	}
}

// A follower that is short of disk space compacts the entries of an append whose response was lost. The leader then
// repeats the append, which refers to entries that the follower no longer has. The follower must still catch up within
// one heartbeat timeout, and can then form a quorum with the leader.
func TestFollowerThatCompactedPastTheLeadersPositionCatchesUp(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, short, other := c.Leader(), c.Followers()[0], c.Followers()[1]
		c.Crash(short)
		writeEntries(t, c, leader, 80) // An append with the first of them may already wait for the connection.
		c.Disk(short).SetFree(0)
		lost := c.LoseResponse(short, 40, true)
		c.Start(short)
		c.Eventually("the response is lost", lost.Fired)
		time.Sleep(8 * time.Second)
		if first := c.Log(short)[0].Index; first < 30 {
			t.Fatalf("the follower's log still starts at %d, so the test would prove nothing", first)
		}
		c.Heal()
		writeEntries(t, c, leader, 1)
		requireCatchUp(t, c, short, leader, heartbeat)
		c.Crash(other)
		requireWrite(t, c, leader, heartbeat)
	})
}

// A follower that was down for 3 or 22 seconds catches up within one heartbeat timeout of its restart, whether it needs
// one entry or a snapshot. It can then form a quorum with the leader.
func TestReturningMemberReplicatesWithinOneHeartbeat(t *testing.T) {
	// A member that missed 300 entries needs a snapshot.
	for _, missed := range []int{1, 300} {
		for _, downtime := range []time.Duration{3 * time.Second, 22 * time.Second} {
			t.Run(fmt.Sprintf("%d entries in %v", missed, downtime), func(t *testing.T) {
				withCluster(t, raftfsmtest.Config{SnapshotBytes: 16 << 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
					leader, returning, other := c.Leader(), c.Followers()[0], c.Followers()[1]
					c.Crash(returning)
					writeEntries(t, c, leader, missed)
					time.Sleep(downtime)
					c.Start(returning)
					requireCatchUp(t, c, returning, leader, heartbeat)
					c.Crash(other)
					requireWrite(t, c, leader, heartbeat)
				})
			})
		}
	}
}

func TestMemberThatDiedDuringASnapshotTransferReplicatesWithinOneHeartbeat(t *testing.T) {
	withCluster(t, raftfsmtest.Config{SnapshotBytes: 16 << 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, returning := c.Leader(), c.Followers()[0]
		c.Crash(returning)
		writeEntries(t, c, leader, 300)
		frozen := c.FreezeInSnapshot(raftfsmtest.Receiver, 0.5)
		c.Start(returning)
		c.Eventually("the receiver freezes", frozen.Fired)
		c.Crash(returning)
		time.Sleep(22 * time.Second)
		c.Start(returning)
		requireCatchUp(t, c, returning, leader, heartbeat*3/5) // This allows for one retry, but not for CommitTimeout too.
	})
}

func TestFollowerWhoseDiskWasFullReplicatesWithinOneHeartbeat(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, full := c.Leader(), c.Followers()[0]
		c.Disk(full).Break(raftfsmtest.ErrNoSpace)
		writeEntries(t, c, leader, 3)
		time.Sleep(22 * time.Second)
		c.Disk(full).Break(nil)
		requireCatchUp(t, c, full, leader, heartbeat)
	})
}

// Four transfers to a follower that lacks entries because its disk is full all fail. After each, a write succeeds
// within recoveryLimit.
func TestFailedLeadershipTransfersDoNotBlockWrites(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, full := c.Leader(), c.Followers()[0]
		c.Disk(full).Break(raftfsmtest.ErrNoSpace)
		writeEntries(t, c, leader, 3)
		time.Sleep(time.Second)
		for range 4 {
			ctx, cancel := context.WithTimeout(context.Background(), 2*heartbeat)
			err := c.Node(leader).Transfer(ctx, c.Name(full))
			cancel()
			if err == nil {
				t.Fatal("leadership was transferred to a member that lacks entries")
			}
			requireWrite(t, c, leader, recoveryLimit)
		}
	})
}

// A former leader's pooled connection to a member is dead after that member restarts. When the current leader then
// crashes, a write through the former leader must still succeed within one heartbeat timeout.
func TestStaleConnectionsDoNotDelayAnElection(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		old, next, lagging := c.Leader(), c.Followers()[0], c.Followers()[1]
		writeEntries(t, c, old, 10)
		transfer := func(from, to int) error {
			ctx, cancel := context.WithTimeout(context.Background(), 4*heartbeat)
			defer cancel()
			return c.Node(from).Transfer(ctx, c.Name(to))
		}
		if err := transfer(old, next); err != nil {
			t.Fatal(err)
		}
		c.Converge()
		c.Crash(lagging)
		writeEntries(t, c, next, 1) // Now only the former leader can succeed the current one.
		c.Converge()
		c.Cut(next, lagging)
		c.Start(lagging)
		time.Sleep(heartbeat / 2)
		c.Crash(next)
		requireWrite(t, c, old, heartbeat)
	})
}

// More than MaxTrailingLogs entries trigger a snapshot, even though their total size is far below SnapshotBytes.
func TestManySmallEntriesTriggerASnapshot(t *testing.T) {
	tier.Slow(t)
	// The entries add up to less than a quarter of SnapshotBytes.
	withCluster(t, raftfsmtest.Config{Members: 1, SnapshotBytes: 4 << 20, JournalBytes: 1 << 20}, func(t *testing.T, c *raftfsmtest.Cluster) {
		for range raftfsm.MaxTrailingLogs + 100 {
			mustPropose(t, c, 0, znode.PutOp(path("/colour"), "blue"))
		}
		c.Eventually("a snapshot exists", func() bool { return c.SnapshotIndex(0) > 0 })
	})
}

// While a slow snapshot is being written, enough entries arrive to make another one due. That second snapshot is taken
// although nothing more is written.
func TestSnapshotThatBecomesDueDuringAnotherIsTaken(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 1, SnapshotBytes: 16 << 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
		c.Disk(0).SlowSnapshots(10 * time.Second)
		writeEntries(t, c, 0, 300)
		c.Eventually("a snapshot covers the whole log", func() bool { return c.SnapshotIndex(0) >= 300 })
	})
}
