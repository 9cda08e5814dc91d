package raftfsm_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// Clients write through the followers while the leader crashes. No write fails, and each is applied exactly once.
func TestALeaderThatCrashesCostsItsFollowersNoWrite(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		for range 3 {
			old := c.Leader()
			w := startWriters(c, c.Followers(), 20, time.Minute)
			time.Sleep(100 * time.Millisecond)
			c.Crash(old)
			c.WaitLeader(old)
			time.Sleep(100 * time.Millisecond)
			w.halt()
			c.Start(old)
			w.check(t, c.Converge())
			if len(w.errs) > 0 || len(w.done) < 100 {
				t.Errorf("%d writes through the survivors succeeded with errors %v, want at least 100 and no errors", len(w.done), w.errs)
			}
			clearAll(t, c)
		}
	})
}

func TestHandOverUnderLoadFailsNoWrite(t *testing.T) {
	tier.Race(t)
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		w := startWriters(c, []int{0, 1, 2}, 20, time.Minute)
		for range 4 {
			time.Sleep(150 * time.Millisecond)
			old := c.WaitLeader()
			term := c.Node(old).Stats().Term
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
			if err := c.Node(old).HandOver(ctx); err != nil {
				t.Fatalf("HandOver() by %s under load = %v, want nil", c.Name(old), err)
			}
			cancel()
			c.Eventually("another leader", func() bool {
				l := c.Leader()
				return l >= 0 && l != old && c.Node(l).Stats().Term > term
			})
		}
		w.halt()
		w.check(t, c.Converge())
		if len(w.errs) > 0 || len(w.done) < 100 {
			t.Errorf("%d writes succeeded with errors %v, want at least 100 and no errors", len(w.done), w.errs)
		}
	})
}

// After the leader crashes, a new leader commits a write within half of the heartbeat timeout.
func TestADeadLeaderIsReplacedBeforeItsHeartbeatIsMissed(t *testing.T) {
	const heartbeat = 2 * time.Second
	withCluster(t, raftfsmtest.Config{Heartbeat: heartbeat}, func(t *testing.T, c *raftfsmtest.Cluster) {
		mustPropose(t, c, c.Followers()[0], znode.PutOp(path("/a"), "x"))
		start := time.Now()
		c.Crash(c.Leader())
		mustPropose(t, c, c.WaitLeader(), znode.PutOp(path("/a"), "y"))
		if took := time.Since(start); took > heartbeat/2 {
			t.Errorf("the next write completed %v after the crash, want at most %v (half a heartbeat timeout)", took, heartbeat/2)
		}
	})
}

// With syncs of 20 or 40 ms, a write succeeds within half a heartbeat timeout of the leader's crash. The survivors run
// for election one after another, and the second must not disrupt the first one's slow election.
func TestACrashedLeaderIsReplacedQuicklyDespiteSlowDisks(t *testing.T) {
	const heartbeat = 20 * time.Second
	for _, sync := range []time.Duration{20 * time.Millisecond, 40 * time.Millisecond} {
		t.Run(sync.String(), func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{Heartbeat: heartbeat}, func(t *testing.T, c *raftfsmtest.Cluster) {
				mustPropose(t, c, c.Followers()[0], znode.PutOp(path("/a"), "x"))
				old := c.Leader()
				for _, f := range c.Followers() {
					c.Disk(f).Slow(sync)
				}
				crashed := time.Now()
				c.Crash(old)
				l := c.WaitLeader(old)
				mustPropose(t, c, l, znode.PutOp(path("/a"), "y"))
				if took := time.Since(crashed); took > heartbeat/2 {
					t.Errorf("the next write completed %v after the crash, want at most %v (half a heartbeat timeout)", took, heartbeat/2)
				}
			})
		})
	}
}

