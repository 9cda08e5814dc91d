package raftfsm

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// Restore accepts a snapshot of the current state, but rejects it once a later entry has been applied. A duplicate of
// the latest snapshot may arrive at any time; see guard.Snaps.
func TestALateSnapshotDoesNotRollTheStateBack(t *testing.T) {
	f, n := newTestFSM()
	write := func(index uint64, p string) {
		f.ApplyBatch([]*raft.Log{entryOf(index, 3, 3, 42, (&command.Command{Txns: []znode.Txn{*putTxn(p)}}).Append(nil))})
	}
	write(7, "x")
	var b bytes.Buffer
	if err := writeSnapshot(&b, n.progress.latest.Load()); err != nil {
		t.Fatal(err)
	}
	restore := func() error { return f.Restore(readCloser{bytes.NewReader(b.Bytes())}) }
	if err := restore(); err != nil {
		t.Errorf("Restore() of a snapshot of the current state = %v, want nil", err)
	}
	write(8, "y")
	if err := restore(); err == nil || !strings.Contains(err.Error(), "already applied") {
		t.Errorf("Restore() of an outdated snapshot = %v, want an error that it is already applied", err)
	}
	if v := n.progress.latest.Load(); v.index != 8 || v.state.Zxid != 2 {
		t.Errorf("the state is at zxid %d and index %d, want 2 and 8", v.state.Zxid, v.index)
	}
}
