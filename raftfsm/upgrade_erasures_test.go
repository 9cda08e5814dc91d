package raftfsm

import (
	"testing"

	"github.com/hashicorp/raft"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// At cluster version 8, erasing a znode's history used a zxid only if it found previous values, and a replay may find
// different ones. The replay must infer from a later conditional write or state comparison in the log whether a zxid
// was used, so that the znode created after the erasure gets its original czxid.
func TestAnErasureIsReplayedWithItsOriginalEffectOnTheZxid(t *testing.T) {
	balance := znode.MustPath("/balance")
	write := func(op znode.Op) []byte {
		return (&command.Command{Txns: []znode.Txn{{Ops: []znode.Op{op}}}}).Append(nil)
	}
	for _, erased := range []string{"/has-values", "/has-none"} {
		for _, usedZxid := range []znode.Zxid{0, 1} {
			m := znode.NewMachine()
			m.SetRules(znode.Version8Rules)
			m.SetSettings(znode.Settings{HistoryBytes: 1 << 20})
			for _, p := range []string{"/has-values", "/has-values", "/has-none"} {
				m.Apply(&znode.Txn{Ops: []znode.Op{znode.PutOp(znode.MustPath(p), "secret")}})
			}
			snaps := raft.NewInmemSnapshotStore()
			sink, err := snaps.Create(1, 1, 1, raft.Configuration{}, 1, nil)
			noError(t, err)
			noError(t, writeSnapshot(sink, &view{state: m.State(), index: 1, term: 1}))
			noError(t, sink.Close())
			created := m.Zxid() + usedZxid + 1
			for name, evidence := range map[string][][]byte{
				"a conditional write": {write(znode.SetOp(balance, "200", znode.Tag{Czxid: created}))},
				"a verdict":           {markBody(znode.DigestVersion), verdictBody(stateDigest{4, znode.DigestVersion, created, 7})},
			} {
				logs := raft.NewInmemStore()
				commands := append([][]byte{write(znode.EraseHistoryOp(znode.MustPath(erased), true)), write(znode.PutOp(balance, "100"))}, evidence...)
				for i, c := range commands {
					if err := logs.StoreLog(entryOf(uint64(2+i), 1, 1, 10, c)); err != nil {
						t.Fatal(err)
					}
				}
				f := newOfflineFSM()
				f.fatal = func(err error) {
					t.Errorf("after an erasure of %s that used %d zxids, and %s, the replay halted: %v", erased, usedZxid, name, err)
				}
				_, err := restoreNewest(f, logs, snaps, "")
				noError(t, err)
				if err := (&replayed{index: 1, term: 1}).apply(f, logs, uint64(1+len(commands))); err != nil {
					t.Fatalf("replaying an erasure of %s that used %d zxids, and %s, failed: %v, want no error", erased, usedZxid, name, err)
				}
				if got := f.machine.State().Tree.Get(balance).Czxid(); got != created {
					t.Errorf("after an erasure of %s that used %d zxids, and %s, the next znode has the czxid %d, want %d", erased, usedZxid, name, got, created)
				}
			}
		}
	}
}
