package raftfsm_test

import (
	"fmt"
	"strings"
	"testing"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// A transaction succeeds through a follower if its number of ops, path lengths and data are all at the limits of older
// versions (BatchOps, LegacyPathBytes and BatchBytes). So does one that also has MaxTags version conditions on
// each op.
func TestATransactionAtTheLegacyLimitsIsForwardedByAFollower(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		f := c.Followers()[0]
		name := "/" + strings.Repeat("x", znode.LegacyPathBytes-6)
		ops := make([]znode.Op, znode.BatchOps)
		for i := range ops {
			ops[i] = znode.CreateOp(path(fmt.Sprintf("%s%05d", name, i)), strings.Repeat("d", znode.BatchBytes/znode.BatchOps), znode.Persistent)
		}
		mustPropose(t, c, f, ops...)
		tags := make([]znode.Tag, znode.MaxTags)
		for i := range tags {
			tags[i] = znode.Tag{Version: 1<<63 - 1, Czxid: 1<<63 - 1}
		}
		tags[znode.MaxTags-1] = znode.Tag{}
		for i := range ops {
			ops[i] = znode.SetOp(ops[i].Path, ops[i].Data, tags...)
		}
		mustPropose(t, c, f, ops...)
	})
}
