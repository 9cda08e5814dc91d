package raftfsm_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// round is the interval between comparisons in these tests.
const round = 10 * time.Second

// corruptMembers restarts the given members with "wrong" on their disks where the others have "right".
func corruptMembers(t *testing.T, c *raftfsmtest.Cluster, members ...int) {
	t.Helper()
	mustPropose(t, c, c.WaitLeader(), znode.PutOp(path("/a"), "right"))
	c.Converge()
	c.Waive(raftfsmtest.LogsMatch)
	for _, i := range members {
		c.Crash(i)
		if n := c.Forge(i, "right", fmt.Sprintf("wrong%d", i)[:5]); n != 1 {
			t.Fatalf("Forge() changed %d entries, want 1", n)
		}
		c.Start(i)
		c.WaitReady()
	}
}

// wantFatal waits until a member has stopped because its state diverged.
func wantFatal(t *testing.T, c *raftfsmtest.Cluster, i int) {
	t.Helper()
	begun := time.Now()
	c.Eventually(c.Name(i)+" stops", func() bool { return c.Fatal(i) != nil && c.Node(i) == nil })
	if err := c.Fatal(i); !errors.Is(err, raftfsm.ErrDiverged) {
		t.Fatalf("%s stopped with %v, want ErrDiverged", c.Name(i), err)
	}
	if took := time.Since(begun); took > 2*round+2*time.Second {
		t.Errorf("the divergence was detected after %v, want about two comparison intervals at most", took)
	}
}

// wantUp fails the test if any of the given members has stopped.
func wantUp(t *testing.T, c *raftfsmtest.Cluster, members ...int) {
	t.Helper()
	for _, i := range members {
		if err := c.Fatal(i); err != nil || c.Node(i) == nil {
			t.Errorf("%s is down or has failed (fatal error: %v), want it running", c.Name(i), err)
		}
	}
}

// A follower whose log was altered has a different state digest than the majority, and stops with ErrDiverged. The
// other members keep accepting writes and comparing digests. After a restart, the follower stops again.
func TestAFollowerWithADivergedStateStops(t *testing.T) {
	withCluster(t, raftfsmtest.Config{DigestEvery: round}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader := c.WaitLeader()
		corrupt, other := (leader+1)%3, (leader+2)%3
		corruptMembers(t, c, corrupt)
		s, err := c.Node(corrupt).State()
		if err != nil || !strings.HasPrefix(data(s, "/a"), "wrong") || s.Zxid != c.States()[leader].Zxid {
			t.Fatalf("State() returned %s, %v, want the forged data at the zxid of the leader, which has %s", describeData(s, "/a"), err, describeData(c.States()[leader], "/a"))
		}
		wantFatal(t, c, corrupt)
		z := mustPropose(t, c, other, znode.PutOp(path("/b"), "x")).Zxid
		wantUp(t, c, leader, other)
		c.Eventually("the others agree", func() bool {
			return c.Node(leader).Stats().DigestZxid >= z && c.Node(other).Stats().DigestZxid >= z
		})

		c.Start(corrupt) // It stops again, because both the corrupt entry and the verdict are on its disk.
		wantFatal(t, c, corrupt)
		wantUp(t, c, leader, other)
	})
}

// A leader whose state digest differs from the majority's stops with ErrDiverged. Another member takes over, and no
// acknowledged write is lost.
func TestALeaderWithADivergedStateStops(t *testing.T) {
	withCluster(t, raftfsmtest.Config{DigestEvery: round}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader := c.WaitLeader()
		corrupt, other := (leader+1)%3, (leader+2)%3
		corruptMembers(t, c, corrupt)
		c.Isolate(other) // The corrupt member is now the only possible successor.
		mustPropose(t, c, leader, znode.PutOp(path("/b"), "x"))
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := c.Node(leader).HandOver(ctx); err != nil {
			t.Fatal(err)
		}
		c.Eventually("the corrupt member leads", func() bool { return c.Leader() == corrupt })
		c.Heal()
		var done []string // acknowledged
		var writing sync.WaitGroup
		over := make(chan struct{})
		writing.Go(func() {
			for n := 0; ; n++ {
				p := fmt.Sprintf("/n%d", n)
				if _, err := propose(t, c, other, time.Minute, znode.CreateOp(path(p), "", znode.Persistent)); err == nil {
					done = append(done, p)
				}
				select {
				case <-over:
					return
				case <-time.After(100 * time.Millisecond):
				}
			}
		})
		wantFatal(t, c, corrupt)
		c.WaitLeader(corrupt)
		close(over)
		writing.Wait()
		wantUp(t, c, leader, other)
		s := c.Converge()
		for _, p := range done {
			if s.Tree.Get(path(p)) == nil {
				t.Errorf("%s was acknowledged and is lost", p)
			}
		}
		if len(done) == 0 {
			t.Error("no write was acknowledged during the change of leader, want at least one")
		}
	})
}

