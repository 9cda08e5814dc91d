package raftfsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// onDisks runs a test on quick disks and on slow ones. The network takes no time, so an entry takes one sync.
func onDisks(t *testing.T, run func(t *testing.T, c *raftfsmtest.Cluster, entry time.Duration)) {
	for _, entry := range []time.Duration{800 * time.Microsecond, 5 * time.Millisecond} {
		t.Run(fmt.Sprint(entry), func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{JournalBytes: 8 << 20}, func(t *testing.T, c *raftfsmtest.Cluster) {
				for i := range c.Len() {
					c.Disk(i).Slow(entry)
				}
				run(t, c, entry)
			})
		})
	}
}

// handoverTime returns the mean time for which a contended lock has each holder. After a release, the former holder queues
// again at once, and the next one releases the lock after the given delay.
func handoverTime(t *testing.T, c *raftfsmtest.Cluster, delay time.Duration) time.Duration {
	const handovers = 60
	var queuing sync.WaitGroup
	defer queuing.Wait()
	start := time.Now()
	for i := range handovers {
		mustPropose(t, c, i%c.Len(), znode.PutOp(path("/lock"), "released"))
		queuing.Go(func() { mustPropose(t, c, i%c.Len(), znode.PutOp(path("/lock"), "queued")) })
		time.Sleep(delay)
	}
	return time.Since(start) / handovers
}

// Two writes imitate each handover of a contended lock: the former holder queues again, and the next one releases
// shortly afterwards. The leader must batch them, so that a handover takes on average at most 1.5 times as long as one
// log entry.
func TestPassingALockToTheNextWaiterTakesAboutOneLogEntry(t *testing.T) {
	onDisks(t, func(t *testing.T, c *raftfsmtest.Cluster, entry time.Duration) {
		if got, want := handoverTime(t, c, entry/4), entry*3/2; got > want {
			t.Errorf("a handover took %v, want at most %v", got, want)
		}
	})
}

// The leader may delay an entry to batch the two writes of a simulated lock handover. If the second write comes too
// late for that, a handover takes on average at most 2.2 times as long as one log entry.
func TestALockHandoverWithALateWriteTakesAboutTwoLogEntries(t *testing.T) {
	onDisks(t, func(t *testing.T, c *raftfsmtest.Cluster, entry time.Duration) {
		if got, want := handoverTime(t, c, entry*9/10), entry*22/10; got > want {
			t.Errorf("a handover took %v, want at most %v", got, want)
		}
	})
}

// Writes that arrive at random times take on average at most 1.5 times as long as one log entry. That is the cost of
// waiting for the entry in flight, so the leader must not add a delay of its own.
func TestUnrelatedWritersHardlyWaitForEachOther(t *testing.T) {
	tier.Slow(t)
	onDisks(t, func(t *testing.T, c *raftfsmtest.Cluster, entry time.Duration) {
		const writes = 300
		var writers sync.WaitGroup
		var total atomic.Int64
		random := rand.New(rand.NewPCG(1, 1))
		for i := range writes {
			time.Sleep(time.Duration(random.ExpFloat64() * float64(entry)))
			writers.Go(func() {
				start := time.Now()
				mustPropose(t, c, i%c.Len(), znode.PutOp(path("/a"), "x"))
				total.Add(int64(time.Since(start)))
			})
		}
		writers.Wait()
		if got, want := time.Duration(total.Load()/writes), entry*3/2; got > want {
			t.Errorf("a write took %v on average, want at most %v", got, want)
		}
	})
}

// withSlowDisks runs a test on a cluster whose syncs take the given time. Those of the returned follower take a tenth
// longer, so the others commit each entry without it.
func withSlowDisks(t *testing.T, syncTime time.Duration, run func(t *testing.T, c *raftfsmtest.Cluster, slowest int)) {
	withCluster(t, raftfsmtest.Config{JournalBytes: 8 << 20}, func(t *testing.T, c *raftfsmtest.Cluster) {
		time.Sleep(2 * time.Second) // The entries of the start are sealed by then.
		for i := range c.Len() {
			c.Disk(i).Slow(syncTime)
		}
		slowest := c.Followers()[0]
		c.Disk(slowest).Slow(syncTime + syncTime/10)
		run(t, c, slowest)
	})
}

