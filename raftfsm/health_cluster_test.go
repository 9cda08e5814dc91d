package raftfsm_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// checkUndisturbed fails the test if a member has been unhealthy or the term has changed.
func (w *faultCluster) checkUndisturbed(term uint64) {
	w.t.Helper()
	if w.Logged("makes no progress") || w.Logged("giving up leadership") {
		w.t.Errorf("a member logged a lack of progress: %t, or a resignation: %t; want neither", w.Logged("makes no progress"), w.Logged("giving up leadership"))
	}
	if now := w.Node(0).Status().Term; now != term {
		w.t.Errorf("the term is %d, want it to stay %d", now, term)
	}
}

// All members get slow syncs, a slow Apply, slow snapshots or too little disk space while clients write. After 30
// seconds a delete still succeeds, no member has logged a health problem, and the term is unchanged.
func TestAnEqualSlowdownOfAllMembersCausesNoAlertOrElection(t *testing.T) {
	tier.Slow(t)
	for name, slow := range map[string]func(w *faultCluster, i int){
		"syncs of 250 ms":         func(w *faultCluster, i int) { w.Disk(i).Slow(250 * time.Millisecond) },
		"syncs of 1 s":            func(w *faultCluster, i int) { w.Disk(i).Slow(time.Second) },
		"syncs of about 2 s":      func(w *faultCluster, i int) { w.Disk(i).Slow(time.Duration(1800+200*i) * time.Millisecond) },
		"long transactions":       func(w *faultCluster, i int) { w.applyDelay[i].Store(int64(time.Duration(3+i) * time.Second)) },
		"slow snapshots":          func(w *faultCluster, i int) { w.Disk(i).SlowSnapshots(10 * time.Second) },
		"disks below the reserve": func(w *faultCluster, i int) { w.Disk(i).SetFree(1) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withFaultCluster(t, raftfsmtest.Config{SnapshotBytes: 4 << 10}, func(t *testing.T, w *faultCluster) {
				term := w.Node(0).Status().Term
				mustPropose(t, w.Cluster, 0, znode.CreateOp(path("/old"), "", znode.Persistent))
				for i := range w.Len() {
					slow(w, i)
					w.keepWriting(i)
				}
				time.Sleep(30 * time.Second)
				mustPropose(t, w.Cluster, 0, znode.DeleteOp(path("/old")))
				w.checkUndisturbed(term)
			})
		})
	}
}

// The leader dies during writes, with syncs that take up to a second on every disk. A write through a surviving member
// succeeds, and no member logs that it makes no progress.
func TestAnElectionMakesNoSurvivorUnhealthy(t *testing.T) {
	for _, sync := range []time.Duration{0, 250 * time.Millisecond, time.Second} {
		t.Run(sync.String(), func(t *testing.T) {
			t.Parallel()
			withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
				old := w.WaitLeader()
				survivor := (old + 1) % 3
				for i := range w.Len() {
					w.Disk(i).Slow(sync)
				}
				w.keepWriting(survivor)
				time.Sleep(3 * time.Second)
				w.Isolate(old)
				w.Crash(old)
				mustPropose(t, w.Cluster, survivor, sequential("after"))
				time.Sleep(healthBound)
				if w.Logged("makes no progress") {
					t.Errorf("a member logged that it makes no progress, want no such report during an election")
				}
			})
		})
	}
}

// An isolated follower reports the health level Detached, but does not send its clients away. It becomes healthy when
// the partition heals, although it has missed enough writes to need a snapshot.
func TestAMemberWithoutAQuorumIsDetachedAndReturnsAfterASnapshot(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{SnapshotBytes: 4 << 10}, func(t *testing.T, w *faultCluster) {
		leader := w.WaitLeader()
		cut := (leader + 1) % 3
		w.Isolate(cut)
		w.waitUntil(time.Now().Add(healthBound), "the member is detached", func() bool {
			h := w.Node(cut).Health()
			return h.Level == command.Detached && h.Cause == command.CauseNoQuorum
		})
		for range 300 {
			mustPropose(t, w.Cluster, leader, sequential(strings.Repeat("x", 1000)))
		}
		time.Sleep(15 * time.Second)
		w.Heal()
		w.waitUntil(time.Now().Add(healthBound), "the member recovers", w.allHealthy)
		if w.Logged("sends its clients") {
			t.Errorf("the detached member ended its streams, want them kept open")
		}
	})
}

