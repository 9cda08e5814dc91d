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

// withOldCluster runs a test on the running members of an old version, which have stored /a.
func withOldCluster(t *testing.T, members int, version uint8, test func(*testing.T, *raftfsmtest.Cluster, *upgradePlan)) {
	plan := newUpgradePlan(members, version)
	plan.oldest = 0
	withCluster(t, plan.config(), func(t *testing.T, c *raftfsmtest.Cluster) {
		mustPropose(t, c, 0, znode.PutOp(path("/a"), "old"))
		c.Converge()
		test(t, c, plan)
	})
}

// withStoppedOldCluster is like withOldCluster for three members that have crashed.
func withStoppedOldCluster(t *testing.T, version uint8, test func(*testing.T, *raftfsmtest.Cluster, *upgradePlan)) {
	withOldCluster(t, 3, version, func(t *testing.T, c *raftfsmtest.Cluster, plan *upgradePlan) {
		crashRunningMembers(c)
		test(t, c, plan)
	})
}

func crashRunningMembers(c *raftfsmtest.Cluster) {
	for i := range c.Len() {
		if c.Node(i) != nil {
			c.Crash(i)
		}
	}
}

// start starts the members with the program of the given version.
func (p *upgradePlan) start(c *raftfsmtest.Cluster, version uint8, members ...int) {
	for _, i := range members {
		p.versions[i] = version
		c.Start(i)
	}
}

func awaitFatal(c *raftfsmtest.Cluster, i int, want error) {
	c.Eventually(fmt.Sprintf("member %s stops with %q", c.Name(i), want), func() bool { return errors.Is(c.Fatal(i), want) && c.Node(i) == nil })
}

// wantOldData checks that the running members are at the given version and have the value that withOldCluster stored.
func wantOldData(t *testing.T, c *raftfsmtest.Cluster, version uint8) {
	t.Helper()
	s := c.Converge()
	if got := command.VersionOf(s.Rules); got != version || data(s, "/a") != "old" {
		t.Errorf("the cluster is at version %d and /a holds %q, want version %d and old", got, data(s, "/a"), version)
	}
}

// A quorum of an old cluster raises the version by itself, serves the data and accepts a write. The third member stops if it
// returns with the old release, and catches up with this one.
func TestOldDataOpensAlthoughAMemberIsLost(t *testing.T) {
	for _, version := range []uint8{2, 7, 8, 9, 10, 11, 12} {
		withStoppedOldCluster(t, version, func(t *testing.T, c *raftfsmtest.Cluster, plan *upgradePlan) {
			plan.start(c, command.LogVersion, 0, 1)
			wantOldData(t, c, command.LogVersion)
			mustPropose(t, c, 1, znode.PutOp(path("/b"), "new"))
			c.Start(2)
			awaitFatal(c, 2, raftfsm.ErrTooOld)
			plan.holds[2] = true // The version has been raised, so the hold no longer matters.
			plan.start(c, command.LogVersion, 2)
			wantOldData(t, c, command.LogVersion)
			wantCompared(t, c, 0, 1, 2)
		})
	}
}

// A member of the old release is frozen while the others are upgraded. It is still ready when it resumes, so it would serve stale
// reads for good if the leader did not send it the entry that stops it.
func TestAForgottenMemberOfAnOldReleaseStops(t *testing.T) {
	withOldCluster(t, 3, 7, func(t *testing.T, c *raftfsmtest.Cluster, plan *upgradePlan) {
		c.Freeze(2)
		c.Crash(0)
		c.Crash(1)
		plan.start(c, command.LogVersion, 0, 1)
		c.Eventually("the upgraded members are ready", func() bool { return c.Node(0).Ready() && c.Node(1).Ready() })
		mustPropose(t, c, 0, znode.PutOp(path("/a"), "new"))
		c.Thaw(2)
		awaitFatal(c, 2, raftfsm.ErrTooOld)
	})
}

