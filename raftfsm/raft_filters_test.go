package raftfsm_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm"
	"holt/raftfsm/guard"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// A member stores one append that holds the end of the leader's snapshot and later changes of membership, and crashes before
// the leader has its response. The leader compacts its log and sends the snapshot. The member must keep the membership of its
// log, and must not form a quorum of the snapshot's three voters beside one of the real five.
func TestASnapshotDoesNotHideLaterChangesOfMembership(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{SnapshotBytes: 16 << 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
		awaitRules(c)
		c.Converge()
		leader, followers := c.Leader(), c.Followers()
		lagging, companion := followers[0], followers[1]
		writeSmall := func(count int) {
			for range count {
				mustPropose(t, c, leader, znode.PutOp(path("/x"), "x"))
			}
		}
		c.Crash(lagging)
		writeSmall(5)
		c.Disk(leader).SlowSnapshots(30 * time.Second)
		mustPropose(t, c, leader, largeWrite(20<<10)) // This starts a snapshot.
		fourth, fifth := join(t, c, leader, true), join(t, c, leader, true)
		waitVoter(c, fourth)
		waitVoter(c, fifth)
		writeSmall(150)

		c.Disk(lagging).SlowSnapshots(time.Second) // It crashes before it has a snapshot of its own.
		lost := c.LoseResponse(lagging, 10, true)
		c.Start(lagging)
		c.Eventually("the response is lost", lost.Fired)
		if voters := c.Node(lagging).Stats().Voters; voters != 5 || c.SnapshotIndex(leader) != 0 {
			t.Fatalf("%s knows %d voters and the leader's snapshot ends at %d, but the test needs 5 and none", c.Name(lagging), voters, c.SnapshotIndex(leader))
		}
		c.Crash(lagging)
		c.Disk(lagging).SlowSnapshots(0)
		time.Sleep(30 * time.Second)
		c.Eventually("the leader has compacted its log", func() bool { return c.Log(leader)[0].Index > 1 })
		c.Heal()
		c.Start(lagging)
		c.Converge()
		if voters := c.Node(lagging).Stats().Voters; voters != 5 {
			t.Errorf("%s has caught up and counts %d voters, want 5", c.Name(lagging), voters)
		}

		c.Partition([]int{lagging, companion}, []int{leader, fourth, fifth})
		mustPropose(t, c, leader, znode.CreateOp(path("/lock"), "majority", znode.Persistent))
		if _, err := propose(t, c, lagging, 10*time.Second, znode.CreateOp(path("/lock"), "minority", znode.Persistent)); err == nil {
			t.Errorf("both sides of a partition have committed a write\n%s", c.Describe())
		}
	})
}

// A leader's append to a member fails after the leadership has moved. The library may then build one more request, from the log
// or the snapshot that the successor has written, and label it with the old term. The member must not receive that data.
func TestADeposedLeaderSendsNoDataOfItsSuccessor(t *testing.T) {
	tier.Slow(t)
	for name, tt := range map[string]struct{ oldWrites, newBytes int }{
		"entries":  {oldWrites: 2},
		"snapshot": {oldWrites: 20, newBytes: 40 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			for try := 0; try < 12 && !t.Failed(); try++ { // The library chooses at random between stopping and sending.
				withCluster(t, raftfsmtest.Config{SnapshotBytes: 16 << 10, TrailingLogs: 4}, func(t *testing.T, c *raftfsmtest.Cluster) {
					c.Converge()
					old, followers := c.Leader(), c.Followers()
					successor, away := followers[0], followers[1]
					c.HangUp(old, away) // The heartbeats use up the idle connections, on which a snapshot would fail.
					time.Sleep(time.Second)
					c.Isolate(away)
					time.Sleep(200 * time.Millisecond)
					writeEntries(t, c, old, tt.oldWrites)
					if err := transfer(c, old, c.Name(successor)); err != nil {
						t.Fatal(err)
					}
					for range 3 {
						mustPropose(t, c, old, znode.PutOp(path("/x"), "new term"), largeWrite(tt.newBytes))
						time.Sleep(10 * time.Millisecond)
					}
					c.HangUp(old, away)
					c.Mend(old, away)
					time.Sleep(100 * time.Millisecond)
					term, current := c.Node(away).Stats().Term, c.Node(successor).Stats().Term
					if s, err := c.Node(away).State(); err == nil && data(s, "/x") == "new term" && term < current {
						t.Errorf("%s is in term %d, and has applied a write of term %d\n%s", c.Name(away), term, current, c.Describe())
					}
				})
			}
		})
	}
}

// One of three voters is down while another is replaced. The leader then fails, and the first one returns. Two of the three
// voters are running and connected, so they must elect a leader, although one does not know the other as a voter.
func TestAVoterThatMissedAChangeOfMembershipHelpsToElectALeader(t *testing.T) {
	for name, tt := range map[string]struct{ knownAsObserver, restarts bool }{
		"a new member":                  {},
		"a new member that restarts":    {restarts: true},
		"an observer that was promoted": {knownAsObserver: true},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
				awaitRules(c)
				leader, followers := c.Leader(), c.Followers()
				away, retired := followers[0], followers[1]
				added := c.AddHost()
				c.Start(added)
				if tt.knownAsObserver {
					addMember(t, c, leader, c.Spec(added, false))
				}
				c.Converge()
				c.Crash(away)
				addMember(t, c, leader, c.Spec(added, true))
				waitVoter(c, added)
				if err := removeMember(t, c, leader, retired); err != nil {
					t.Fatal(err)
				}
				c.Crash(retired)
				mustPropose(t, c, leader, znode.PutOp(path("/x"), "acknowledged"))
				c.Crash(leader)
				if tt.restarts {
					c.Restart(added)
				}
				c.Start(away)
				requireWrite(t, c, added, recoveryLimit)
				if got := data(c.Converge(), "/x"); got != "acknowledged" {
					t.Errorf("/x = %q, want the acknowledged value", got)
				}
			})
		})
	}
}

