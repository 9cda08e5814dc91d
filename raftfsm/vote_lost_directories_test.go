package raftfsm_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// awaitVotingRights waits until all members are allowed to vote, which happens before the first election.
func awaitVotingRights(c *raftfsmtest.Cluster) {
	c.Eventually("all members may vote", func() bool {
		for i := range c.Len() {
			if c.Node(i).Stats().NoVote {
				return false
			}
		}
		return true
	})
}

// One of three initial members takes part in the bootstrap but is partitioned before it receives the first entry, so it
// reports an empty log. The leader then crashes, and the third member loses its data directory. The two empty members
// must not form a new cluster that lacks an acknowledged write, and that write is intact when the leader returns.
func TestAFounderWithAnEmptyLogDoesNotBootstrapASecondTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := raftfsmtest.New(t, raftfsmtest.Config{})
		awaitVotingRights(c)
		const lags = 2
		c.Isolate(lags)
		leader := c.WaitLeader(lags)
		lost := 1 - leader
		mustPropose(t, c, leader, znode.PutOp(path("/x"), "acknowledged"))
		c.Crash(leader)
		c.Crash(lost)
		c.Empty(lost)
		c.Start(lost)
		c.Heal()
		for range 600 { // a minute
			if at := c.Leader(); at >= 0 {
				s, err := linearizable(t, c, at, time.Minute)
				if err != nil {
					t.Fatalf("a read on the leader %s returned %v, want nil", c.Name(at), err)
				}
				if got := data(s, "/x"); got != "acknowledged" {
					t.Fatalf("%s leads with /x = %q, want the acknowledged value\n%s", c.Name(at), got, c.Describe())
				}
			}
			time.Sleep(100 * time.Millisecond)
		}
		c.Start(leader)
		if s := c.Converge(); data(s, "/x") != "acknowledged" {
			t.Errorf("/x is %q, want the acknowledged value", data(s, "/x"))
		}
	})
}

// An initial member votes for the first leader and loses its data directory before receiving an entry. All logs are
// still empty, so it may vote again, but no second leader may win the same term.
func TestAFounderThatLostItsDirectoryDoesNotVoteTwiceInATerm(t *testing.T) {
	exercised := false
	for range 100 { // Repeat until m0 wins the first election, which happens in one run of three.
		if exercised {
			return
		}
		synctest.Test(t, func(t *testing.T) {
			c := raftfsmtest.New(t, raftfsmtest.Config{})
			awaitVotingRights(c)
			const other, lost = 1, 2
			c.Cut(0, other)
			c.Disk(0).SlowAppends(100 * time.Millisecond) // This delays m0's first entry after its election.
			c.Eventually("a leader", func() bool { return c.Leader() >= 0 })
			first := c.Leader()
			if first != 0 || c.Node(lost).Stats().LastIndex != 1 {
				return // The election did not produce the scenario.
			}
			exercised = true
			term := c.Node(first).Stats().Term
			c.Crash(lost)
			c.Empty(lost)
			c.Start(lost)
			c.Eventually("the emptied member may vote", func() bool { return !c.Node(lost).Stats().NoVote })
			c.Isolate(first)
			c.Disk(first).SlowAppends(0)
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			large := strings.Repeat("x", 400<<10) // A large write is proposed without waiting for the previous entry.
			go c.Node(first).Propose(ctx, &znode.Txn{Ops: []znode.Op{znode.PutOp(path("/y"), large)}})
			c.Eventually("another leader", func() bool { return c.Node(other).Stats().Leader || c.Node(lost).Stats().Leader })
			for _, i := range []int{other, lost} {
				if s := c.Node(i).Stats(); s.Leader && s.Term == term {
					t.Errorf("%s and %s both won term %d\n%s", c.Name(first), c.Name(i), term, c.Describe())
				}
			}
			mustPropose(t, c, other, znode.PutOp(path("/x"), "acknowledged"))
			time.Sleep(5 * time.Second)
			c.Heal()
			for range 100 {
				time.Sleep(100 * time.Millisecond)
			}
			for i := range c.Len() {
				if s, err := c.Node(i).State(); err == nil && data(s, "/x") != "acknowledged" {
					t.Errorf("%s has /x = %q at index %d, want the acknowledged value", c.Name(i), data(s, "/x"), c.Node(i).Stats().AppliedIndex)
				}
			}
			c.Converge()
		})
	}
	t.Error("m0 never won the first election, so the scenario did not run")
}

