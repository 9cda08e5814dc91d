package raftfsm_test

import (
	"testing"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// A member wins an election but replicates nothing, and then swaps addresses with a member that missed the election.
// The next leader must have a later term, because the old vote must not pass to the new owner of the address.
func TestVoteDoesNotFollowAnAddress(t *testing.T) {
	// The scenario needs the member that missed the election to campaign first, which happens in half of the runs.
	for range 12 {
		withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
			const absent = 2
			c.Converge()
			crashAll(c)
			frozen := c.FreezeBeforeAppend()
			c.Start(0)
			c.Start(1)
			c.Eventually("the new leader freezes", frozen.Fired)
			first := c.Leader()
			voter, term := 1-first, c.Node(first).Stats().Term
			crashAll(c)

			c.SwapAddresses(first, absent)
			c.Start(voter)
			c.Start(absent)
			second := c.WaitLeader()
			if got := c.Node(second).Stats().Term; got <= term {
				t.Fatalf("%s led in term %d, and now %s leads in term %d, want a later term", c.Name(first), term, c.Name(second), got)
			}
			mustPropose(t, c, second, znode.PutOp(path("/acknowledged"), "yes"))
			c.Start(first)
			if got := data(c.Converge(), "/acknowledged"); got != "yes" {
				t.Errorf("the acknowledged write reads as %q, want yes", got)
			}
		})
	}
}
