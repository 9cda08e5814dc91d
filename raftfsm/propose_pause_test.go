package raftfsm_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/tests/tier"
)

// Raft refuses new entries during a leadership transfer, and the leader must pause before it retries. During repeated
// transfers under load, the members read the clock (once per attempt) at most 100 times at one virtual instant, and no
// write is lost. A busy loop would waste CPU and flood the log.
func TestALeaderThatIsRefusedWaitsBeforeItTriesAgain(t *testing.T) {
	tier.Slow(t)
	const most = 100 // clock reads at one instant; each attempted entry reads the clock once
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex // guards the variables below
		var at time.Time
		clockReads, worst := 0, 0
		clock := func() time.Time {
			mu.Lock()
			defer mu.Unlock()
			now := time.Now()
			if !now.Equal(at) {
				at, clockReads = now, 0
			}
			clockReads++
			worst = max(worst, clockReads)
			return now
		}
		c := raftfsmtest.New(t, raftfsmtest.Config{Attach: func(int) raftfsmtest.Attachment { return raftfsmtest.Attachment{Now: clock} }})
		c.WaitReady()
		w := startWritersEvery(c, 5*time.Millisecond, []int{0, 1, 2}, 10, 30*time.Second)
		for round := range 30 {
			l := c.WaitLeader()
			c.Disk((l + 1) % 3).Slow(20 * time.Millisecond)
			_ = transfer(c, l, "")
			var all sync.WaitGroup
			for k := range 3 { // Concurrent transfers ask a newly elected leader to transfer again.
				all.Go(func() { _ = transfer(c, k, c.Name((round+k)%3)) })
			}
			all.Wait()
			for k := range 3 {
				c.Disk(k).Slow(0)
			}
		}
		w.halt()
		w.check(t, c.Converge())
		if worst > most {
			t.Errorf("%d entries were attempted at one instant, want at most %d", worst, most)
		}
	})
}
