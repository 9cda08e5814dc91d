package raftfsm

import (
	"testing"

	"github.com/hashicorp/raft"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// A lineage is the ID that distinguishes a cluster from a rebuilt one. The first lineage in the log counts as committed
// if it was applied before a clean shutdown, or is followed by a write or by more entries of one term than can be in
// flight.
func TestALoggedLineageCountsAsCommittedOnlyWithProof(t *testing.T) {
	for name, tt := range map[string]struct {
		terms             []uint64 // of the entry with the lineage and of the later ones
		applied           uint64
		writes, committed bool
	}{
		"entries that may all be in flight": {terms: []uint64{2, 2, 2}},
		"several failed terms":              {terms: []uint64{2, 2, 3, 3, 4, 5}},
		"a long run in a later term":        {terms: []uint64{2, 3, 3, 3, 3}, committed: true},
		"a later write":                     {terms: []uint64{2, 2}, writes: true, committed: true},
		"a clean shutdown":                  {terms: []uint64{2}, applied: 1, committed: true},
	} {
		logs := raft.NewInmemStore()
		commands := [][]byte{command.NewLineage{Lineage: 7}.Append(nil)}
		for i, term := range tt.terms {
			entry := command.Entry{Term: term, Commands: commands}
			if err := logs.StoreLog(&raft.Log{Index: uint64(i + 1), Term: term, Data: entry.Append(nil)}); err != nil {
				t.Fatal(err)
			}
			commands = [][]byte{command.NewLineage{Lineage: 8}.Append(nil)}
			if tt.writes {
				write := command.Command{Txns: []znode.Txn{{Ops: []znode.Op{znode.PutOp(znode.Root, "")}}}}
				commands = [][]byte{write.Append(nil)}
			}
		}
		n := &Node{cfg: Config{Storage: &Storage{Logs: logs}}, progress: newOfflineFSM().progress, appliedEarlier: view{index: tt.applied}}
		n.findLineageInLog()
		if n.lineages.logged != 7 || (n.lineage() == 7) != tt.committed {
			t.Errorf("%s: the logged lineage is %d and the committed one %d; want 7, committed: %t", name, n.lineages.logged, n.lineage(), tt.committed)
		}
	}
}

// A lineage is the ID that distinguishes a cluster from a rebuilt one. Each of the five Raft RPCs is refused if the
// sender's lineage differs from the receiver's, and passes if they are equal.
func TestEveryKindOfRequestFromAnotherLineageIsRefused(t *testing.T) {
	member := func(l znode.Lineage) *Node {
		n := &Node{progress: new(progress), opened: make(chan struct{})}
		n.progress.latest.Store(&view{state: &znode.State{Lineage: l}})
		close(n.opened)
		return n
	}
	for sender, want := range map[znode.Lineage]bool{7: false, 8: true} {
		h := member(sender).withLineage(raft.RPCHeader{Addr: []byte("a:1")})
		for _, request := range []any{
			&raft.AppendEntriesRequest{RPCHeader: h}, &raft.InstallSnapshotRequest{RPCHeader: h}, &raft.RequestVoteRequest{RPCHeader: h},
			&raft.RequestPreVoteRequest{RPCHeader: h}, &raft.TimeoutNowRequest{RPCHeader: h},
		} {
			if got := member(7).refuseStranger(raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)}); got != want {
				t.Errorf("refuseStranger(%T of the lineage %d) = %t, want %t", request, sender, got, want)
			}
		}
	}
}
