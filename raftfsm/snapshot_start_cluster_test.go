package raftfsm_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/guard"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// writeUntilCompacted writes until a member's log no longer contains its earlier position.
func writeUntilCompacted(t *testing.T, c *raftfsmtest.Cluster, i int) {
	t.Helper()
	data, before := string(make([]byte, 1000)), c.Node(i).Stats().LastIndex
	c.Eventually("the log's beginning is dropped", func() bool {
		mustPropose(t, c, i, znode.PutOp(path("/big"), data))
		first, err := c.Disk(i).FirstIndex()
		return err == nil && first > before+1
	})
}

// The leader's snapshot is corrupted on disk. A member that needs it must not have to wait for the next scheduled
// snapshot.
func TestAFollowerCatchesUpAlthoughTheLeadersSnapshotIsDamaged(t *testing.T) {
	withCluster(t, raftfsmtest.Config{SnapshotBytes: 32 << 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, away := c.Leader(), c.Followers()[0]
		c.Crash(away)
		before := c.SnapshotIndex(away)
		writeUntilCompacted(t, c, leader)
		c.DamageSnapshots(leader)
		c.Start(away)
		c.Converge()
		if c.SnapshotIndex(away) == before {
			t.Error("the follower caught up without a snapshot, but the test needs one")
		}
	})
}

// No snapshot is readable, and the start of the log has been compacted.
func TestAMemberWithOnlyDamagedSnapshotsDoesNotStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := raftfsmtest.New(t, raftfsmtest.Config{Members: 1, SnapshotBytes: 32 << 10})
		c.WaitReady()
		writeUntilCompacted(t, c, 0)
		c.Crash(0)
		c.DamageSnapshots(0)
		var refused *guard.StoreError
		if err := c.TryStart(0); !errors.As(err, &refused) || refused.Reason != guard.ReasonDamaged {
			t.Errorf("TryStart() with only damaged snapshots = %v, want a StoreError with ReasonDamaged", err)
		}
	})
}

// A member that starts alone cannot know which writes were committed while it was down, so State fails with ErrAlone
// until a second member starts.
func TestAMemberThatStartsWithoutAQuorumRefusesLocalReads(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		for i := range c.Len() {
			c.Crash(i)
		}
		c.Start(0)
		for range 10 { // This spans several failed elections.
			time.Sleep(time.Second)
			if _, err := c.Node(0).State(); !errors.Is(err, command.ErrAlone) || !errors.Is(err, command.ErrBehind) {
				t.Fatalf("State() without a quorum = %v, want ErrAlone and ErrBehind", err)
			}
		}
		c.Start(1)
		c.WaitReady()
		if _, err := c.Node(0).State(); err != nil {
			t.Errorf("State() with a quorum = %v, want nil", err)
		}
	})
}
