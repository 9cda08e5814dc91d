package raftfsm_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// wantNoLeader fails the test if any running member has or becomes a leader during the given period.
func wantNoLeader(t *testing.T, c *raftfsmtest.Cluster, during time.Duration) {
	t.Helper()
	for end := time.Now().Add(during); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		for i := range c.Len() {
			if n := c.Node(i); n != nil && (n.Stats().Leader || n.Stats().HasLeader) {
				t.Fatalf("%s has a leader, want none\n%s", c.Name(i), c.Describe())
			}
		}
	}
}

// One of three initial members acknowledges a write, loses its data directory and restarts with its original
// configuration. The only other running member never received the write. The two are a quorum, but must elect no
// leader. After the old leader has returned, the write is intact and the emptied member votes again.
func TestAFounderThatLostItsDirectoryDoesNotVoteForALaggingMember(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, f := c.Leader(), c.Followers()
		lags, lost := f[0], f[1]
		mustPropose(t, c, leader, znode.PutOp(path("/x"), "old"))
		c.Isolate(lags)
		mustPropose(t, c, leader, znode.PutOp(path("/x"), "acknowledged"))
		c.Crash(leader)
		c.Crash(lost)
		c.Empty(lost)
		c.Start(lost)
		c.Heal()
		c.Eventually("the lagging member has no leader", func() bool { return !c.Node(lags).Stats().HasLeader })
		wantNoLeader(t, c, 5*time.Minute)
		c.Crash(lost) // A restart does not give it the right to vote either.
		c.Start(lost)
		wantNoLeader(t, c, time.Minute)
		c.Start(leader)
		if s := c.Converge(); data(s, "/x") != "acknowledged" {
			t.Errorf("/x is %q, want the acknowledged value", data(s, "/x"))
		}
		// The member has caught up, so it may now vote.
		c.Crash(leader)
		c.Restart(lost)
		if s, err := linearizable(t, c, lost, time.Minute); err != nil || data(s, "/x") != "acknowledged" {
			t.Errorf("a read on the recovered member returned %s, %v, want the acknowledged value", describeData(s, "/x"), err)
		}
		c.Start(leader)
		c.Converge()
	})
}

// Two of three initial members bootstrap the cluster after waiting at least nine seconds for the third, but one member
// alone never does. The late member then catches up and votes in the next election.
func TestAClusterBootstrapsWithoutALateMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := raftfsmtest.NewStopped(t, raftfsmtest.Config{})
		c.Start(0)
		wantNoLeader(t, c, time.Minute) // One member is not a quorum, however long it waits.
		c.Start(1)
		wantNoLeader(t, c, 9*time.Second)
		c.WaitLeader()
		mustPropose(t, c, 0, znode.PutOp(path("/x"), "x"))
		c.Start(2)
		if s := c.Converge(); data(s, "/x") != "x" {
			t.Errorf("after the late member started, /x is %q, want x", data(s, "/x"))
		}
		leader := c.Leader()
		c.Crash(leader)
		c.WaitLeader(leader) // This election needs the late member's vote.
	})
}

func TestAClusterBootstrapsAtOnceIfAllMembersAreUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		c := raftfsmtest.New(t, raftfsmtest.Config{Members: 5})
		c.WaitReady()
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("the bootstrap took %v, want at most 3s", took)
		}
	})
}

// An initial member loses its data directory, receives a part of the log and restarts. It still may not vote, so it and
// the other follower elect no leader while the old leader is down.
func TestAnInitialMemberThatDiesWhileItCatchesUpHasNoVoteYet(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, f := c.Leader(), c.Followers()
		lost, other := f[0], f[1]
		for range 300 {
			mustPropose(t, c, leader, znode.PutOp(path("/x"), "x"))
		}
		c.Crash(lost)
		c.Empty(lost)
		c.Disk(lost).Slow(500 * time.Millisecond)
		c.Start(lost)
		c.Eventually("the member has a part of the log", func() bool { return c.Node(lost).Stats().LastIndex > 10 })
		if s := c.Node(lost).Stats(); s.Ready || s.LastIndex > 300 {
			t.Fatalf("the member has already caught up, but the test needs a partial log: %+v", s)
		}
		c.Crash(leader)
		c.Restart(lost)
		c.Disk(lost).Slow(0)
		c.Eventually("both survivors have no leader", func() bool {
			return !c.Node(lost).Stats().HasLeader && !c.Node(other).Stats().HasLeader
		})
		wantNoLeader(t, c, time.Minute)
		c.Start(leader)
		c.Converge()
	})
}

