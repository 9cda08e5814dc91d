package raftfsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/internal/base/background"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

func largeWrite(bytes int) znode.Op { return znode.PutOp(path("/large"), strings.Repeat("x", bytes)) }

func (w *faultCluster) loseLargePackets(victim int, peers ...int) {
	for _, p := range peers {
		w.LoseLargePackets(victim, p, 8900)
		w.LoseLargePackets(p, victim, 8900)
	}
}

// Only the leader has a slow disk, a slow Apply, slow links, or links that lose large packets. Within ten seconds
// another member leads and writes are fast again. No further election follows.
func TestASlowLeaderYieldsToFasterVoters(t *testing.T) {
	tier.Slow(t)
	for name, inject := range map[string]func(w *faultCluster, leader int, followers []int){
		"syncs of 400 ms": func(w *faultCluster, leader int, _ []int) { w.Disk(leader).Slow(400 * time.Millisecond) },
		"syncs of 900 ms": func(w *faultCluster, leader int, _ []int) { w.Disk(leader).Slow(900 * time.Millisecond) },
		"slow apply":      func(w *faultCluster, leader int, _ []int) { w.applyDelay[leader].Store(int64(400 * time.Millisecond)) },
		"slow links": func(w *faultCluster, leader int, followers []int) {
			for _, f := range followers {
				w.SlowLink(leader, f, 220*time.Millisecond)
			}
		},
		"large append lost": func(w *faultCluster, leader int, followers []int) {
			w.loseLargePackets(leader, followers...)
			_, _ = w.proposeOp(leader, time.Second, largeWrite(30_000))
		},
		"large append lost while a follower lacks a committed entry": func(w *faultCluster, leader int, followers []int) {
			w.loseLargePackets(leader, followers[0])
			mustPropose(w.t, w.Cluster, leader, largeWrite(30_000))
			time.Sleep(1500 * time.Millisecond) // The follower must notice that it is behind before the leader is replaced.
			w.loseLargePackets(leader, followers...)
			_, _ = w.proposeOp(leader, time.Second, largeWrite(30_000))
			w.waitUntil(time.Now().Add(healthBound), "the follower steps aside", func() bool {
				h := w.Node(followers[0]).Health()
				return h.Level == command.Sick && h.Cause == command.CauseBehind
			})
		},
		"large write lost and abandoned": func(w *faultCluster, leader int, followers []int) {
			w.loseLargePackets(leader, followers...)
			_, _ = w.proposeOp(followers[1], time.Second, largeWrite(30_000))
		},
		"large forwarded write lost": func(w *faultCluster, leader int, followers []int) {
			w.loseLargePackets(leader, followers...)
			if !w.succeeds(followers[0], 9*time.Second, largeWrite(30_000)) {
				w.t.Error("the large write through a follower did not succeed within 9s")
			}
		},
	} {
		for _, voters := range []int{3, 5} {
			t.Run(fmt.Sprint(name, "/", voters), func(t *testing.T) {
				withFaultCluster(t, raftfsmtest.Config{Members: voters}, func(t *testing.T, w *faultCluster) {
					leader, followers := w.Leader(), w.Followers()
					deadline := time.Now().Add(10 * time.Second)
					w.keepWriting(followers[1])
					inject(w, leader, followers)
					w.waitUntil(deadline, "another member leads, and a write is fast", func() bool {
						return w.Leader() != leader && w.succeeds(followers[0], 50*time.Millisecond, sequential("probe"))
					})
					// The old leader's request to take over may still be on a slow link. It carries no term, so it starts an
					// election even if it arrives late.
					time.Sleep(time.Second)
					term := w.Node(followers[0]).Status().Term
					time.Sleep(10 * time.Second)
					if now := w.Node(followers[0]).Status().Term; now != term {
						t.Errorf("after the change of leader, the term rose from %d to %d, want no further election", term, now)
					}
				})
			})
		}
	}
}

