package service

import (
	"testing"

	"holt/raftfsm/znode"
)

// Repeated puts of an existing znode share a batch. While a delete is in flight, the member's state does not tell whether the znode
// will exist, and two puts in one batch would then both be proposed as its creation.
func TestRepeatedGuardedPutsShareABatchUnlessADeletePrecedesIt(t *testing.T) {
	path := znode.MustPath("/a")
	put := znode.Op{Kind: znode.Put, Path: path, Mode: znode.PersistentWithTTL, TTL: 60_000}
	machine := znode.NewMachine()
	machine.Apply(&znode.Txn{Ops: []znode.Op{put}})
	for _, previous := range []znode.Op{put, znode.DeleteOp(path)} {
		p := NewPipeline[int](&Service{reader: &machineStateReader{machine: machine}}, &Caller{}, func() {})
		p.Add(0, 1, "", []znode.Op{previous})
		p.next()
		p.Add(0, 1, "", []znode.Op{put})
		if got, want := p.filling.add(0, 1, &znode.Txn{Ops: []znode.Op{put}}), previous.Kind != znode.Delete; got != want {
			t.Errorf("after a batch with a %v, the second put joins the first: %t, want %t", previous.Kind, got, want)
		}
	}
}
