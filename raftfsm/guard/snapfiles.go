package guard

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"holt/internal/base/filename"
)

// SnapFiles wraps raft.FileSnapshotStore and removes the files of failed snapshots. On a full disk, the library leaves
// partial files behind, which keeps the disk full. It also adds a checksum to the metadata, and verifies everything that it
// reads.
type SnapFiles struct {
	*raft.FileSnapshotStore
	dir              string
	retain           int
	logger           hclog.Logger
	checksumRequired func() bool  // whether metadata without a checksum is damaged
	checkDir         func() error // see Store.CheckDir; the library writes and deletes by name
}

// NewSnapFiles returns a store that keeps up to retain snapshots in the given data directory.
func NewSnapFiles(folder string, retain int, logger hclog.Logger) (*SnapFiles, error) {
	resolved, err := filename.ResolveParents(folder)
	if err != nil {
		return nil, fmt.Errorf("open the snapshot store: %w", err)
	}
	files, err := raft.NewFileSnapshotStoreWithLogger(resolved, retain, logger)
	if err != nil {
		return nil, fmt.Errorf("open the snapshot store: %w", err)
	}
	return &SnapFiles{
		FileSnapshotStore: files, dir: filename.Join(folder, SnapshotDir), retain: retain, logger: logger,
		checksumRequired: func() bool { return false }, checkDir: func() error { return nil },
	}, nil
}

// Create starts a new snapshot, whose files are as private as the log.
func (s *SnapFiles) Create(version raft.SnapshotVersion, index, term uint64, conf raft.Configuration, confIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	if err := s.checkDir(); err != nil {
		return nil, err
	}
	_, dirErr := os.Stat(s.dir)
	inner, err := s.FileSnapshotStore.Create(version, index, term, conf, confIndex, trans)
	if err != nil {
		left, _ := fs.Glob(os.DirFS(s.dir), fmt.Sprintf("%d-%d-*%s", term, index, tmpSuffix))
		for _, name := range left {
			err = errors.Join(err, os.RemoveAll(filename.Join(s.dir, name)))
		}
		return nil, err
	}
	path := filename.Join(s.dir, inner.ID())
	// The umask has no effect below a directory with a default ACL.
	if err := restrictSnapshot(path+tmpSuffix, deniedByLog(filename.Dir(s.dir))); err != nil {
		s.logger.Warn("other users may be able to read the new snapshot", "error", err)
	}
	state, err := os.OpenFile(filename.Join(path+tmpSuffix, stateFile), os.O_WRONLY, 0)
	if err != nil {
		return nil, errors.Join(err, inner.Cancel(), os.RemoveAll(path+tmpSuffix))
	}
	sink := &fileSink{SnapshotSink: inner, path: path, state: state, checkDir: s.checkDir}
	if err := os.WriteFile(filename.Join(path+tmpSuffix, pendingMetaFile), nil, 0o600); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	if err := (osFiles{}).SyncDir(path + tmpSuffix); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	if isMissing(dirErr) { // The directory of the snapshots was deleted, and the library has recreated it.
		if err := (osFiles{}).SyncDir(filename.Dir(s.dir)); err != nil {
			return nil, errors.Join(err, sink.Cancel())
		}
	}
	return sink, nil
}

// DropOlder deletes all snapshots except the newest, which is the only one that a running member needs.
func (s *SnapFiles) DropOlder() error {
	list, err := s.List()
	if err != nil || len(list) == 0 {
		return err
	}
	if err := s.checkDir(); err != nil {
		return err
	}
	for _, old := range list[1:] {
		err = errors.Join(err, os.RemoveAll(filename.Join(s.dir, old.ID)))
	}
	return err
}

// stateFile is the library's name for the file that holds a snapshot's data.
const stateFile = "state.bin"

// SnapshotFile returns the path of the file that holds the data of a snapshot in the data directory dir.
func SnapshotFile(dir, id string) string { return filename.Join(dir, SnapshotDir, id, stateFile) }

// fileSink is a snapshot being written.
type fileSink struct {
	raft.SnapshotSink
	path string // the directory of the snapshot once it is complete
	// state is a second handle on the state file, used to truncate it. After a failed write, the library deletes the
	// file but leaves it open, so its space would not be released until the next garbage collection.
	state    *os.File
	checkDir func() error
}

// Close makes the snapshot durable. If that fails, it removes the snapshot, whose durability is then unknown.
func (s *fileSink) Close() error {
	if err := s.checkDir(); err != nil {
		return errors.Join(err, s.Cancel()) // Only this snapshot has the name that Cancel removes.
	}
	if err := s.SnapshotSink.Close(); err != nil {
		return s.clean(err)
	}
	err := addFileChecksum(ownFiles{osFiles{}, s.checkDir}, filename.Join(s.path, SnapshotMetaFile))
	if isCleanDiskFull(err) {
		err = nil // The snapshot is needed to free space. Its checksum stays pending until the next start.
	}
	return s.clean(err)
}

// Cancel discards the snapshot.
func (s *fileSink) Cancel() error { return s.clean(s.SnapshotSink.Cancel()) }

func (s *fileSink) clean(err error) error {
	defer s.state.Close()
	if err == nil {
		return nil
	}
	return errors.Join(err, s.state.Truncate(0), os.RemoveAll(s.path+tmpSuffix), os.RemoveAll(s.path))
}