// A follower whose Apply is stuck becomes sick and logs its stack. Its write in flight gets ErrUnknown, and new writes,
// linearizable reads and renewals get ErrSick at once. Leadership cannot be transferred to it, and a session that is
// renewed only through it expires.
func TestASickMemberRefusesAllButLocalReads(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
		leader := w.WaitLeader()
		sick := (leader + 1) % 3
		h := w.open(sick, 10*time.Second)
		w.keepRenewing(h, sick)
		w.applyDelay[sick].Store(int64(time.Hour))
		begun := time.Now()
		w.keepWriting(leader)
		if _, err := w.proposeOp(sick, time.Minute, sequential("in flight")); !errors.Is(err, command.ErrUnknown) {
			t.Errorf("the write in flight = %v, want ErrUnknown", err)
		}
		w.waitUntil(begun.Add(healthBound), "the member steps aside", func() bool { return w.Node(sick).Health().Level == command.Sick })
		begun = time.Now()
		_, writeErr := w.proposeOp(sick, time.Minute, sequential("refused"))
		_, readErr := linearizable(t, w.Cluster, sick, time.Minute)
		_, renewErr := w.keepalive(h, sick, time.Minute)
		for _, err := range []error{writeErr, readErr, renewErr} {
			if !errors.Is(err, command.ErrSick) || !command.NotDone(err) || time.Since(begun) > 100*time.Millisecond {
				t.Errorf("on the sick member, a write = %v, a read = %v and a renewal = %v after %v, want ErrSick from each within 100ms", writeErr, readErr, renewErr, time.Since(begun))
			}
		}
		if _, err := w.Node(sick).State(); err != nil {
			t.Errorf("State() on the sick member = %v, want nil", err)
		}
		w.Eventually("the log has the stack", func() bool { return w.Logged("delayedApply.Publish") })
		if err := w.Node(leader).Transfer(t.Context(), w.Name(sick)); err == nil {
			t.Errorf("Transfer() to the sick member succeeded, want an error")
		}
		w.wantEndBetween(h, begun, begun.Add(h.timeout+grace))
	})
}

// A single member whose Apply is stuck reports CauseApplyStuck. Ten seconds later its level is Stalled and it asks for
// a restart. It becomes healthy once Apply continues.
func TestASingleMemberWithAStuckApplyReportsAStallUntilItRecovers(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{Members: 1}, func(t *testing.T, w *faultCluster) {
		w.applyDelay[0].Store(int64(time.Hour))
		w.keepWriting(0)
		w.waitUntil(time.Now().Add(healthBound), "the member reports the stall", func() bool { return !w.allHealthy() })
		if h := w.Node(0).Health(); h.Cause != command.CauseApplyStuck || h.NeedsRestart {
			t.Errorf("Health() = %#v, want CauseApplyStuck without NeedsRestart", h)
		}
		time.Sleep(10 * time.Second)
		if h := w.Node(0).Health(); h.Level != command.Stalled || !h.NeedsRestart {
			t.Errorf("Health() = %#v, want level %d (Stalled) with NeedsRestart", h, command.Stalled)
		}
		w.removeFaults()
		w.waitUntil(time.Now().Add(time.Second), "the member recovers", w.allHealthy)
	})
}

// If appends fail on the disks of both followers, the leader reports the level Stalled with CauseNoQuorum. All members
// become healthy once the disks are repaired.
func TestALeaderWhoseEntriesNoQuorumStoresIsNotHealthy(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
		leader := w.WaitLeader()
		for _, i := range w.Followers() {
			w.Disk(i).Break(raftfsmtest.ErrNoSpace)
		}
		w.keepWriting(leader)
		time.Sleep(12 * time.Second)
		if h := w.Node(leader).Health(); h.Level != command.Stalled || h.Cause != command.CauseNoQuorum {
			t.Errorf("Health() = %#v, want level %d (Stalled) with CauseNoQuorum", h, command.Stalled)
		}
		w.removeFaults()
		w.waitUntil(time.Now().Add(15*time.Second), "all members recover", w.allHealthy)
	})
}

