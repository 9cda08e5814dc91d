package raftfsm_test

import (
	"crypto/rand"
	"testing"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// A leader stops within five seconds although a follower froze while receiving its snapshot. The Raft library would
// wait minutes for that transfer.
func TestALeaderThatStopsDoesNotWaitForAMemberThatHangs(t *testing.T) {
	withCluster(t, raftfsmtest.Config{SnapshotBytes: 32 << 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, hangs := c.Leader(), c.Followers()[0]
		c.Crash(hangs)
		data := make([]byte, 600<<10)
		for _, p := range []string{"/a", "/b", "/c", "/d", "/e"} {
			rand.Read(data) // never fails, and cannot be compressed
			mustPropose(t, c, leader, znode.PutOp(path(p), string(data)))
		}
		for range 300 { // more entries than the log keeps after a snapshot
			mustPropose(t, c, leader, znode.PutOp(path("/f"), string(data[:16<<10])))
		}
		frozen := c.FreezeInSnapshot(raftfsmtest.Receiver, 0.5)
		c.Start(hangs)
		c.Eventually("the member freezes during the transfer", frozen.Fired)
		begun := time.Now()
		c.Stop(leader)
		if took := time.Since(begun); took > 5*time.Second {
			t.Errorf("stopping the leader took %v, want at most 5s", took)
		}
	})
}
