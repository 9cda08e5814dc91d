package guard

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

const (
	// MinShrinkBytes is how much of a log's file must be free pages before it is exchanged for a smaller one.
	MinShrinkBytes = 1 << 20
	// MaxShrinkBytes is how much a log may hold for that. Appends wait while it is copied.
	MaxShrinkBytes = 32 << 20
	// shrinkStep is how many bytes are copied in one transaction.
	shrinkStep = 4 << 20
	// besideSuffix marks the smaller file until it takes the place of the other.
	besideSuffix = ".new"
)

// errKept says that a log's file was not exchanged and is as good as before.
var errKept = errors.New("the log's file stays as it is")

// Shrinker is a Raw whose file does not become smaller when entries are deleted.
type Shrinker interface {
	// Shrink gives the room back. After an error that is errKept the store goes on; after any other it must not.
	Shrink() error
}

// Shrink exchanges the file for one without free pages, which bolt never gives back. It needs as much room as the log holds. Whoever reads or
// writes waits meanwhile.
//
// The new file is whole and durable before it takes the name of the old, and nothing is written to it before the name is durable. So
// wherever this ends, the name leads to a file with all that was ever acknowledged. The lock on the directory keeps other processes
// out while the old file is closed and reopened.
func (b *Bolt) Shrink() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if worth, err := b.worthShrinking(); !worth || err != nil {
		return err
	}
	if err := b.store.Close(); err != nil {
		return err
	}
	old, err := bbolt.Open(b.path, 0o600, boltOptions())
	if err != nil {
		return err
	}
	beside := b.path + besideSuffix
	small, failed := copyBeside(old, beside)
	if failed != nil {
		failed = errors.Join(failed, removeAny(beside), old.Close())
		again, err := openLibrary(b.path)
		if err != nil {
			return errors.Join(err, failed)
		}
		b.store = again
		return fmt.Errorf("%w: %w", errKept, failed)
	}
	err = b.files.Rename(beside, b.path)
	if err == nil {
		err = b.files.SyncDir(filepath.Dir(b.path))
	}
	if err != nil {
		return errors.Join(err, small.Close(), old.Close())
	}
	b.store = small
	return old.Close()
}

func (b *Bolt) worthShrinking() (bool, error) {
	all, err := inUse(b.path)
	if err != nil {
		return false, fmt.Errorf("%w: %w", errKept, err)
	}
	stats := b.store.Stats()
	free := int64(stats.FreePageN+stats.PendingPageN) * int64(os.Getpagesize())
	return free >= MinShrinkBytes && all-free <= MaxShrinkBytes, nil
}

// copyBeside copies all of a store into a new file, durably, and opens that: it is locked before it has its name.
func copyBeside(from *bbolt.DB, path string) (*raftboltdb.BoltStore, error) {
	if err := removeAny(path); err != nil {
		return nil, err
	}
	to, err := bbolt.Open(path, 0o600, boltOptions())
	if err != nil {
		return nil, err
	}
	to.NoSync = true // it counts once all of it is there
	err = bbolt.Compact(to, from, shrinkStep)
	if err == nil {
		err = to.Sync()
	}
	if err = errors.Join(err, to.Close()); err != nil {
		return nil, err
	}
	return openLibrary(path)
}

// removeAny removes the file at path, if there is one.
func removeAny(path string) error {
	if err := os.Remove(path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// shrink gives back the room that deleted entries took, if the raw store can.
func (d *disk) shrink() error {
	raw, ok := d.raw.(Shrinker)
	if !ok {
		return nil
	}
	if err := d.broken(); err != nil {
		return err
	}
	end := d.stall.begin()
	err := contained(raw.Shrink)
	end()
	if err == nil || errors.Is(err, errKept) || closed(err) {
		return err
	}
	return d.trip(fmt.Errorf("exchange the log's file: %w", err))
}

// Shrink gives back the room that deleted entries took. Appends wait meanwhile, for as long as it takes to write MaxShrinkBytes at most.
func (l *Logs) Shrink() error { return l.disk.shrink() }