// Reachable stays true on a leader whose followers have a heartbeat timeout four times as long as its own. The timeouts
// differ while HOLT_HEARTBEAT is changed with a rolling restart.
func TestFollowersWithALongerHeartbeatDoNotLookUnreachable(t *testing.T) {
	attach := func(i int) raftfsmtest.Attachment {
		return raftfsmtest.Attachment{Heartbeat: time.Duration(1+3*min(i, 1)) * raftfsm.DefaultHeartbeat}
	}
	withCluster(t, raftfsmtest.Config{Attach: attach}, func(t *testing.T, c *raftfsmtest.Cluster) {
		if leader := c.WaitLeader(); leader != 0 {
			t.Fatalf("member %d leads, want member 0, which has the shortest heartbeat", leader)
		}
		time.Sleep(5 * time.Second)
		for range 100 {
			time.Sleep(100 * time.Millisecond)
			if !c.Node(0).Reachable() {
				t.Fatal("Reachable() = false on the leader, want true so that it keeps expiring sessions")
			}
		}
	})
}

// If Apply is stuck on every member, or the followers cannot open any connection, a member reports that it is
// unhealthy, but no election starts.
func TestLeadershipStaysIfNoMemberWouldDoBetter(t *testing.T) {
	for name, inject := range map[string]func(w *faultCluster, leader int){
		"every Apply is stuck": func(w *faultCluster, _ int) {
			for i := range w.Len() {
				w.applyDelay[i].Store(int64(time.Hour))
			}
		},
		"the followers can dial no member": func(w *faultCluster, leader int) {
			for from := range w.Len() {
				for to := range w.Len() {
					if from != leader {
						w.BlockDials(from, to)
						w.Sever(from, to)
					}
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
				leader := w.WaitLeader()
				term := w.Node(leader).Status().Term
				inject(w, leader)
				w.keepWriting(leader)
				time.Sleep(20 * time.Second)
				if now := w.Node(leader).Status().Term; now != term || w.allHealthy() {
					t.Errorf("term = %d, want %d and an unhealthy member\n%s", now, term, w.describeHealth())
				}
			})
		})
	}
}

// A client keeps renewing a session with a two-second timeout through the followers. If the leader's Apply gets stuck,
// or the followers can no longer connect to the leader, another member takes over and the session does not expire.
func TestSessionsSurviveALeaderThatCannotRenewThem(t *testing.T) {
	for name, inject := range map[string]func(w *faultCluster, leader int){
		"stuck apply": func(w *faultCluster, leader int) { w.applyDelay[leader].Store(int64(time.Hour)) },
		"cannot be dialed": func(w *faultCluster, leader int) {
			for _, f := range w.Followers() {
				w.BlockDials(f, leader)
				w.Sever(f, leader)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
				leader, followers := w.WaitLeader(), w.Followers()
				h := w.open(followers[0], 2*time.Second)
				w.keepRenewing(h, followers...)
				w.keepWriting(followers[0])
				time.Sleep(1300 * time.Millisecond)
				inject(w, leader)
				time.Sleep(2 * healthBound)
				if at := w.ended(h.owner); !at.IsZero() || w.Leader() == leader {
					t.Errorf("the session ended at %v, and the leader went from %d to %d, want a live session and a new leader", at, leader, w.Leader())
				}
			})
		})
	}
}

// The leader's Apply is stuck, and its requests to transfer leadership are blocked. It logs that it stops its
// heartbeats. Within healthBound, another member leads and a write succeeds.
func TestASickLeaderStopsItsHeartbeatsIfItCannotTransferLeadership(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
		leader, followers := w.WaitLeader(), w.Followers()
		w.applyDelay[leader].Store(int64(time.Hour))
		deadline := time.Now().Add(healthBound)
		w.keepWriting(followers[0])
		w.BlockTransfers()
		w.waitUntil(deadline, "another member leads", func() bool { return w.Leader() >= 0 && w.Leader() != leader })
		w.waitUntil(deadline, "a write succeeds", func() bool { return w.succeeds(followers[1], time.Second, sequential("probe")) })
		if !w.Logged("stopping_heartbeats=true") {
			t.Errorf("the leader did not log that it stops its heartbeats")
		}
	})
}

