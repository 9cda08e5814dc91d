package command

import (
	"bytes"
	"encoding/hex"
	"testing"

	"holt/raftfsm/znode"
	"holt/tests/tour"
)

func TestEntryMatchesTheDocumentedExample(t *testing.T) {
	put := znode.Txn{Ops: []znode.Op{znode.PutOp(znode.MustPath("/colour"), "blue")}}
	c := Command{Origin: 0x0123456789abcdef, Seq: 1, Txns: []znode.Txn{put}}
	e := Entry{Term: 2, Time: 1700000000000, Commands: [][]byte{c.Append(nil)}}
	if got, want := e.Append(nil), tour.Hex(t, "../../docs/design/format-log.md", "entry"); !bytes.Equal(got, want) {
		t.Errorf("the entry is encoded as\n%s\nwant the documented bytes\n%s", hex.Dump(got), hex.Dump(want))
	}
}
