package raftfsm_test

import (
	"context"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/raftfsmtest"
)

// makeLeader asks member i to become the leader.
func makeLeader(c *raftfsmtest.Cluster, i int) error {
	ctx, cancel := context.WithTimeout(context.Background(), recoveryLimit)
	defer cancel()
	return c.Node(i).Transfer(ctx, c.Name(i))
}

// requireEachToLead makes every member the leader in turn, and writes through all members in each of those terms.
func requireEachToLead(t *testing.T, c *raftfsmtest.Cluster) {
	t.Helper()
	for i := range c.Len() {
		for deadline := time.Now().Add(4 * recoveryLimit); c.Leader() != i; time.Sleep(heartbeat / 5) {
			if err := makeLeader(c, i); time.Now().After(deadline) {
				t.Fatalf("%s does not become the leader: %v\n%s", c.Name(i), err, c.Describe())
			}
		}
		term := raftfsm.TermOf(c.Node(i))
		for via := range c.Len() {
			requireWrite(t, c, via, recoveryLimit)
		}
		if now := raftfsm.TermOf(c.Node(i)); now != term {
			t.Fatalf("%s led in term %d, but the writes ended in term %d\n%s", c.Name(i), term, now, c.Describe())
		}
	}
}

// handoverFaults keep a handover from succeeding after a write of 30 kB.
var handoverFaults = map[string]func(w *ward, leader, target int){
	"the target's disk hangs": func(w *ward, _, target int) { w.Disk(target).Slow(hungSync) },
	"large packets are lost":  func(w *ward, leader, target int) { w.loseLargePackets(leader, target) },
}

func TestAMemberLeadsAgainAfterFailedHandovers(t *testing.T) {
	for name, inject := range handoverFaults {
		t.Run(name, func(t *testing.T) {
			wardStory(t, raftfsmtest.Config{}, nil, func(t *testing.T, w *ward) {
				leader, target := w.Leader(), w.Followers()[0]
				inject(w, leader, target)
				must(t, w.Cluster, leader, largeWrite(30_000))
				for range 2 {
					if w.Node(leader).Transfer(t.Context(), w.Name(target)) == nil {
						t.Fatal("Transfer() to a member that lacks an entry succeeded")
					}
				}
				w.Isolate(leader)
				time.Sleep(4 * heartbeat)
				w.cure()
				time.Sleep(2 * hungSync)
				requireEachToLead(t, w.Cluster)
			})
		})
	}
}

func TestWritesContinueBetweenFailedHandovers(t *testing.T) {
	for name, inject := range handoverFaults {
		t.Run(name, func(t *testing.T) {
			wardStory(t, raftfsmtest.Config{}, nil, func(t *testing.T, w *ward) {
				leader, followers := w.Leader(), w.Followers()
				inject(w, leader, followers[0])
				must(t, w.Cluster, leader, largeWrite(30_000))
				w.background.Go(func() {
					for range 6 {
						_ = w.Node(leader).Transfer(t.Context(), w.Name(followers[0]))
					}
				})
				for range 6 {
					time.Sleep(heartbeat / 7)
					requireWrite(t, w.Cluster, followers[1], heartbeat*11/10)
				}
			})
		})
	}
}

func TestAHandoverUnderLoadTakesOneElectionAndFailsNoWrite(t *testing.T) {
	wardStory(t, raftfsmtest.Config{}, nil, func(t *testing.T, w *ward) {
		for i := range w.Len() {
			w.repeat(time.Millisecond, func() {
				if _, err := w.anyhow(i, heartbeat, sequential("load")); err != nil {
					t.Errorf("a write through %s failed: %v", w.Name(i), err)
				}
			})
		}
		for range 3 {
			leader, target := w.Leader(), w.Followers()[0]
			term := raftfsm.TermOf(w.Node(leader))
			for i := range w.Len() {
				w.Disk(i).Slow(5 * time.Millisecond)
			}
			w.Disk(target).Slow(20 * time.Millisecond) // It catches up only if the log stops growing.
			time.Sleep(heartbeat / 5)
			if err := makeLeader(w.Cluster, target); err != nil {
				t.Fatalf("Transfer() = %v", err)
			}
			if now := raftfsm.TermOf(w.Node(target)); w.Leader() != target || now != term+1 {
				t.Fatalf("member %d leads in term %d, want member %d in term %d", w.Leader(), now, target, term+1)
			}
		}
	})
}

func TestAHandoverRightAfterASnapshotWaitsForNoAppend(t *testing.T) {
	story(t, raftfsmtest.Config{SnapshotBytes: 16 << 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, target := c.Leader(), c.Followers()[0]
		c.Crash(target)
		writeEntries(t, c, leader, 300)
		must(t, c, leader, largeWrite(200_000))
		last := c.Node(leader).Stats().LastIndex
		c.Eventually("a snapshot of the whole log", func() bool { return c.SnapshotIndex(leader) == last })
		c.Start(target)
		requireCatchUp(t, c, target, leader, recoveryLimit)
		start := time.Now()
		err := c.Node(leader).Transfer(t.Context(), c.Name(target))
		if took := time.Since(start); err != nil || took > heartbeat/5 {
			t.Errorf("Transfer() = %v after %v, want success within %v", err, took, heartbeat/5)
		}
	})
}
