package znode

import (
	"testing"

	"holt/raftfsm/acl"
)

func TestABackupThatNamesExternalIdentitiesNeedsTheEighthRules(t *testing.T) {
	super, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
	for _, id := range []acl.ID{{Scheme: acl.SASL, Name: "kafka"}, {Scheme: acl.Group, Name: "sso:pay"}} {
		l := guard(id, acl.All)
		for _, op := range []Op{{Kind: Put, Path: path("/a"), ACL: l}, SetPolicyOp(path("/a"), l)} {
			r := accountRig(t)
			r.Apply(&Txn{Who: super, Ops: []Op{op}})
			backup := decode(t, encode(t, r.State().Plain()))
			if backup.Rules != EighthRules || !backup.namesExternal() {
				t.Errorf("%s with %s: the backup has rules %d, want %d and the ACL", op.Kind, id, backup.Rules, EighthRules)
			}
		}
	}
}
