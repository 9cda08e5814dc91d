package raftfsm_test

import (
	"testing"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// One follower is down, and each sync on the other takes longer than the leader lease. The slow follower keeps
// responding to heartbeats, so writes succeed and the leader and its term do not change.
func TestALeaderKeepsItsLeaseWhileItsQuorumWaitsForTheDisk(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, others := c.Leader(), c.Followers()
		mustPropose(t, c, leader, znode.PutOp(path("/before"), "x"))
		term := c.Node(leader).Stats().Term
		c.Crash(others[0])
		c.Disk(others[1]).Slow(450 * time.Millisecond)
		for range 5 {
			mustPropose(t, c, leader, sequential("x"))
		}
		if s := c.Node(leader).Stats(); !s.Leader || s.Term != term {
			t.Errorf("after the slow writes, the leader of term %d is in term %d (leads: %v), want it to lead in the same term", term, s.Term, s.Leader)
		}
	})
}
