package member

import (
	"context"
	"os"
	"runtime/debug"
	rtmetrics "runtime/metrics"
	"time"
)

const (
	// heapHeadroom is how many bytes of garbage a small heap may accumulate before a collection.
	heapHeadroom = 48 << 20
	// heapHeadroomPercent is the headroom of a large heap. Most of a large tree is long-lived, and Go's default of 100
	// would keep as much garbage as data.
	heapHeadroomPercent = 25
	// heapPollInterval is how often the heap size is sampled.
	heapPollInterval = time.Second
)

// paceGC adjusts the garbage collector to the heap size. A small heap is collected rarely, and a large heap is allowed
// little garbage. Setting GOGC in the environment disables the adjustment.
func paceGC(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	live := []rtmetrics.Sample{{Name: "/gc/heap/live:bytes"}}
	set := 0
	tick := time.NewTicker(heapPollInterval)
	defer tick.Stop()
	for {
		rtmetrics.Read(live)
		// Ignore changes of up to 10 percent, because SetGCPercent briefly stops the world.
		if pace := gcPercent(live[0].Value.Uint64()); pace > set*11/10 || pace < set*9/10 {
			debug.SetGCPercent(pace)
			set = pace
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// gcPercent returns the GOGC value for a live heap of the given size in bytes.
func gcPercent(live uint64) int {
	return int(min(max(heapHeadroom*100/max(live, 1), heapHeadroomPercent), 1000))
}
