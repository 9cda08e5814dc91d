package raftfsm_test

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// injectRandomFaults injects one random fault after another until ctx ends. No fault destroys a disk.
func injectRandomFaults(ctx context.Context, c *raftfsmtest.Cluster, rng *rand.Rand) {
	injectFaults(ctx, c, rng, func() {})
}

// injectFaults is injectRandomFaults with a check that runs before each repair, and once more when ctx has ended.
func injectFaults(ctx context.Context, c *raftfsmtest.Cluster, rng *rand.Rand, beforeRepair func()) {
	for ctx.Err() == nil {
		time.Sleep(time.Duration(rng.IntN(int(2*historyLength/historyFaults))) + time.Millisecond)
		i, j := rng.IntN(c.Len()), rng.IntN(c.Len())
		if l := c.Leader(); l >= 0 && rng.IntN(2) == 0 {
			i = l
		}
		repair := false
		switch rng.IntN(17) {
		case 0:
			c.Restart(i)
		case 1:
			c.Crash(i)
		case 2:
			c.Isolate(i)
		case 3:
			c.Partition([]int{i, j})
		case 4:
			c.HangUp(i, j)
		case 5:
			c.Disk(i).Slow(time.Duration(rng.IntN(300)) * time.Millisecond)
		case 6: // The member may be up, or may have been killed earlier.
			c.LosePower(i)
		case 7:
			for k := range c.Len() {
				c.LosePower(k)
			}
		case 8, 9:
			repair = freezeSnapshotTransfer(c, j, rng) && rng.IntN(4) > 0
		case 10:
			c.LoseResponse(j, 1, rng.IntN(2) == 0)
		case 11:
			swapAddresses(c, i, j, rng)
		case 12:
			c.Disk(i).SetFree(0)
		case 13:
			repair = compactBehindLostResponse(c, j) && rng.IntN(4) > 0
		default:
			repair = true
		}
		if repair {
			beforeRepair()
			repairAll(c)
		}
	}
	beforeRepair()
	for i := range c.Len() {
		c.Disk(i).SetFree(math.MaxUint64)
	}
}

// freezeSnapshotTransfer keeps a member down until it is likely to need a snapshot, and then freezes it or the leader
// at a random point of the transfer. It reports whether that has happened yet.
func freezeSnapshotTransfer(c *raftfsmtest.Cluster, member int, rng *rand.Rand) bool {
	c.Crash(member)
	time.Sleep(1500 * time.Millisecond)
	side := []raftfsmtest.Side{raftfsmtest.Sender, raftfsmtest.Receiver}[rng.IntN(2)]
	frozen := c.FreezeInSnapshot(side, float64(rng.IntN(9))/8)
	c.Start(member)
	return waitFired(frozen, 2*heartbeat)
}

// compactBehindLostResponse restarts a member short of disk space and loses the response to the append with which it
// catches up. The member compacts those entries before the leader can repeat them. It reports whether a response has
// been lost yet.
func compactBehindLostResponse(c *raftfsmtest.Cluster, member int) bool {
	c.Crash(member)
	time.Sleep(200 * time.Millisecond)
	c.Disk(member).SetFree(0)
	lost := c.LoseResponse(member, 20, true)
	c.Start(member)
	time.Sleep(1500 * time.Millisecond)
	return lost.Fired()
}

// waitFired waits up to limit for a fault to happen, and reports whether it did.
func waitFired(fault *raftfsmtest.Trigger, limit time.Duration) bool {
	for deadline := time.Now().Add(limit); !fault.Fired() && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
	return fault.Fired()
}

// swapAddresses stops the cluster and swaps the addresses of two members. Half of the time, it first lets the other
// members hold an election that j misses and whose winner replicates nothing, and j takes the winner's address.
func swapAddresses(c *raftfsmtest.Cluster, i, j int, rng *rand.Rand) {
	crashAll(c)
	if rng.IntN(2) == 0 {
		c.Heal()
		frozen := c.FreezeBeforeAppend()
		startAllExcept(c, j)
		waitFired(frozen, recoveryLimit)
		if winner := c.Leader(); winner >= 0 {
			i = winner
		}
		c.Disarm()
		crashAll(c)
	}
	c.SwapAddresses(i, j)
	startAllExcept(c, i)
}

func startAllExcept(c *raftfsmtest.Cluster, except int) {
	for i := range c.Len() {
		if i != except && c.Node(i) == nil {
			c.Start(i)
		}
	}
}

func crashAll(c *raftfsmtest.Cluster) {
	for i := range c.Len() {
		c.Crash(i)
	}
}

// repairAll undoes every fault.
func repairAll(c *raftfsmtest.Cluster) {
	c.Heal()
	for i := range c.Len() {
		c.Disk(i).Slow(0)
		c.Disk(i).SetFree(math.MaxUint64)
	}
	startAllExcept(c, -1)
}

// requireLiveMajority repairs a random bare majority, cuts it off from the other members, and fails the test unless a
// write through one of its members succeeds within recoveryLimit. Frozen members are chosen last, and members that
// are short of disk space stay so.
func requireLiveMajority(t *testing.T, c *raftfsmtest.Cluster, rng *rand.Rand) {
	t.Helper()
	c.Disarm()
	order := rng.Perm(c.Len())
	running := slices.DeleteFunc(slices.Clone(order), c.Frozen)
	frozen := slices.DeleteFunc(order, func(i int) bool { return !c.Frozen(i) })
	majority := append(running, frozen...)[:c.Len()/2+1]
	for i := range c.Len() {
		if !slices.Contains(majority, i) && (rng.IntN(2) == 0 || c.Frozen(i)) {
			c.Freeze(i) // Unlike a cut, this never breaks the member's connections.
			continue
		}
		for _, j := range majority {
			if slices.Contains(majority, i) {
				c.Mend(i, j)
			} else {
				c.Cut(i, j)
			}
		}
	}
	for _, i := range majority {
		c.Thaw(i)
		c.Disk(i).Slow(0)
		if c.Node(i) == nil {
			c.Start(i)
		}
	}
	// A delete goes through the log like any write, and is accepted even by a leader that is short of disk space.
	start := time.Now()
	for {
		_, err := propose(t, c, majority[0], heartbeat, znode.DeleteOp(path("/probe")))
		if err == nil {
			t.Logf("with %v frozen, members %v accepted a write after %v", frozen, majority, time.Since(start))
			return
		}
		if time.Since(start) >= recoveryLimit {
			t.Errorf("members %v accepted no write within %v: %v\n%s", majority, recoveryLimit, err, c.Describe())
			return
		}
	}
}
