package raftfsm_test

import (
	"testing"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// One of three members is dead, and each sync on another takes longer than the leader lease. That member keeps
// responding to heartbeats meanwhile.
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
			t.Errorf("the leader of term %d lost leadership: term %d, leads: %v", term, s.Term, s.Leader)
		}
	})
}