// The followers elect a new leader within half a heartbeat timeout of the leader's crash, even if they have just
// restarted and have forwarded no request to it.
func TestFollowersThatHaveJustRestartedReplaceADeadLeaderAtOnce(t *testing.T) {
	const heartbeat = 2 * time.Second
	checked := 0
	withCluster(t, raftfsmtest.Config{Heartbeat: heartbeat}, func(t *testing.T, c *raftfsmtest.Cluster) {
		for range 4 {
			leader, followers := c.Leader(), c.Followers()
			for _, f := range followers {
				c.Crash(f)
				c.Restart(f)
				c.WaitReady()
			}
			if c.Leader() != leader {
				continue
			}
			checked++
			time.Sleep(time.Second)
			c.Crash(leader)
			crashed := time.Now()
			c.WaitLeader(leader)
			if took := time.Since(crashed); took > heartbeat/2 {
				t.Errorf("a new leader was elected %v after the crash, want at most %v (half a heartbeat timeout)", took, heartbeat/2)
			}
			c.Restart(leader)
			c.WaitReady()
		}
	})
	if checked == 0 {
		t.Error("the followers' restarts changed the leader in every round, want at least one round that measures a failover")
	}
}

func TestACutConnectionToALiveLeaderCausesNoElection(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader := c.Leader()
		term := c.Node(leader).Stats().Term
		for range 20 {
			for _, f := range c.Followers() {
				c.HangUp(leader, f)
			}
			time.Sleep(50 * time.Millisecond)
			mustPropose(t, c, c.Followers()[0], sequential("x"))
		}
		time.Sleep(3 * time.Second)
		if s := c.Node(leader).Stats(); !s.Leader || s.Term != term {
			t.Errorf("after the cut connections, the leader of term %d is in term %d (leads: %t), want it to lead in the same term\n%s", term, s.Term, s.Leader, c.Describe())
		}
	})
}

// Every write on the majority side succeeds. Writes on the minority side fail with ErrNoLeader or ErrUnknown, and only
// those with ErrUnknown may be applied.
func TestOnlyTheMajorityOfAPartitionWrites(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 5}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, f := c.Leader(), c.Followers()
		minority, majority := []int{leader, f[0]}, []int{f[1], f[2], f[3]}
		c.Partition(minority, majority)
		right := startWritersEvery(c, 20*time.Millisecond, majority, 5, time.Minute)
		left := startWritersEvery(c, 20*time.Millisecond, minority, 5, 300*time.Millisecond)
		time.Sleep(3 * time.Second)
		left.halt()
		if l := c.WaitLeader(minority...); l == leader {
			t.Fatal("the majority elected no new leader")
		}
		if len(left.done) > 0 {
			t.Errorf("%d writes were acknowledged without a quorum, want 0", len(left.done))
		}
		if left.errs[command.ErrNoLeader] == 0 || left.errs[command.ErrUnknown] == 0 || len(left.errs) != 2 {
			t.Errorf("the minority's writers got %v, want both ErrNoLeader and ErrUnknown, and no other error", left.errs)
		}
		c.Heal()
		time.Sleep(time.Second)
		right.halt()
		if len(right.errs) > 0 || len(right.done) < 1000 {
			t.Errorf("%d writes on the majority side succeeded with errors %v, want at least 1000 and no errors", len(right.done), right.errs)
		}
		for id := range left.unknown {
			right.unknown[id] = true
		}
		right.check(t, c.Converge())
	})
}

// All members repeatedly crash together under a write load, and every acknowledged write is applied exactly once. Right
// after a restart, a local read fails with ErrBehind.
func TestAcknowledgedWritesSurviveACrashOfAllMembers(t *testing.T) {
	withCluster(t, raftfsmtest.Config{SnapshotBytes: 4096}, func(t *testing.T, c *raftfsmtest.Cluster) {
		w := startWriters(c, []int{0, 1, 2}, 5, time.Minute)
		for range 5 {
			time.Sleep(200 * time.Millisecond)
			for i := range c.Len() {
				c.Crash(i)
			}
			for i := range c.Len() {
				if n := c.Node(i); n != nil {
					t.Fatal("a member is still running after Crash()")
				}
				c.Start(i)
			}
			if s, err := c.Node(0).State(); !errors.Is(err, command.ErrBehind) {
				t.Errorf("State() just after a start = %v, %v, want ErrBehind", s, err)
			}
			c.WaitReady()
		}
		w.halt()
		w.check(t, c.Converge())
		if len(w.done) < 100 {
			t.Errorf("%d writes succeeded, want at least 100", len(w.done))
		}
	})
}

