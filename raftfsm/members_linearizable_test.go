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
	churnMachines = 6 // three of them begin the cluster
	churnSeeds    = 4
	churnLength   = 50 * time.Second
)

// comeAndGo changes the membership repeatedly while machines fail. It returns the number of changes applied.
func comeAndGo(ctx context.Context, c *raftfsmtest.Cluster, rng *rand.Rand) (changes int) {
	for ctx.Err() == nil {
		time.Sleep(time.Duration(rng.IntN(400)) * time.Millisecond)
		via, of := c.Node(rng.IntN(churnMachines)), rng.IntN(churnMachines)
		if l := c.Leader(); l >= 0 && rng.IntN(4) == 0 {
			of = l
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
			c.Restart(of)
			cancel()
			continue
		case 15:
			c.LosePower(of)
			c.Start(of)
			cancel()
			continue
		case 1:
			c.Isolate(of)
			cancel()
			continue
		case 2, 3, 4, 14:
			c.Heal()
			cancel()
			continue
		case 5:
			err = via.Transfer(opCtx, "")
		case 6, 7:
			// Whoever is certainly out may come back with an empty disk.
			if err = via.RemoveMember(opCtx, c.Name(of)); err == nil && rng.IntN(2) == 0 {
				c.Crash(of)
				c.Wipe(of)
				c.Start(of)
			}
		case 8:
			err = via.AddMember(opCtx, c.Spec(of, false))
		default:
			err = via.AddMember(opCtx, c.Spec(of, true))
		}
		cancel()
		if err == nil {
			changes++
		}
	}
	return changes
}

// Histories stay linearizable while members are added, removed, demoted and promoted, transfer leadership, and fail.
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
					changes = comeAndGo(ctx, c, rand.New(rand.NewPCG(seed, 7)))
				}, func() {
					for i := range churnMachines { // each is to be one of them in the end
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
				t.Errorf("linearizable: %v (HOLT_TEST_SEED=%d repeats the faults)\n%s", got, seed, explain(h.ops))
			}
		})
	}
	if allOps < 100*len(all) || allChanges < 5*len(all) {
		t.Errorf("%d ops and %d changes of members for %d seeds: this is not the story it is meant to be", allOps, allChanges, len(all))
	}
}
