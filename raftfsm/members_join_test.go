package raftfsm_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// addMember requests an addition through member via and fails the test unless it succeeds.
func addMember(t *testing.T, c *raftfsmtest.Cluster, via int, m command.MemberSpec) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := c.Node(via).AddMember(ctx, m); err != nil {
		t.Fatalf("adding %+v through %s failed: %v, want success\n%s", m, c.Name(via), err, c.Describe())
	}
}

// join starts another machine and adds it through member via. It waits until the machine knows that it is a member,
// because WaitReady and Converge ignore it until then.
func join(t *testing.T, c *raftfsmtest.Cluster, via int, voter bool) int {
	t.Helper()
	i := c.AddHost()
	c.Start(i)
	addMember(t, c, via, c.Spec(i, voter))
	c.Eventually(c.Name(i)+" knows that it is a member", c.Node(i).IsMember)
	return i
}

// removeMember requests a removal through member via, which may fail.
func removeMember(t *testing.T, c *raftfsmtest.Cluster, via, i int) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return c.Node(via).RemoveMember(ctx, c.Name(i))
}

// listedMember returns member i as recorded in the leader's configuration.
func listedMember(c *raftfsmtest.Cluster, i int) (m raftfsm.MemberStatus, exists bool) {
	leader := c.Leader()
	if leader < 0 {
		return m, false
	}
	all := c.Node(leader).Status().Members
	at := slices.IndexFunc(all, func(m raftfsm.MemberStatus) bool { return m.Name == c.Name(i) })
	if at < 0 {
		return m, false
	}
	return all[at], true
}

// waitVoter waits until the leader lists member i as a voter.
func waitVoter(c *raftfsmtest.Cluster, i int) {
	c.Eventually(c.Name(i)+" votes", func() bool {
		m, exists := listedMember(c, i)
		return exists && m.Voter
	})
}

// No write fails or is lost while the cluster grows. Afterwards, it survives the loss of its first member, and one
// member alone cannot commit a write.
func TestAClusterOfOneGrowsToThreeUnderLoad(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	withCluster(t, raftfsmtest.Config{Members: 1, SnapshotBytes: 8192}, func(t *testing.T, c *raftfsmtest.Cluster) {
		// No write may take longer than an election, which can need all three seconds.
		w := startWritersEvery(c, 5*time.Millisecond, []int{0}, 5, 3*time.Second)
		time.Sleep(200 * time.Millisecond)
		one := join(t, c, 0, true)
		waitVoter(c, one)
		two := join(t, c, 0, true)
		waitVoter(c, two)
		time.Sleep(200 * time.Millisecond)
		w.halt()
		w.check(t, c.Converge())
		if len(w.errs) > 0 || len(w.done) < 500 {
			t.Errorf("%d writes succeeded with errors %v, want at least 500 and no errors", len(w.done), w.errs)
		}

		// The cluster now survives the loss of its first member, and needs two members for a write.
		c.Crash(0)
		mustPropose(t, c, c.WaitLeader(0), znode.PutOp(path("/after"), "x"))
		c.Start(0)
		c.Converge()
		for i := range c.Len() {
			c.Crash(i)
		}
		c.Start(1)
		if _, err := propose(t, c, 1, 3*time.Second, znode.PutOp(path("/alone"), "x")); err == nil {
			t.Error("a write succeeded with only one of three members running")
		}
		c.Start(0)
		c.Start(2)
		mustPropose(t, c, 2, znode.PutOp(path("/again"), "x"))
		c.Converge()
	})
}

// After a single-member cluster has grown, its first member has the same leader lease as the others. It therefore keeps
// leading, in the same term, while every sync takes 60 ms.
func TestTheFirstMemberOfAGrownClusterKeepsLeadingWithSlowDisks(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
		for range 2 {
			waitVoter(c, join(t, c, 0, true))
		}
		term := c.Node(0).Stats().Term
		for range 20 {
			for i := range 3 {
				c.Disk(i).Slow(60 * time.Millisecond) // longer than a tenth of the normal lease
			}
			mustPropose(t, c, 1, sequential("x"))
		}
		if s := c.Node(0).Stats(); !s.Leader || s.Term != term {
			t.Errorf("the leader or the term changed, want the founder to still lead in term %d\n%s", term, c.Describe())
		}
	})
}

