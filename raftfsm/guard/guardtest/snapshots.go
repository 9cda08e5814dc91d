// Package guardtest has a snapshot store for tests that run several rafts.
package guardtest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// snapshotsKept is how many snapshots a member's disk holds.
const snapshotsKept = 2

// Snapshots is a snapshot store in memory that shows a snapshot only once it is whole, as the one on disk does. raft.InmemSnapshotStore shows it
// from its first byte, and a leader that was just deposed reads the one it is being sent. The zero value is empty.
type Snapshots struct {
	Fault func() error // if set, it is asked at the end of each snapshot, which an error keeps out

	mu   sync.Mutex  // guards the fields below
	all  []*snapshot // newest first, at most snapshotsKept
	made int
	read int
}

type snapshot struct {
	meta    raft.SnapshotMeta
	data    []byte
	damaged bool // nobody can read it
}

// Reads is how often a snapshot was opened.
func (s *Snapshots) Reads() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.read
}

// Damage makes all that there are unreadable.
func (s *Snapshots) Damage() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, snap := range s.all {
		snap.damaged = true
	}
}

// DropOlder deletes all snapshots except the newest. It never fails.
func (s *Snapshots) DropOlder() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = s.all[:min(len(s.all), 1)]
	return nil
}

// Reconfigure replaces the Raft configuration of every snapshot with the result of change.
func (s *Snapshots) Reconfigure(change func(raft.Configuration) raft.Configuration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, snap := range s.all {
		snap.meta.Configuration = change(snap.meta.Configuration)
	}
}

// Create begins a snapshot.
func (s *Snapshots) Create(version raft.SnapshotVersion, index, term uint64, conf raft.Configuration, confIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.made++
	return &sink{store: s, meta: raft.SnapshotMeta{
		Version: version, ID: fmt.Sprintf("%d-%d-%d", term, index, s.made), Index: index, Term: term,
		Configuration: conf, ConfigurationIndex: confIndex,
	}}, nil
}

// List is what there is, newest first.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []*raft.SnapshotMeta
	for _, snap := range s.all {
		meta := snap.meta
		out = append(out, &meta)
	}
	return out, nil
}

// Open reads one.
func (s *Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.read++
	for _, snap := range s.all {
		if snap.meta.ID == id {
			if snap.damaged {
				return nil, nil, errors.New("CRC mismatch")
			}
			meta := snap.meta
			return &meta, io.NopCloser(bytes.NewReader(snap.data)), nil
		}
	}
	return nil, nil, fmt.Errorf("no snapshot %s", id)
}

func (s *Snapshots) add(snap *snapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = append([]*snapshot{snap}, s.all...)
	// One may end after a newer one was installed.
	slices.SortStableFunc(s.all, func(a, b *snapshot) int { return cmp.Compare(b.meta.Index, a.meta.Index) })
	s.all = s.all[:min(len(s.all), snapshotsKept)]
}

// sink is a snapshot being written, by one goroutine.
type sink struct {
	store *Snapshots
	meta  raft.SnapshotMeta
	buf   bytes.Buffer
	done  bool
}

// Write never fails.
func (s *sink) Write(p []byte) (int, error) { return s.buf.Write(p) }

// Close makes the snapshot one of the store's.
func (s *sink) Close() error {
	if fault := s.store.Fault; fault != nil {
		if err := fault(); err != nil {
			return err
		}
	}
	if !s.done {
		s.done = true
		s.meta.Size = int64(s.buf.Len())
		s.store.add(&snapshot{meta: s.meta, data: s.buf.Bytes()})
	}
	return nil
}

// ID is the snapshot's.
func (s *sink) ID() string { return s.meta.ID }

// Cancel forgets it.
func (s *sink) Cancel() error {
	s.done = true
	return nil
}
