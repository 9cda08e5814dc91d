package guard

import (
	"testing"

	"github.com/hashicorp/raft"
)

// A snapshot that was delayed in transit, or took long to write, must not replace a newer one. Create fails for an
// older index, also after a restart, and Close fails if a newer snapshot was completed in the meantime. Create accepts
// the index of the newest snapshot and a later one.
func TestASnapshotOlderThanTheNewestIsRefused(t *testing.T) {
	logs := newLogs(t, raft.NewInmemStore())
	store, err := raft.NewFileSnapshotStore(t.TempDir(), 2, nil)
	noError(t, err)
	snaps, err := NewSnaps(store, logs)
	noError(t, err)
	_, trans := raft.NewInmemTransport("a")
	create := func(s *Snaps, index uint64) (raft.SnapshotSink, error) {
		return s.Create(1, index, 2, raft.Configuration{}, 1, trans)
	}
	slow, err := create(snaps, 8)
	noError(t, err)
	ten, err := create(snaps, 10)
	noError(t, err)
	noError(t, ten.Close())
	if err := slow.Close(); err == nil {
		t.Error("Close() of the snapshot at 8 succeeded after one at 10, want an error")
	}
	restarted, err := NewSnaps(store, logs)
	noError(t, err)
	for _, s := range []*Snaps{snaps, restarted} {
		if _, err := create(s, 9); err == nil {
			t.Errorf("restarted = %t: Create() at index 9 succeeded after a snapshot at 10, want an error", s == restarted)
		}
		for _, index := range []uint64{10, 11} { // The newest may be resent if its response was lost.
			next, err := create(s, index)
			if err != nil {
				t.Fatalf("restarted = %t: Create() at index %d after a snapshot at 10 = %v, want nil", s == restarted, index, err)
			}
			noError(t, next.Cancel())
		}
	}
}