// The leader commits slowly, but the followers could not form a faster quorum: their disks or links have the same
// fault, or they cannot reach each other. No election starts.
func TestASlowLeaderStaysIfTheOthersAreNoFaster(t *testing.T) {
	for name, inject := range map[string]func(w *faultCluster, leader, a, b int){
		"all appends take long": func(w *faultCluster, _, _, _ int) {
			for i := range w.Len() {
				w.Disk(i).SlowAppends(2 * time.Second) // The followers get an entry only after the leader's append.
			}
		},
		"one follower is as slow": func(w *faultCluster, leader, a, _ int) {
			w.Disk(leader).Slow(400 * time.Millisecond)
			w.Disk(a).Slow(400 * time.Millisecond)
		},
		"the followers cannot reach each other": func(w *faultCluster, leader, a, b int) {
			w.Disk(leader).Slow(400 * time.Millisecond)
			w.Cut(a, b)
		},
		"all links lose large packets": func(w *faultCluster, leader, a, b int) {
			w.loseLargePackets(leader, a, b)
			w.loseLargePackets(a, b)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
				leader, followers := w.Leader(), w.Followers()
				term := w.Node(leader).Status().Term
				inject(w, leader, followers[0], followers[1])
				_, _ = w.proposeOp(leader, time.Millisecond, largeWrite(30_000))
				w.keepWriting(followers[0])
				time.Sleep(20 * time.Second)
				if now := w.Node(leader).Status().Term; now != term {
					t.Errorf("the term rose from %d to %d, want no election", term, now)
				}
			})
		})
	}
}

// While the network drops a follower's large packets, its task "forwarding" reports a failure. The failure clears after
// the network heals.
func TestAFollowerReportsThatItsWritesHang(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{}, func(_ *testing.T, w *faultCluster) {
		leader, followers := w.Leader(), w.Followers()
		reported := func() bool {
			return slices.ContainsFunc(w.Failures(), func(f background.Failure) bool { return f.Name == "forwarding" })
		}
		w.LoseLargePackets(followers[0], leader, 8900)
		w.LoseLargePackets(followers[0], followers[1], 8900)
		w.keepWriting(followers[0])
		_, _ = w.proposeOp(followers[0], time.Second, largeWrite(30_000))
		w.waitUntil(time.Now().Add(10*time.Second), "the failure is reported", reported)
		w.Heal()
		w.waitUntil(time.Now().Add(30*time.Second), "the failure clears", func() bool { return !reported() })
	})
}

// The leader's large packets are lost, so it cannot commit. One or both followers have also just restarted or are low
// on disk space. A delete through a follower must still succeed in time. If only one follower is healthy, the leader
// tries to transfer leadership to that one.
func TestASlowLeaderYieldsEvenIfVotersHaveRestartedOrAreLowOnSpace(t *testing.T) {
	restart := func(w *faultCluster, i int) { w.Restart(i) }
	lowSpace := func(w *faultCluster, i int) { w.Disk(i).SetFree(1) }
	for _, tt := range []struct {
		name   string
		faults []func(w *faultCluster, follower int)
		limit  time.Duration
	}{
		{"one restarts", []func(*faultCluster, int){restart}, healthBound},
		{"one is low on space", []func(*faultCluster, int){lowSpace}, healthBound},
		{"both restart", []func(*faultCluster, int){restart, restart}, 4 * healthBound},
		{"one is low on space and one restarts", []func(*faultCluster, int){lowSpace, restart}, 4 * healthBound},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
				leader, followers := w.Leader(), w.Followers()
				w.loseLargePackets(leader, followers...)
				_, _ = w.proposeOp(leader, 100*time.Millisecond, largeWrite(30_000))
				for k, inject := range tt.faults {
					inject(w, followers[k])
					time.Sleep(heartbeat)
				}
				// A member that is low on space may win the election, and then accepts only deletes.
				if _, err := w.proposeOp(followers[1], tt.limit, znode.DeleteOp(path("/probe"))); err != nil {
					t.Fatalf("a delete with a timeout of %v returned %v, want nil\n%s", tt.limit, err, w.Describe())
				}
				// No follower can receive the large entry, so the log names the chosen one in the handover's error.
				if healthy := w.Name(followers[1]); len(tt.faults) == 1 && !w.Logged(healthy+`\" did not take over`) {
					t.Errorf("the leader did not choose %s, the only healthy follower", healthy)
				}
			})
		})
	}
}

