package raftfsm_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"holt/internal/base/background"
	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/tests/tier"
)

// reportsStuckLeader reports whether a member has the standing failure that the doctor shows for a stuck leader.
func (w *faultCluster) reportsStuckLeader() bool {
	return slices.ContainsFunc(w.Failures(), func(f background.Failure) bool { return f.Name == "leading" })
}

// A leader is stuck: an internal fault keeps it from adding entries to its log. It resigns, and a write through another
// member succeeds within healthBound. The task "leading" reports a failure, and the server log contains the reason and
// the goroutine stacks.
func TestALeaderThatAddsNoEntriesResigns(t *testing.T) {
	// Each function leaves a stuck leader, which is either the first or the second member that it is given.
	for name, inject := range map[string]func(w *faultCluster, leader, second, third int){
		"in the middle of its term": func(w *faultCluster, leader, _, _ int) { raftfsm.BlockOutbox(w.Node(leader)) },
		"while a member is down": func(w *faultCluster, leader, second, _ int) {
			w.Crash(second)
			raftfsm.BlockOutbox(w.Node(leader))
		},
		"before its first entry, beside unready members": func(w *faultCluster, leader, second, third int) {
			raftfsm.BlockOutbox(w.Node(second))
			_ = makeLeader(w.Cluster, second)
			w.Restart(leader)
			time.Sleep(heartbeat)
			w.Restart(third)
		},
		"although it cannot hand over": func(w *faultCluster, _, second, _ int) {
			raftfsm.RefuseEntries(w.Node(second))
			_ = makeLeader(w.Cluster, second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
				followers := w.Followers()
				inject(w, w.Leader(), followers[0], followers[1])
				requireWrite(t, w.Cluster, followers[1], healthBound)
				if !w.reportsStuckLeader() {
					t.Errorf("the standing failures are %v, want one of the task leading", w.Failures())
				}
				if !w.Logged("reason=leader_stuck") || !w.Logged("report these stacks") {
					t.Errorf("the log has the reason for the resignation: %t, and the stacks: %t; want both", w.Logged("reason=leader_stuck"), w.Logged("report these stacks"))
				}
			})
		})
	}
}

// A member that cannot add log entries is made the leader six times. Each time, a write through another member succeeds
// within healthBound.
func TestAStuckLeaderResignsQuicklyEachTime(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
		stuck, other := w.Followers()[0], w.Leader()
		raftfsm.BlockOutbox(w.Node(stuck))
		for range 6 {
			if err := makeLeader(w.Cluster, stuck); err != nil {
				t.Fatalf("making the member the leader failed: %v, want success", err)
			}
			requireWrite(t, w.Cluster, other, healthBound)
		}
	})
}

// HandOver does not choose a member that resigned as a stuck leader. An explicit transfer still makes it the leader,
// which clears its reported failure.
func TestAMemberThatWasStuckIsNoSuccessorUntilItHasLedAgain(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
		const stuck = 0 // The first member would win a tie.
		if err := makeLeader(w.Cluster, stuck); err != nil {
			t.Fatalf("making the member the leader failed: %v, want success", err)
		}
		unblock := raftfsm.BlockOutbox(w.Node(stuck))
		requireWrite(t, w.Cluster, 1, healthBound)
		unblock()
		w.Converge()
		leader := w.Leader()
		if err := w.Node(leader).HandOver(t.Context()); err != nil {
			t.Fatalf("HandOver() = %v, want nil", err)
		}
		if w.WaitLeader(leader) == stuck {
			t.Error("the member that was stuck was chosen as the successor")
		}
		requireEachToLead(t, w.Cluster)
		w.Eventually("the failure is cleared", func() bool { return !w.reportsStuckLeader() })
	})
}

// A member's outbox is blocked, so it can neither add entries as the leader nor forward writes after it resigns. It
// reports the level Sick with CauseLeaderStuck, later asks for a restart, and blames neither its successor nor the
// network. Once the outbox is unblocked, it is healthy and accepts a write.
func TestAFormerLeaderThatCannotForwardBecomesSick(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
		stuck := w.Followers()[0]
		unblock := raftfsm.BlockOutbox(w.Node(stuck)) // The goroutine blocks when it opens the next term.
		if err := makeLeader(w.Cluster, stuck); err != nil {
			t.Fatalf("making the member the leader failed: %v, want success", err)
		}
		w.keepWriting(stuck)
		time.Sleep(10 * heartbeat)
		if h := w.Node(stuck).Health(); h.Level != command.Sick || h.Cause != command.CauseLeaderStuck || h.NeedsRestart {
			t.Errorf("Health() = %#v, want level %d (Sick) with CauseLeaderStuck and without NeedsRestart", h, command.Sick)
		}
		time.Sleep(20 * heartbeat)
		if h := w.Node(stuck).Health(); !h.NeedsRestart {
			t.Errorf("Health() = %#v, want a member that needs a restart", h)
		}
		if w.Logged("asked the leader to hand over") || w.Logged("task=forwarding") {
			t.Errorf("the member asked its successor to hand over: %t, or logged a forwarding failure: %t; want neither", w.Logged("asked the leader to hand over"), w.Logged("task=forwarding"))
		}
		unblock()
		w.waitUntil(time.Now().Add(time.Second), "the member recovers", w.allHealthy)
		requireWrite(t, w.Cluster, stuck, healthBound)
	})
}