// Two of three members restart with empty disks. No leader is elected, and the log advises holt recover. The survivor
// may lack acknowledged writes, so an operator must explicitly accept its data.
func TestNoLeaderIsElectedIfMostDirectoriesAreLost(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		mustPropose(t, c, 0, znode.PutOp(path("/x"), "x"))
		c.Converge()
		for i := range 3 {
			c.Crash(i)
		}
		c.Empty(1)
		c.Empty(2)
		for i := range 3 {
			c.Start(i)
		}
		wantNoLeader(t, c, time.Minute)
		if !c.Logged("run holt recover") {
			t.Errorf("no member logged the advice to run holt recover\n%s", c.Describe())
		}
	})
}

// All members but one restart with empty disks. They form no new cluster even after that survivor stops, which is the
// first step of a recovery. They bootstrap once the survivor has been emptied too.
func TestEmptyMembersDoNotBootstrapAfterTheSurvivorStops(t *testing.T) {
	for _, size := range []int{3, 5} {
		withCluster(t, raftfsmtest.Config{Members: size}, func(t *testing.T, c *raftfsmtest.Cluster) {
			mustPropose(t, c, 0, znode.PutOp(path("/x"), "x"))
			for i := range size {
				c.Crash(i)
			}
			c.Start(0)
			for i := 1; i < size; i++ {
				c.Empty(i)
				c.Start(i)
			}
			time.Sleep(3 * time.Second)
			c.Crash(0)
			wantNoLeader(t, c, time.Minute)
			if !c.Logged("m0 had data since this member started") {
				t.Errorf("%d members: no member logged \"m0 had data since this member started\", want the log to name the survivor", size)
			}

			c.Empty(0) // The operator wipes the last member too.
			c.ForgetHistory()
			c.Start(0)
			if s := c.Converge(); s.HasData() {
				t.Errorf("after all %d members were wiped, the cluster has data at zxid %d, want an empty state", size, s.Zxid)
			}
		})
	}
}

// All three initial members crash, and only a voter that was added later survives. Two of the initial members restart
// with empty disks. They are a quorum of the initial member list, but must not elect a leader.
func TestEmptyMembersDoNotBootstrapBesideASurvivorThatJoinedLater(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		survivor := c.AddHost()
		c.Start(survivor)
		if err := c.Node(0).AddMember(t.Context(), c.Spec(survivor, true)); err != nil {
			t.Fatal(err)
		}
		c.Eventually("the new member has caught up", c.Node(survivor).Ready)
		for i := range 3 {
			c.Crash(i)
		}
		time.Sleep(time.Minute)
		for i := range 2 {
			c.Empty(i)
			c.Start(i)
		}
		wantNoLeader(t, c, time.Minute)
	})
}

// Two of three members elect no leader while one has a mistyped cluster ID, and the log suggests that cause. They
// bootstrap after it restarts empty with the right ID.
func TestACorrectedMemberNoLongerBlocksAFirstStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids := []string{"", "mistyped", ""}
		c := raftfsmtest.NewStopped(t, raftfsmtest.Config{Attach: func(i int) raftfsmtest.Attachment { return raftfsmtest.Attachment{Cluster: ids[i]} }})
		c.Start(0)
		c.Start(1)
		wantNoLeader(t, c, 15*time.Second)
		if !c.Logged("mistyped HOLT_CLUSTER") {
			t.Error("the log does not suggest that HOLT_CLUSTER is mistyped")
		}
		c.Crash(1)
		c.Empty(1)
		ids[1] = ""
		c.Start(1)
		c.WaitReady()
	})
}

