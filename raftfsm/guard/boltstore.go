package guard

import (
	"os"
	"sync"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// errKeyNotFound says that a key was never stored.
var errKeyNotFound = raftboltdb.ErrKeyNotFound

// Bolt is raft's log and stable store: that of raft-boltdb, in a file that can be exchanged for a smaller one.
type Bolt struct {
	files files
	path  string
	lock  *os.File // the locked directory; see lockDirectoryOf

	mu    sync.RWMutex // guards store: shared by whoever uses it, held alone while the file is exchanged
	store *raftboltdb.BoltStore
}

var _ Raw = (*Bolt)(nil)

// Close closes the file and unlocks its directory. It may be called more than once.
func (b *Bolt) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.lock.Close() // Nothing was written to it, and only a second Close fails.
	return b.store.Close()
}

// FirstIndex is the oldest index in the log, 0 when it is empty.
func (b *Bolt) FirstIndex() (uint64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.store.FirstIndex()
}

// LastIndex is the newest index in the log, 0 when it is empty.
func (b *Bolt) LastIndex() (uint64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.store.LastIndex()
}

// GetLog reads one entry, raft.ErrLogNotFound when there is none.
func (b *Bolt) GetLog(index uint64, out *raft.Log) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.store.GetLog(index, out)
}

// StoreLog appends one entry durably.
func (b *Bolt) StoreLog(entry *raft.Log) error { return b.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries durably and in one transaction.
func (b *Bolt) StoreLogs(entries []*raft.Log) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.store.StoreLogs(entries)
}

// DeleteRange deletes entries from lo to hi, both included, in one transaction.
func (b *Bolt) DeleteRange(lo, hi uint64) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.store.DeleteRange(lo, hi)
}

// Set stores bytes durably.
func (b *Bolt) Set(key, val []byte) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.store.Set(key, val)
}

// Get reads bytes; errKeyNotFound when they were never stored.
func (b *Bolt) Get(key []byte) ([]byte, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.store.Get(key)
}

// SetUint64 stores a number durably.
func (b *Bolt) SetUint64(key []byte, val uint64) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.store.SetUint64(key, val)
}

// GetUint64 reads a number; errKeyNotFound when it was never stored.
func (b *Bolt) GetUint64(key []byte) (uint64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.store.GetUint64(key)
}
