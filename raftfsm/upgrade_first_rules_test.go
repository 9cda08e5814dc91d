package raftfsm_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// Every state that a new cluster serves has the newest cluster version (its "rules"), a lineage ID and a quota. The
// members start in random order, and some restart or start late.
func TestEveryFirstStartServesOnlyUnderTheNewestRules(t *testing.T) {
	tier.Slow(t)
	for _, seed := range tier.Seeds(t, 6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				size := 3 + 2*int(seed%2)
				plan := newUpgradePlan(size, command.LogVersion)
				plan.holds[0] = random.IntN(2) == 0
				c := raftfsmtest.NewStopped(t, plan.config())
				c.SetNetwork(raftfsmtest.RandomNetwork(seed))
				// observe checks the served states for the given time. It reports whether there was one.
				observe := func(d time.Duration) (served bool) {
					for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
						for _, s := range c.States() {
							if s != nil {
								wantNewestRules(t, s)
								served = true
							}
						}
					}
					return served
				}
				order := random.Perm(size)
				present := order[random.IntN(size/2+1):]
				for _, i := range present {
					c.Start(i)
					observe(time.Duration(random.IntN(2000)) * time.Millisecond)
				}
				// The restarts fall around the first election.
				c.Eventually("a member leads", func() bool { return c.Leader() >= 0 })
				for range random.IntN(4) {
					observe(time.Duration(random.IntN(1500)) * time.Millisecond)
					c.Restart(present[random.IntN(len(present))])
				}
				if !observe(15 * time.Second) {
					t.Fatalf("no member of the quorum %v serves clients\n%s", present, c.Describe())
				}
				for _, i := range order[:size-len(present)] {
					c.Start(i)
				}
				wantNewestRules(t, c.Converge())
			})
		})
	}
}

func wantNewestRules(t *testing.T, s *znode.State) {
	t.Helper()
	if s.Rules != znode.NewestRules || s.Lineage == 0 || s.Settings.QuotaBytes == 0 {
		t.Fatalf("a member serves version %d with lineage %q and settings %+v, want the newest version, a lineage and a quota",
			command.VersionOf(s.Rules), s.Lineage, s.Settings)
	}
}

// withQuorumOfNewCluster starts all but the last member of a new cluster, and runs a test as soon as one of them leads.
func withQuorumOfNewCluster(t *testing.T, plan *upgradePlan, test func(t *testing.T, c *raftfsmtest.Cluster, leader int)) {
	synctest.Test(t, func(t *testing.T) {
		c := raftfsmtest.NewStopped(t, plan.config())
		for i := range c.Len() - 1 {
			c.Start(i)
		}
		time.Sleep(9 * time.Second)
		c.Eventually("a member leads", func() bool { return c.Leader() >= 0 })
		test(t, c, c.Leader())
	})
}

// The first linearizable read of a new cluster sees the newest cluster version (its "rules"), although one initial
// member is down and another is configured to hold upgrades. This is also true if the first leader crashes or an
// observer is being added.
func TestANewClusterServesOnlyUnderTheNewestRules(t *testing.T) {
	for name, disturb := range map[string]func(*testing.T, *raftfsmtest.Cluster, int){
		"undisturbed": func(*testing.T, *raftfsmtest.Cluster, int) {},
		"the first leader crashes": func(_ *testing.T, c *raftfsmtest.Cluster, leader int) {
			time.Sleep(100 * time.Millisecond)
			c.Crash(leader)
			c.Start(leader)
		},
		"an observer is added first": func(t *testing.T, c *raftfsmtest.Cluster, leader int) {
			n, observer := c.Node(leader), c.Spec(c.AddHost(), false)
			go n.AddMember(t.Context(), observer)
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, members := range []int{3, 5} {
				plan := newUpgradePlan(members, command.LogVersion)
				plan.holds[0] = true
				withQuorumOfNewCluster(t, plan, func(t *testing.T, c *raftfsmtest.Cluster, leader int) {
					disturb(t, c, leader)
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					s, err := c.Node(leader).Linearizable(ctx)
					if err != nil {
						t.Fatalf("the first Linearizable() in a cluster of %d members = %v, want nil", members, err)
					}
					wantNewestRules(t, s)
				})
			}
		})
	}
}

// An initial member that starts late with an older version stops with ErrTooOld. It catches up after it is upgraded.
func TestALateInitialMemberMustSupportTheClustersVersion(t *testing.T) {
	plan := newUpgradePlan(3, command.LogVersion)
	plan.versions[2] = command.LogVersion - 1 // A much older member would also stop at an unknown kind of command.
	withQuorumOfNewCluster(t, plan, func(t *testing.T, c *raftfsmtest.Cluster, _ int) {
		c.WaitReady()
		c.Start(2)
		c.Eventually("the older member stops", func() bool { return errors.Is(c.Fatal(2), raftfsm.ErrTooOld) })
		c.Crash(2)
		plan.versions[2] = command.LogVersion
		c.Start(2)
		c.Converge()
	})
}

// A follower restarts with an empty directory. Ready must be true as soon as its first linearizable read returns.
func TestAMemberIsReadyAfterALinearizableRead(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, wiped := c.WaitLeader(), c.Followers()[0]
		c.Crash(wiped)
		c.Empty(wiped)
		c.SlowLink(wiped, leader, 10*time.Millisecond)
		c.Start(wiped)
		if _, err := c.Node(wiped).Linearizable(t.Context()); err != nil || !c.Node(wiped).Ready() {
			t.Errorf("Linearizable() = %v and then Ready() = %t, want nil and true", err, c.Node(wiped).Ready())
		}
	})
}

// One of three initial members supports only cluster version 8, so the new cluster runs at that version.
func TestANewClusterStartsAtThePreviousVersionIfOneMemberSupportsNoNewerOne(t *testing.T) {
	plan := newUpgradePlan(3, command.LogVersion)
	plan.versions[1] = previousVersion
	withCluster(t, plan.config(), func(t *testing.T, c *raftfsmtest.Cluster) {
		if got := command.VersionOf(c.Converge().Rules); got != previousVersion {
			t.Errorf("the cluster is at version %d, want %d", got, previousVersion)
		}
	})
}

// A cluster with data stays at version 2 when two members restart with the newest version and the third is down. A new
// cluster would start at the newest version with only a quorum.
func TestAnExistingClusterKeepsItsVersionWhileAMemberIsDown(t *testing.T) {
	plan := newUpgradePlan(3, 2)
	withCluster(t, plan.config(), func(t *testing.T, c *raftfsmtest.Cluster) {
		mustPropose(t, c, 0, znode.PutOp(path("/a"), "x"))
		for i := range c.Len() {
			c.Crash(i)
		}
		for i := range 2 {
			plan.versions[i] = command.LogVersion
			c.Start(i)
		}
		c.WaitReady()
		time.Sleep(10 * time.Second)
		awaitClusterVersion(c, 2)
	})
}
