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

// beyondTheLog writes until a member's log no longer contains its earlier position.
func beyondTheLog(t *testing.T, c *raftfsmtest.Cluster, i int) {
	t.Helper()
	data, before := string(make([]byte, 1000)), c.Node(i).Stats().LastIndex
	c.Eventually("the log's beginning is dropped", func() bool {
		must(t, c, i, znode.PutOp(path("/big"), data))
		first, err := c.Disk(i).FirstIndex()
		return err == nil && first > before+1
	})
}

// The leader's snapshot is corrupted on disk. A member that needs it must not have to wait for the next scheduled
// snapshot.
func TestADamagedSnapshotOfTheLeaderKeepsNobodyBehind(t *testing.T) {
	story(t, raftfsmtest.Config{SnapshotBytes: 32 << 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, away := c.Leader(), c.Followers()[0]
		c.Crash(away)
		before := c.SnapshotIndex(away)
		beyondTheLog(t, c, leader)
		c.DamageSnapshots(leader)
		c.Start(away)
		c.Converge()
		if c.SnapshotIndex(away) == before {
			t.Error("no snapshot was sent: nothing is tested")
		}
	})
}

// No snapshot is readable, and the start of the log has been compacted.
func TestAMemberWithoutItsPastDoesNotStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := raftfsmtest.New(t, raftfsmtest.Config{Members: 1, SnapshotBytes: 32 << 10})
		c.WaitReady()
		beyondTheLog(t, c, 0)
		c.Crash(0)
		c.DamageSnapshots(0)
		var refused *guard.StoreError
		if err := c.TryStart(0); !errors.As(err, &refused) || refused.Reason != guard.ReasonDamaged {
			t.Errorf("it starts, or says %v", err)
		}
	})
}

// A member that starts alone cannot know which writes were committed while it was down.
func TestAMemberThatStartsAloneSaysWhatItLacks(t *testing.T) {
	story(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		for i := range c.Len() {
			c.Crash(i)
		}
		c.Start(0)
		for range 10 { // through its attempts to be elected
			time.Sleep(time.Second)
			if _, err := c.Node(0).State(); !errors.Is(err, command.ErrAlone) || !errors.Is(err, command.ErrBehind) {
				t.Fatalf("it says %v", err)
			}
		}
		c.Start(1)
		c.WaitReady()
		if _, err := c.Node(0).State(); err != nil {
			t.Errorf("with a majority: %v", err)
		}
	})
}