func TestASingleMemberRestartsQuicklyAndKeepsAcknowledgedWrites(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 1, SnapshotBytes: 2048}, func(t *testing.T, c *raftfsmtest.Cluster) {
		for round := range 4 {
			w := startWriters(c, []int{0}, 3, time.Minute)
			time.Sleep(100 * time.Millisecond)
			c.Crash(0)
			w.halt()
			c.Start(0)
			start := time.Now()
			c.WaitReady()
			if took := time.Since(start); took > 300*time.Millisecond {
				t.Errorf("round %d: the member was ready after %v, want at most 300ms", round, took)
			}
			w.check(t, c.Converge())
			clearAll(t, c)
		}
	})
}

// With one of two members down, writes and linearizable reads return ErrNoLeader, and local reads still succeed.
func TestNothingIsWrittenWithoutAQuorum(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 2}, func(t *testing.T, c *raftfsmtest.Cluster) {
		f := c.Followers()[0]
		c.Crash(c.Leader())
		time.Sleep(3 * time.Second)
		if r, err := propose(t, c, f, time.Second, sequential("x")); !errors.Is(err, command.ErrNoLeader) {
			t.Errorf("Propose() without a quorum = %v, %v, want ErrNoLeader", r, err)
		}
		if s, err := linearizable(t, c, f, time.Second); !errors.Is(err, command.ErrNoLeader) {
			t.Errorf("Linearizable() without a quorum = %v, %v, want ErrNoLeader", s, err)
		}
		if _, err := c.Node(f).State(); err != nil {
			t.Errorf("State() without a quorum = %v, want a local read to succeed", err)
		}
	})
}

// A proposal that times out returns at its deadline, with ErrNoLeader if it was never sent and with ErrUnknown
// otherwise. It is then applied at most once, and never after ErrNoLeader. It does not remain pending.
func TestATimedOutProposalReportsWhetherItMayBeApplied(t *testing.T) {
	tests := []struct {
		name string
		want error
		// prepare injects the fault, and returns the member to call and the caller's timeout.
		prepare func(c *raftfsmtest.Cluster) (member int, within time.Duration)
	}{
		{"before there is a leader", command.ErrNoLeader, func(c *raftfsmtest.Cluster) (int, time.Duration) {
			f := c.Followers()
			c.Partition()
			time.Sleep(5 * time.Second)
			return f[0], time.Second
		}},
		{"sent to a leader that cannot be reached", command.ErrUnknown, func(c *raftfsmtest.Cluster) (int, time.Duration) {
			f := c.Followers()[0]
			c.Isolate(f)
			return f, 300 * time.Millisecond
		}},
		{"proposed by a leader without followers", command.ErrUnknown, func(c *raftfsmtest.Cluster) (int, time.Duration) {
			l := c.Leader()
			c.Isolate(l)
			return l, 300 * time.Millisecond
		}},
		{"proposed by a leader that steps down meanwhile", command.ErrUnknown, func(c *raftfsmtest.Cluster) (int, time.Duration) {
			l := c.Leader()
			c.Isolate(l)
			return l, 10 * time.Second
		}},
		{"while the leader's disk is slow", command.ErrUnknown, func(c *raftfsmtest.Cluster) (int, time.Duration) {
			l := c.Leader()
			c.Disk(l).Slow(400 * time.Millisecond)
			return l, 100 * time.Millisecond
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
				mustPropose(t, c, c.Followers()[0], znode.PutOp(path("/a"), "x")) // This opens the connections.
				m, within := tt.prepare(c)
				start := time.Now()
				r, err := propose(t, c, m, within, sequential("given up"))
				if !errors.Is(err, tt.want) || r != nil {
					t.Errorf("Propose() = %v, %v; want %v", r, err, tt.want)
				}
				if took := time.Since(start); took != within {
					t.Errorf("Propose() returned after %v, want %v", took, within)
				}
				c.Disk(m).Slow(0)
				c.Heal()
				times := 0
				for n := range c.Converge().Tree.Children(znode.Root, "n") {
					if n.Data() == "given up" {
						times++
					}
				}
				if times > 1 || times > 0 && tt.want != command.ErrUnknown {
					t.Errorf("the write was applied %d times after %v, want at most once, and only after ErrUnknown", times, tt.want)
				}
				if left := c.Node(m).Stats().Proposals; left != 0 {
					t.Errorf("%d proposals are still pending, want 0", left)
				}
			})
		})
	}
}

