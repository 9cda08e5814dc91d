package guard

import (
	"errors"
	"fmt"

	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// SnapFiles wraps raft.FileSnapshotStore and removes the files of failed snapshots. On a full disk, the library leaves
// partial files behind, which keeps the disk full.
type SnapFiles struct {
	*raft.FileSnapshotStore
	dir string
}

// NewSnapFiles returns a store that keeps up to retain snapshots in the given data directory.
func NewSnapFiles(folder string, retain int, logger hclog.Logger) (*SnapFiles, error) {
	files, err := raft.NewFileSnapshotStoreWithLogger(folder, retain, logger)
	if err != nil {
		return nil, fmt.Errorf("open the snapshot store: %w", err)
	}
	return &SnapFiles{files, filepath.Join(folder, SnapshotDir)}, nil
}

// Create starts a new snapshot.
func (s *SnapFiles) Create(version raft.SnapshotVersion, index, term uint64, conf raft.Configuration, confIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	inner, err := s.FileSnapshotStore.Create(version, index, term, conf, confIndex, trans)
	if err != nil {
		left, _ := filepath.Glob(filepath.Join(s.dir, fmt.Sprintf("%d-%d-*%s", term, index, tmpSuffix)))
		for _, path := range left {
			err = errors.Join(err, os.RemoveAll(path))
		}
		return nil, err
	}
	path := filepath.Join(s.dir, inner.ID())
	state, err := os.OpenFile(filepath.Join(path+tmpSuffix, stateFile), os.O_WRONLY, 0)
	if err != nil {
		return nil, errors.Join(err, inner.Cancel(), os.RemoveAll(path+tmpSuffix))
	}
	return &fileSink{inner, path, state}, nil
}

// DropOlder deletes all snapshots except the newest, which is the only one that a running member needs.
func (s *SnapFiles) DropOlder() error {
	list, err := s.List()
	if err != nil || len(list) == 0 {
		return err
	}
	for _, old := range list[1:] {
		err = errors.Join(err, os.RemoveAll(filepath.Join(s.dir, old.ID)))
	}
	return err
}

// stateFile is the library's name for the file that holds a snapshot's data.
const stateFile = "state.bin"

// SnapshotFile returns the path of the file that holds the data of a snapshot in the data directory dir.
func SnapshotFile(dir, id string) string { return filepath.Join(dir, SnapshotDir, id, stateFile) }

// fileSink is a snapshot being written.
type fileSink struct {
	raft.SnapshotSink
	path string // the directory of the snapshot once it is complete
	// state is a second handle on the state file, used to truncate it. After a failed write, the library deletes the
	// file but leaves it open, so its space would not be released until the next garbage collection.
	state *os.File
}

// Close makes the snapshot durable. If that fails, it removes the snapshot, whose durability is then unknown.
func (s *fileSink) Close() error { return s.clean(s.SnapshotSink.Close()) }

// Cancel discards the snapshot.
func (s *fileSink) Cancel() error { return s.clean(s.SnapshotSink.Cancel()) }

func (s *fileSink) clean(err error) error {
	defer s.state.Close()
	if err == nil {
		return nil
	}
	return errors.Join(err, s.state.Truncate(0), os.RemoveAll(s.path+tmpSuffix), os.RemoveAll(s.path))
}
