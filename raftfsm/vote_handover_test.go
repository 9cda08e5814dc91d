package raftfsm_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/raftfsmtest"
	"holt/tests/tier"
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
			err := makeLeader(c, i)
			if time.Now().After(deadline) {
				t.Fatalf("%s did not become the leader within %v; the last Transfer() = %v\n%s", c.Name(i), 4*recoveryLimit, err, c.Describe())
			}
		}
		term := raftfsm.TermOf(c.Node(i))
		for via := range c.Len() {
			requireWrite(t, c, via, recoveryLimit)
		}
		if now := raftfsm.TermOf(c.Node(i)); now != term {
			t.Fatalf("%s led in term %d, but the writes ended in term %d, want the same term\n%s", c.Name(i), term, now, c.Describe())
		}
	}
}

// handoverFaults keep a handover from succeeding after a write of 30 kB.
var handoverFaults = map[string]func(w *faultCluster, leader, target int){
	"the target's disk hangs": func(w *faultCluster, _, target int) { w.Disk(target).Slow(hungSync) },
	"large packets are lost":  func(w *faultCluster, leader, target int) { w.loseLargePackets(leader, target) },
}

// Two leadership transfers fail without an election because the target cannot catch up, and the leader is then isolated
// for a while. Once the faults are removed, each member in turn can become the leader and commit writes.
func TestEveryMemberCanLeadAfterFailedHandovers(t *testing.T) {
	for name, inject := range handoverFaults {
		t.Run(name, func(t *testing.T) {
			withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
				leader, target := w.Leader(), w.Followers()[0]
				inject(w, leader, target)
				mustPropose(t, w.Cluster, leader, largeWrite(30_000))
				term := raftfsm.TermOf(w.Node(leader))
				for range 2 {
					if w.Node(leader).Transfer(t.Context(), w.Name(target)) == nil {
						t.Fatal("Transfer() to a member that lacks an entry succeeded")
					}
					if got := raftfsm.TermOf(w.Node(leader)); got != term {
						t.Fatalf("the term is %d after a transfer to a member that lacks an entry, want %d", got, term)
					}
				}
				w.Isolate(leader)
				time.Sleep(4 * heartbeat)
				w.removeFaults()
				time.Sleep(2 * hungSync)
				requireEachToLead(t, w.Cluster)
			})
		})
	}
}