// Closing a member ends waiting calls of Propose and Linearizable with ErrShuttingDown, and of StateAt with ErrBehind.
// Later calls of the first two also get ErrShuttingDown. The synctest bubble detects any leaked goroutine.
func TestCloseFailsAllWaitingCalls(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		i := c.Leader()
		n, zxid := c.Node(i), mustPropose(t, c, i, znode.PutOp(path("/a"), "x")).Zxid
		c.Isolate(i)
		time.Sleep(time.Second)
		type end struct {
			what string
			err  error
			want error
		}
		ends := make(chan end)
		go func() {
			_, err := n.Propose(context.Background(), &znode.Txn{Ops: []znode.Op{sequential("x")}})
			ends <- end{"propose", err, command.ErrShuttingDown}
		}()
		go func() {
			_, err := n.Linearizable(context.Background())
			ends <- end{"linearizable", err, command.ErrShuttingDown}
		}()
		go func() {
			_, err := n.StateAt(context.Background(), zxid+1000)
			ends <- end{"state at", err, command.ErrBehind}
		}()
		time.Sleep(time.Second)
		crashed := make(chan struct{})
		go func() {
			c.Crash(i)
			close(crashed)
		}()
		for range 3 {
			if e := <-ends; !errors.Is(e.err, e.want) {
				t.Errorf("the waiting call %q returned %v, want %v", e.what, e.err, e.want)
			}
		}
		<-crashed
		if _, err := n.Propose(context.Background(), &znode.Txn{Ops: []znode.Op{sequential("x")}}); !errors.Is(err, command.ErrShuttingDown) {
			t.Errorf("Propose() after Close() = %v, want ErrShuttingDown", err)
		}
		if _, err := n.Linearizable(context.Background()); !errors.Is(err, command.ErrShuttingDown) {
			t.Errorf("Linearizable() after Close() = %v, want ErrShuttingDown", err)
		}
	})
}

// On an idle cluster, a write through a follower takes at most 5 ms on average. The follower must not have to wait for
// a later append to learn the commit index.
func TestAFollowerLearnsOfItsWritesCommitAtOnce(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		f := c.Followers()[0]
		mustPropose(t, c, f, znode.PutOp(path("/a"), "x"))
		var sum time.Duration
		const writes = 20
		for i := range writes {
			time.Sleep(200 * time.Millisecond) // No other append may carry the commit index.
			start := time.Now()
			mustPropose(t, c, f, znode.PutOp(path("/a"), fmt.Sprint(i)))
			sum += time.Since(start)
		}
		// Raft by itself would take at least its CommitTimeout.
		if mean := sum / writes; mean > 5*time.Millisecond {
			t.Errorf("a write through a follower took %v on average, want at most 5ms", mean)
		}
	})
}

// After a reconnection, a restart, an election or a membership change, a read and a write on a follower together take
// at most 230 ms. Raft's own timer would take at least 250 ms after the last append.
func TestNoFollowerWaitsForTheCommitTimeout(t *testing.T) {
	for name, disturb := range map[string]func(c *raftfsmtest.Cluster, follower int) error{
		"a reconnection": func(c *raftfsmtest.Cluster, follower int) error {
			c.HangUp(c.Leader(), follower)
			return nil
		},
		"a restart": func(c *raftfsmtest.Cluster, follower int) error {
			c.Crash(follower)
			return c.TryStart(follower)
		},
		"an election": func(c *raftfsmtest.Cluster, _ int) error {
			return c.Node(c.Leader()).Transfer(context.Background(), c.Name(c.Followers()[1]))
		},
		"a change of members": func(c *raftfsmtest.Cluster, _ int) error {
			return c.Node(c.Leader()).RemoveMember(context.Background(), c.Name(c.Followers()[1]))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
				time.Sleep(5 * time.Second)
				follower := c.Followers()[0]
				mustPropose(t, c, c.Leader(), znode.PutOp(path("/a"), "x"))
				if err := disturb(c, follower); err != nil {
					t.Fatal(err)
				}
				start := time.Now()
				s, err := c.Node(follower).Linearizable(t.Context())
				if err != nil || data(s, "/a") != "x" {
					t.Fatalf("a linearizable read on the follower returned %s, %v, want /a = \"x\"", describeData(s, "/a"), err)
				}
				mustPropose(t, c, follower, znode.PutOp(path("/a"), "y"))
				if took := time.Since(start); took > 230*time.Millisecond {
					t.Errorf("a read and a write took %v of virtual time, want at most 230ms", took)
				}
			})
		})
	}
}