// Two members elect no leader once the third has responded with another cluster ID, even after it stops. They bootstrap
// after they restart.
func TestEmptyMembersDoNotBootstrapBesideAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids := []string{"", "", "another"}
		c := raftfsmtest.New(t, raftfsmtest.Config{Attach: func(i int) raftfsmtest.Attachment { return raftfsmtest.Attachment{Cluster: ids[i]} }})
		wantNoLeader(t, c, 30*time.Second)
		if !c.Logged("m2 responded with another cluster ID") {
			t.Error("the log does not name the member of the other cluster")
		}
		c.Crash(2)
		wantNoLeader(t, c, 30*time.Second)

		c.Restart(0)
		c.Restart(1)
		c.WaitReady()
	})
}

// lostSeeds is the number of histories with lost data directories.
const lostSeeds = 4

// loseDirectories crashes, partitions and restarts machines, and wipes their data directories. Each wipe waits until the
// previously wiped member has caught up.
func loseDirectories(ctx context.Context, c *raftfsmtest.Cluster, rng *rand.Rand) (lost int) {
	last := -1
	for ctx.Err() == nil {
		time.Sleep(time.Duration(rng.IntN(600)) * time.Millisecond)
		i := rng.IntN(c.Len())
		if c.Node(i) == nil {
			c.Start(i)
			continue
		}
		switch rng.IntN(8) {
		case 0:
			c.Restart(i)
		case 1:
			c.Crash(i)
		case 2, 3:
			c.Isolate(i)
		case 4:
			if last >= 0 && (c.Node(last) == nil || !c.Node(last).Ready()) {
				continue
			}
			last = i
			lost++
			c.Crash(i)
			c.Empty(i)
			c.Start(i)
		default:
			c.Heal()
		}
	}
	return lost
}

// The recorded reads and writes of concurrent clients are linearizable while members lose their data directories one
// after another and restart with unchanged configurations.
func TestHistoriesWithLostDirectoriesAreLinearizable(t *testing.T) {
	tier.Slow(t)
	all := tier.Seeds(t, lostSeeds)
	for _, seed := range all {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			var h history
			lost := 0
			synctest.Test(t, func(t *testing.T) {
				c := raftfsmtest.New(t, raftfsmtest.Config{SnapshotBytes: historySnapshot, Network: raftfsmtest.RandomNetwork(seed)})
				h.during(c, seed, churnLength, byReadIndex, func(ctx context.Context) {
					lost = loseDirectories(ctx, c, rand.New(rand.NewPCG(seed, 11)))
				}, nil)
			})
			t.Logf("%d ops, %d directories lost", len(h.ops), lost)
			if len(h.ops) < 100 || lost < 3 {
				t.Errorf("the history has %d ops and %d lost directories, want at least 100 and 3", len(h.ops), lost)
			}
			if got := porcupine.CheckOperationsTimeout(model(), h.ops, checkTimeout); got != porcupine.Ok {
				t.Errorf("the linearizability check returned %v, want Ok (HOLT_TEST_SEED=%d repeats the faults)\n%s", got, seed, explain(h.ops))
			}
		})
	}
}

// The leader may still count an acknowledgment that a member sent before it lost its directory. The committed entries
// therefore do not suffice to make that member ready, which gives it the right to vote.
func TestAnEmptiedMemberAlsoWaitsForTheLeadersUncommittedEntries(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 5}, func(t *testing.T, c *raftfsmtest.Cluster) {
		const stall = 8 * time.Second
		leader, f := c.Leader(), c.Followers()
		lost := f[0]
		c.Converge()
		for _, i := range f[1:] {
			c.Disk(i).Stall(stall)
		}
		if _, err := propose(t, c, leader, time.Second, znode.PutOp(path("/x"), "x")); err == nil {
			t.Fatal("a write succeeded although three of five disks are stalled")
		}
		c.Crash(lost)
		c.Empty(lost)
		c.Start(lost)
		time.Sleep(stall - 2*time.Second)
		if c.Node(lost).Ready() {
			t.Errorf("%s is ready, want it to wait for the leader's last entry\n%s", c.Name(lost), c.Describe())
		}
		c.Eventually("the emptied member is ready", c.Node(lost).Ready)
	})
}
