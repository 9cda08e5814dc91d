package guard

import (
	"os"
	"sync"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// errKeyNotFound is returned for a key that was never stored.
var errKeyNotFound = raftboltdb.ErrKeyNotFound

// Bolt is a Raft log store and stable store. It wraps raft-boltdb so that Shrink can replace the file with a smaller
// one.
type Bolt struct {
	files files
	path  string
	lock  *os.File // the locked directory; see lockDirectoryOf

	mu    sync.RWMutex // guards store; held for reading during each call, and for writing by Shrink and Close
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

// FirstIndex returns the oldest index in the log, or 0 if the log is empty.
func (b *Bolt) FirstIndex() (uint64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.store.FirstIndex()
}

// LastIndex returns the newest index in the log, or 0 if the log is empty.
func (b *Bolt) LastIndex() (uint64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.store.LastIndex()
}

// GetLog reads one entry. It returns raft.ErrLogNotFound if the entry does not exist.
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

// DeleteRange deletes the entries from lo to hi, inclusive, in one transaction.
func (b *Bolt) DeleteRange(lo, hi uint64) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.store.DeleteRange(lo, hi)
}

// Set durably stores val under key.
func (b *Bolt) Set(key, val []byte) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.store.Set(key, val)
}

// Get returns the value of key, or errKeyNotFound if the key was never stored.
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

// GetUint64 returns the number stored under key, or errKeyNotFound if the key was never stored.
func (b *Bolt) GetUint64(key []byte) (uint64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.store.GetUint64(key)
}
