package raftfsmtest

import (
	"errors"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/journal"
	"holt/raftfsm/journal/journaltest"
)

// mounted is a disk that a process has opened. The journal is layered on top of the log, as in a member's data
// directory.
type mounted struct {
	*journal.Log
	raft.StableStore
	disk *Disk
}

// mount syncs the disk and opens its contents.
func (d *Disk) mount(failed func(error)) (*mounted, error) {
	d.thaw()
	d.syncAll()
	log, err := journal.Open(journal.Config{
		File: journalFile{&d.journal, d}, Below: d, Failed: failed,
		Passing: func(err error) bool { return errors.Is(err, syscall.ENOSPC) },
	})
	if err != nil {
		return nil, err
	}
	return &mounted{log, d, d}, nil
}

// failIfCrashed returns the result of a log write as the process sees it. After a crash, every write fails.
func (m *mounted) failIfCrashed(err error) error {
	if m.disk.isFrozen() {
		return ErrNoSpace
	}
	return err
}

// BeforeNextLastIndex calls f once, on the next goroutine of the member that looks up the last index of its log. A test can
// thereby pause that goroutine, as a scheduler might.
func (d *Disk) BeforeNextLastIndex(f func()) { d.lastIndexHook.Store(&f) }

// LastIndex returns the newest index in the log.
func (m *mounted) LastIndex() (uint64, error) {
	if f := m.disk.lastIndexHook.Swap(nil); f != nil {
		(*f)()
	}
	return m.Log.LastIndex()
}

// StoreLog appends one entry.
func (m *mounted) StoreLog(l *raft.Log) error { return m.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends entries.
func (m *mounted) StoreLogs(logs []*raft.Log) error { return m.failIfCrashed(m.Log.StoreLogs(logs)) }

// WriteLogs appends entries that are not durable yet.
func (m *mounted) WriteLogs(logs []*raft.Log) (end uint64, err error) {
	end, err = m.Log.WriteLogs(logs)
	return end, m.failIfCrashed(err)
}

// SyncTo makes the writes up to end durable.
func (m *mounted) SyncTo(end uint64) error { return m.failIfCrashed(m.Log.SyncTo(end)) }

// DeleteRange deletes the entries from lo to hi inclusive.
func (m *mounted) DeleteRange(lo, hi uint64) error { return m.failIfCrashed(m.Log.DeleteRange(lo, hi)) }

// SetAll stores several values in the stable store in one transaction.
func (m *mounted) SetAll(values map[string][]byte) error { return m.disk.SetAll(values) }

// journalFile is the journal file on a Disk. It is subject to the disk's delays and faults.
type journalFile struct {
	*journaltest.File
	disk *Disk
}

// WriteAt writes without syncing.
func (f journalFile) WriteAt(p []byte, at int64) (int, error) {
	f.disk.mu.Lock()
	delay := f.disk.appendDelay
	f.disk.mu.Unlock()
	if delay > 0 {
		time.Sleep(delay)
	}
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	switch {
	case f.disk.frozen:
		return 0, ErrNoSpace
	case f.disk.broken != nil:
		return 0, f.disk.broken
	}
	return f.File.WriteAt(p, at)
}

// Sync makes earlier writes durable. If the process has crashed by then, Sync does nothing, and no other member can
// observe its result.
func (f journalFile) Sync() error {
	f.disk.awaitSync()
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if f.disk.frozen {
		return nil
	}
	return f.File.Sync()
}
