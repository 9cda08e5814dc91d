package guard

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Logs is the log store that is passed to Raft. It works around #697.
//
// If a follower's log has diverged and extends past a snapshot that the leader sends, the library keeps the follower's
// own entry at the snapshot's index. The leader's next append expects the snapshot's term at that index, so the
// follower rejects it and receives the snapshot again, forever. The stale entries before that index also remain, and
// could be replicated if the follower later became the leader.
//
// Therefore, when a snapshot with index K and term T is durable and the log does not contain (K, T), Logs deletes all
// entries up to K. A lookup of entry K, the boundary, then returns term T, which is all that the consistency check of
// an append needs. Entries after K are kept, and Raft's normal conflict resolution handles them.
type Logs struct {
	store raft.LogStore
	disk  *disk // the layer underneath store

	snapshotIndex atomic.Uint64 // last index of the newest durable snapshot, or 0; written under mu
	appending     atomic.Uint64 // first index of the append that StoreLogs is storing, or 0

	mu    sync.Mutex // guards index and term
	index uint64     // index of the newest snapshot that did not match the log, or 0
	term  uint64     // term of that snapshot
}

var _ raft.LogStore = (*Logs)(nil)

// Boundary records that a snapshot ending at index and term is durable. Snaps calls it. It is idempotent.
func (l *Logs) Boundary(index, term uint64) error {
	l.mu.Lock()
	l.snapshotIndex.Store(max(index, l.snapshotIndex.Load()))
	l.mu.Unlock()
	var e raft.Log
	err := l.store.GetLog(index, &e)
	if err == nil && e.Term == term {
		return nil // The log matches, as it always does for a snapshot that this member took itself.
	}
	if err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		return fmt.Errorf("compare log with snapshot at %d: %w", index, err)
	}
	if store := l.disk.checksummed; store != nil {
		if err := l.disk.write("record the snapshot", func() error { return store.RequireSnapshot(index) }); err != nil {
			return err
		}
	}
	if err := l.dropThrough(index); err != nil {
		return fmt.Errorf("drop log up to snapshot at %d: %w", index, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if index > l.index { // A slow local snapshot may finish after a newer one was installed.
		l.index, l.term = index, term
	}
	return nil
}

// dropThrough deletes all entries up to and including index. The entry at index is deleted last, even if the whole log
// is deleted. If the process dies partway, the next start finds the mismatch again and finishes the deletion.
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
		// Delete all entries except the last as a prefix, in chunks. Deleting the whole log at once would take one long
		// transaction.
		if err := l.store.DeleteRange(first, last-1); err != nil {
			return err
		}
		first = last
	}
	return l.store.DeleteRange(first, index)
}

// GetLog reads one entry. It returns raft.ErrLogNotFound if the entry does not exist.
//
// For the boundary of an installed snapshot, GetLog returns a synthetic no-op entry with the snapshot's term. That
// entry is never replicated, because a leader must read entry K-1 to send entry K, and entry K-1 does not exist. This
// argument fails for K = 1, so index 1 never gets a synthetic entry.
func (l *Logs) GetLog(index uint64, out *raft.Log) error {
	err := l.store.GetLog(index, out)
	if err == nil {
		return l.verifyCached(index, out)
	}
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

// skipBoundaryCheck clears the previous index and term of an append that directly follows the boundary, so that Raft
// skips its consistency check. Such an append is known to match, because the snapshot covers everything before it. If
// the dropped log ended exactly at the boundary, Raft would otherwise compare against the old term that it has cached,
// reject the append and receive the snapshot again, forever. Other appends are returned unchanged.
func (l *Logs) skipBoundaryCheck(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.index == 0 || req.PrevLogEntry != l.index || req.PrevLogTerm != l.term {
		return req
	}
	unchecked := *req
	unchecked.PrevLogEntry, unchecked.PrevLogTerm = 0, 0
	return &unchecked
}

// FirstIndex returns the oldest index in the log, or 0 if the log is empty.
func (l *Logs) FirstIndex() (uint64, error) { return l.store.FirstIndex() }

// LastIndex returns the newest index in the log, or 0 if the log is empty.
func (l *Logs) LastIndex() (uint64, error) { return l.store.LastIndex() }

// StoreLog is like StoreLogs for a single entry.
func (l *Logs) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreEarly lets appends return before they are durable whenever allowed returns true. The function is called on the
// appending goroutine. It must return true only while this member is the leader and needs other members for a quorum.
// Until StoreEarly is called, every append waits for its sync.
func (l *Logs) StoreEarly(allowed func() bool) { l.disk.early.allowed.Store(&allowed) }

// GuardConfigurations makes a failure to store a configuration fatal while leads returns true. The function is called on the
// appending goroutine.
//
// A leader adopts a new configuration even if it could not store the entry. It would then count votes by a membership that is
// in no log, until a restart makes it read the real one. A follower adopts only what it has stored, so it may keep running.
func (l *Logs) GuardConfigurations(leads func() bool) { l.disk.leads.Store(&leads) }

// Durable blocks until all entries up to index are durable on this member. It returns an error if they never will be,
// or if stop is closed.
func (l *Logs) Durable(index uint64, stop <-chan struct{}) error {
	return l.disk.waitDurable(index, stop)
}

// StoreLogs adds checksums to entries and appends them atomically. They are durable when it returns, unless StoreEarly applies. In that case, use
// Durable to wait for them.
func (l *Logs) StoreLogs(entries []*raft.Log) error {
	if len(entries) > 0 {
		l.appending.Store(entries[0].Index)
		defer l.appending.Store(0)
	}
	return l.store.StoreLogs(withChecksums(entries))
}

// holds reports whether the log has a durable entry with the given index and term. It waits for the sync of an early append.
// An entry of any other unfinished append may already be readable, but does not count.
func (l *Logs) holds(index, term uint64, stop <-chan struct{}) bool {
	var e raft.Log
	if l.store.GetLog(index, &e) != nil || e.Term != term {
		return false
	}
	if first := l.appending.Load(); first != 0 && first <= index {
		return false
	}
	return l.Durable(index, stop) == nil
}

// DeleteRange deletes the entries from lo to hi, inclusive, on behalf of Raft. Deletions by Boundary bypass this
// method.
func (l *Logs) DeleteRange(lo, hi uint64) error {
	last, err := l.store.LastIndex()
	if err != nil {
		return err
	}
	if err := l.store.DeleteRange(lo, hi); err != nil {
		return err
	}
	if last > 0 && hi >= last { // Raft also calls DeleteRange on an empty log.
		l.disk.tailDeleted.Store(true)
	}
	return nil
}
