package raftfsm_test

import (
	"context"
	"crypto/sha256"
	"slices"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// awaitRules waits until a new cluster uses the newest rules. After that, it writes no entries on its own.
func awaitRules(c *raftfsmtest.Cluster) {
	c.Eventually("all members use the newest rules", func() bool {
		return !slices.ContainsFunc(c.States(), func(s *znode.State) bool { return s == nil || s.Rules < znode.NewestRules })
	})
}

// The rules are the transaction semantics of a cluster version. A cluster is upgraded member by member through every
// version, under a write load. It keeps the old rules until the last member is upgraded, and then all members apply the
// new ones. The newest rules survive a restart of each member.
func TestTheRulesAreUpgradedOnceAllMembersSupportThem(t *testing.T) {
	tier.Slow(t)
	versions := memberVersions{2, 2, 2}
	withCluster(t, versions.cluster(round), func(t *testing.T, c *raftfsmtest.Cluster) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
		defer cancel()
		key := znode.SessionKey(sha256.Sum256([]byte("ann")))
		mustPropose(t, c, 0, znode.OpenSessionOp(key, 3_600_000))
		mustPropose(t, c, 0, znode.CreateOp(path("/lasting"), "", znode.Persistent))
		// wantRules checks that every member both reports and applies the given rules.
		wantRules := func(want znode.Rules) {
			t.Helper()
			op := znode.PutOp(path("/lasting"), "x")
			op.Mode = znode.Ephemeral
			for i := range c.Len() {
				r, err := c.Node(i).Propose(ctx, &znode.Txn{Session: &key, Ops: []znode.Op{op}})
				if err != nil || (r.Code == znode.NodeExists) != (want >= znode.Version3Rules) {
					t.Errorf("under rules %d, an ephemeral put on a persistent znode through %s = %+v, %v, want NodeExists only from rules %d on",
						want, c.Name(i), r, err, znode.Version3Rules)
				}
				if s, err := c.Node(i).State(); err != nil {
					t.Errorf("State() of %s = %v, want a state with rules %d", c.Name(i), err, want)
				} else if s.Rules != want {
					t.Errorf("%s uses rules %d, want %d", c.Name(i), s.Rules, want)
				}
			}
		}
		upgrade := func(i int, from, to uint8) {
			t.Helper()
			wantRules(command.RulesOf(from))
			wantLogVersion(t, c, from)
			w := startWriters(c, []int{(i + 1) % 3}, 1, time.Minute)
			c.Stop(i)
			versions[i] = to
			c.Start(i)
			c.WaitReady()
			if err := c.Node(i).Transfer(ctx, c.Name(i)); err != nil || c.WaitLeader() != i {
				t.Fatalf("%s did not become the leader; Transfer() = %v", c.Name(i), err)
			}
			writing := time.Second
			if i == c.Len()-1 { // The version is raised now, which must happen during the writes.
				writing = 10 * time.Second
			}
			time.Sleep(writing)
			w.halt()
			time.Sleep(10*time.Second - writing)
			for id := range w.unknown {
				t.Errorf("write %s has an unknown outcome, want a definite one while %s restarts with version %d", id, c.Name(i), to)
			}
		}
		for to := uint8(3); to <= command.LogVersion; to++ {
			for i := range c.Len() {
				upgrade(i, to-1, to)
			}
			wantRules(command.RulesOf(to))
		}
		wantCompared(t, c, 0, 1, 2)
		for i := range c.Len() {
			c.Restart(i)
			c.WaitReady()
		}
		wantRules(znode.NewestRules)
		c.Converge()
	})
}

// The first state that a new single member serves, at zxid 0, already has the rules (the transaction semantics) of the
// newest cluster version.
func TestASingleMemberStartsWithTheNewestRules(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
		if s, err := c.Node(0).State(); err != nil || s.Rules != znode.NewestRules || s.Zxid != 0 {
			t.Errorf("State() = %+v, %v, want the newest rules at zxid 0", s, err)
		}
	})
}
