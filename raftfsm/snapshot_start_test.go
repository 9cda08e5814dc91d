package raftfsm

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/zstd"

	"holt/raftfsm/guard"
)

// A snapshot in the state format of a future release fails to load with ErrTooOld. It must not be reported as damaged,
// or an operator might delete it.
func TestAnOlderProgramDoesNotCallALaterSnapshotDamaged(t *testing.T) {
	f, n := newTestFSM()
	state := encoded(t, n.progress.latest.Load().state)
	state[len("holtstate")] = 200
	var b bytes.Buffer
	b.WriteString(snapshotMagic)
	b.Write(append([]byte{snapshotVersion}, make([]byte, 16)...))
	z, err := zstd.NewWriter(&b)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := z.Write(state); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	snaps := raft.NewInmemSnapshotStore()
	_, trans := raft.NewInmemTransport("a")
	sink, err := snaps.Create(1, 10, 2, raft.Configuration{}, 1, trans)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(b.Bytes()); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	var damaged *guard.StoreError
	if _, err := restoreNewest(f, raft.NewInmemStore(), snaps, ""); !errors.Is(err, ErrTooOld) || errors.As(err, &damaged) {
		t.Errorf("restoreNewest() = %v (a StoreError: %t), want ErrTooOld and no StoreError", err, errors.As(err, new(*guard.StoreError)))
	}
}

// A snapshot file with a damaged header is rejected and leaves the state unchanged, and the intact file is installed.
// Such a file decodes without an error, because only the store's checksum covers the header.
func TestASnapshotIsNotInstalledBeforeItsChecksumIsVerified(t *testing.T) {
	f, n := newTestFSM()
	dir, empty := t.TempDir(), n.progress.latest.Load()
	snaps, err := guard.NewSnapFiles(dir, 1, hclog.NewNullLogger())
	noError(t, err)
	_, trans := raft.NewInmemTransport("a")
	sink, err := snaps.Create(1, 10, 2, raft.Configuration{}, 1, trans)
	noError(t, err)
	noError(t, errors.Join(writeSnapshot(sink, &view{state: empty.state, index: 10, term: 2}), sink.Close()))
	path := guard.SnapshotFile(dir, sink.ID())
	intact, err := os.ReadFile(path)
	noError(t, err)

	damaged := bytes.Clone(intact)
	damaged[snapshotHeaderSize-1]++
	noError(t, os.WriteFile(path, damaged, 0o600))
	if err := restoreOne(f, snaps, dir, sink.ID()); err == nil || n.progress.latest.Load() != empty {
		t.Errorf("a damaged snapshot led to index %d and the error %v, want an error and no change", n.progress.latest.Load().index, err)
	}
	noError(t, os.WriteFile(path, intact, 0o600))
	if err := restoreOne(f, snaps, dir, sink.ID()); err != nil || n.progress.latest.Load().index != 10 {
		t.Errorf("an intact snapshot led to index %d and the error %v, want 10 and nil", n.progress.latest.Load().index, err)
	}
}
