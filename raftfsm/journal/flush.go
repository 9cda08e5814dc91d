package journal

import (
	"errors"
	"slices"

	"github.com/hashicorp/raft"
)

// flush moves the oldest pending appends to the backing store in one transaction, after making them durable in the
// journal. The caller must hold flushMu.
func (l *Log) flush() error {
	batch := l.nextFlushBatch()
	if len(batch) == 0 {
		return nil
	}
	if err := l.syncTo(batch[len(batch)-1].end.at); err != nil {
		return err
	}
	err := l.cfg.Below.StoreLogs(entriesOf(batch))
	if err != nil && len(batch) > 1 && l.cfg.Passing(err) {
		batch = batch[:1] // A single append may still fit on the disk.
		err = l.cfg.Below.StoreLogs(entriesOf(batch))
	}
	if err != nil {
		return l.failIfFatal("flush the journal to the log store", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	newest := batch[len(batch)-1] // Read this before Delete shifts the elements that batch refers to.
	l.filled, l.stored = newest.end, newest.entries[len(newest.entries)-1].Index
	l.pending = slices.Delete(l.pending, 0, len(batch))
	return nil
}

func entriesOf(batch []pendingAppend) (all []*raft.Log) {
	for _, a := range batch {
		for i := range a.entries {
			all = append(all, &a.entries[i])
		}
	}
	return all
}

// nextFlushBatch returns the oldest pending appends that fit in one transaction. They do not change while flushMu is
// held.
func (l *Log) nextFlushBatch() []pendingAppend {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, entries := 0, 0
	for n < len(l.pending) && entries < FillEntries && (n == 0 || l.pending[n-1].end.at-l.filled.at < l.ring.flushThreshold()) {
		entries += len(l.pending[n].entries)
		n++
	}
	return l.pending[:n]
}

// flushAll moves all appends that are pending at the time of the call to the backing store and records that in durable
// marks, so that the next Open does not store them again. The caller must hold flushMu.
func (l *Log) flushAll() error {
	l.mu.Lock()
	end := l.tail.at
	l.mu.Unlock()
	for {
		l.mu.Lock()
		filled, marked, err := l.filled.at, l.marked.filled.at, l.failed
		l.mu.Unlock()
		switch {
		case err != nil || marked >= end:
			return err
		case filled >= end:
			err = l.syncMarks()
		default:
			err = l.flush()
		}
		if err != nil {
			return err
		}
	}
}

// changeBackingStore flushes the journal and then runs change, which modifies the backing store directly. The caller
// must hold appendMu.
func (l *Log) changeBackingStore(change func() error) error {
	l.flushMu.lock()
	defer l.flushMu.unlock()
	if err := l.flushAll(); err != nil {
		return err
	}
	err := change()
	first, err1 := l.cfg.Below.FirstIndex()
	last, err2 := l.cfg.Below.LastIndex()
	if err1 == nil && err2 == nil {
		l.mu.Lock()
		l.first, l.last, l.stored = first, last, last
		l.mu.Unlock()
	}
	return l.failIfFatal("change the log store", errors.Join(err, err1, err2))
}

// DeleteRange atomically and durably deletes the entries from lo to hi inclusive. It blocks appends only if it
// truncates the end of the log.
func (l *Log) DeleteRange(lo, hi uint64) error {
	if done, err := l.deleteOld(lo, hi); done || err != nil {
		return err
	}
	l.appendMu.lock()
	defer l.appendMu.unlock()
	return l.changeBackingStore(func() error {
		l.mu.Lock()
		l.stored = 0 // Otherwise the next Open would mistake the deletion for damage.
		l.mu.Unlock()
		if err := l.syncMarks(); err != nil {
			return err
		}
		return l.cfg.Below.DeleteRange(lo, hi)
	})
}

// Rewrite calls change with the backing store, which then holds the whole log, and blocks all other writes until it
// returns. change may replace entries, but must not delete any.
func (l *Log) Rewrite(change func(raft.LogStore) error) error {
	l.appendMu.lock()
	defer l.appendMu.unlock()
	return l.changeBackingStore(func() error { return change(l.cfg.Below) })
}

// Checksummed reports whether MarkChecksummed has been called, and no program before cluster version 9 has opened the
// journal since then.
func (l *Log) Checksummed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.marked.checksummed
}

// MarkChecksummed durably records that everything in the data directory has a checksum. The journal keeps this fact,
// because older programs erase it there before they write anything else.
func (l *Log) MarkChecksummed() error {
	l.mu.Lock()
	l.checksummed = true
	l.mu.Unlock()
	return l.syncMarks()
}

// deleteOld flushes the journal and deletes the range if the backing store has entries after hi. It reports whether it
// did so.
func (l *Log) deleteOld(lo, hi uint64) (done bool, err error) {
	l.flushMu.lock()
	defer l.flushMu.unlock()
	if err := l.flushAll(); err != nil {
		return false, err
	}
	const doing = "delete old log entries"
	if last, err := l.cfg.Below.LastIndex(); err != nil || last <= hi {
		return false, l.failIfFatal(doing, err)
	}
	if err := l.cfg.Below.DeleteRange(lo, hi); err != nil {
		return false, l.failIfFatal(doing, err)
	}
	first, err := l.cfg.Below.FirstIndex()
	if err != nil {
		return false, l.failIfFatal(doing, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.first = first
	return true, nil
}
