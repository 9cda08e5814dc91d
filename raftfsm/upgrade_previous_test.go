package raftfsm_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/znode"
)

// folder4e91114Hung is a data directory on which 4e91114 loops for ever. It has a snapshot of an import with preserved
// times, and a log of writes to the imported znodes. In place of a state, it comes with the last value of each of those.
const folder4e91114Hung = "testdata/folder-4e91114-hung.tar.gz"

// Release 4e91114 loops forever on the data directory of this fixture. Across three starts,
// the current version keeps all values and a history from zxid 0, and accepts writes.
func TestADirectoryThatHungAnEarlierReleaseWorks(t *testing.T) {
	dir, written := unpackFixture(t, folder4e91114Hung)
	var want map[string]string
	if err := json.Unmarshal(written, &want); err != nil || len(want) != 20 {
		t.Fatalf("the fixture has %d values: %v, want 20", len(want), err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for start := range 3 {
		n, f := startFixture(t, dir, raftfsm.Config{SnapshotBytes: 256 << 10})
		s, err := n.Linearizable(ctx)
		if err != nil {
			t.Fatalf("Linearizable() at start %d returned %v, want nil", start, err)
		}
		if s.Versions.Since().Zxid != 0 || s.Versions.Bytes() == 0 {
			t.Errorf("at start %d, the history starts at zxid %d and has %d bytes, want a non-empty history from zxid 0", start, s.Versions.Since().Zxid, s.Versions.Bytes())
		}
		for p, value := range want {
			if got := data(s, p); got != value {
				t.Errorf("at start %d, %s holds %d bytes (%.20q), want %d bytes (%.20q)", start, p, len(got), got, len(value), value)
			}
			want[p] += "."
			if _, err := n.Propose(ctx, &znode.Txn{Ops: []znode.Op{znode.SetOp(path(p), want[p])}}); err != nil {
				t.Fatalf("at start %d, a write to %s returned %v, want nil", start, p, err)
			}
		}
		if err := errors.Join(n.Close(), f.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

// The member starts, and CheckFolder passes, with a .bak copy of a snapshot and lost+found in the snapshot directory.
func TestStrayDirectoriesAmongTheSnapshotsAreNoDamage(t *testing.T) {
	dir, _ := unpackFixture(t, folder4e91114)
	snapshots, err := filepath.Glob(filepath.Join(dir, "snapshots", "*"))
	if err == nil {
		err = errors.Join(os.CopyFS(snapshots[0]+".bak", os.DirFS(snapshots[0])), os.Mkdir(filepath.Join(dir, "snapshots", "lost+found"), 0o700))
	}
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		n, f := startFixture(t, dir, raftfsm.Config{})
		_, err := n.Linearizable(t.Context())
		if err := errors.Join(err, n.Close(), f.Close(), raftfsm.CheckFolder(dir)); err != nil {
			t.Fatalf("reading, stopping or CheckFolder() with stray directories among the snapshots failed: %v, want no error", err)
		}
	}
}
