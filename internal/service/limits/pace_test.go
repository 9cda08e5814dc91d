package limits

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// While another goroutine keeps the only CPU busy, a loop that calls Pacer.Step still yields, but at most half as often
// as it would on an idle member.
func TestAPacedLoopYieldsLessOftenOnABusyMember(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const clients, workPerTurn = 6400, 5 * time.Millisecond
	var others sync.WaitGroup
	var done atomic.Bool
	others.Go(func() {
		for !done.Load() {
			for start := time.Now(); time.Since(start) < workPerTurn; {
			}
			runtime.Gosched()
		}
	})
	var pacer Pacer
	yields := 0
	for range clients {
		pacer.Step()
		if pacer.started == 0 {
			yields++
		}
	}
	done.Store(true)
	others.Wait()
	// A slower machine makes the pauses longer, and therefore fewer.
	if withSmallSteps := clients / int(minTurn/wakeCost); yields == 0 || yields > withSmallSteps/2 {
		t.Errorf("the loop yielded %d times, want 1 to %d, which is half of the count on an idle member", yields, withSmallSteps/2)
	}
}

// RejectPaced delays a rejection only for a heavy client on a busy member, for at most maxRejectionWait, and only while
// the queue of delayed rejections is not full.
func TestOnlyTheRejectionsOfAHeavyClientWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 16
		table := newTable(t, Config{MaxRequests: limit})
		hog := open(table, "hog")
		fill(hog, Requests)
		reject := func(c *Claim) time.Duration {
			begun := time.Now()
			if err := c.RejectPaced(t.Context(), Requests); !isFull(err, Requests) {
				t.Errorf("RejectPaced() = %v, want a full pool", err)
			}
			return time.Since(begun)
		}
		if took := reject(hog); took != 0 {
			t.Errorf("a rejection on an idle member took %s, want no delay", took)
		}
		table.rejections.passing <- struct{}{} // Simulate a member so busy that no rejection gets its turn.
		if took := reject(open(table, "light")); took != 0 {
			t.Errorf("the rejection of a light client took %s, want no delay", took)
		}
		waits := make(chan time.Duration, pacedRejectionsPerRequest*limit)
		for range cap(waits) {
			go func() { waits <- reject(hog) }()
		}
		synctest.Wait()
		if took := reject(hog); took != 0 {
			t.Errorf("a rejection beyond the limit of the queue took %s, want no delay", took)
		}
		for range cap(waits) {
			if took := <-waits; took < maxRejectionWait/2 || took > maxRejectionWait {
				t.Errorf("a rejection of the heavy client took %s, want %s to %s", took, maxRejectionWait/2, maxRejectionWait)
			}
		}
	})
}