// Three members have three different states. The correct one is unknown, so no member stops, and the dispute is
// reported for as long as it lasts.
func TestNoMemberStopsIfNoDigestHasAMajority(t *testing.T) {
	withCluster(t, raftfsmtest.Config{DigestEvery: round}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader := c.WaitLeader()
		// Both followers are corrupted within one interval, because two intact members would still be a majority.
		c.Isolate(leader)
		next := c.WaitLeader(leader)
		c.Heal()
		c.WaitReady()
		mustPropose(t, c, next, znode.PutOp(path("/a"), "right"))
		c.Converge()
		for _, i := range []int{(next + 1) % 3, (next + 2) % 3} {
			c.Crash(i)
			c.Waive(raftfsmtest.LogsMatch)
			c.Forge(i, "right", fmt.Sprintf("wro%d!", i))
			c.Start(i)
		}
		c.WaitReady()
		c.Eventually("the leader says that there is no majority", func() bool {
			l := c.Leader()
			return l >= 0 && c.Node(l).Stats().DigestDisputed
		})
		before := c.Node(c.Leader()).Stats().DigestIndex
		time.Sleep(5 * round)
		wantUp(t, c, 0, 1, 2)
		for i := range 3 {
			s := c.Node(i).Stats()
			if s.DigestDisputed != s.Leader || s.DigestIndex > before {
				t.Errorf("Stats() of %s = %+v, want a dispute only on the leader, and no new agreement", c.Name(i), s)
			}
		}
	})
}

// Once the members have agreed on a state digest, they add no log entry and compare no digests until the next write.
func TestAnIdleClusterComparesOnce(t *testing.T) {
	withCluster(t, raftfsmtest.Config{DigestEvery: round}, func(t *testing.T, c *raftfsmtest.Cluster) {
		z := mustPropose(t, c, 0, znode.PutOp(path("/a"), "x")).Zxid
		c.Eventually("all agree", func() bool {
			for i := range 3 {
				if c.Node(i).Stats().DigestZxid != z {
					return false
				}
			}
			return true
		})
		before := c.Node(0).Stats()
		time.Sleep(10 * round)
		if s := c.Node(0).Stats(); s.LastIndex != before.LastIndex || s.DigestIndex != before.DigestIndex {
			t.Errorf("the idle member's stats changed from %+v to %+v, want no new entry or comparison", before, s)
		}
		z = mustPropose(t, c, 0, znode.PutOp(path("/a"), "y")).Zxid
		c.Eventually("the members have compared their states again", func() bool { return c.Node(1).Stats().DigestZxid == z })
	})
}

// A single member records digests of its state in its log, and checks the replayed state against them after a restart.
// With an intact log it keeps running. With an altered entry it stops with ErrDiverged.
func TestASingleMemberStopsIfItsReplayedStateDiffers(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 1, DigestEvery: round}, func(t *testing.T, c *raftfsmtest.Cluster) {
		z := mustPropose(t, c, 0, znode.PutOp(path("/a"), "right")).Zxid
		c.Eventually("the member records its digest", func() bool { return c.Node(0).Stats().DigestZxid == z })
		c.Restart(0)
		c.WaitReady()
		wantUp(t, c, 0)
		c.Crash(0)
		c.Waive(raftfsmtest.LogsMatch)
		if c.Forge(0, "right", "wrong") != 1 {
			t.Fatal("Forge() did not alter exactly one log entry")
		}
		c.Start(0)
		wantFatal(t, c, 0)
	})
}

