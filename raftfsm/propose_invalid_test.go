package raftfsm_test

import (
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// Propose returns an error for a transaction that is malformed or exceeds a limit, and a valid one still succeeds
// afterwards. An undecodable command must not reach the log, where it would crash every member permanently. The leader
// has no other check before that point.
func TestAnInvalidTransactionIsNotProposed(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
		mega := strings.Repeat("x", znode.DefaultDataBytes)
		largest := strings.Repeat("x", znode.MaxDataBytes)
		put := func(data string) znode.Op { return znode.PutOp(path("/a"), data) }
		for name, ops := range map[string][]znode.Op{
			"no ops":                         nil,
			"too much work":                  slices.Repeat([]znode.Op{znode.ChildrenOp(znode.Root)}, znode.MaxTxnWork/znode.ChildrenOpWork+1),
			"no kind":                        {{}},
			"too much data":                  {put(largest + "x")},
			"too much data in total":         {put(largest), put(mega), put("x")},
			"too many tags":                  {znode.SetOp(path("/a"), "", make([]znode.Tag, znode.MaxTags+1)...)},
			"an ephemeral without a session": {znode.CreateOp(path("/a"), "", znode.Ephemeral)},
		} {
			if r, err := c.Node(0).Propose(t.Context(), &znode.Txn{Ops: ops}); err == nil {
				t.Errorf("%s: Propose() = %+v, want an error", name, r)
			}
		}
		mustPropose(t, c, 0, put(mega), put(mega), put(mega), put(mega))
	})
}
