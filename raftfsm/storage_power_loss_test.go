package raftfsm_test

import (
	"testing"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// A member is killed before an entry is synced. After a restart, it finds the entry in the page cache and reports it to
// the leader, which acknowledges the write. The entry must be durable by then, because the power fails next.
func TestAnUnsyncedEntryFoundAtStartupSurvivesAPowerLoss(t *testing.T) {
	// The long heartbeat prevents an election, because a new leader's first entry would sync the log.
	withCluster(t, raftfsmtest.Config{Heartbeat: 10 * time.Second}, func(t *testing.T, c *raftfsmtest.Cluster) {
		l, f, away := c.Leader(), c.Followers()[0], c.Followers()[1]
		mustPropose(t, c, l, znode.PutOp(path("/a"), "before"))
		c.Converge()
		c.Crash(away)
		c.Disk(f).Slow(time.Second)
		written := make(chan error)
		go func() {
			_, err := propose(t, c, l, time.Minute, znode.PutOp(path("/a"), "acknowledged"))
			written <- err
		}()
		time.Sleep(500 * time.Millisecond)
		c.Crash(f)
		c.Disk(f).Slow(0)
		select {
		case err := <-written:
			t.Fatalf("the write returned %v without a quorum, want it to wait", err)
		default:
		}
		c.Start(f)
		if err := <-written; err != nil {
			t.Fatalf("after the follower's restart, the write returned %v, want nil", err)
		}

		c.LosePower(f)
		c.LosePower(l)
		c.Start(f)
		c.Start(away)
		s, err := linearizable(t, c, away, time.Minute)
		if err != nil || data(s, "/a") != "acknowledged" {
			t.Errorf("a read after the power loss returned %s, %v, want the acknowledged value", describeData(s, "/a"), err)
		}
	})
}

// All members repeatedly lose power at once under a write load, while their journals are reused many times.
func TestAcknowledgedWritesSurviveAPowerLossOfAllMembers(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{SnapshotBytes: historySnapshot}, func(t *testing.T, c *raftfsmtest.Cluster) {
		w := startWriters(c, []int{0, 1, 2}, 5, time.Second)
		for range 8 {
			time.Sleep(300 * time.Millisecond)
			for i := range c.Len() {
				c.LosePower(i)
			}
			for i := range c.Len() {
				c.Start(i)
			}
			c.WaitReady()
		}
		w.halt()
		w.check(t, c.Converge())
		if len(w.done) < 200 {
			t.Errorf("only %d writes succeeded, want at least 200", len(w.done))
		}
	})
}
