package command

import (
	"net/netip"
	"testing"

	"holt/raftfsm/znode"
)

// Each transaction of a command keeps its author in a round trip. Decode rejects a malformed author.
func TestAuthorsSurviveEncoding(t *testing.T) {
	ann, bob := znode.NewAuthor("ann", true, netip.IPv6Loopback()), znode.NewAuthor("bob", false, netip.Addr{})
	var decoded Command // It is reused, as in the state machine.
	for _, authors := range [][]znode.Author{{ann}, {""}, {ann, ann, bob, "", bob}} {
		var c Command
		for _, a := range authors {
			c.Txns = append(c.Txns, znode.Txn{Author: a, Ops: []znode.Op{znode.PutOp(znode.Root, "x")}})
		}
		b := c.Append(nil)
		if err := decoded.Decode(b); err != nil || len(b) > c.Size() {
			t.Fatalf("authors %q: encoded %d bytes, Size() = %d, Decode() = %v, want a sufficient size and no error", authors, len(b), c.Size(), err)
		}
		for i, want := range authors {
			if txn := &decoded.Txns[i]; txn.Author != want {
				t.Errorf("transaction %d of %q has the author %q, want %q", i, authors, txn.Author, want)
			}
		}
	}
	malformed := Command{Txns: []znode.Txn{{Author: "\x10short", Ops: []znode.Op{znode.PutOp(znode.Root, "x")}}}}
	if decoded.Decode(malformed.Append(nil)) == nil {
		t.Error("Decode() accepted a malformed author, want an error")
	}
}
