package raftfsm

import (
	"io"
	"runtime/pprof"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// maxStackBytes limits the stack trace that is logged for a stuck Apply.
const maxStackBytes = 16 << 10

// workCounters shows the health monitor whether Apply and the disk advance. Counting reads no clock and takes no lock.
type workCounters struct {
	applying    atomic.Bool
	batchAfter  atomic.Uint64 // the applied index when the latest batch began
	applySteps  atomic.Uint64 // batches, commands, and reads from a snapshot that is being restored
	storeSteps  atomic.Uint64 // appends, and reads from a snapshot that is being received
	storeFailed atomic.Bool   // the latest append failed
}

// beginBatch records the start of the batch that follows the given index.
func (w *workCounters) beginBatch(after uint64) {
	w.batchAfter.Store(after)
	w.applySteps.Add(1)
	w.applying.Store(true)
}

// endBatch records the end of a batch.
func (w *workCounters) endBatch() {
	w.applySteps.Add(1)
	w.applying.Store(false)
}

// countedLog records the outcome of Raft's appends. A full disk fails them at once, so it does not show up as a wait.
type countedLog struct {
	raft.LogStore
	work *workCounters
}

// StoreLog appends one entry.
func (l countedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries.
func (l countedLog) StoreLogs(entries []*raft.Log) error {
	err := l.LogStore.StoreLogs(entries)
	l.work.storeFailed.Store(err != nil)
	if err == nil {
		l.work.storeSteps.Add(1)
	}
	return err
}

// stepReader counts each read of a snapshot as progress, so that a large one does not look like a stall.
type stepReader struct {
	io.Reader
	steps *atomic.Uint64
}

// Read reads from the snapshot.
func (r stepReader) Read(b []byte) (int, error) {
	r.steps.Add(1)
	return r.Reader.Read(b)
}

// applyStack returns the stack of the goroutine that applies entries. It uses the goroutine profile, which groups equal
// stacks, because a full dump would stop a member with many connections for a long time.
func applyStack() string {
	var profile, found strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // A strings.Builder never fails.
	for stack := range strings.SplitSeq(profile.String(), "\n\n") {
		if strings.Contains(stack, "(*fsm).ApplyBatch") {
			found.WriteString(stack + "\n")
		}
	}
	return found.String()[:min(found.Len(), maxStackBytes)]
}