// The follower lists the new member as soon as AddMember returns. The member is then promoted and learns the members'
// URLs. Repeating the request does not demote it.
func TestAMemberJoinsThroughAFollowerWhichShowsItAtOnce(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		f := c.Followers()[0]
		i := c.AddHost()
		c.Start(i)
		addMember(t, c, f, c.Spec(i, true))
		all := c.Node(f).Status().Members
		m := all[len(all)-1]
		if len(all) != 4 || m.Name != c.Name(i) || m.URL != "http://m3" || m.RaftAddr != "m3:7" || m.Voter || m.Observer {
			t.Errorf("the follower lists %+v, want m3 as the fourth member, at m3:7 and http://m3, awaiting promotion", all)
		}
		if all[0].URL != "http://m0" {
			t.Errorf("the founder is listed as %+v, want the URL http://m0", all[0])
		}
		waitVoter(c, i)
		c.Converge()
		if s := c.Node(i).Status(); len(s.Members) != 4 || s.Members[0].URL != "http://m0" || s.Members[3].URL != "http://m3" {
			t.Errorf("the new member's status is %+v, want four members with their URLs", s)
		}
		// Repeating the request succeeds and changes nothing.
		index := c.Node(c.Leader()).Stats().CommitIndex
		addMember(t, c, i, c.Spec(i, true))
		if m, _ := listedMember(c, i); !m.Voter {
			t.Error("the repeated AddMember() demoted the voter")
		}
		if now := c.Node(c.Leader()).Stats().CommitIndex; now > index+2 {
			t.Errorf("the repeated AddMember() wrote %d entries, want at most 2", now-index)
		}
	})
}

// A joining member crashes or is cut off at one of several stages between its addition and its promotion. It stays a
// non-voter while it is unreachable, no write fails, and it is promoted when it returns.
func TestAJoiningMemberThatFailsIsPromotedWhenItReturns(t *testing.T) {
	tier.Slow(t)
	stages := []struct {
		name   string
		fail   func(t *testing.T, c *raftfsmtest.Cluster, i int) // adds the member and injects the fault
		repair func(c *raftfsmtest.Cluster, i int)
	}{
		{"the new member is down when it is added",
			func(t *testing.T, c *raftfsmtest.Cluster, i int) {
				c.Crash(i)
				addMember(t, c, 1, c.Spec(i, true))
			},
			func(c *raftfsmtest.Cluster, i int) { c.Start(i) }},
		{"the new member is cut off before any member contacts it",
			func(t *testing.T, c *raftfsmtest.Cluster, i int) {
				c.Isolate(i)
				addMember(t, c, 1, c.Spec(i, true))
			},
			func(c *raftfsmtest.Cluster, i int) { c.Heal() }},
		{"the new member crashes as it is added",
			func(t *testing.T, c *raftfsmtest.Cluster, i int) {
				addMember(t, c, 1, c.Spec(i, true))
				c.Crash(i)
			},
			func(c *raftfsmtest.Cluster, i int) { c.Start(i) }},
		{"the new member crashes once it has caught up",
			func(t *testing.T, c *raftfsmtest.Cluster, i int) {
				addMember(t, c, 1, c.Spec(i, true))
				c.Eventually("the new member is ready", c.Node(i).Ready)
				c.Crash(i)
			},
			func(c *raftfsmtest.Cluster, i int) { c.Start(i) }},
		{"the new member is cut off once it has caught up",
			func(t *testing.T, c *raftfsmtest.Cluster, i int) {
				addMember(t, c, 1, c.Spec(i, true))
				c.Eventually("the new member is ready", c.Node(i).Ready)
				c.Isolate(i)
			},
			func(c *raftfsmtest.Cluster, i int) { c.Heal() }},
	}
	for _, stage := range stages {
		t.Run(stage.name, func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{SnapshotBytes: 8192}, func(t *testing.T, c *raftfsmtest.Cluster) {
				w := startWritersEvery(c, 100*time.Millisecond, []int{0, 1, 2}, 2, 3*time.Second)
				i := c.AddHost()
				c.Start(i)
				time.Sleep(500 * time.Millisecond)
				if c.Node(i).IsMember() || c.Node(i).Ready() {
					t.Errorf("before the machine was added, IsMember() = %t and Ready() = %t, want both false", c.Node(i).IsMember(), c.Node(i).Ready())
				}
				stage.fail(t, c, i)
				time.Sleep(10 * time.Second)
				if m, exists := listedMember(c, i); !exists || m.Voter {
					t.Errorf("the unreachable member is listed = %t as %+v, want a listed non-voter", exists, m)
				}
				stage.repair(c, i)
				waitVoter(c, i)
				w.halt()
				w.check(t, c.Converge())
				if len(w.errs) > 0 {
					t.Errorf("the writers got errors %v, want none", w.errs)
				}
				if !c.Node(i).IsMember() || !c.Node(i).Ready() {
					t.Errorf("after the promotion, IsMember() = %t and Ready() = %t, want both true", c.Node(i).IsMember(), c.Node(i).Ready())
				}
			})
		})
	}
}

