package raftfsm

import (
	"bytes"
	"errors"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/zstd"

	"holt/raftfsm/guard"
)

// A directory written by a later version must not be reported as damaged, or an operator might delete it.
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
	if _, err := z.Write(state); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	snaps := raft.NewInmemSnapshotStore()
	_, trans := raft.NewInmemTransport("a")
	sink, err := snaps.Create(1, 10, 2, raft.Configuration{}, 1, trans)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(b.Bytes()); err != nil || sink.Close() != nil {
		t.Fatal(err)
	}
	var damaged *guard.StoreError
	if _, err := restoreNewest(f, raft.NewInmemStore(), snaps, ""); !errors.Is(err, ErrTooOld) || errors.As(err, &damaged) {
		t.Errorf("it says %v", err)
	}
}