// A leader whose new entries Raft refuses must resign, but it can still forward writes to its successor. A write
// through it succeeds, and no member logs that it sends its clients away.
func TestAFormerLeaderThatCanForwardKeepsItsClients(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
		stuck := w.Leader()
		raftfsm.RefuseEntries(w.Node(stuck))
		requireWrite(t, w.Cluster, stuck, healthBound)
		time.Sleep(30 * heartbeat)
		if w.Logged("sends its clients to other members") {
			t.Error("a member sent its clients away, want all to keep serving")
		}
	})
}

// The only member cannot add log entries. Its health shows CauseLeaderStuck, and after about 20 heartbeat timeouts also
// NeedsRestart. It becomes healthy when it can add entries again.
func TestAStuckLeaderWithoutASuccessorAsksForARestart(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{Members: 1}, func(t *testing.T, w *faultCluster) {
		unblock := raftfsm.BlockOutbox(w.Node(0))
		time.Sleep(19 * heartbeat)
		if h := w.Node(0).Health(); h.Cause != command.CauseLeaderStuck || h.NeedsRestart {
			t.Errorf("Health() = %#v, want a stuck leader that needs no restart yet", h)
		}
		time.Sleep(3 * heartbeat)
		if h := w.Node(0).Health(); h.Cause != command.CauseLeaderStuck || !h.NeedsRestart {
			t.Errorf("Health() = %#v, want a stuck leader that needs a restart", h)
		}
		unblock()
		w.waitUntil(time.Now().Add(time.Second), "the member recovers", w.allHealthy)
	})
}

// Slow or full disks, a clock jump, a long replay and a long restore never make a leader log CauseLeaderStuck.
func TestALeaderThatWaitsIsNotStuck(t *testing.T) {
	tier.Slow(t)
	for name, inject := range map[string]func(w *faultCluster, i int){
		"slow disks":     func(w *faultCluster, i int) { w.Disk(i).Slow(4 * time.Second) },
		"hung disks":     func(w *faultCluster, i int) { w.Disk(i).Slow(hungSync) },
		"low space":      func(w *faultCluster, i int) { w.Disk(i).SetFree(0) },
		"full disks":     func(w *faultCluster, i int) { w.Disk(i).Break(raftfsmtest.ErrNoSpace) },
		"slow snapshots": func(w *faultCluster, i int) { w.Disk(i).SlowSnapshots(12 * time.Second) },
		"a sleep":        func(w *faultCluster, i int) { w.clockSkew[i].Store(int64(24 * time.Hour)) },
		"a long replay": func(w *faultCluster, i int) {
			w.Restart(i)
			w.applyDelay[i].Store(int64(8 * time.Second))
		},
		"a long restore": func(w *faultCluster, i int) {
			w.applyDelay[i].Store(int64(4 * time.Second))
			if i == 0 {
				tree := backup(w.t, 0)
				w.background.Go(func() { _, _ = restore(w.Cluster, i, time.Minute, tree) })
			}
		},
	} {
		for _, members := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s on %d", name, members), func(t *testing.T) {
				withFaultCluster(t, raftfsmtest.Config{Members: members, SnapshotBytes: 16 << 10}, func(t *testing.T, w *faultCluster) {
					mustPropose(t, w.Cluster, 0, largeWrite(12<<10))
					for i := range members {
						inject(w, i)
						w.keepWriting(i)
					}
					time.Sleep(25 * time.Second)
					if w.Logged(string(command.CauseLeaderStuck)) {
						t.Error("a leader considered itself stuck")
					}
				})
			})
		}
	}
}

// With AwaitData, a new cluster waits for its initial data. Its leader does not log CauseLeaderStuck meanwhile.
func TestALeaderThatAwaitsDataIsNotStuck(t *testing.T) {
	attach := func(int) raftfsmtest.Attachment { return raftfsmtest.Attachment{AwaitData: true} }
	withCluster(t, raftfsmtest.Config{Attach: attach}, func(t *testing.T, c *raftfsmtest.Cluster) {
		time.Sleep(30 * heartbeat)
		if !c.Node(c.Leader()).Status().AwaitsData {
			t.Fatal("AwaitsData = false on the leader, but the test needs a cluster that awaits data")
		}
		if c.Logged(string(command.CauseLeaderStuck)) {
			t.Error("a leader considered itself stuck")
		}
	})
}
