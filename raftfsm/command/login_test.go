package command

import (
	"testing"

	"holt/raftfsm/znode"
)

func TestASessionLoginRoundTripsAndIsRejectedIfTruncated(t *testing.T) {
	for _, login := range []znode.Login{{}, {User: znode.NewSessionUser("k8s:billing", znode.ExternalUser)}, {Await: true}, {Await: true, Deadline: 1 << 41}} {
		c := Command{Txns: []znode.Txn{{Ops: []znode.Op{znode.SetLoginOp(login)}, Session: &znode.SessionKey{1}}}}
		b := c.Append(nil)
		var decoded Command
		if err := decoded.Decode(b); err != nil || *decoded.Txns[0].Ops[0].Session != *c.Txns[0].Ops[0].Session || len(b) > c.Size() {
			t.Errorf("Decode() of the login %+v (%d bytes) = %+v, %v, want the same login in at most %d bytes", login, len(b), decoded.Txns, err, c.Size())
		}
		if decoded.Decode(b[:len(b)-1]) == nil {
			t.Errorf("Decode() accepted the truncated login %+v", login)
		}
	}
}
