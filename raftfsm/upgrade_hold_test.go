package raftfsm_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// previousVersion is the older cluster version from which these tests upgrade. Release 4e91114 uses it.
const previousVersion = 8

// upgradePlan holds the program and the setting with which each member starts next. Every member keeps a history.
type upgradePlan struct {
	versions []uint8
	holds    []bool
	oldest   uint8 // Config.OldestVersion; by default, members serve at any version, as they would before a next one
}

func newUpgradePlan(members int, version uint8) *upgradePlan {
	return &upgradePlan{slices.Repeat([]uint8{version}, members), make([]bool, members), 1}
}

func (p *upgradePlan) config() raftfsmtest.Config {
	return raftfsmtest.Config{Members: len(p.versions), DigestEvery: round, Attach: func(i int) raftfsmtest.Attachment {
		return raftfsmtest.Attachment{LogVersion: p.versions[i], OldestVersion: p.oldest, HoldUpgrade: p.holds[i], Capacity: raftfsm.Capacity{QuotaBytes: 64 << 20}}
	}}
}

func (p *upgradePlan) restart(c *raftfsmtest.Cluster, i int, version uint8, hold bool) {
	p.versions[i], p.holds[i] = version, hold
	c.Restart(i)
	c.WaitReady()
}

func awaitClusterVersion(c *raftfsmtest.Cluster, want uint8) {
	c.Eventually(fmt.Sprintf("all ready members are at cluster version %d", want), func() bool {
		ready := slices.DeleteFunc(c.States(), func(s *znode.State) bool { return s == nil })
		return len(ready) > 0 && !slices.ContainsFunc(ready, func(s *znode.State) bool { return command.VersionOf(s.Rules) != want })
	})
}

// wantHeld checks that the cluster stays at a version for longer than any report or retry lasts.
func wantHeld(t *testing.T, c *raftfsmtest.Cluster, version uint8) {
	t.Helper()
	time.Sleep(90 * time.Second)
	wantLogVersion(t, c, version)
}

func wantUpgradeRefused(t *testing.T, n *raftfsm.Node, reason string) {
	t.Helper()
	err := n.Upgrade(t.Context())
	if refusal, ok := errors.AsType[*command.ChangeError](err); !ok || !strings.Contains(refusal.Detail, reason) {
		t.Errorf("Upgrade() = %v, want a ChangeError that contains %q", err, reason)
	}
}

// One member with HoldUpgrade keeps the cluster at version 8 although all members support a newer one. Upgrade is
// refused while a member is too old or down. Otherwise it raises the version, and repeating it is harmless.
func TestOneMemberHoldsTheUpgradeUntilItIsRequested(t *testing.T) {
	tier.Slow(t)
	plan := newUpgradePlan(3, previousVersion)
	withCluster(t, plan.config(), func(t *testing.T, c *raftfsmtest.Cluster) {
		awaitClusterVersion(c, previousVersion)
		plan.restart(c, 0, command.LogVersion, true)
		plan.restart(c, 1, command.LogVersion, false)
		wantUpgradeRefused(t, c.Node(0), "member "+c.Name(2)+" supports only version 8")
		plan.restart(c, 2, command.LogVersion, false)
		if err := c.Node(1).Transfer(t.Context(), c.Name(1)); err != nil {
			t.Fatal(err)
		}
		wantHeld(t, c, previousVersion)

		c.Stop(0)
		wantUpgradeRefused(t, c.Node(2), "member "+c.Name(0)+" does not respond")
		wantHeld(t, c, previousVersion)
		c.Start(0)
		c.WaitReady()

		for range 2 { // The second request finds the version already raised.
			follower := c.Node(c.Followers()[0])
			if err := follower.Upgrade(t.Context()); err != nil || follower.ClusterVersion() != command.LogVersion {
				t.Fatalf("Upgrade() = %v, and the member is at version %d, want nil and the newest version", err, follower.ClusterVersion())
			}
		}
		awaitClusterVersion(c, command.LogVersion)
		wantCompared(t, c, 0, 1, 2)
	})
}

