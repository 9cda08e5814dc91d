package raftfsm_test

import (
	"errors"
	"testing"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// withStoppedOldCluster runs a test on three crashed members of an old version, which have stored /a.
func withStoppedOldCluster(t *testing.T, version uint8, test func(*testing.T, *raftfsmtest.Cluster, *upgradePlan)) {
	plan := newUpgradePlan(3, version)
	plan.oldest = 0
	withCluster(t, plan.config(), func(t *testing.T, c *raftfsmtest.Cluster) {
		mustPropose(t, c, 0, znode.PutOp(path("/a"), "old"))
		c.Converge()
		for i := range c.Len() {
			c.Crash(i)
		}
		test(t, c, plan)
	})
}

// A quorum of an old cluster raises the version by itself. The third member stops if it returns with the old release.
func TestAQuorumRaisesAnOldCluster(t *testing.T) {
	for _, version := range []uint8{2, 8, 12} {
		withStoppedOldCluster(t, version, func(t *testing.T, c *raftfsmtest.Cluster, plan *upgradePlan) {
			for i := range 2 {
				plan.versions[i] = command.LogVersion
				c.Start(i)
			}
			wantNewestRules(t, c.Converge())
			mustPropose(t, c, 1, znode.PutOp(path("/b"), "new"))
			c.Start(2)
			c.Eventually("the old member stops", func() bool { return errors.Is(c.Fatal(2), raftfsm.ErrTooOld) && c.Node(2) == nil })
			plan.versions[2] = command.LogVersion
			c.Start(2)
			if got := data(c.Converge(), "/a"); got != "old" {
				t.Errorf("after the upgrade from version %d, /a holds %q, want old", version, got)
			}
			wantCompared(t, c, 0, 1, 2)
		})
	}
}

// One member of an old cluster starts with this release. It stops, and can go back.
func TestAMemberStopsIfAQuorumRunsAnOldRelease(t *testing.T) {
	withStoppedOldCluster(t, 12, func(t *testing.T, c *raftfsmtest.Cluster, plan *upgradePlan) {
		plan.versions[0] = command.LogVersion
		for i := range c.Len() {
			c.Start(i)
		}
		c.Eventually("the upgraded member stops", func() bool { return errors.Is(c.Fatal(0), raftfsm.ErrOldCluster) && c.Node(0) == nil })
		plan.versions[0] = 12
		c.Start(0)
		c.Converge()
		wantLogVersion(t, c, 12)
	})
}

// With HoldUpgrade, the leader of an old cluster stops instead of raising it, and all members can go back.
func TestAHeldOldClusterIsNotRaised(t *testing.T) {
	withStoppedOldCluster(t, 12, func(t *testing.T, c *raftfsmtest.Cluster, plan *upgradePlan) {
		for i := range 2 {
			plan.versions[i], plan.holds[i] = command.LogVersion, true
			c.Start(i)
		}
		c.Eventually("the leader stops", func() bool {
			return errors.Is(errors.Join(c.Fatal(0), c.Fatal(1)), raftfsm.ErrOldCluster) && (c.Node(0) == nil || c.Node(1) == nil)
		})
		for i := range c.Len() {
			if c.Node(i) != nil {
				c.Crash(i)
			}
			plan.versions[i], plan.holds[i] = 12, false
			c.Start(i)
		}
		c.Converge()
		wantLogVersion(t, c, 12)
	})
}