func TestASlowLeaderStaysIfTheFasterVotersAreLowOnSpace(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{}, func(_ *testing.T, w *faultCluster) {
		leader, term := w.Leader(), w.Node(0).Status().Term
		for _, i := range w.Followers() {
			w.Disk(i).SetFree(1)
		}
		time.Sleep(healthBound)
		w.Disk(leader).Slow(400 * time.Millisecond)
		w.keepWriting(leader)
		time.Sleep(4 * healthBound)
		w.checkUndisturbed(term)
	})
}

// cutOffPartly cuts the leader off from as many followers as its lease allows, and returns the followers on both sides.
func (w *faultCluster) cutOffPartly() (leader int, connected, cut []int) {
	leader = w.Leader()
	followers := w.Followers()
	connected, cut = followers[:w.Len()/2], followers[w.Len()/2:]
	for _, i := range cut {
		w.Cut(leader, i)
	}
	time.Sleep(healthBound)
	return leader, connected, cut
}

// checkStableUnderLargeWrites fails the test if a new term begins while all members forward large writes.
func (w *faultCluster) checkStableUnderLargeWrites() {
	w.t.Helper()
	term := w.highestTerm()
	for i := range w.Len() {
		if w.Node(i) != nil {
			w.repeat(2*time.Second, func() { _, _ = w.proposeOp(i, 5*time.Second, largeWrite(10_000)) })
		}
	}
	time.Sleep(40 * time.Second)
	if now := w.highestTerm(); now != term {
		w.t.Errorf("the term rose from %d to %d, want no election", term, now)
	}
}

// The leader reaches only a bare quorum, and a further fault then keeps it from committing. Writes must resume in time,
// no more elections follow, and a renewed session survives.
func TestAPartlyCutOffLeaderYieldsToAHealthyMajority(t *testing.T) {
	tier.Slow(t)
	for _, tt := range []struct {
		name   string
		voters int
		within time.Duration
		inject func(w *faultCluster, leader, connected int)
	}{
		{"large packets are lost", 3, 3 * healthBound, func(w *faultCluster, leader, connected int) { w.loseLargePackets(leader, connected) }},
		{"large packets are lost", 5, 3 * healthBound, func(w *faultCluster, leader, connected int) { w.loseLargePackets(leader, connected) }},
		{"the leader's disk hangs", 3, healthBound, func(w *faultCluster, leader, _ int) { w.Disk(leader).Slow(hungSync) }},
		{"a follower's disk is full", 5, 3 * healthBound, func(w *faultCluster, _, connected int) { w.Disk(connected).Break(raftfsmtest.ErrNoSpace) }},
		{"large packets are lost and all disks are slow", 3, time.Minute, func(w *faultCluster, leader, connected int) {
			slowDown(w.Cluster, 1500*time.Millisecond)
			w.loseLargePackets(leader, connected)
		}},
	} {
		t.Run(fmt.Sprintf("%s, %d voters", tt.name, tt.voters), func(t *testing.T) {
			withFaultCluster(t, raftfsmtest.Config{Members: tt.voters}, func(t *testing.T, w *faultCluster) {
				leader, connected, _ := w.cutOffPartly()
				sound := connected[len(connected)-1]
				h := w.open(sound, 10*time.Second)
				w.keepRenewing(h, sound)
				tt.inject(w, leader, connected[0])
				_, _ = w.proposeOp(leader, 100*time.Millisecond, largeWrite(30_000))
				if !w.succeeds(sound, tt.within, sequential("x")) {
					t.Fatalf("no write succeeded within %v\n%s", tt.within, w.Describe())
				}
				w.checkStableUnderLargeWrites()
				if !w.ended(h.owner).IsZero() {
					t.Error("the renewed session expired, want it to survive the change of leader")
				}
			})
		})
	}
}

