package raftfsm_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// The leader and the followers sync concurrently, so a write waits for only one sync.
func TestAWriteWaitsForOneSync(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Heartbeat: 10 * time.Second}, func(t *testing.T, c *raftfsmtest.Cluster) {
		for i := range c.Len() {
			c.Disk(i).Slow(time.Second)
		}
		start := time.Now()
		mustPropose(t, c, c.Leader(), znode.PutOp(path("/a"), "x"))
		if took := time.Since(start); took < time.Second || took > 1500*time.Millisecond {
			t.Errorf("the write took %v, want about one sync of 1s", took)
		}
	})
}

// With one follower down, the quorum needs the leader's own disk. A write through the leader or the other follower
// therefore takes at least as long as the leader's slow sync.
func TestAWriteIsNotAcknowledgedBeforeTheLeadersSync(t *testing.T) {
	for _, throughLeader := range []bool{true, false} {
		withCluster(t, raftfsmtest.Config{Heartbeat: 10 * time.Second}, func(t *testing.T, c *raftfsmtest.Cluster) {
			l, through := c.Leader(), c.Followers()[0]
			mustPropose(t, c, l, znode.PutOp(path("/a"), "before"))
			c.Converge()
			c.Crash(c.Followers()[1])
			c.Disk(l).Slow(time.Second)
			if throughLeader {
				through = l
			}
			start := time.Now()
			mustPropose(t, c, through, znode.PutOp(path("/a"), "after"))
			if took := time.Since(start); took < time.Second {
				t.Errorf("the write (through the leader: %t) took %v, want at least the leader's sync of 1s", throughLeader, took)
			}
		})
	}
}

// A sole voter waits for its own disk before it acknowledges a write, both from its first entry and after the other
// members have left.
func TestASoleVotersAcknowledgedWritesSurviveAPowerLoss(t *testing.T) {
	for _, members := range []int{1, 2} {
		withCluster(t, raftfsmtest.Config{Members: members, Heartbeat: 10 * time.Second}, func(t *testing.T, c *raftfsmtest.Cluster) {
			l := c.Leader()
			for _, other := range c.Followers() {
				ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
				defer cancel()
				if err := c.Node(l).RemoveMember(ctx, c.Name(other)); err != nil {
					t.Fatal(err)
				}
				c.Crash(other)
			}
			c.Disk(l).Slow(time.Second)
			for range 5 { // A single unsynced write could survive by chance.
				mustPropose(t, c, l, znode.PutOp(path("/a"), "acknowledged"))
			}
			c.LosePower(l)
			c.Disk(l).Slow(0)
			c.Start(l)
			s, err := linearizable(t, c, l, time.Minute)
			if err != nil || s.Tree.Get(path("/a")) == nil {
				t.Fatalf("%d members: a read after the power loss returned %s, %v, want the acknowledged value", members, describeData(s, "/a"), err)
			}
			if a := s.Tree.Get(path("/a")); a.Data() != "acknowledged" || a.Version() != 4 {
				t.Errorf("%d members: after the power loss, /a is %q at version %d, want the acknowledged value at version 4", members, a.Data(), a.Version())
			}
		})
	}
}

// earlySeeds is small, because each seed takes half a second.
const earlySeeds = 4

// Under a write load on disks with random latencies, the leader repeatedly loses power while a follower crashes. After
// both have restarted, every acknowledged write must have been applied exactly once.
func TestAcknowledgedWritesSurvivePowerLossesOfLeaders(t *testing.T) {
	tier.Slow(t)
	all := tier.Seeds(t, earlySeeds)
	for _, seed := range all {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rng := rand.New(rand.NewPCG(seed, 13))
				c := raftfsmtest.New(t, raftfsmtest.Config{SnapshotBytes: historySnapshot, Network: raftfsmtest.RandomNetwork(seed)})
				c.WaitReady()
				w := startWriters(c, []int{0, 1, 2}, 3, time.Second)
				for range 12 {
					losePowerOfLeader(c, rng)
				}
				for i := range c.Len() {
					c.Disk(i).Slow(0)
				}
				w.halt()
				w.check(t, c.Converge())
				if len(w.done) < 100 {
					t.Errorf("only %d writes succeeded, want at least 100", len(w.done))
				}
			})
		})
	}
}

func losePowerOfLeader(c *raftfsmtest.Cluster, rng *rand.Rand) {
	l := c.WaitReady()
	for i := range c.Len() {
		c.Disk(i).Slow(time.Duration(rng.IntN(2)*rng.IntN(300)) * time.Millisecond)
	}
	time.Sleep(time.Duration(200+rng.IntN(300)) * time.Millisecond)
	dies := (l + 1 + rng.IntN(2)) % 3
	c.LosePower(l)
	c.Crash(dies)
	c.Start(l)
	time.Sleep(time.Duration(rng.IntN(2000)) * time.Millisecond)
	c.Start(dies)
}

// Forty-eight clients on all members each write ten times in a row. Their writes must be batched, so that all finish
// within the time of 15 syncs.
func TestWritersOfAllMembersShareASync(t *testing.T) {
	withCluster(t, raftfsmtest.Config{JournalBytes: 8 << 20}, func(t *testing.T, c *raftfsmtest.Cluster) {
		const each, writers, times = 5 * time.Millisecond, 48, 10
		for i := range c.Len() {
			c.Disk(i).Slow(each)
		}
		start := time.Now()
		var wg sync.WaitGroup
		for k := range writers {
			wg.Go(func() {
				for range times {
					mustPropose(t, c, k%c.Len(), znode.PutOp(path("/a"), "x"))
				}
			})
		}
		wg.Wait()
		if syncs := time.Since(start) / each; syncs > times*3/2 { // Writers that waited for each other would need two syncs per write.
			t.Errorf("%d writes one after another took as long as %d syncs, want at most %d", times, syncs, times*3/2)
		}
	})
}
