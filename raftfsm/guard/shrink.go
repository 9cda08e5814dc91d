package guard

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"

	"holt/internal/base/filename"
)

const (
	// MinShrinkBytes is the minimum size of the free pages in raft.db for Shrink to replace the file.
	MinShrinkBytes = 1 << 20
	// MaxShrinkBytes is the maximum size of the live data that Shrink copies. Appends are blocked during the copy.
	MaxShrinkBytes = 32 << 20
	// shrinkStep is the number of bytes that are copied in one transaction.
	shrinkStep = 4 << 20
	// replacementSuffix marks the compacted copy until it replaces the original file.
	replacementSuffix = ".new"
)

// errShrinkAborted means that the log file was not replaced and is still usable.
var errShrinkAborted = errors.New("the log file was left unchanged")

// Shrinker is implemented by a Raw store whose file does not get smaller by itself when entries are deleted.
type Shrinker interface {
	// Shrink releases unused disk space. The store remains usable after an error that wraps errShrinkAborted. It must
	// not be used after any other error.
	Shrink() error
}

// Shrink replaces the file with a compacted copy, because bbolt never returns free pages to the file system. It needs
// as much free space as the live data occupies, and it blocks all reads and writes while it runs.
//
// The copy is complete and durable before it is renamed, and nothing more is written to it until the rename is durable.
// After a crash at any point, the path therefore refers to a file with every acknowledged write. The lock on the
// directory keeps other processes out while the old file is closed and reopened.
func (b *Bolt) Shrink() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if worth, err := b.worthShrinking(); !worth || err != nil {
		return err
	}
	// Reopening a path that now names a copy would exchange the log and the vote for older ones, and the rename would
	// destroy the log of another directory. The path is checked again after each slow step, with a handle that outlasts
	// b.file.
	original, err := os.Open(b.path)
	if err != nil {
		return fmt.Errorf("%w: %w", errShrinkAborted, err)
	}
	defer original.Close()
	if err := checkOpenFile(b.file, b.path); err != nil {
		return fmt.Errorf("%w: %w", errShrinkAborted, err)
	}
	names := ownFiles{b.files, func() error { return checkOpenFile(original, b.path) }}
	if err := b.store.Close(); err != nil {
		return err
	}
	old, err := bbolt.Open(b.path, 0o600, boltOptions())
	if err != nil {
		return err
	}
	replacement := b.path + replacementSuffix
	small, smallFile, copyErr := compactInto(names, old, replacement)
	if copyErr != nil {
		if err := names.check(); err != nil {
			return errors.Join(err, old.Close())
		}
		copyErr = errors.Join(copyErr, removeIfExists(replacement), old.Close())
		reopened, file, err := openBoltStore(b.path)
		if err != nil {
			return errors.Join(err, copyErr)
		}
		b.store = reopened
		b.file = file
		return fmt.Errorf("%w: %w", errShrinkAborted, copyErr)
	}
	err = names.Rename(replacement, b.path)
	if err == nil {
		err = names.SyncDir(filename.Dir(b.path))
	}
	if err != nil {
		return errors.Join(err, small.Close(), old.Close())
	}
	b.store = small
	b.file = smallFile
	return old.Close()
}

func (b *Bolt) worthShrinking() (bool, error) {
	all, err := highWaterBytes(b.path)
	if err != nil {
		return false, fmt.Errorf("%w: %w", errShrinkAborted, err)
	}
	stats := b.store.Stats()
	free := int64(stats.FreePageN+stats.PendingPageN) * int64(os.Getpagesize())
	return free >= MinShrinkBytes && all-free <= MaxShrinkBytes, nil
}

// compactInto durably copies a database to a new file and opens the copy, so that the copy is locked before it is
// renamed.
func compactInto(names ownFiles, from *bbolt.DB, path string) (*raftboltdb.BoltStore, *os.File, error) {
	if err := removeIfExists(path); err != nil {
		return nil, nil, err
	}
	to, err := bbolt.Open(path, 0o600, boltOptions())
	if err != nil {
		return nil, nil, err
	}
	copyAccess(from.Path(), path)
	to.NoSync = true // One sync at the end is enough, because the copy is not used until it is complete.
	err = bbolt.Compact(to, from, shrinkStep)
	if err == nil {
		err = to.Sync()
	}
	if err = errors.Join(err, to.Close(), names.check()); err != nil {
		return nil, nil, err
	}
	return openBoltStore(path)
}

// copyAccess gives a private file the group and the mode of another, unless that would admit other users. The operator may have
// widened the log's mode, which also limits that of the snapshots.
func copyAccess(from, to string) {
	info, err := os.Stat(from)
	if err != nil {
		return
	}
	// With a POSIX ACL, the group's bits are a mask, and can exceed what the file's group may do.
	if size, err := unix.Getxattr(from, "system.posix_acl_access", nil); err == nil && size > 0 {
		return
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && os.Chown(to, -1, int(stat.Gid)) == nil {
		_ = os.Chmod(to, info.Mode().Perm())
	}
}

// removeIfExists removes the file at path if it exists.
func removeIfExists(path string) error {
	if err := os.Remove(path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// shrink releases the disk space of deleted entries if the raw store supports that.
func (d *disk) shrink() error {
	raw, ok := d.raw.(Shrinker)
	if !ok {
		return nil
	}
	if err := d.fatalError(); err != nil {
		return err
	}
	end := d.stall.begin()
	err := catchPanic(raw.Shrink)
	end()
	if err == nil || errors.Is(err, errShrinkAborted) || isClosed(err) {
		return err
	}
	return d.trip(fmt.Errorf("replace the log file with a compacted copy: %w", err))
}

// Shrink releases the disk space of deleted entries. It blocks appends for at most the time that it takes to write
// MaxShrinkBytes.
func (l *Logs) Shrink() error { return l.disk.shrink() }