// One follower's Apply is stuck when the leader crashes. The other, healthy follower wins the election.
func TestASickFollowerDoesNotSucceedADeadLeader(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
		leader, followers := w.WaitLeader(), w.Followers()
		sick, healthy := followers[0], followers[1] // The lower name would win a tie.
		w.applyDelay[sick].Store(int64(time.Hour))
		mustPropose(t, w.Cluster, leader, sequential("stuck"))
		mustPropose(t, w.Cluster, leader, sequential("further"))
		time.Sleep(healthBound)
		w.Crash(leader)
		if next := w.WaitLeader(leader); next != healthy {
			t.Errorf("the new leader is %s, want %s", w.Name(next), w.Name(healthy))
		}
	})
}

// highestTerm returns the highest term of the running members.
func (w *faultCluster) highestTerm() (term uint64) {
	for i := range w.Len() {
		if n := w.Node(i); n != nil {
			term = max(term, n.Stats().Term)
		}
	}
	return term
}

// The leader loses its lease while an append to its last follower waits for the leader's own disk. It must stop its
// heartbeats, so that this follower can help to elect a successor.
func TestWritesResumeAfterALeaderWithAHungDiskLosesItsQuorum(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{Members: 5}, func(t *testing.T, w *faultCluster) {
		leader, followers := w.Leader(), w.Followers()
		w.Disk(leader).Stall(time.Minute)
		w.Crash(followers[3])
		w.Cut(leader, followers[1])
		w.Cut(leader, followers[2])
		if !w.succeeds(followers[0], healthBound, sequential("x")) {
			t.Errorf("no write through the connected follower succeeded within %v\n%s", healthBound, w.Describe())
		}
	})
}

// Only a quorum of voters is running, and some or all of their disks stall. Session renewals, which need no disk, keep
// succeeding. No election starts, because no other member could do better as the leader.
func TestABareQuorumKeepsItsLeaderDuringAStall(t *testing.T) {
	tier.Slow(t)
	const stall = 25 * time.Second
	for _, voters := range []int{2, 3, 5} {
		for name, stalls := range map[string]func(leads bool) bool{
			"the leader":    func(leads bool) bool { return leads },
			"the followers": func(leads bool) bool { return !leads },
			"all":           func(bool) bool { return true },
		} {
			t.Run(fmt.Sprintf("%s of %d voters", name, voters), func(t *testing.T) {
				withFaultCluster(t, raftfsmtest.Config{Members: voters}, func(t *testing.T, w *faultCluster) {
					leader, term := w.Leader(), w.highestTerm()
					h := w.open(leader, 10*time.Second)
					for _, i := range w.Followers()[voters/2:] {
						w.Crash(i)
					}
					for i := range w.Len() {
						if stalls(i == leader) {
							w.Disk(i).Stall(stall)
						}
					}
					w.keepWriting(leader)
					for begun := time.Now(); time.Since(begun) < stall+healthBound; time.Sleep(time.Second) {
						if lease, err := w.keepalive(h, leader, time.Second); err != nil || !lease.Alive {
							t.Fatalf("after %v, keepalive() = %+v, %v, want a live session", time.Since(begun), lease, err)
						}
					}
					if now := w.highestTerm(); now != term {
						t.Errorf("the term rose from %d to %d, want no election", term, now)
					}
				})
			})
		}
	}
}

// A follower loses the connection for its writes and cannot open another. It sends its clients away, although its other
// connection to the leader still works.
func TestAFollowerThatCannotReconnectForWritesIsSick(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, follower := c.Leader(), c.Followers()[0]
		failWrite := func() {
			if _, err := propose(t, c, follower, time.Second, sequential(strings.Repeat("x", 3000))); err == nil {
				t.Fatal("a write succeeded, but the test needs its connection to be broken")
			}
		}
		mustPropose(t, c, follower, sequential("before"))
		c.LoseLargePackets(follower, leader, 1500)
		failWrite()
		c.Heal()
		c.BlockDials(follower, leader)
		failWrite() // This closes the connection.
		time.Sleep(10 * time.Second)
		if h := c.Node(follower).Health(); h.Level != command.Sick || h.Cause != command.CauseLeaderUnreachable {
			t.Errorf("Health() = %+v, want Sick because the leader is unreachable", h)
		}
	})
}
