package guard

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// sinkStore is a snapshot store whose sinks return err from the first Close and nil from later ones, like those of the
// file store.
type sinkStore struct {
	*raft.InmemSnapshotStore
	err error
}

func (s *sinkStore) Create(v raft.SnapshotVersion, i, term uint64, c raft.Configuration, ci uint64, tr raft.Transport) (raft.SnapshotSink, error) {
	inner, err := s.InmemSnapshotStore.Create(v, i, term, c, ci, tr)
	return &failingSink{SnapshotSink: inner, err: s.err}, err
}

type failingSink struct {
	raft.SnapshotSink
	err error
}

func (s *failingSink) Close() error {
	err := s.err
	s.err = nil
	return err
}

// Log entries that a snapshot supersedes are dropped only when its sink closes successfully, and not if the sink is still
// open, is canceled or fails to close.
func TestOnlyADurableSnapshotMovesTheBoundary(t *testing.T) {
	full := errors.New("no space")
	for _, c := range []struct {
		name     string
		closeErr error
		end      func(raft.SnapshotSink) error
		wantErr  bool
		moved    bool
	}{
		{"closed", nil, func(s raft.SnapshotSink) error { return s.Close() }, false, true},
		{"closed twice", nil, func(s raft.SnapshotSink) error { return errors.Join(s.Close(), s.Close()) }, false, true},
		{"cancelled", nil, func(s raft.SnapshotSink) error { return s.Cancel() }, false, false},
		{"cancelled, then closed", nil, func(s raft.SnapshotSink) error { noError(t, s.Cancel()); return s.Close() }, true, false},
		{"close fails", full, func(s raft.SnapshotSink) error { return s.Close() }, true, false},
		{"close fails, then does not", full, func(s raft.SnapshotSink) error { _ = s.Close(); return s.Close() }, true, false},
		{"still open", nil, func(raft.SnapshotSink) error { return nil }, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			logs := newLogs(t, raft.NewInmemStore())
			noError(t, logs.StoreLogs(entries(1, 20, 1))) // These entries conflict with the snapshot's term.
			snaps, err := NewSnaps(&sinkStore{raft.NewInmemSnapshotStore(), c.closeErr}, logs)
			noError(t, err)
			_, trans := raft.NewInmemTransport("a")
			sink, err := snaps.Create(1, 10, 2, raft.Configuration{}, 1, trans)
			noError(t, err)
			if err := c.end(sink); (err != nil) != c.wantErr {
				t.Errorf("ending the sink returned %v, want an error: %t", err, c.wantErr)
			}
			first, err := logs.FirstIndex()
			noError(t, err)
			if moved := first == 11; moved != c.moved {
				t.Errorf("after ending the sink, the log begins at %d, want it to begin at 11: %v", first, c.moved)
			}
		})
	}
}

// If the log still conflicts with the newest snapshot after a crash, NewSnaps makes it start after the snapshot, and
// GetLog reports the snapshot's term at the snapshot's index.
func TestTheSnapshotBoundaryOfTheLogIsRestoredAtStartup(t *testing.T) {
	store := raft.NewInmemSnapshotStore()
	_, trans := raft.NewInmemTransport("a")
	_, err := store.Create(1, 10, 2, raft.Configuration{}, 1, trans)
	noError(t, err)
	raw := raft.NewInmemStore()
	noError(t, raw.StoreLogs(entries(1, 20, 1))) // the process died before it could drop them
	logs := newLogs(t, raw)
	_, err = NewSnaps(store, logs)
	if err != nil {
		t.Fatalf("NewSnaps() with a conflicting log = %v, want nil", err)
	}
	var e raft.Log
	if err := logs.GetLog(10, &e); err != nil || e.Term != 2 {
		t.Errorf("after NewSnaps(), GetLog(10) = term %d, %v; want term 2", e.Term, err)
	}
	if first, _ := raw.FirstIndex(); first != 11 {
		t.Errorf("after NewSnaps(), the log begins at %d, want 11", first)
	}
}

func TestReapTmpRemovesOnlyIncompleteSnapshots(t *testing.T) {
	dir := t.TempDir()
	snaps, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, hclog.NewNullLogger())
	noError(t, err)
	_, trans := raft.NewInmemTransport("a")
	complete, err := snaps.Create(1, 10, 2, raft.Configuration{}, 1, trans)
	noError(t, err)
	noError(t, complete.Close())
	partial, err := snaps.Create(1, 20, 2, raft.Configuration{}, 1, trans)
	noError(t, err)
	_, err = partial.Write([]byte("half"))
	noError(t, err)
	noError(t, os.WriteFile(filepath.Join(dir, SnapshotDir, "note.tmp"), nil, 0o600)) // Only directories may be removed.

	reaped, err := ReapTmp(filepath.Join(dir, SnapshotDir))
	if err != nil {
		t.Fatalf("ReapTmp() = %v, want nil", err)
	}
	if want := []string{partial.ID() + tmpSuffix}; !slices.Equal(reaped, want) {
		t.Errorf("ReapTmp() = %v, want %v", reaped, want)
	}
	list, err := snaps.List()
	noError(t, err)
	if len(list) != 1 || list[0].ID != complete.ID() {
		t.Errorf("the remaining snapshots are %v, want %s", list, complete.ID())
	}
	if reaped, err = ReapTmp(filepath.Join(dir, SnapshotDir)); err != nil || len(reaped) != 0 {
		t.Errorf("the second ReapTmp() = %v, %v, want nothing removed", reaped, err)
	}
	if reaped, err = ReapTmp(filepath.Join(dir, "no such folder")); err != nil || len(reaped) != 0 {
		t.Errorf("ReapTmp() of a missing directory = %v, %v, want nothing removed and no error", reaped, err)
	}
}
