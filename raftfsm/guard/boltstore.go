package guard

import (
	"encoding/binary"
	"errors"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// errKeyNotFound is returned for a key that was never stored.
var errKeyNotFound = raftboltdb.ErrKeyNotFound

// Bolt is a Raft log store and stable store. It wraps raft-boltdb so that Shrink can replace the file with a smaller
// one. It adds checksums to the values of the stable store, and stores large entries in chunks.
type Bolt struct {
	files files
	path  string
	lock  *os.File // the locked directory; see lockDirectoryOf

	gap logGap // as of the time when the file was opened
	// keys maps every key of the stable store to whether its value has a checksum. Keys are never deleted, so one that
	// is in the map and not in the file was lost to damage.
	keys sync.Map
	// mayChunk means that no program before cluster version 9 will open the file; see bolt_chunks.go.
	mayChunk atomic.Bool

	mu    sync.RWMutex // guards store and file; held for reading during each call, and for writing by Shrink and Close
	store *raftboltdb.BoltStore
	file  *os.File // the handle that store uses; see checkFile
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
	if err := b.store.GetLog(index, out); err != nil || out.Type&chunkedType == 0 {
		return err
	}
	// The record is read again, because the entry may have been deleted or replaced in the meantime.
	return databaseOf(b.store).View(func(tx *bbolt.Tx) error { return readWithChunks(tx, index, out) })
}

// StoreLog appends one entry durably.
func (b *Bolt) StoreLog(entry *raft.Log) error { return b.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries durably and in one transaction.
func (b *Bolt) StoreLogs(entries []*raft.Log) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.mayChunk.Load() && slices.ContainsFunc(entries, needsChunks) {
		return databaseOf(b.store).Update(func(tx *bbolt.Tx) error { return storeWithChunks(tx, entries) })
	}
	return b.store.StoreLogs(entries)
}

// DeleteRange deletes the entries from lo to hi, inclusive, in one transaction.
func (b *Bolt) DeleteRange(lo, hi uint64) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return databaseOf(b.store).Update(func(tx *bbolt.Tx) error { return deleteWithChunks(tx, lo, hi) })
}

// Set durably stores val under key.
func (b *Bolt) Set(key, val []byte) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.set(key, val)
}

func (b *Bolt) set(key, val []byte) error {
	if err := b.store.Set(key, encodeValue(key, val)); err != nil {
		return err
	}
	b.keys.Store(string(key), true)
	return nil
}

// Get returns the value of key, or errKeyNotFound if the key was never stored. Damage causes a *StoreError.
func (b *Bolt) Get(key []byte) ([]byte, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.get(key)
}

func (b *Bolt) get(key []byte) ([]byte, error) {
	known, exists := b.keys.Load(string(key)) // This comes first, because set updates the map last.
	older := exists && !known.(bool)
	stored, err := b.store.Get(key)
	if errors.Is(err, errKeyNotFound) && exists {
		return nil, refuse(ReasonDamaged, b.path, nil, "the value of %q has disappeared", key)
	}
	if err != nil {
		return nil, err
	}
	val, err := decodeValue(key, stored)
	if err == nil || (errors.Is(err, errNoChecksum) && older) {
		return val, nil
	}
	return nil, refuse(ReasonDamaged, b.path, err, "the value of %q is damaged", key)
}

// SetUint64 stores a number durably.
func (b *Bolt) SetUint64(key []byte, val uint64) error {
	return b.Set(key, binary.BigEndian.AppendUint64(nil, val))
}

// GetUint64 returns the number stored under key, or errKeyNotFound if the key was never stored.
func (b *Bolt) GetUint64(key []byte) (uint64, error) {
	val, err := b.Get(key)
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(val), nil
}

// keysWithoutChecksum returns the keys whose values an older program has stored, in order.
func (b *Bolt) keysWithoutChecksum() (keys []string) {
	for key, hasChecksum := range b.keys.Range {
		if !hasChecksum.(bool) {
			keys = append(keys, key.(string))
		}
	}
	slices.Sort(keys)
	return keys
}

// addValueChecksums stores the values of older programs again. It excludes other writers, whose values it could undo.
func (b *Bolt) addValueChecksums() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, key := range b.keysWithoutChecksum() {
		val, err := b.get([]byte(key))
		if err == nil {
			err = b.set([]byte(key), val)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
