package raftfsm_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"

	"holt/raftfsm/raftfsmtest"
	"holt/tests/tier"
)

// The size of one history with membership changes.
const (
	churnMachines = 6 // three of them bootstrap the cluster
	churnSeeds    = 4
	churnLength   = 50 * time.Second
)

// changeMembersRandomly changes the membership repeatedly while machines fail. It returns the number of changes applied.
func changeMembersRandomly(ctx context.Context, c *raftfsmtest.Cluster, rng *rand.Rand) (changes int) {
	for ctx.Err() == nil {
		time.Sleep(time.Duration(rng.IntN(400)) * time.Millisecond)
		via, target := c.Node(rng.IntN(churnMachines)), rng.IntN(churnMachines)
		if l := c.Leader(); l >= 0 && rng.IntN(4) == 0 {
			target = l
		}
		if via == nil {
			c.Heal()
			for i := range churnMachines {
				if c.Node(i) == nil {
					c.Start(i)
				}
			}
			continue
		}
		opCtx, cancel := context.WithTimeout(ctx, time.Duration(200+rng.IntN(2000))*time.Millisecond)
		var err error
		switch rng.IntN(16) {
		case 0:
			c.Restart(target)
			cancel()
			continue
		case 15:
			c.LosePower(target)
			c.Start(target)
			cancel()
			continue
		case 1:
			c.Isolate(target)
			cancel()
			continue
		case 2, 3, 4, 14:
			c.Heal()
			cancel()
			continue
		case 5:
			err = via.Transfer(opCtx, "")
		case 6, 7:
			// A member whose removal was confirmed may return with an empty disk.
			if err = via.RemoveMember(opCtx, c.Name(target)); err == nil && rng.IntN(2) == 0 {
				c.Crash(target)
				c.Wipe(target)
				c.Start(target)
			}
		case 8:
			err = via.AddMember(opCtx, c.Spec(target, false))
		default:
			err = via.AddMember(opCtx, c.Spec(target, true))
		}
		cancel()
		if err == nil {
			changes++
		}
	}
	return changes
}

// The recorded reads and writes of concurrent clients are linearizable while members are added, removed, demoted and
// promoted, transfer leadership, and fail.
func TestHistoriesWithChangesOfMembersAreLinearizable(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	all := tier.Seeds(t, churnSeeds)
	allOps, allChanges := 0, 0
	for _, seed := range all {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			var h history
			changes := 0
			synctest.Test(t, func(t *testing.T) {
				c := raftfsmtest.New(t, raftfsmtest.Config{SnapshotBytes: historySnapshot, Network: raftfsmtest.RandomNetwork(seed)})
				for c.Len() < churnMachines {
					c.Start(c.AddHost())
				}
				h.during(c, seed, churnLength, byReadIndex, func(ctx context.Context) {
					changes = changeMembersRandomly(ctx, c, rand.New(rand.NewPCG(seed, 7)))
				}, func() {
					for i := range churnMachines { // Every machine ends as a voter.
						c.Eventually(c.Name(i)+" is added", func() bool {
							opCtx, cancel := context.WithTimeout(context.Background(), time.Second)
							defer cancel()
							l := c.Leader()
							return l >= 0 && c.Node(l).AddMember(opCtx, c.Spec(i, true)) == nil
						})
					}
					for i := range churnMachines {
						waitVoter(c, i)
					}
				})
			})
			t.Logf("%d ops, %d changes of members", len(h.ops), changes)
			allOps, allChanges = allOps+len(h.ops), allChanges+changes
			if got := porcupine.CheckOperationsTimeout(model(), h.ops, checkTimeout); got != porcupine.Ok {
				t.Errorf("the linearizability check returned %v, want Ok (HOLT_TEST_SEED=%d repeats the faults)\n%s", got, seed, explain(h.ops))
			}
		})
	}
	if allOps < 100*len(all) || allChanges < 5*len(all) {
		t.Errorf("%d ops and %d membership changes in %d seeds, want at least 100 and 5 per seed", allOps, allChanges, len(all))
	}
}