// A writer that waits for each response costs the leader and its own member one sync for each write.
func TestOneWriterOnSlowDisksNeedsOneSyncForEachWrite(t *testing.T) {
	const writes = 10
	for _, syncTime := range []time.Duration{100 * time.Millisecond, 900 * time.Millisecond} {
		t.Run(fmt.Sprint(syncTime), func(t *testing.T) {
			withSlowDisks(t, syncTime, func(t *testing.T, c *raftfsmtest.Cluster, slowest int) {
				syncs := func() (n int) {
					for i := range c.Len() {
						n += c.Disk(i).Syncs()
					}
					return n
				}
				before, start := syncs(), time.Now()
				for range writes {
					mustPropose(t, c, slowest, znode.PutOp(path("/a"), "x"))
				}
				if got, want := syncs()-before, writes*c.Len(); got != want {
					t.Errorf("%d writes took %d syncs on all members, want %d", writes, got, want)
				}
				if got, want := time.Since(start), writes*(syncTime+syncTime/10); got > want {
					t.Errorf("%d writes took %v, want at most %v", writes, got, want)
				}
			})
		})
	}
}

// On very slow disks, every entry waits for all busy writers, including the only one on the slowest member.
func TestBusyWritersShareEveryStalledEntry(t *testing.T) {
	const syncTime, writes, warmUp = 800 * time.Millisecond, 12, 4
	withSlowDisks(t, syncTime, func(t *testing.T, c *raftfsmtest.Cluster, slowest int) {
		var writers sync.WaitGroup
		for _, member := range append(slices.Repeat([]int{c.Leader()}, 10), slowest) {
			writers.Go(func() {
				for i := range writes {
					start := time.Now()
					mustPropose(t, c, member, znode.PutOp(path("/a"), "x"))
					if got, want := time.Since(start), syncTime*3/2; got > want && i >= warmUp {
						t.Errorf("write %d through %s took %v, want at most %v", i, c.Name(member), got, want)
					}
				}
			})
		}
		writers.Wait()
	})
}

// A writer that arrives during a single stall of the disks hardly waits for the stalled writer to return.
func TestASingleStallCausesNoLongWait(t *testing.T) {
	const stall, syncTime = 800 * time.Millisecond, 5 * time.Millisecond
	withSlowDisks(t, syncTime, func(t *testing.T, c *raftfsmtest.Cluster, _ int) {
		mustPropose(t, c, c.Leader(), znode.PutOp(path("/a"), "x"))
		for i := range c.Len() {
			c.Disk(i).Stall(stall)
		}
		start := time.Now()
		var first sync.WaitGroup
		defer first.Wait()
		first.Go(func() { mustPropose(t, c, c.Leader(), znode.PutOp(path("/a"), "x")) })
		time.Sleep(stall / 2)
		mustPropose(t, c, c.Leader(), znode.PutOp(path("/b"), "x"))
		if got, want := time.Since(start), stall+10*syncTime; got > want {
			t.Errorf("the second write ended after %v, want at most %v", got, want)
		}
	})
}

// Waits that were in vain do not make the leader leave out later ones after a stalled entry.
func TestNoWaitIsLeftOutAfterAStalledEntry(t *testing.T) {
	const syncTime = 800 * time.Millisecond
	withSlowDisks(t, syncTime, func(t *testing.T, c *raftfsmtest.Cluster, _ int) {
		write := func() { mustPropose(t, c, c.Leader(), znode.PutOp(path("/a"), "x")) }
		var others sync.WaitGroup
		defer others.Wait()
		for range 5 { // The other writer arrives during this one's entry, and waits for it to return.
			others.Wait()
			others.Go(func() {
				time.Sleep(syncTime / 2)
				write()
			})
			write()
		}
		time.Sleep(time.Millisecond)
		start := time.Now()
		write()
		if got, want := time.Since(start), syncTime*3/2; got > want {
			t.Errorf("a writer that returned at once waited for %v, want at most %v", got, want)
		}
	})
}
