package guard

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"holt/internal/base/dirsync"
	"holt/internal/base/filename"
)

// files abstracts the operations on directory entries. The contents of a file are durable once the file is synced, and
// its name is durable once the directory is synced. Unsynced changes are visible immediately and survive the death of
// the process; only a power failure loses them.
type files interface {
	// OpenDir opens a directory in order to create files in it.
	OpenDir(dir string) (*os.Root, error)
	// Rename renames a file or directory within its parent directory, replacing any existing target.
	Rename(from, to string) error
	// SyncDir makes the entries of a directory durable.
	SyncDir(dir string) error
}

// osFiles implements files with the operating system's file system.
type osFiles struct{}

func (osFiles) OpenDir(dir string) (*os.Root, error) { return os.OpenRoot(dir) }

func (osFiles) Rename(from, to string) error { return os.Rename(from, to) }

func (osFiles) SyncDir(dir string) error {
	if err := dirsync.Sync(dir); err != nil {
		return fmt.Errorf("sync directory: %w", err)
	}
	return nil
}

// ownFiles implements files for a directory that is in use. Another directory can take its name at any time, as when a
// volume is mounted late. A write by name would then damage the data there, so ownFiles refuses it.
type ownFiles struct {
	files
	check func() error // returns an error unless the name of the data directory still leads to it
}

// OpenDir checks the name after it has opened the directory, so the result cannot be a replacement.
func (f ownFiles) OpenDir(dir string) (*os.Root, error) {
	root, err := f.files.OpenDir(dir)
	if err != nil {
		return nil, err
	}
	if err := f.check(); err != nil {
		return nil, errors.Join(err, root.Close())
	}
	return root, nil
}

func (f ownFiles) Rename(from, to string) error {
	if err := f.check(); err != nil {
		return err
	}
	return f.files.Rename(from, to)
}

// createFile creates or empties the file at path, and opens it for reading and writing.
func createFile(names files, path string) (*os.File, error) {
	dir, err := names.OpenDir(filename.Dir(path))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	f, err := dir.OpenFile(filepath.Base(path), os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if pathErr, ok := errors.AsType[*os.PathError](err); ok { // It lacks the directory.
		return nil, &os.PathError{Op: "open", Path: path, Err: pathErr.Err}
	}
	return f, err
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
		if s.IsDir() && !isStray(snapshots, s.Name()) { // Only root may open lost+found.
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

// OpenDir opens the data directory. It fails while another directory has taken its place.
func (s *Store) OpenDir() (*os.Root, error) { return s.files.OpenDir(s.dir) }

// WriteFile atomically creates or replaces a file of the data directory, and returns once it is durable. It fails like
// OpenDir.
func (s *Store) WriteFile(name string, b []byte) error {
	return writeFile(s.files, filename.Join(s.dir, name), b)
}

// WriteJSON is like WriteFile, but encodes v as JSON and adds a checksum.
func (s *Store) WriteJSON(name string, v any) error {
	return writeJSON(s.files, filename.Join(s.dir, name), v)
}

// WriteJSON is like Store.WriteJSON, for a directory in which no member is running.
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
	if err := writeSynced(names, tmp, b); err != nil {
		return err
	}
	if err := names.Rename(tmp, path); err != nil {
		return err
	}
	return names.SyncDir(filename.Dir(path))
}

func writeSynced(names files, path string, b []byte) error {
	f, err := createFile(names, path)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