// One initial member has been replaced and no longer responds. Another loses its data directory, restarts with the
// initial member list, and catches up with the current leader.
func TestAFounderThatLostItsDirectoryCatchesUpAfterAnotherWasReplaced(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, f := c.Leader(), c.Followers()
		lost, replaced := f[0], f[1]
		waitVoter(c, join(t, c, leader, true))
		if err := removeMember(t, c, leader, replaced); err != nil {
			t.Fatal(err)
		}
		c.Crash(replaced)
		mustPropose(t, c, leader, znode.PutOp(path("/x"), "x"))
		c.Crash(lost)
		c.Empty(lost)
		c.Start(lost)
		c.Eventually("the emptied member has caught up", func() bool { return c.Node(lost).Ready() })
	})
}

// An initial member restarts with an empty data directory, and can reach the leader but not the other follower. It
// still catches up and becomes ready.
func TestAFounderThatLostItsDirectoryCatchesUpIfItReachesOnlyTheLeader(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		f := c.Followers()
		lost, other := f[0], f[1]
		mustPropose(t, c, c.Leader(), znode.PutOp(path("/x"), "x"))
		c.Crash(lost)
		c.Empty(lost)
		c.Cut(lost, other)
		c.Start(lost)
		c.Eventually("the emptied member has caught up", func() bool { return c.Node(lost).Ready() })
	})
}

// An initial member is catching up after losing its data directory. The leader reports a last index that includes
// uncommitted entries, and then crashes. The member must become ready under the next leader, and not wait forever for
// those entries.
func TestAFounderThatLostItsDirectoryDoesNotWaitForDiscardedEntries(t *testing.T) {
	// With a long heartbeat timeout, the leader keeps its lease without a quorum until the slow member has caught up.
	withCluster(t, raftfsmtest.Config{Members: 5, Heartbeat: 2 * time.Second}, func(t *testing.T, c *raftfsmtest.Cluster) {
		awaitRules(c)
		leader, f := c.Leader(), c.Followers()
		lost := f[0]
		for range 300 {
			mustPropose(t, c, leader, znode.PutOp(path("/x"), "x"))
		}
		committed := c.Node(leader).Stats().LastIndex
		c.Crash(lost)
		c.Empty(lost)
		c.Disk(lost).Slow(40 * time.Millisecond)
		c.Start(lost)
		c.Eventually("the emptied member has a part of the log", func() bool { return c.Node(lost).Stats().LastIndex > 100 })
		for _, i := range f[1:] {
			c.Cut(leader, i)
		}
		ctx, cancel := context.WithCancel(context.Background())
		for range 3 { // Large writes are proposed without waiting for the previous entry.
			go c.Node(leader).Propose(ctx, &znode.Txn{Ops: []znode.Op{znode.PutOp(path("/y"), strings.Repeat("x", 400<<10))}})
			time.Sleep(time.Millisecond)
		}
		c.Eventually("the emptied member has applied all committed entries", func() bool { return c.Node(lost).Stats().AppliedIndex >= committed })
		time.Sleep(2 * time.Millisecond)
		cancel()
		if s := c.Node(leader).Stats(); !s.Leader || s.LastIndex != committed+3 || s.CommitIndex != committed {
			t.Fatalf("the old leader (leads: %t) has last index %d and commit index %d, want a leader with three uncommitted entries after index %d\n%s", s.Leader, s.LastIndex, s.CommitIndex, committed, c.Describe())
		}
		c.Crash(leader)
		c.Heal()
		c.Disk(lost).Slow(0)
		c.WaitLeader(leader)
		c.Start(leader)
		c.Eventually("the emptied member has caught up", func() bool { return c.Node(lost).Ready() })
	})
}

