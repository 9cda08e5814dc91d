package guard

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Logs is the log store raft gets. Its own task is #697.
//
// A follower whose log went another way, and reaches past the snapshot its leader sends, keeps its own entry at the snapshot's
// index. The leader's next append names the snapshot's term there, the follower finds its own, refuses, and is sent the snapshot again, for
// ever. The stale entries before it stay as well, and might be replicated if that follower led one day.
//
// So when a snapshot (index K, term T) is durable and the log does not hold (K, T), everything up to K is stale: it is deleted, and
// the question for entry K is answered with term T, which is all that the check of an append needs. Entries after K stay: the
// usual conflict rule deals with them.
type Logs struct {
	store raft.LogStore
	disk  *disk // below store

	snapshotIndex atomic.Uint64 // last index of the newest durable snapshot, or 0; written under mu

	mu    sync.Mutex // guards index and term
	index uint64     // K of the newest snapshot that the log did not agree with, 0: none
	term  uint64     // its T
}

var _ raft.LogStore = (*Logs)(nil)

// Boundary says that a snapshot ending in index and term is durable. Snaps calls it; calling it again is harmless.
func (l *Logs) Boundary(index, term uint64) error {
	l.mu.Lock()
	l.snapshotIndex.Store(max(index, l.snapshotIndex.Load()))
	l.mu.Unlock()
	var e raft.Log
	err := l.store.GetLog(index, &e)
	if err == nil && e.Term == term {
		return nil // the log agrees, as it always does with a snapshot this member took itself
	}
	if err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		return fmt.Errorf("compare log with snapshot at %d: %w", index, err)
	}
	if err := l.dropThrough(index); err != nil {
		return fmt.Errorf("drop log up to snapshot at %d: %w", index, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if index > l.index { // a slow snapshot of our own may end after a newer one was installed
		l.index, l.term = index, term
	}
	return nil
}

// dropThrough deletes everything up to index. Entry index itself goes last, even when the whole log goes: should the process die in
// between, the next start compares it again and goes on from there.
func (l *Logs) dropThrough(index uint64) error {
	first, err := l.store.FirstIndex()
	if err != nil {
		return err
	}
	last, err := l.store.LastIndex()
	if err != nil {
		return err
	}
	if first == 0 || first > index {
		return nil
	}
	if last <= index && first < last {
		// All but the last is a prefix, which is deleted in chunks; a whole log would go in one long transaction.
		if err := l.store.DeleteRange(first, last-1); err != nil {
			return err
		}
		first = last
	}
	return l.store.DeleteRange(first, index)
}

// GetLog reads one entry, raft.ErrLogNotFound when there is none. For the boundary of an installed snapshot it makes one up: an
// empty no-op with the right term. It can never be replicated, since a leader sends entry K only after entry K-1, which is not there.
// (K = 1 has no entry before it, and so gets no boundary.)
func (l *Logs) GetLog(index uint64, out *raft.Log) error {
	err := l.store.GetLog(index, out)
	if !errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if index == l.index && index > 1 {
		*out = raft.Log{Index: index, Term: l.term, Type: raft.LogNoop}
		return nil
	}
	return err
}

// follows is an append as raft can judge it. One that follows on the boundary fits, since all up to there is the snapshot's. But where the log
// that was dropped had ended at the very same index, raft goes on comparing the term it had there, refuses, and is sent the snapshot again,
// for ever. An append from the beginning is not compared with what was before it.
func (l *Logs) follows(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.index == 0 || req.PrevLogEntry != l.index || req.PrevLogTerm != l.term {
		return req
	}
	fits := *req
	fits.PrevLogEntry, fits.PrevLogTerm = 0, 0
	return &fits
}

// FirstIndex is the oldest index in the log, 0 when it is empty.
func (l *Logs) FirstIndex() (uint64, error) { return l.store.FirstIndex() }

// LastIndex is the newest index in the log, 0 when it is empty.
func (l *Logs) LastIndex() (uint64, error) { return l.store.LastIndex() }

// StoreLog is StoreLogs of one entry.
func (l *Logs) StoreLog(entry *raft.Log) error { return l.store.StoreLog(entry) }

// StoreEarly has appends return before they are durable while may says so. It is asked by whoever appends, and must say yes only while this
// member leads and needs others for a majority. Until StoreEarly is called nothing is early.
func (l *Logs) StoreEarly(may func() bool) { l.disk.early.may.Store(&may) }

// Durable returns once all entries up to index are durable here. An error says that they will not be, or that stop was closed.
func (l *Logs) Durable(index uint64, stop <-chan struct{}) error { return l.disk.durable(index, stop) }

// StoreLogs appends entries, all or none. They are durable when it returns, or else Durable says when.
func (l *Logs) StoreLogs(entries []*raft.Log) error { return l.store.StoreLogs(entries) }

// DeleteRange deletes from lo to hi, both included. Raft calls it; what is dropped behind a snapshot goes past it.
func (l *Logs) DeleteRange(lo, hi uint64) error {
	last, err := l.store.LastIndex()
	if err != nil {
		return err
	}
	if err := l.store.DeleteRange(lo, hi); err != nil {
		return err
	}
	if last > 0 && hi >= last { // raft also tidies up a log that is empty
		l.disk.cut.Store(true)
	}
	return nil
}
