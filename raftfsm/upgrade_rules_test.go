package raftfsm_test

import (
	"errors"
	"strings"
	"testing"

	"holt/raftfsm/acl"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// For each cluster version from 2 on, a transaction that uses a later feature, such as a lock, an ACL or a type, fails
// with a VersionError that is classified as not applied. Transactions with supported features return no error.
func TestProposeRejectsFeaturesOfLaterClusterVersions(t *testing.T) {
	user, err := acl.NewWho(acl.ID{Scheme: acl.User, Name: "ann"})
	if err != nil {
		t.Fatal(err)
	}
	p, session := path("/a"), &znode.SessionKey{1}
	only := func(op znode.Op) []znode.Op { return []znode.Op{op} }
	open := func(args znode.SessionOp) []znode.Op {
		args.Timeout = 10_000
		return only(znode.Op{Kind: znode.OpenSession, Session: &args})
	}
	features := []struct {
		name  string
		since uint8
		txn   znode.Txn
	}{
		{"a put", 1, znode.Txn{Ops: only(znode.PutOp(p, ""))}},
		{"a czxid without a version", 3, znode.Txn{Ops: only(znode.CheckOp(p, znode.Tag{Version: znode.AnyVersion}))}},
		{"a lock", 4, znode.Txn{Ops: only(znode.QueueOp(znode.Prefix(p), "")), Session: session}},
		{"an ACL", 5, znode.Txn{Ops: only(znode.SetACLOp(p, acl.List{}))}},
		{"an imported ACL", 6, znode.Txn{Ops: only(znode.LoadACLOp(p, "", znode.Persistent, 0, acl.List{}, false))}},
		{"a session name", 7, znode.Txn{Ops: open(znode.SessionOp{Label: znode.Label{Name: "worker"}})}},
		{"a user", 8, znode.Txn{Ops: only(znode.PutOp(p, "")), Who: user}},
		{"a type", 13, znode.Txn{Ops: only(znode.Op{Kind: znode.Put, Path: p, Type: znode.NullType})}},
		{"null data", 8, znode.Txn{Ops: only(znode.Op{Kind: znode.Put, Path: p, Null: true})}},
		{"a login", 9, znode.Txn{Ops: only(znode.SetLoginOp(znode.Login{})), Session: session}},
		{"a provisional session", 9, znode.Txn{Ops: open(znode.SessionOp{Login: znode.Login{Await: true}})}},
		{"the use of a token", 9, znode.Txn{Ops: only(znode.RecordTokenUseOp([]znode.TokenUse{{At: 1}}))}},
		{"a long path", 9, znode.Txn{Ops: only(znode.PutOp(path("/"+strings.Repeat("p", znode.LegacyPathBytes)), ""))}},
	}
	for version := uint8(2); version <= command.LogVersion; version++ {
		withCluster(t, newUpgradePlan(1, version).config(), func(t *testing.T, c *raftfsmtest.Cluster) {
			for _, f := range features {
				_, err := c.Node(0).Propose(t.Context(), &f.txn)
				gated := errors.As(err, new(*command.VersionError)) && command.NotDone(err)
				if gated != (version < f.since) || !gated && err != nil {
					t.Errorf("proposing %s, which needs version %d, at version %d: error = %v, want a VersionError below that version and nil otherwise", f.name, f.since, version, err)
				}
			}
		})
	}
}
