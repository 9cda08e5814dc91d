package raftfsm_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// Both followers fill their connections to an isolated leader with large writes. The one that is elected next must
// serve a linearizable read within a second, without blocking on that connection.
func TestAFullConnectionToALostLeaderDoesNotHoldUpTheNext(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		old, followers := c.Leader(), c.Followers()
		for _, f := range followers {
			mustPropose(t, c, f, znode.PutOp(path("/a"), "connects"))
		}
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		c.Isolate(old)
		large := strings.Repeat("x", znode.DefaultDataBytes)
		start := time.Now()
		for _, f := range followers {
			for range 24 {
				wg.Go(func() { _, _ = c.Node(f).Propose(ctx, &znode.Txn{Ops: []znode.Op{znode.PutOp(path("/b"), large)}}) })
			}
		}
		next := c.WaitLeader(old)
		led := time.Since(start)
		if _, err := linearizable(t, c, next, time.Minute); err != nil {
			t.Errorf("a read on the new leader = %v, want nil", err)
		}
		if took := time.Since(start) - led; took > time.Second {
			t.Errorf("the leader was elected after %v and served a read %v later, want at most 1s later", led, took)
		}
		cancel()
		wg.Wait()
	})
}