// A single member with HoldUpgrade stays at its old cluster version across restarts with the newest program. Upgrade
// then raises it to the newest version and sets a quota.
func TestASingleMemberHoldsTheUpgrade(t *testing.T) {
	for _, version := range []uint8{2, 7, previousVersion} {
		plan := newUpgradePlan(1, version)
		withCluster(t, plan.config(), func(t *testing.T, c *raftfsmtest.Cluster) {
			mustPropose(t, c, 0, znode.PutOp(path("/a"), "x"))
			for range 2 {
				plan.restart(c, 0, command.LogVersion, true)
				wantHeld(t, c, version)
			}
			if err := c.Node(0).Upgrade(t.Context()); err != nil {
				t.Fatalf("Upgrade() from version %d = %v, want nil", version, err)
			}
			if s := c.States()[0]; s.Rules != znode.NewestRules || s.Settings.QuotaBytes == 0 {
				t.Errorf("after an upgrade from version %d, the rules are %d and the settings %+v, want the newest rules and a quota", version, s.Rules, s.Settings)
			}
		})
	}
}

// HoldUpgrade keeps an existing cluster at its version. A new cluster reaches the newest version even if every member
// has that setting.
func TestANewClusterStartsAtTheNewestVersionDespiteAHold(t *testing.T) {
	for _, members := range []int{1, 3} {
		plan := newUpgradePlan(members, command.LogVersion)
		plan.holds = slices.Repeat([]bool{true}, members)
		withCluster(t, plan.config(), func(_ *testing.T, c *raftfsmtest.Cluster) { awaitClusterVersion(c, command.LogVersion) })
	}
}

// An upgrade from cluster version 8 keeps the past values of a znode if all members have the same ones. If one
// member has a different past value, the upgrade discards the past values but keeps the current one.
func TestTheHistorySurvivesTheUpgradeOnlyIfAllMembersAgreeOnIt(t *testing.T) {
	tier.Slow(t)
	for _, diverged := range []bool{false, true} {
		plan := newUpgradePlan(3, previousVersion)
		plan.oldest = 0
		withCluster(t, plan.config(), func(t *testing.T, c *raftfsmtest.Cluster) {
			awaitClusterVersion(c, previousVersion)
			first := mustPropose(t, c, 0, znode.PutOp(path("/config"), "right")).Zxid
			mustPropose(t, c, 0, znode.PutOp(path("/config"), "final"))
			c.Converge()
			if diverged {
				c.Crash(2)
				c.Waive(raftfsmtest.LogsMatch)
				c.Forge(2, "right", "wrong")
				c.Start(2)
				c.WaitReady()
			}
			for i := range c.Len() {
				c.Crash(i)
				plan.versions[i] = command.LogVersion
			}
			for i := range c.Len() {
				c.Start(i)
			}
			c.WaitReady()
			awaitClusterVersion(c, command.LogVersion)
			wantCompared(t, c, 0, 1, 2)
			s := c.Converge()
			_, err := s.Past(path("/config"), znode.AtZxid(first), znode.Scope{})
			if kept := err == nil; kept == diverged || !s.Versions.Enabled() || data(s, "/config") != "final" {
				t.Errorf("diverged = %t: Past() = %v, the history is enabled = %t, and /config holds %q; want an error only if the histories diverged, true and \"final\"",
					diverged, err, s.Versions.Enabled(), data(s, "/config"))
			}
		})
	}
}

func TestAnErasureThatFindsNothingUsesNoZxidAtTheNewestVersion(t *testing.T) {
	withCluster(t, newUpgradePlan(1, command.LogVersion).config(), func(t *testing.T, c *raftfsmtest.Cluster) {
		before := mustPropose(t, c, 0, znode.CreateOp(path("/a"), "", znode.Persistent)).Zxid
		if got := mustPropose(t, c, 0, znode.EraseHistoryOp(path("/a"), false)).Zxid; got != before {
			t.Errorf("an erasure that found nothing has the zxid %d, want %d", got, before)
		}
	})
}
