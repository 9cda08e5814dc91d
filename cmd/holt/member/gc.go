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
	// maxHistoryHeadroom limits the additional headroom that a smaller history earns. See historyHeadroom.
	maxHistoryHeadroom = 96 << 20
	// headroomPerHistoryPath is the headroom for each znode that has previous versions, which takes several objects.
	headroomPerHistoryPath = 1 << 10
	// heapPollInterval is how often the heap size is sampled.
	heapPollInterval = time.Second
)

// paceGC adjusts the garbage collector to the heap size. A small heap is collected rarely, and a large heap is allowed
// little garbage. Setting GOGC in the environment disables the adjustment.
func paceGC(ctx context.Context, extraHeadroom func() int64) {
	if os.Getenv("GOGC") != "" {
		return
	}
	live := []rtmetrics.Sample{{Name: "/gc/heap/live:bytes"}}
	set := 0
	tick := time.NewTicker(heapPollInterval)
	defer tick.Stop()
	for {
		rtmetrics.Read(live)
		heap := live[0].Value.Uint64()
		pace := gcPercent(heap) + int(uint64(extraHeadroom())*100/max(heap, heapHeadroom))
		// Ignore changes of up to 10 percent, because SetGCPercent briefly stops the world.
		if pace > set*11/10 || pace < set*9/10 {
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

// historyHeadroom returns how many more bytes of garbage the history allows. Every collection has to mark the previous
// versions, so collections must become rarer for a request to cost the same.
func (m *member) historyHeadroom() int64 {
	s, err := m.node.State()
	if err != nil {
		return 0
	}
	return min(2*s.Versions.Bytes()+headroomPerHistoryPath*int64(s.Versions.Paths()), max(s.Versions.Bytes(), maxHistoryHeadroom))
}

// gcPercent returns the GOGC value for a live heap of the given size in bytes.
func gcPercent(live uint64) int {
	return int(min(max(heapHeadroom*100/max(live, 1), heapHeadroomPercent), 1000))
}
