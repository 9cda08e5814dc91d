package raftfsm_test

import (
	"fmt"
	"math/rand/v2"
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
