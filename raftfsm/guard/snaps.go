package guard

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"holt/internal/base/filename"
)

// tmpSuffix marks a file or snapshot directory that is still being written. raft.FileSnapshotStore uses the same
// suffix.
const tmpSuffix = ".tmp"

// Snaps is a snapshot store that reports each durable snapshot to Logs (#697) and rejects snapshots that are older than
// the newest one.
//
// Raft installs any snapshot that the current leader sends. A snapshot that was delayed on a broken connection and
// arrives after a newer one would roll the member back, and the member would serve the old state until the next commit.
//
// The newest snapshot is accepted any number of times. The leader resends it, and sends nothing else, until it gets a
// response, and the response can be lost or the member can crash before responding. Only the FSM knows whether its
// state has advanced past a late duplicate, so its Restore method must reject that case.
type Snaps struct {
	raft.SnapshotStore
	logs *Logs

	mu     sync.Mutex // guards newest
	newest uint64     // index of the newest durable snapshot, or 0
}

// NewSnaps wraps store and immediately reports its newest snapshot to logs, because the previous process may have
// crashed after making the snapshot durable but before reporting it. Call NewSnaps before raft.NewRaft.
func NewSnaps(store raft.SnapshotStore, logs *Logs) (*Snaps, error) {
	list, err := store.List()
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	s := &Snaps{SnapshotStore: store, logs: logs}
	if len(list) > 0 {
		s.newest = list[0].Index
		if err := logs.Boundary(list[0].Index, list[0].Term); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Newest returns the index of the newest snapshot that has become durable, or 0.
func (s *Snaps) Newest() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest
}

// Create starts a new snapshot, unless one with a higher index already exists. Closing the returned sink makes the
// snapshot durable and then reports it to Logs. Close fails if either step fails, or if a newer snapshot has become
// durable in the meantime.
func (s *Snaps) Create(version raft.SnapshotVersion, index, term uint64, conf raft.Configuration, confIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	if newest := s.Newest(); index < newest {
		return nil, fmt.Errorf("create snapshot at index %d: a newer snapshot at index %d already exists", index, newest)
	}
	inner, err := s.SnapshotStore.Create(version, index, term, conf, confIndex, trans)
	if err != nil {
		return nil, err
	}
	return &sink{SnapshotSink: inner, durable: func() error { return s.durable(index, term) }}, nil
}

func (s *Snaps) durable(index, term uint64) error {
	s.mu.Lock()
	newest := s.newest
	s.newest = max(index, newest)
	s.mu.Unlock()
	if index < newest {
		return fmt.Errorf("the snapshot at index %d was superseded by a newer one at index %d", index, newest)
	}
	return s.logs.Boundary(index, term)
}

// sink remembers the result of its first Close or Cancel. Raft closes a sink that the FSM may already have closed, and
// the file store's second Close succeeds even if the first one failed. That success must not be mistaken for a durable
// snapshot.
type sink struct {
	raft.SnapshotSink
	durable func() error

	once sync.Once
	err  error // written once under once
}

func (s *sink) Close() error {
	s.once.Do(func() {
		if s.err = s.SnapshotSink.Close(); s.err == nil {
			s.err = s.durable()
		}
	})
	return s.err
}

func (s *sink) Cancel() error {
	var err error
	s.once.Do(func() {
		s.err = errors.New("snapshot was cancelled")
		err = s.SnapshotSink.Cancel()
	})
	return err
}

// ReapTmp removes the incomplete snapshots that a crash left in dir, which raft.FileSnapshotStore never does, and
// returns their names. dir is the directory that contains the snapshots, and it need not exist. Call ReapTmp before
// Raft starts.
func ReapTmp(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list unfinished snapshots: %w", err)
	}
	var reaped []string
	for _, e := range entries {
		if !e.IsDir() || !strings.HasSuffix(e.Name(), tmpSuffix) {
			continue
		}
		if err := os.RemoveAll(filename.Join(dir, e.Name())); err != nil {
			return reaped, fmt.Errorf("remove an unfinished snapshot: %w", err)
		}
		reaped = append(reaped, e.Name())
	}
	return reaped, nil
}
