package journal

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// slowFile is a File whose syncs take time, and are counted.
type slowFile struct {
	File
	syncTime time.Duration
	syncs    atomic.Int64
}

func (f *slowFile) Sync() error {
	f.syncs.Add(1)
	time.Sleep(f.syncTime)
	return f.File.Sync()
}

// onSlowFiles runs a test with a new log for each of several durations of a sync.
func onSlowFiles(t *testing.T, test func(t *testing.T, l *Log, file *slowFile)) {
	const ms = time.Millisecond
	for _, syncTime := range []time.Duration{10 * ms, 100 * ms, time.Second, 5 * time.Second} {
		t.Run(fmt.Sprint(syncTime), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := newFixture(t).config()
				file := &slowFile{File: cfg.File, syncTime: syncTime}
				cfg.File = file
				l, err := Open(cfg)
				must(t, err)
				defer l.Close()
				time.Sleep(time.Minute)
				file.syncs.Store(0)
				test(t, l, file)
			})
		})
	}
}

// sealPause returns the documented length of a pause on a disk with the given duration of a sync.
func sealPause(syncTime time.Duration) time.Duration {
	return min(max(syncTime, 50*time.Millisecond), 2*time.Second)
}

// Neither a slow sync nor a gap that is shorter than a pause makes the log spend a sync on a seal.
func TestSteadyAppendsTakeOneSyncEach(t *testing.T) {
	const appends = 20
	for name, tenths := range map[string]time.Duration{"at once": 0, "after short gaps": 9} {
		t.Run(name, func(t *testing.T) {
			onSlowFiles(t, func(t *testing.T, l *Log, file *slowFile) {
				for i := range uint64(appends) {
					time.Sleep(sealPause(file.syncTime) * tenths / 10)
					must(t, l.StoreLogs(entryRange(i+1, i+1)))
				}
				if got := file.syncs.Load(); got != appends {
					t.Errorf("%d appends took %d syncs, want one each", appends, got)
				}
			})
		})
	}
}

// The last append is sealed after one pause and one sync, and an idle log then syncs no more.
func TestTheLastAppendIsSealedOnASlowDisk(t *testing.T) {
	onSlowFiles(t, func(t *testing.T, l *Log, file *slowFile) {
		last := uint64(0)
		for burst := 1; burst <= 4; burst++ {
			for range burst {
				last++
				must(t, l.StoreLogs(entryRange(last, last)))
			}
			end, before := l.tail.at, file.syncs.Load()
			time.Sleep(sealPause(file.syncTime) + file.syncTime)
			synctest.Wait()
			l.mu.Lock()
			sealed := l.marked.sealed.at
			l.mu.Unlock()
			if sealed != end {
				t.Errorf("after %d appends, the journal is sealed up to %d, want %d", burst, sealed, end)
			}
			time.Sleep(time.Hour)
			if got := file.syncs.Load() - before; got != 1 {
				t.Errorf("after %d appends, an idle hour took %d syncs, want 1", burst, got)
			}
		}
	})
}
