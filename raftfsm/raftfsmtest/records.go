package raftfsmtest

import (
	"encoding/binary"
	"errors"
	"maps"

	"github.com/hashicorp/raft"
)

// records holds the contents of a log and a stable store. Stored values are immutable, so clones share them.
type records struct {
	logs      map[uint64]*raft.Log
	low, high uint64 // the first and last index of the log, or 0 if it is empty
	conf      map[string][]byte
}

func newRecords() *records {
	return &records{logs: make(map[uint64]*raft.Log), conf: make(map[string][]byte)}
}

func (r *records) clone() *records {
	return &records{logs: maps.Clone(r.logs), low: r.low, high: r.high, conf: maps.Clone(r.conf)}
}

func (r *records) store(logs []*raft.Log) {
	for _, l := range logs {
		r.logs[l.Index] = l
		if r.low == 0 {
			r.low = l.Index
		}
		r.high = max(r.high, l.Index)
	}
}

func (r *records) deleteRange(lo, hi uint64) {
	for i := max(lo, r.low); i <= min(hi, r.high); i++ {
		delete(r.logs, i)
	}
	if len(r.logs) == 0 {
		r.low, r.high = 0, 0
		return
	}
	for r.logs[r.low] == nil {
		r.low++
	}
	for r.logs[r.high] == nil {
		r.high--
	}
}

// FirstIndex returns the first index in the log, or 0 if the log is empty.
func (d *Disk) FirstIndex() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.visible.low, nil
}

// LastIndex returns the last index in the log, or 0 if the log is empty.
func (d *Disk) LastIndex() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.visible.high, nil
}

// GetLog reads an entry.
func (d *Disk) GetLog(index uint64, out *raft.Log) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	l, ok := d.visible.logs[index]
	if !ok {
		return raft.ErrLogNotFound
	}
	*out = *l
	return nil
}

// Get reads a value from the stable store.
func (d *Disk) Get(key []byte) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	val, ok := d.visible.conf[string(key)]
	if !ok {
		return nil, errors.New("not found") // the Raft library checks for this exact text
	}
	return val, nil
}

// GetUint64 reads a number from the stable store.
func (d *Disk) GetUint64(key []byte) (uint64, error) {
	val, err := d.Get(key)
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(val), nil
}