// A joining member whose slow disk cannot keep up is not promoted to voter, because writes would have to wait for it.
// It is promoted once its disk is fast again, and no write fails meanwhile.
func TestPromotionWaitsUntilAMemberHasCaughtUp(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{Members: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
		w := startWritersEvery(c, 3*time.Millisecond, []int{0}, 2, 3*time.Second)
		time.Sleep(time.Second)
		i := c.AddHost()
		c.Start(i)
		c.Disk(i).Slow(600 * time.Millisecond)
		addMember(t, c, 0, c.Spec(i, true))
		for range 15 {
			time.Sleep(time.Second)
			if m, _ := listedMember(c, i); m.Voter {
				t.Fatalf("the lagging member was promoted\n%s", c.Describe())
			}
		}
		if s, l := c.Node(i).Stats(), c.Node(0).Stats(); s.AppliedIndex == 0 || s.AppliedIndex+64 > l.CommitIndex {
			t.Errorf("the member has applied %d of %d entries, but the test needs it to have started and to lag by at least 64", s.AppliedIndex, l.CommitIndex)
		}
		c.Disk(i).Slow(0)
		waitVoter(c, i)
		w.halt()
		w.check(t, c.Converge())
		if len(w.errs) > 0 {
			t.Errorf("the writers got errors %v, want none", w.errs)
		}
	})
}

// No acknowledged write is lost, and the cluster tolerates a failure again. The replaced member causes no election when
// it returns with its old disk, and can rejoin with an empty one.
func TestADeadMemberIsReplacedUnderLoad(t *testing.T) {
	tier.Race(t)
	withCluster(t, raftfsmtest.Config{SnapshotBytes: 8192}, func(t *testing.T, c *raftfsmtest.Cluster) {
		dead := c.Followers()[0]
		var alive []int
		for i := range 3 {
			if i != dead {
				alive = append(alive, i)
			}
		}
		w := startWritersEvery(c, 20*time.Millisecond, alive, 3, 3*time.Second)
		c.Crash(dead)
		time.Sleep(time.Second)
		if err := removeMember(t, c, alive[1], dead); err != nil {
			t.Fatalf("removing the dead member failed: %v, want success", err)
		}
		i := join(t, c, alive[0], true)
		waitVoter(c, i)
		// A member that has not learned of the promotion would not vote for the new voter, and could not lead without the
		// leader that is about to crash.
		c.Eventually("all members list the new voter", func() bool {
			for _, k := range append(alive, i) {
				all := c.Node(k).Status().Members
				at := slices.IndexFunc(all, func(m raftfsm.MemberStatus) bool { return m.Name == c.Name(i) })
				if at < 0 || !all[at].Voter {
					return false
				}
			}
			return true
		})
		// The cluster tolerates one failure again.
		leader := c.Leader()
		c.Crash(leader)
		c.WaitLeader(leader)
		mustPropose(t, c, i, sequential("with the new one"))
		c.Start(leader)
		w.halt()
		w.unknown["with the new one"] = true
		w.check(t, c.Converge())
		delete(w.errs, command.ErrUnknown) // The writers on the crashed leader may get these errors.
		delete(w.errs, command.ErrShuttingDown)
		if len(w.errs) > 0 {
			t.Errorf("the writers got errors %v, want none", w.errs)
		}
		// The replaced member returns with its old disk and learns of its removal.
		term := c.Node(c.Leader()).Stats().Term
		c.Start(dead)
		c.Eventually("the replaced member learns of its removal", func() bool { return !c.Node(dead).IsMember() })
		time.Sleep(30 * time.Second)
		if s := c.Node(c.Leader()).Stats(); s.Term != term {
			t.Errorf("the term rose from %d to %d, want no election", term, s.Term)
		}
		// Under its old name, with an empty disk, it may join.
		c.Crash(dead)
		c.Wipe(dead)
		c.Start(dead)
		addMember(t, c, i, c.Spec(dead, true))
		waitVoter(c, dead)
		c.Converge()
		if got := len(c.Node(dead).Status().Members); got != 4 {
			t.Errorf("the rejoined member lists %d members, want 4", got)
		}
	})
}