// A member sponsors a candidate that it does not know only if the candidate's log is ahead of its own.
func TestOnlyAnUnknownCandidateWithALaterLogIsSponsored(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		awaitRules(c)
		c.Converge()
		own := c.Node(0).Stats()
		for name, tt := range map[string]struct {
			candidate   string
			term, index uint64
			want        bool
		}{
			"a longer log":                    {"unknown", own.Term, own.LastIndex + 1, true},
			"a shorter log of a later term":   {"unknown", own.Term + 1, own.LastIndex - 1, true},
			"an equal log":                    {"unknown", own.Term, own.LastIndex, false},
			"a longer log of an earlier term": {"unknown", own.Term - 1, own.LastIndex + 1, false},
			"a voter":                         {c.Name(1), own.Term, own.LastIndex + 1, false},
		} {
			header := raft.RPCHeader{ID: []byte(tt.candidate)}
			for _, request := range []any{
				&raft.RequestVoteRequest{RPCHeader: header, LastLogTerm: tt.term, LastLogIndex: tt.index},
				&raft.RequestPreVoteRequest{RPCHeader: header, LastLogTerm: tt.term, LastLogIndex: tt.index},
			} {
				if _, got := raftfsm.Sponsor(c.Node(0), request).(guard.Sponsored); got != tt.want {
					t.Errorf("%s: a %T is sponsored: %t, want %t", name, request, got, tt.want)
				}
			}
		}
	})
}

// A member is removed or demoted while it is cut off, and returns with an entry that the others lack. It causes no election,
// and does not win the next one.
func TestAFormerVoterDisturbsNoLeader(t *testing.T) {
	tier.Slow(t)
	for _, demote := range []bool{false, true} {
		t.Run(fmt.Sprint("demoted ", demote), func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{Members: 4}, func(t *testing.T, c *raftfsmtest.Cluster) {
				awaitRules(c)
				c.Converge()
				old := c.Leader()
				c.Isolate(old)
				_, _ = propose(t, c, old, 2*time.Second, znode.PutOp(path("/x"), "uncommitted"))
				leader := c.WaitLeader(old)
				if demote {
					addMember(t, c, leader, c.Spec(old, false))
				} else if err := removeMember(t, c, leader, old); err != nil {
					t.Fatal(err)
				}
				term := c.Node(leader).Stats().Term
				c.Heal()
				time.Sleep(10 * time.Second)
				if got := c.Node(leader).Stats().Term; got != term {
					t.Errorf("the term rose from %d to %d, want no election", term, got)
				}
				c.Restart(leader)
				if next := c.WaitLeader(); next == old {
					t.Errorf("the former voter %s was elected", c.Name(old))
				}
			})
		})
	}
}

// All founders lose their directories, and a member that joined later has missed the last write. Its log is ahead of theirs, but
// they must not elect it, because the cluster would then serve its data as if nothing had been lost.
func TestEmptyFoundersElectNoOldMember(t *testing.T) {
	tier.Slow(t)
	for name, settings := range map[string]raftfsmtest.Attachment{
		"they listen":      {Listen: raftfsm.ListenTime},
		"they await data":  {AwaitData: true},
		"they have a seed": {HasSeed: true},
	} {
		t.Run(name, func(t *testing.T) {
			for range 3 { // The first candidate is random.
				withGrownCluster(t, 3, 5, func(t *testing.T, g *grownCluster) {
					awaitRules(g.Cluster)
					g.Partition([]int{0, 1, 2}, []int{3, 4})
					mustPropose(t, g.Cluster, 0, plainPut("/missed"))
					g.crash(0, 1, 2)
					time.Sleep(6 * time.Second) // The old connections time out.
					g.Heal()
					for i := range 3 {
						g.settings[i] = settings
					}
					g.restartEmpty(0, 1, 2)
					for range 100 {
						time.Sleep(100 * time.Millisecond)
						if leader := g.Leader(); leader >= 3 {
							t.Fatalf("the old member %s was elected\n%s", g.Name(leader), g.Describe())
						}
					}
				})
			}
		})
	}
}

// Of four voters, only the one that is being removed receives that entry before the leader dies. It no longer campaigns, and the
// other two need its vote, which their shorter logs do not get. The former leader ends this when it returns.
func TestARemovalThatOnlyItsSubjectKnowsNeedsTheFormerLeader(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{Members: 4}, func(t *testing.T, c *raftfsmtest.Cluster) {
		awaitRules(c)
		c.Converge()
		leader, followers := c.Leader(), c.Followers()
		removed := followers[0]
		for _, i := range followers[1:] {
			c.SlowLink(leader, i, 30*time.Millisecond)
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func(n *raftfsm.Node, name string) { _ = n.RemoveMember(ctx, name) }(c.Node(leader), c.Name(removed))
		c.Eventually("the member has its removal", func() bool { return c.Node(removed).Stats().Voters == 3 })
		c.Crash(leader)
		c.Heal()
		time.Sleep(10 * time.Second)
		if c.Leader() >= 0 {
			t.Fatalf("the survivors have elected a leader, so the manual's limit is out of date\n%s", c.Describe())
		}
		c.Start(leader)
		requireWrite(t, c, followers[1], recoveryLimit)
	})
}
