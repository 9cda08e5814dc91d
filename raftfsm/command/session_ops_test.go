package command

import (
	"slices"
	"testing"

	"holt/raftfsm/znode"
)

// AffectedSessions returns the session that an encoded command expires or takes over, and none for a session's ordinary
// writes. For an empty, unknown or restore command it returns false, because any session may be affected.
func TestAffectedSessionsListsExpiriesAndTakeoversButNotWrites(t *testing.T) {
	key, set := znode.SessionKey{1}, znode.SetOp(znode.Root, "")
	for name, c := range map[string]struct {
		txns []znode.Txn
		want []SessionRef
	}{
		"a write":            {txns: []znode.Txn{{Session: &key, Ops: []znode.Op{set}}}},
		"a long transaction": {txns: []znode.Txn{{Session: &key, Generation: 1, Ops: slices.Repeat([]znode.Op{set}, MaxBatchOps+1)}}},
		"an expiry":          {[]znode.Txn{{Ops: []znode.Op{znode.ExpireSessionOp(7, 7, 2)}}}, []SessionRef{{Owner: 7}}},
		"a takeover in a batch": {
			[]znode.Txn{{Ops: []znode.Op{set}}, {Session: &key, Generation: 1, Ops: []znode.Op{znode.TakeOverOp(4000)}}},
			[]SessionRef{{Key: key}},
		},
	} {
		if got, ok := AffectedSessions((&Command{Txns: c.txns}).Append(nil)); !ok || !slices.Equal(got, c.want) {
			t.Errorf("%s: AffectedSessions() = %v, %t; want %v, true", name, got, ok, c.want)
		}
	}
	for _, b := range [][]byte{nil, {255}, {kindRestore}} {
		if _, ok := AffectedSessions(b); ok {
			t.Errorf("AffectedSessions(%v) reported ok, want false because any session may be affected", b)
		}
	}
}