// The leader reaches only a bare quorum, and so many disks or members fail that no other leader would do better. It
// does not resign, and no election starts.
func TestAPartlyCutOffLeaderStaysIfNoOtherCouldCommit(t *testing.T) {
	tier.Slow(t)
	type fault func(w *faultCluster, i int)
	sound := func(*faultCluster, int) {}
	full := func(w *faultCluster, i int) { w.Disk(i).Break(raftfsmtest.ErrNoSpace) }
	stall := func(w *faultCluster, i int) { w.Disk(i).Stall(20*time.Second + time.Duration(i)*100*time.Millisecond) }
	slow := func(w *faultCluster, i int) { w.Disk(i).Slow(10 * time.Second) }
	crash := func(w *faultCluster, i int) { w.Crash(i) }
	for _, tt := range []struct {
		name                   string
		leader, connected, cut fault
	}{
		{"the connected followers are full", sound, full, sound},
		{"the connected followers are full and the others dead", sound, full, crash},
		{"the connected followers stall and the others are dead", sound, stall, crash},
		{"all followers are full", sound, full, full},
		{"all disks stall", stall, stall, stall},
		{"all disks are slow", slow, slow, slow},
		{"only the connected followers are fast", stall, sound, stall},
	} {
		for _, voters := range []int{3, 5} {
			t.Run(fmt.Sprintf("%s, %d voters", tt.name, voters), func(t *testing.T) {
				withFaultCluster(t, raftfsmtest.Config{Members: voters}, func(t *testing.T, w *faultCluster) {
					leader, connected, cut := w.cutOffPartly()
					term := w.highestTerm()
					for _, i := range cut {
						tt.cut(w, i)
					}
					for _, i := range connected {
						tt.connected(w, i)
					}
					tt.leader(w, leader)
					w.keepWriting(leader)
					time.Sleep(30 * time.Second)
					if now, resigned := w.highestTerm(), w.Logged("giving up leadership"); now != term || resigned {
						t.Errorf("the term went from %d to %d, and resigned = %t; want no change", term, now, resigned)
					}
				})
			})
		}
	}
}

// The leader reaches only a bare quorum. A large write through a follower must eventually succeed, and leadership must
// then be stable. The leader never learns of the writes, because all large ones are lost on their way to it.
func TestAFollowerTakesOverFromAPartlyCutOffLeader(t *testing.T) {
	tier.Slow(t)
	for _, voters := range []int{3, 5} {
		t.Run(fmt.Sprint(voters, " voters"), func(t *testing.T) {
			withFaultCluster(t, raftfsmtest.Config{Members: voters}, func(_ *testing.T, w *faultCluster) {
				leader, connected, _ := w.cutOffPartly()
				w.loseLargePackets(leader, connected...)
				w.waitUntil(time.Now().Add(3*healthBound), "a large write succeeds", func() bool {
					return w.succeeds(connected[0], time.Second, largeWrite(30_000))
				})
				w.checkStableUnderLargeWrites()
			})
		})
	}
}

// The link between the leader and one follower loses large packets, and every other voter has a fault of its own. The
// term stays the same while all running members send large writes.
func TestALossyLinkCausesNoElectionIfNoBetterLeaderIsAvailable(t *testing.T) {
	tier.Slow(t)
	for _, tt := range []struct {
		name   string
		voters int
		inject func(w *faultCluster, leader int, followers []int)
	}{
		{"the third voter is low on space", 3, func(w *faultCluster, _ int, followers []int) { w.Disk(followers[1]).SetFree(1) }},
		{"the third voter is dead", 3, func(w *faultCluster, _ int, followers []int) { w.Crash(followers[1]) }},
		{"each end is cut off from another voter", 5, func(w *faultCluster, leader int, followers []int) {
			w.Cut(leader, followers[1])
			w.Cut(followers[0], followers[2])
			w.Disk(followers[3]).SetFree(1)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withFaultCluster(t, raftfsmtest.Config{Members: tt.voters}, func(_ *testing.T, w *faultCluster) {
				leader, followers := w.Leader(), w.Followers()
				tt.inject(w, leader, followers)
				w.loseLargePackets(leader, followers[0])
				w.checkStableUnderLargeWrites()
			})
		})
	}
}

// Large packets from one follower to the leader are lost, and the other follower is low on disk space. No election
// starts while all members send large writes. The first follower receives the whole log and could take over, but the
// bad link would then affect the new leader.
func TestAFollowerDoesNotReplaceALeaderThatHasAQuorum(t *testing.T) {
	tier.Slow(t)
	withFaultCluster(t, raftfsmtest.Config{}, func(_ *testing.T, w *faultCluster) {
		leader, followers := w.Leader(), w.Followers()
		w.Disk(followers[1]).SetFree(1)
		w.LoseLargePackets(followers[0], leader, 1400)
		w.checkStableUnderLargeWrites()
	})
}
