package znode

import (
	"bytes"
	"encoding/hex"
	"testing"

	"holt/tests/tour"
)

func TestStateMatchesTheDocumentedExample(t *testing.T) {
	m := NewMachine()
	m.SetRules(Version3Rules)
	m.Advance(1700000000000, 2)
	m.Apply(&Txn{Ops: []Op{PutOp(MustPath("/colour"), "blue")}})
	if got, want := encode(t, m.State()), tour.Hex(t, "../../docs/design/format-snapshot.md", "state"); !bytes.Equal(got, want) {
		t.Errorf("the state is encoded as\n%s\nwant the documented bytes\n%s", hex.Dump(got), hex.Dump(want))
	}
}
