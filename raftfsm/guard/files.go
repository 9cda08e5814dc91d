package guard

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"holt/internal/base/dirsync"
	"holt/internal/base/filename"
)

// files abstracts the operations on directory entries. The contents of a file are durable once the file is synced, and
// its name is durable once the directory is synced. Unsynced changes are visible immediately and survive the death of
// the process; only a power failure loses them.
type files interface {
	// Rename renames a file or directory within its parent directory, replacing any existing target.
	Rename(from, to string) error
	// SyncDir makes the entries of a directory durable.
	SyncDir(dir string) error
}

// osFiles implements files with the operating system's file system.
type osFiles struct{}

func (osFiles) Rename(from, to string) error { return os.Rename(from, to) }

func (osFiles) SyncDir(dir string) error {
	if err := dirsync.Sync(dir); err != nil {
		return fmt.Errorf("sync directory: %w", err)
	}
	return nil
}

// makeDurable syncs the data directory and the snapshot directories. A process that was killed may have left directory
// entries only in the page cache. The member is about to rely on them and report its state to its peers, so they must
// survive a power failure. File contents were synced before the files were renamed, and openBolt takes care of raft.db.
func makeDurable(names files, dir string) error {
	if err := names.SyncDir(dir); err != nil {
		return err
	}
	snapshots := filename.Join(dir, SnapshotDir)
	all, err := os.ReadDir(snapshots)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	for _, s := range all {
		if s.IsDir() {
			if err := names.SyncDir(filename.Join(snapshots, s.Name())); err != nil {
				return err
			}
		}
	}
	return names.SyncDir(snapshots)
}

// syncParent makes the entry of dir in its parent directory durable. If the process may traverse the parent but not
// read it, the parent cannot be opened, and syncParent syncs the whole file system instead.
func syncParent(names files, dir string) error {
	err := names.SyncDir(filename.Join(dir, ".."))
	if errors.Is(err, os.ErrPermission) {
		return syncDisk(dir)
	}
	return err
}

// readSmallFile is like os.ReadFile, but returns a *StoreError for a file of more than limit bytes.
func readSmallFile(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, limit+1))
	if int64(len(b)) > limit {
		return nil, refuse(ReasonDamaged, path, nil, "the file is too large: the limit is %d bytes", limit)
	}
	return b, err
}

// WriteFile atomically creates or replaces the file at path and returns once it is durable.
func WriteFile(path string, b []byte) error { return writeFile(osFiles{}, path, b) }

// WriteJSON encodes v as JSON, adds a checksum and writes the result like WriteFile.
func WriteJSON(path string, v any) error { return writeJSON(osFiles{}, path, v) }

func writeJSON(names files, path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return writeFile(names, path, appendChecksumLine(append(b, '\n')))
}

func writeFile(names files, path string, b []byte) error {
	tmp := path + tmpSuffix
	if err := writeSynced(tmp, b); err != nil {
		return err
	}
	if err := names.Rename(tmp, path); err != nil {
		return err
	}
	return names.SyncDir(filename.Dir(path))
}

func writeSynced(path string, b []byte) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
