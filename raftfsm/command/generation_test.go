package command

import (
	"reflect"
	"testing"

	"holt/raftfsm/znode"
)

// Three commands survive encoding and are rejected if truncated: a session takeover with its generation number, a load
// with a type, null data and preserved versions and times, and an op that raises the zxid.
func TestGenerationsNullDataAndPreservedStatsRoundTrip(t *testing.T) {
	load := znode.LoadOp(znode.MustPath("/a"), "", znode.Container, 0, true)
	load.Type = znode.MappingType
	load.Null, load.Preserved = true, &znode.Preserved{Version: 1, Aversion: 2, Ctime: 3 << 40, Mtime: znode.MaxPreserved}
	takeOver, lift := znode.TakeOverOp(700), znode.LiftZxidOp(1<<40)
	takeOver.Path, lift.Path = znode.Root, znode.Root
	var got Command // reused, so that a field left over from the previous command shows
	for _, txn := range []znode.Txn{
		{Ops: []znode.Op{takeOver}, Session: &znode.SessionKey{1}, Generation: 300}, {Ops: []znode.Op{load}}, {Ops: []znode.Op{lift}},
	} {
		want := Command{Txns: []znode.Txn{txn}}
		b := want.Append(nil)
		if err := got.Decode(b); err != nil || !reflect.DeepEqual(got, want) || len(b) > want.Size() {
			t.Errorf("round trip of %+v = %+v, %v in %d bytes, want the same value in at most Size() = %d", want, got, err, len(b), want.Size())
		}
		if got.Decode(b[:len(b)-1]) == nil {
			t.Errorf("Decode() accepted a truncated %s command, want an error", txn.Ops[0].Kind)
		}
	}
}
