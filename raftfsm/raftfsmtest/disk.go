package raftfsmtest

import (
	"encoding/binary"
	"io/fs"
	"math"
	"math/rand/v2"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/journal"
	"holt/raftfsm/journal/journaltest"
)

// Disk is what a member stores its log and its vote on, with a journal beside them. A write is durable when it returns. A kill leaves what was
// written and not synced yet, and a power loss takes it, unless a later write has made it durable. The log is a file of its own: what is written
// beside it does not sync it. Its methods may be called at the same time.
type Disk struct {
	journal journaltest.File

	mu       sync.Mutex // guards the fields below
	read     *records   // what is read: the page cache and what lies below it
	durable  *records   // what a power loss leaves
	unsynced unsynced
	slow     time.Duration
	late     time.Duration // see SlowAppends
	snapshot time.Duration // see SlowSnapshots
	broken   error
	frozen   bool
	free     uint64
}

// unsynced is what is read and not durable, oldest first, of the log and of what is beside it.
type unsynced map[bool][]func(*records)

func newDisk(journalBytes uint64) *Disk {
	d := &Disk{read: newRecords(), durable: newRecords(), unsynced: make(unsynced), free: math.MaxUint64}
	if err := journal.Make(&d.journal, [journal.IDBytes]byte{}, journalBytes); err != nil {
		panic(err) // it is memory
	}
	return d
}

// SlowAppends makes it take this long until an append to the log is written, before it is synced; zero makes the disk quick again.
func (d *Disk) SlowAppends(each time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.late = each
}

// Slow makes every sync take this long; zero makes the disk quick again.
func (d *Disk) Slow(each time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.slow = each
}

// SlowSnapshots makes it take this long to finish writing a snapshot. Zero removes the delay.
func (d *Disk) SlowSnapshots(each time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.snapshot = each
}

// Break makes every append to the log fail with err, without effect; nil repairs the disk.
func (d *Disk) Break(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.broken = err
}

// SetFree says how many bytes are left. At first there is no end of room.
func (d *Disk) SetFree(bytes uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free = bytes
}

// Free is how many bytes are left, as raftfsm.Config asks for it.
func (d *Disk) Free() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.free, nil
}

// freeze makes the disk of a crashed member stay as it is.
func (d *Disk) freeze() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.frozen = true
}

func (d *Disk) isFrozen() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.frozen
}

func (d *Disk) thaw() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.frozen = false
}

// ErrNoSpace is the error of a full disk. The disk of a crashed member also returns it, so that the member's remaining
// goroutines end quietly.
var ErrNoSpace = &fs.PathError{Op: "write", Path: "log", Err: syscall.ENOSPC}

// write does it and syncs, which takes as long as the disk takes. If the member is killed meanwhile, it was written and not synced.
func (d *Disk) write(log bool, do func(*records)) error {
	d.mu.Lock()
	slow, late := d.slow, d.frozen
	d.mu.Unlock()
	if slow > 0 {
		time.Sleep(slow)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if log && d.broken != nil && !d.frozen {
		return d.broken
	}
	if !late { // else it never came to it
		do(d.read)
		d.unsynced[log] = append(d.unsynced[log], do)
	}
	switch {
	case !d.frozen:
		d.sync(log)
	case log:
		return ErrNoSpace
	}
	return nil // if it is frozen, nobody hears of it: the member's connections are gone
}

// syncAll makes durable what was written to the log and beside it.
func (d *Disk) syncAll() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sync(true)
	d.sync(false)
}

func (d *Disk) sync(log bool) {
	for _, do := range d.unsynced[log] {
		do(d.durable)
	}
	delete(d.unsynced, log)
}

// losePower takes what is not durable.
func (d *Disk) losePower() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.journal.LosePower(rand.New(rand.NewPCG(rand.Uint64(), 0)))
	if len(d.unsynced) > 0 {
		d.read = d.durable.clone()
		clear(d.unsynced)
	}
}

// forge puts an entry on the disk of a member that is down.
func (d *Disk) forge(l *raft.Log) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.read.store([]*raft.Log{l})
	d.durable.store([]*raft.Log{l})
}

// StoreLog appends one entry.
func (d *Disk) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends copies of the entries: what a disk holds does not change with its writer's memory.
func (d *Disk) StoreLogs(logs []*raft.Log) error {
	kept := make([]*raft.Log, len(logs))
	for i, l := range logs {
		c := *l
		c.Data = append([]byte(nil), l.Data...)
		kept[i] = &c
	}
	return d.write(true, func(r *records) { r.store(kept) })
}

// DeleteRange deletes entries, both ends included.
func (d *Disk) DeleteRange(lo, hi uint64) error {
	return d.write(true, func(r *records) { r.deleteRange(lo, hi) })
}

// Set stores bytes.
func (d *Disk) Set(key, val []byte) error {
	kept := append([]byte{}, val...)
	return d.write(false, func(r *records) { r.conf[string(key)] = kept })
}

// SetUint64 stores a number.
func (d *Disk) SetUint64(key []byte, val uint64) error {
	return d.Set(key, binary.BigEndian.AppendUint64(nil, val))
}