// The leader repeatedly tries to transfer leadership to a member that cannot catch up. Meanwhile, each write through
// the third member succeeds within 1.1 heartbeat timeouts.
func TestWritesContinueBetweenFailedHandovers(t *testing.T) {
	for name, inject := range handoverFaults {
		t.Run(name, func(t *testing.T) {
			withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
				leader, followers := w.Leader(), w.Followers()
				inject(w, leader, followers[0])
				mustPropose(t, w.Cluster, leader, largeWrite(30_000))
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
	withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
		for i := range w.Len() {
			w.repeat(time.Millisecond, func() {
				if _, err := w.proposeOp(i, heartbeat, sequential("load")); err != nil {
					t.Errorf("a write through %s during the handovers returned %v, want nil", w.Name(i), err)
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
				t.Fatalf("Transfer() to %s under load = %v, want nil", w.Name(target), err)
			}
			if now := raftfsm.TermOf(w.Node(target)); w.Leader() != target || now != term+1 {
				t.Fatalf("member %d leads in term %d, want member %d in term %d", w.Leader(), now, target, term+1)
			}
		}
	})
}

// The target has just caught up from a snapshot of the whole log, so no entry is left to send. The transfer must
// succeed within a fifth of the heartbeat timeout.
func TestAHandoverRightAfterASnapshotWaitsForNoAppend(t *testing.T) {
	withCluster(t, raftfsmtest.Config{SnapshotBytes: 16 << 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, target := c.Leader(), c.Followers()[0]
		c.Crash(target)
		writeEntries(t, c, leader, 300)
		mustPropose(t, c, leader, largeWrite(200_000))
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

// distantVoterScenario runs a test on three voters. The first is the given round trip away from the others, and the second leads.
func distantVoterScenario(t *testing.T, roundTrip time.Duration, test func(t *testing.T, c *raftfsmtest.Cluster)) {
	t.Helper()
	withCluster(t, raftfsmtest.Config{JournalBytes: realJournalBytes}, func(t *testing.T, c *raftfsmtest.Cluster) {
		if err := makeLeader(c, 1); err != nil {
			t.Fatal(err)
		}
		c.Converge()
		c.SetNetwork(raftfsmtest.Network{RoundTrip: time.Millisecond, Jitter: 200 * time.Microsecond, DistantRoundTrip: roundTrip})
		test(t, c)
	})
}

// Two voters are close together and the third is far away. While the members are stopped gracefully and restarted in
// turn, the distant voter is never the leader after a restart.
func TestARollingRestartKeepsTheLeadershipAwayFromADistantVoter(t *testing.T) {
	tier.Slow(t)
	for _, roundTrip := range []time.Duration{10 * time.Millisecond, 30 * time.Millisecond, distantRoundTrip} {
		for writers := range 2 {
			t.Run(fmt.Sprintf("%v away, %d writers", roundTrip, writers), func(t *testing.T) {
				distantVoterScenario(t, roundTrip, func(t *testing.T, c *raftfsmtest.Cluster) {
					defer startWritersEvery(c, 50*time.Millisecond, []int{1, 2}, writers, time.Minute).halt()
					for _, member := range []int{0, 1, 2, 2, 1, 0, 1, 2, 1, 2, 1} {
						c.Stop(member)
						time.Sleep(2 * time.Second)
						c.Start(member)
						if c.WaitReady() == 0 {
							t.Fatalf("the distant voter leads after the restart of %s, want a near one", c.Name(member))
						}
						if member == 0 {
							time.Sleep(4 * roundTrip) // The leader may still be opening the connection for its heartbeats.
						}
					}
				})
			})
		}
	}
}

// HandOver transfers leadership to the voter with the longer round trip if the near voter is down, frozen, out of disk
// space or far behind.
func TestADistantVoterTakesOverIfTheNearOneCannot(t *testing.T) {
	const distant, leader, near = 0, 1, 2
	for name, fault := range map[string]func(*testing.T, *raftfsmtest.Cluster){
		"the near voter is down":   func(_ *testing.T, c *raftfsmtest.Cluster) { c.Crash(near) },
		"the near voter is frozen": func(_ *testing.T, c *raftfsmtest.Cluster) { c.Freeze(near) },
		"the near voter has a full disk": func(_ *testing.T, c *raftfsmtest.Cluster) {
			c.Disk(near).SetFree(0)
			time.Sleep(5 * time.Second)
		},
		"the near voter lacks many entries": func(t *testing.T, c *raftfsmtest.Cluster) {
			c.LoseLargePackets(leader, near, 1500)
			for range 70 {
				mustPropose(t, c, leader, largeWrite(2000))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			distantVoterScenario(t, 10*time.Millisecond, func(t *testing.T, c *raftfsmtest.Cluster) {
				fault(t, c)
				ctx, cancel := context.WithTimeout(t.Context(), 400*time.Millisecond)
				defer cancel()
				if err := c.Node(leader).HandOver(ctx); err != nil {
					t.Fatalf("HandOver() = %v, want nil", err)
				}
				if got := c.WaitLeader(leader); got != distant {
					t.Errorf("%s leads after the handover, want the distant voter", c.Name(got))
				}
			})
		})
	}
}

// When HandOver returns, the distant voter already follows the new leader. If the old leader stopped any earlier, the
// distant voter would start an election of its own.
func TestAHandoverEndsOnceADistantVoterFollowsTheSuccessor(t *testing.T) {
	distantVoterScenario(t, distantRoundTrip, func(t *testing.T, c *raftfsmtest.Cluster) {
		if err := c.Node(1).HandOver(t.Context()); err != nil {
			t.Fatalf("HandOver() = %v, want nil", err)
		}
		if got := c.Node(0).Status().Leader; got != c.Name(2) {
			t.Errorf("the distant voter follows %q when the handover ends, want %q", got, c.Name(2))
		}
	})
}

// Transfer makes the named member the leader even if the old or the new leader is a round trip of 100 ms away from the
// other voters.
func TestNamedTransfersToAndFromADistantVoterSucceed(t *testing.T) {
	distantVoterScenario(t, 100*time.Millisecond, func(t *testing.T, c *raftfsmtest.Cluster) {
		for _, next := range []int{0, 2, 0, 1} {
			time.Sleep(3 * time.Second)
			old := c.Leader()
			if err := c.Node(old).Transfer(t.Context(), c.Name(next)); err != nil {
				t.Fatalf("the transfer from %s to %s failed: %v", c.Name(old), c.Name(next), err)
			}
			if got := c.WaitLeader(old); got != next {
				t.Fatalf("%s leads after the transfer, want %s", c.Name(got), c.Name(next))
			}
		}
	})
}

// After the leader crashes, the two remaining voters are 150 ms apart, so their first elections often split the vote.
// Writes still resume within 20 seconds. The scenario repeats until the distant voter wins, which it must be able to do.
func TestWritesResumeWithADistantVoterAfterTheLeaderCrashes(t *testing.T) {
	const attempts = 50 // The distant voter wins about half of the elections.
	for range attempts {
		var winner int
		distantVoterScenario(t, distantRoundTrip, func(t *testing.T, c *raftfsmtest.Cluster) {
			c.Crash(1)
			start := time.Now()
			if _, err := propose(t, c, 2, 20*time.Second, largeWrite(1)); err != nil {
				t.Fatalf("a write within 20 seconds of the leader's crash failed: %v\n%s", err, c.Describe())
			}
			t.Logf("writes resumed after %v", time.Since(start))
			winner = c.Leader()
		})
		if winner == 0 {
			return
		}
	}
	t.Errorf("the near voter won all %d elections, want the distant voter to win one", attempts)
}

// A leader that is far from both other voters keeps the leadership under writes while its commits take less than 200 ms.
// If they take longer, it hands over to a near voter within 15 seconds.
func TestADistantLeaderResignsOnlyIfItsCommitsAreLate(t *testing.T) {
	tier.Slow(t)
	for roundTrip, wantResigned := range map[time.Duration]bool{distantRoundTrip: false, 210 * time.Millisecond: true} {
		withCluster(t, raftfsmtest.Config{JournalBytes: realJournalBytes}, func(t *testing.T, c *raftfsmtest.Cluster) {
			if err := makeLeader(c, 0); err != nil {
				t.Fatal(err)
			}
			c.Converge()
			time.Sleep(2 * time.Second) // The leader opens its connections before the network becomes slow.
			c.SetNetwork(raftfsmtest.Network{RoundTrip: time.Millisecond, DistantRoundTrip: roundTrip})
			defer startWritersEvery(c, 50*time.Millisecond, []int{1, 2}, 2, time.Minute).halt()
			time.Sleep(15 * time.Second)
			if resigned := c.Leader() != 0; resigned != wantResigned {
				t.Errorf("at a round trip of %v, the leader has resigned = %t, want %t\n%s", roundTrip, resigned, wantResigned, c.Describe())
			}
		})
	}
}
