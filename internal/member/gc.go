package member

import (
	"context"
	"os"
	"runtime"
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

	// A member is quiet once it has allocated at most quietBytes between any two samples for quietTime. It then returns its
	// headroom to the system, except for quietHeadroom or heapHeadroomPercent. The next burst has to fault that memory in again,
	// so a short pause does not count.
	quietBytes    = 1 << 20
	quietTime     = time.Minute
	quietHeadroom = 2 << 20
	// releaseRate is the bytes of live heap per second that may be collected only to return memory. It keeps a large heap under
	// intermittent load from being collected in every pause.
	releaseRate = 1 << 20
)

// heapSampleBytes is the average number of allocated bytes for each sample of the heap profile. A sample takes a stack trace,
// so Go's default of 512 KiB costs a busy member over 1% of its CPU time.
const heapSampleBytes = 4 << 20

func init() { runtime.MemProfileRate = heapSampleBytes } // The profile assumes that the rate never changes.

// paceGC adjusts the garbage collector to the heap size. A small heap is collected rarely, and a large heap is allowed
// little garbage, as is a quiet member. Setting GOGC in the environment disables the adjustment.
func paceGC(ctx context.Context, extraHeadroom func() int64) {
	if os.Getenv("GOGC") != "" {
		return
	}
	samples := []rtmetrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	activity := heapActivity{busyAt: time.Now()}
	var collected <-chan struct{}
	set := 0
	tick := time.NewTicker(heapPollInterval)
	defer tick.Stop()
	for {
		rtmetrics.Read(samples)
		heap := samples[0].Value.Uint64()
		if activity.observe(time.Now(), heap, samples[1].Value.Uint64()) {
			debug.FreeOSMemory()
			continue
		}
		pace := gcPercent(heap) + int(uint64(extraHeadroom())*100/max(heap, heapHeadroom))
		if activity.quiet {
			pace = max(int(quietHeadroom*100/max(heap, quietHeadroom)), heapHeadroomPercent)
			if collected == nil {
				collected = nextCollection() // A burst must not run with this pace until the next tick.
			}
		}
		// Ignore changes of up to 10 percent, because SetGCPercent briefly stops the world.
		if pace > set*11/10 || pace < set*9/10 {
			debug.SetGCPercent(pace)
			set = pace
		}
		select {
		case <-tick.C:
		case <-collected:
			collected = nil
		case <-ctx.Done():
			return
		}
	}
}

// nextCollection returns a channel that is closed after the next garbage collection.
func nextCollection() <-chan struct{} {
	done := make(chan struct{})
	runtime.AddCleanup(new(*byte), func(done chan struct{}) { close(done) }, done)
	return done
}

// heapActivity decides when a member is quiet.
type heapActivity struct {
	quiet       bool
	allocated   uint64 // the total at the last sample
	busyAt      time.Time
	nextRelease time.Time
}

// observe takes a sample of the live and the total allocated bytes, and reports whether the member has just become quiet.
func (a *heapActivity) observe(now time.Time, live, allocated uint64) (release bool) {
	if allocated-a.allocated > quietBytes {
		a.busyAt = now
		a.quiet = false
	}
	a.allocated = allocated
	if a.quiet || now.Sub(a.busyAt) < quietTime || now.Before(a.nextRelease) {
		return false
	}
	a.quiet = true
	a.nextRelease = now.Add(time.Duration(live/releaseRate) * time.Second)
	return true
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