// All members crash at each step of the raise. They then start again, with or without the member that led.
func TestAnOldClusterSurvivesACrashAroundTheRaise(t *testing.T) {
	tier.Slow(t)
	steps := []struct {
		name            string
		stored, applied int // the numbers of members that have stored and applied the raise
	}{
		{"the leader has been elected", 0, 0},
		{"the leader has stored it", 1, 0},
		{"all have stored it", 3, 0},
		{"the leader has applied it", 3, 1},
		{"all have applied it", 3, 3},
	}
	for _, version := range []uint8{2, 8, 12} {
		for _, step := range steps {
			for _, leaderIsLost := range []bool{false, true} {
				t.Run(fmt.Sprintf("version %d/%s/leader is lost=%t", version, step.name, leaderIsLost), func(t *testing.T) {
					withStoppedOldCluster(t, version, func(t *testing.T, c *raftfsmtest.Cluster, plan *upgradePlan) {
						c.SetNetwork(raftfsmtest.Network{RoundTrip: 10 * time.Millisecond}) // The delay separates the steps.
						plan.start(c, command.LogVersion, 0, 1, 2)
						leader := c.WaitLeader()
						c.Eventually(step.name, func() bool {
							stored, applied := countRaised(c)
							return stored == step.stored && applied == step.applied
						})
						crashRunningMembers(c)

						plan.start(c, command.LogVersion, (leader+1)%3, (leader+2)%3)
						if leaderIsLost {
							wantOldData(t, c, command.LogVersion)
						}
						c.Start(leader)
						wantOldData(t, c, command.LogVersion)
						wantCompared(t, c, 0, 1, 2)
					})
				})
			}
		}
	}
}

// countRaised returns the numbers of members that have stored and applied the raise to the newest version.
func countRaised(c *raftfsmtest.Cluster) (stored, applied int) {
	for i := range c.Len() {
		if c.LogVersion(i) == command.LogVersion {
			stored++
		}
		if c.Node(i).ClusterVersion() == command.LogVersion {
			applied++
		}
	}
	return stored, applied
}

// One member of an old cluster starts with this release. It stops, and can go back.
func TestAMemberStopsIfAQuorumRunsAnOldRelease(t *testing.T) {
	withStoppedOldCluster(t, 12, func(t *testing.T, c *raftfsmtest.Cluster, plan *upgradePlan) {
		plan.start(c, command.LogVersion, 0)
		plan.start(c, 12, 1, 2)
		awaitFatal(c, 0, raftfsm.ErrOldCluster)
		plan.start(c, 12, 0)
		wantOldData(t, c, 12)
		wantLogVersion(t, c, 12)
	})
}

// One member runs this release, one runs the old release, and the third is down. The first stops whichever of the two leads.
func TestAMemberStopsIfItsQuorumNeedsAnOldRelease(t *testing.T) {
	for follower := range 2 {
		withStoppedOldCluster(t, 12, func(t *testing.T, c *raftfsmtest.Cluster, plan *upgradePlan) {
			c.BlockVoteRequests(follower)
			plan.start(c, command.LogVersion, 0)
			plan.start(c, 12, 1)
			awaitFatal(c, 0, raftfsm.ErrOldCluster)
			plan.start(c, 12, 0, 2)
			wantOldData(t, c, 12)
			wantLogVersion(t, c, 12)
		})
	}
}

// A member that elects no leader with a member of an old release names that member, and serves once the third has this release.
func TestAMemberWithoutALeaderWarnsOfAnOldRelease(t *testing.T) {
	withStoppedOldCluster(t, 7, func(t *testing.T, c *raftfsmtest.Cluster, plan *upgradePlan) {
		c.BlockVoteRequests(0)
		c.BlockVoteRequests(1)
		plan.start(c, command.LogVersion, 0)
		plan.start(c, 7, 1)
		c.Eventually("the warning", func() bool { return c.Logged(`start it with this release" node=m0 peer=m1`) })
		plan.start(c, command.LogVersion, 2)
		awaitFatal(c, 1, raftfsm.ErrTooOld)
		wantOldData(t, c, command.LogVersion)
	})
}

// A hold stops every member of an old cluster, with the name of a member that has it. None is left waiting for a quorum, and the
// others do not raise the version once the member with the hold has stopped. All of them can go back.
func TestAHoldStopsEveryMemberOfAnOldCluster(t *testing.T) {
	for name, holds := range map[string][]bool{
		"a single member":  {true},
		"all of three":     {true, true, true},
		"the leader alone": {true, false, false},
		"a follower alone": {false, false, false, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			withOldCluster(t, len(holds), 12, func(t *testing.T, c *raftfsmtest.Cluster, plan *upgradePlan) {
				crashRunningMembers(c)
				copy(plan.holds, holds)
				for i := c.Len() - 1; i >= 0; i-- {
					if i > 0 {
						c.BlockVoteRequests(i)
					}
					plan.start(c, command.LogVersion, i)
				}
				want := "member " + c.Name(slices.Index(holds, true)) + " holds it"
				for i := range c.Len() {
					awaitFatal(c, i, raftfsm.ErrOldCluster)
					if err := c.Fatal(i); !strings.Contains(err.Error(), want) {
						t.Errorf("member %s stopped with %q, want it to say %q", c.Name(i), err, want)
					}
				}
				c.Heal()
				for i := range c.Len() {
					plan.start(c, 12, i)
				}
				wantOldData(t, c, 12)
				wantLogVersion(t, c, 12)
			})
		})
	}
}