// In a cluster without corruption, members are killed, partitioned and sent snapshots, leaders change, and sessions and
// subtrees are created and deleted. No member is ever reported as diverged, and the members keep comparing their state
// digests.
func TestNoMemberDivergesInAClusterWithoutCorruption(t *testing.T) {
	tier.Slow(t)
	const turns, turn = 48, 10 * time.Second
	cfg := raftfsmtest.Config{Members: 3, NonVoters: 1, DigestEvery: turn, SnapshotBytes: 48 << 10, Heartbeat: 2 * time.Second}
	withCluster(t, cfg, func(t *testing.T, c *raftfsmtest.Cluster) {
		rng := rand.New(rand.NewPCG(6, 7))
		churn := newChurn(c, rng)
		agreed, rounds, installs := znode.Zxid(0), 0, 0
		for i := range turns {
			away := rng.IntN(c.Len())
			switch i % 6 {
			case 1:
				c.Restart(away)
			case 2:
				c.Isolate(away)
				churn.run(t, 60, away)
				c.Heal()
			case 4:
				c.Crash(away)
				churn.run(t, 300, away)
				reads := c.SnapshotReads(away)
				c.Start(away)
				c.WaitReady()
				if c.SnapshotReads(away) > reads+1 { // One read happens at every start.
					installs++
				}
			}
			churn.run(t, 40)
			time.Sleep(turn)
			for m := range c.Len() {
				if err := c.Fatal(m); err != nil {
					t.Fatalf("turn %d: %s stopped with %v, want it to keep running", i, c.Name(m), err)
				}
				if z := c.Node(m).Stats().DigestZxid; z > agreed {
					agreed = z
					rounds++
				}
			}
		}
		c.Converge()
		t.Logf("%d comparisons up to zxid %d, %d snapshots sent", rounds, agreed, installs)
		if rounds < turns*3/4 || installs < 2 {
			t.Errorf("got %d comparisons and %d snapshots, want at least %d and 2", rounds, installs, turns*3/4)
		}
	})
}

// churn is a workload with all kinds of operations.
type churn struct {
	c        *raftfsmtest.Cluster
	rng      *rand.Rand
	sessions []znode.SessionKey // all sessions opened, including those that have ended
}

func newChurn(c *raftfsmtest.Cluster, rng *rand.Rand) *churn { return &churn{c: c, rng: rng} }

// run proposes the given number of transactions through any member except those in not.
func (ch *churn) run(t *testing.T, transactions int, not ...int) {
	t.Helper()
	for range transactions {
		i := ch.rng.IntN(ch.c.Len())
		for len(not) > 0 && i == not[0] {
			i = ch.rng.IntN(ch.c.Len())
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		if _, err := ch.c.Node(i).Propose(ctx, ch.draw()); err != nil && !errors.Is(err, command.ErrUnknown) {
			t.Errorf("Propose() through %s = %v, want nil or ErrUnknown", ch.c.Name(i), err)
		}
		cancel()
	}
}

// draw returns a random transaction, which may be rejected.
func (ch *churn) draw() *znode.Txn {
	rng := ch.rng
	p := path(fmt.Sprintf("/d%d", rng.IntN(4)))
	leaf := p.Child(fmt.Sprintf("n%d", rng.IntN(30)))
	text := strings.Repeat(string(rune('a'+rng.IntN(26))), rng.IntN(400))
	txn := &znode.Txn{}
	one := func(op znode.Op) *znode.Txn { txn.Ops = append(txn.Ops, op); return txn }
	var key *znode.SessionKey
	if len(ch.sessions) > 0 {
		key = &ch.sessions[rng.IntN(len(ch.sessions))]
	}
	switch k := rng.IntN(24); {
	case k == 0:
		return one(znode.DeleteTreeOp(p))
	case k == 1:
		return one(znode.Op{Kind: znode.Create, Path: p.Child("goes"), Mode: znode.Container})
	case k == 2:
		return one(znode.Op{Kind: znode.Create, Path: leaf, Mode: znode.PersistentWithTTL, TTL: 1000})
	case k == 3:
		tag := znode.Tag{Czxid: 1}
		for _, s := range ch.c.States() {
			if s != nil && s.Tree.Get(leaf) != nil {
				tag = znode.Tag{Version: s.Tree.Get(leaf).Version(), Czxid: s.Tree.Get(leaf).Czxid()}
			}
		}
		return one(znode.ReapOp(leaf, tag))
	case k == 4:
		var fresh znode.SessionKey
		for i := range fresh {
			fresh[i] = byte(rng.Uint32())
		}
		ch.sessions = append(ch.sessions, fresh)
		return one(znode.OpenSessionOp(fresh, 10_000))
	case k == 5 && key != nil:
		return one(znode.CloseSessionOp(*key))
	case k == 6 && key != nil:
		txn.Session = key
		return one(znode.AddWatchOp(leaf, znode.ExistsWatch))
	case k <= 9 && key != nil:
		txn.Session = key
		return one(znode.CreateOp(leaf, text, znode.Ephemeral))
	case k == 10: // The second op fails, so the whole transaction is rejected.
		one(znode.PutOp(p, text))
		return one(znode.CreateOp(znode.Root, "", znode.Persistent))
	case k == 11:
		txn.Once = &znode.Once{Key: [16]byte{byte(rng.IntN(50))}, Print: [16]byte{1}}
		return one(znode.PutOp(p, text))
	case k <= 15:
		return one(znode.DeleteOp(leaf))
	default:
		return one(znode.Op{Kind: znode.Create, Path: leaf, Data: text, Parents: true})
	}
}