// A member that is unaware of its removal and a member with an emptied disk form a quorum of the old configuration. The
// emptied member has forgotten the removal, so it must not vote: the two elect no leader and commit no write. After it
// has been added again and has caught up, it votes normally and has the acknowledged data.
func TestAWipedMemberDoesNotVoteForARemovedMember(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, f := c.Leader(), c.Followers()
		removed, emptied := f[0], f[1]
		c.Isolate(removed)
		if err := removeMember(t, c, leader, removed); err != nil {
			t.Fatal(err)
		}
		if err := removeMember(t, c, leader, emptied); err != nil {
			t.Fatal(err)
		}
		mustPropose(t, c, leader, znode.PutOp(path("/x"), "kept"))
		c.Crash(emptied)
		c.Wipe(emptied)
		c.Start(emptied)
		c.Partition([]int{removed, emptied}, []int{leader})
		if _, err := propose(t, c, removed, 30*time.Second, znode.PutOp(path("/x"), "lost")); err == nil {
			t.Error("the removed member and the wiped member committed a write, want no quorum")
		}
		for _, i := range []int{removed, emptied} {
			if s := c.Node(i).Stats(); s.Leader || s.HasLeader {
				t.Errorf("%s has a leader, want none\n%s", c.Name(i), c.Describe())
			}
		}
		term := c.Node(leader).Stats().Term
		c.Heal()
		addMember(t, c, leader, c.Spec(emptied, true))
		waitVoter(c, emptied)
		time.Sleep(30 * time.Second)
		if s := c.Node(leader).Stats(); !s.Leader || s.Term != term {
			t.Errorf("the leader or the term changed, want %s to still lead in term %d\n%s", c.Name(leader), term, c.Describe())
		}
		// The wiped member may now vote, even after a restart.
		c.Crash(leader)
		c.Restart(emptied)
		c.Start(leader)
		if s, err := linearizable(t, c, emptied, time.Minute); err != nil || data(s, "/x") != "kept" {
			t.Errorf("a read on the rejoined member returned %s, %v, want the acknowledged value %q", describeData(s, "/x"), err, "kept")
		}
		c.Converge()
	})
}

// The member that bootstrapped a cluster alone is removed, and rejoins with an empty disk. It causes no election,
// although the first entries that it receives list it as the only voter.
func TestAFounderThatRejoinsWithAnEmptyDiskDoesNotElectItself(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
		for range 300 { // These entries take several appends, and precede the other members' additions.
			mustPropose(t, c, 0, znode.PutOp(path("/x"), "x"))
		}
		for range 2 {
			waitVoter(c, join(t, c, 0, true))
		}
		w := startWritersEvery(c, 20*time.Millisecond, []int{1, 2}, 2, 3*time.Second)
		if err := removeMember(t, c, 1, 0); err != nil {
			t.Fatalf("removing the founder failed: %v, want success", err)
		}
		leader := c.WaitLeader(0)
		term := c.Node(leader).Stats().Term
		c.Crash(0)
		c.Wipe(0)
		c.Start(0)
		c.Disk(0).Slow(300 * time.Millisecond) // For a while, the member knows only the initial configuration.
		addMember(t, c, 1, c.Spec(0, true))
		for range 8 {
			time.Sleep(time.Second)
			if s := c.Node(0).Stats(); s.Leader {
				t.Fatalf("the rejoining founder became the leader\n%s", c.Describe())
			}
		}
		w.halt()
		c.Disk(0).Slow(0)
		waitVoter(c, 0)
		if s := c.Node(leader).Stats(); !s.Leader || s.Term != term {
			t.Errorf("the leader or the term changed, want %s to still lead in term %d\n%s", c.Name(leader), term, c.Describe())
		}
		w.check(t, c.Converge())
		if len(w.errs) > 0 {
			t.Errorf("the writers got errors %v, want none", w.errs)
		}
	})
}

// A member is added as a voter but does not start for 70 seconds, so the leader logs that its promotion is pending.
// After the member starts and is promoted, no background task reports a failure.
func TestAnOverduePromotionIsLoggedAndLeavesNoFailureOnceItCompletes(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
		i := c.AddHost()
		addMember(t, c, 0, c.Spec(i, true))
		time.Sleep(70 * time.Second)
		if !c.Logged(`error="it does not respond" task=role_change`) {
			t.Error("after 70 seconds, the log does not report the pending promotion")
		}
		c.Start(i)
		waitVoter(c, i)
		time.Sleep(time.Second)
		if got := c.Failures(); len(got) != 0 {
			t.Errorf("after the promotion, Failures() = %v, want none", got)
		}
	})
}

// A member that is not ready casts no vote, so it must not enlarge the quorum, however few entries it lacks.
func TestAJoiningMemberIsNotPromotedBeforeItIsReady(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
		i := c.AddHost()
		c.BlockDials(i, 0)
		c.Start(i)
		addMember(t, c, 0, c.Spec(i, true))
		time.Sleep(10 * time.Second)
		if m, listed := listedMember(c, i); !listed || m.Voter {
			t.Fatalf("%s cannot dial the leader, and is listed as %+v, want a member without a vote\n%s", c.Name(i), m, c.Describe())
		}
		c.Heal()
		waitVoter(c, i)
	})
}