// deposeUnnoticed makes newer the leader in a term unknown to the old leader and its companion, which are partitioned during
// the election. Only newer and the remaining members hold the writes that it then acknowledges.
func deposeUnnoticed(t *testing.T, c *raftfsmtest.Cluster, old, companion, newer int, others ...int) {
	t.Helper()
	c.Converge()
	c.Disk(newer).Slow(50 * time.Millisecond)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	go c.Node(old).Transfer(ctx, c.Name(newer))
	time.Sleep(5 * time.Millisecond)
	c.Partition([]int{old, companion}, append(others, newer))
	c.Disk(newer).Slow(0)
	c.Eventually("another leader", func() bool { return c.Node(newer).Stats().Leader })
	mustPropose(t, c, newer, znode.PutOp(path("/new"), "acknowledged"))
	if !c.Node(old).Stats().Leader {
		t.Fatalf("the old leader has already stepped down, but the test needs it to be unaware of its successor\n%s", c.Describe())
	}
}

// wantNoSplitBrain checks that a write through the old leader has no effect, and then heals the partition.
func wantNoSplitBrain(t *testing.T, c *raftfsmtest.Cluster, old int) {
	t.Helper()
	if _, err := propose(t, c, old, 10*time.Second, znode.PutOp(path("/old"), "acknowledged")); err == nil {
		t.Fatalf("the deposed leader committed a write, so two leaders have a quorum\n%s", c.Describe())
	}
	c.Heal()
	if s := c.Converge(); data(s, "/new") != "acknowledged" {
		t.Errorf("after the partition healed, /new is %q, want the new leader's acknowledged value", data(s, "/new"))
	}
}

// A cluster has grown from three initial members to five. One initial member loses its data directory and reaches only
// the other two, of which one is a deposed leader that does not know of the latest term. That leader must not commit a
// write with the emptied member's help, and its successor's write must survive.
func TestAFounderThatLostItsDirectoryConsultsAQuorumOfTheCurrentMembers(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Heartbeat: 2 * time.Second}, func(t *testing.T, c *raftfsmtest.Cluster) {
		old, f := c.Leader(), c.Followers()
		companion, lost := f[0], f[1]
		newer, also := join(t, c, old, true), join(t, c, old, true)
		waitVoter(c, newer)
		waitVoter(c, also)
		deposeUnnoticed(t, c, old, companion, newer, also, lost)
		c.Crash(lost)
		c.Empty(lost)
		c.Partition([]int{old, companion, lost}, []int{newer, also})
		c.Start(lost)
		wantNoSplitBrain(t, c, old)
	})
}

// Two of five initial members lose their data directories and reach only a deposed leader and its follower. That leader
// must not commit a write with their help, and its successor's write must survive.
func TestFoundersThatLostTheirDirectoriesDoNotConfirmALeaderForEachOther(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 5, Heartbeat: 2 * time.Second}, func(t *testing.T, c *raftfsmtest.Cluster) {
		old, f := c.Leader(), c.Followers()
		companion, newer, lost := f[0], f[1], f[2:]
		deposeUnnoticed(t, c, old, companion, newer, lost...)
		for _, i := range lost {
			c.Crash(i)
			c.Empty(i)
		}
		c.Partition([]int{old, companion, lost[0], lost[1]}, []int{newer})
		for _, i := range lost {
			c.Start(i)
		}
		wantNoSplitBrain(t, c, old)
	})
}

// One of five members loses its data directory and rejoins under its old name. A deposed leader contacts it first, but
// must not commit a write with its help.
func TestAMemberThatRejoinsUnderItsOldNameDoesNotFollowADeposedLeader(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 4, Heartbeat: 2 * time.Second}, func(t *testing.T, c *raftfsmtest.Cluster) {
		old, f := c.Leader(), c.Followers()
		companion, newer, lost := f[0], f[1], f[2]
		i := join(t, c, old, true)
		waitVoter(c, i)
		deposeUnnoticed(t, c, old, companion, newer, i, lost)
		c.Crash(lost)
		c.Wipe(lost)
		c.Partition([]int{old, companion, lost}, []int{newer, i})
		c.Start(lost)
		wantNoSplitBrain(t, c, old)
	})
}
