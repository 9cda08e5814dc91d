package limits

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestAPacedLoopTakesLargerStepsOnABusyMember(t *testing.T) {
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
		if pacer.Step(); pacer.started == 0 {
			yields++
		}
	}
	done.Store(true)
	others.Wait()
	// A slower machine makes the pauses longer, and therefore fewer.
	if withSmallSteps := clients / int(minTurn/wakeCost); yields == 0 || yields > withSmallSteps/2 {
		t.Errorf("the loop yielded %d times, and would yield %d times on an idle member", yields, withSmallSteps)
	}
}
