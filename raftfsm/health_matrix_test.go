package raftfsm_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// healthBound is the time within which a member must step aside and writes must succeed again.
const healthBound = 5 * time.Second

// faultCluster is a cluster with sessions whose members can also have a slow Apply or a wrong clock.
type faultCluster struct {
	*servedCluster
	applyDelay [raftfsmtest.MaxMembers]atomic.Int64 // how long each batch takes; changing it affects a running batch
	clockSkew  [raftfsmtest.MaxMembers]atomic.Int64
	background sync.WaitGroup
	over       atomic.Bool // set when the test ends
}

// delayedApply blocks the apply goroutine of one member.
type delayedApply struct {
	raftfsm.Watchers
	delay *atomic.Int64
}

func (d delayedApply) Publish(s *znode.State) {
	for begun := time.Now(); time.Since(begun) < time.Duration(d.delay.Load()); {
		time.Sleep(50 * time.Millisecond)
	}
	d.Watchers.Publish(s)
}

// withFaultCluster runs a test with a ready cluster.
func withFaultCluster(t *testing.T, cfg raftfsmtest.Config, test func(t *testing.T, w *faultCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &faultCluster{servedCluster: &servedCluster{t: t, ends: map[znode.Owner]time.Time{}}}
		cfg.Attach = func(i int) raftfsmtest.Attachment {
			a := w.attach(i)
			a.Watchers = delayedApply{a.Watchers, &w.applyDelay[i]}
			a.Now = func() time.Time { return time.Now().Add(time.Duration(w.clockSkew[i].Load())) }
			return a
		}
		t.Cleanup(func() { time.Sleep(hungSync) }) // The syncs and timers of the faults finish after the cluster has stopped.
		w.Cluster = raftfsmtest.New(t, cfg)
		defer func() {
			w.over.Store(true)
			w.removeFaults()
			w.background.Wait()
		}()
		w.WaitReady()
		time.Sleep(time.Second)
		test(t, w)
	})
}

// hungSync is the duration of a sync on a disk that hangs. It outlasts the checks of a fault.
const hungSync = 15 * time.Second

// removeFaults removes all faults.
func (w *faultCluster) removeFaults() {
	w.Heal()
	for i := range w.Len() {
		w.applyDelay[i].Store(0)
		w.Disk(i).Slow(0)
		w.Disk(i).Stall(0)
		w.Disk(i).Break(nil)
		w.Disk(i).SetFree(1 << 60)
	}
}

// repeat calls step with the given pause until the test ends.
func (w *faultCluster) repeat(pause time.Duration, step func()) {
	w.background.Go(func() {
		for !w.over.Load() {
			step()
			time.Sleep(pause)
		}
	})
}

// keepWriting writes through member i until the test ends.
func (w *faultCluster) keepWriting(i int) {
	w.repeat(200*time.Millisecond, func() { _, _ = w.proposeOp(i, time.Second, sequential("load")) })
}

// keepRenewing renews a session like a client that knows the given members and starts at the first.
func (w *faultCluster) keepRenewing(h holder, members ...int) {
	at := 0
	w.repeat(h.timeout/3, func() {
		for !w.over.Load() {
			if _, err := w.keepalive(h, members[at], h.timeout/6); err == nil {
				return
			}
			at = (at + 1) % len(members)
			time.Sleep(10 * time.Millisecond)
		}
	})
}

// waitUntil fails the test unless ok returns true before the deadline.
func (w *faultCluster) waitUntil(deadline time.Time, what string, ok func() bool) {
	w.t.Helper()
	for !ok() {
		if time.Now().After(deadline) {
			w.t.Fatalf("timed out waiting until %s\n%s%s", what, w.Describe(), w.describeHealth())
		}
		time.Sleep(20 * time.Millisecond)
	}
	if late := time.Since(deadline); late > 20*time.Millisecond {
		w.t.Fatalf("the condition %q was met %v after the deadline", what, late)
	}
}

func (w *faultCluster) describeHealth() (text string) {
	for i := range w.Len() {
		if n := w.Node(i); n != nil {
			text += fmt.Sprintf("%s: level %d, %v\n", w.Name(i), n.Health().Level, n.Health())
		}
	}
	return text
}

// succeeds reports whether op is applied through member i within the given time.
func (w *faultCluster) succeeds(i int, within time.Duration, op znode.Op) bool {
	r, err := w.proposeOp(i, within, op)
	return err == nil && r.Code == znode.OK
}

// allHealthy reports whether every member is healthy.
func (w *faultCluster) allHealthy() bool {
	for i := range w.Len() {
		if w.Node(i).Health().Level != command.Healthy {
			return false
		}
	}
	return true
}

// matrixFault is a fault of one member. peers are the members at the other end of its faulty links.
type matrixFault struct {
	name   string
	inject func(w *faultCluster, victim int, peers []int)
	cause  command.HealthCause // what the victim must report, or "" if that depends on its role
	benign bool                // no member may become unhealthy, and the leader must stay
}

func matrixFaults() []matrixFault {
	faults := []matrixFault{
		{name: "hung disk", cause: command.CauseDiskStalled, inject: func(w *faultCluster, v int, _ []int) { w.Disk(v).Slow(hungSync) }},
		{name: "slow disk", benign: true, inject: func(w *faultCluster, v int, _ []int) { w.Disk(v).Slow(150 * time.Millisecond) }},
		{name: "very slow disk", inject: func(w *faultCluster, v int, _ []int) { w.Disk(v).Slow(400 * time.Millisecond) }},
		{name: "large packets lost", inject: func(w *faultCluster, v int, peers []int) {
			// A bystander that lost a committed entry along with the large one would not be healthy. It would step aside, as in
			// TestASlowLeaderYieldsToFasterVoters.
			w.Converge()
			w.loseLargePackets(v, peers...)
			_, _ = w.proposeOp(w.Leader(), time.Millisecond, largeWrite(30_000))
		}},
		{name: "full disk", cause: command.CauseDiskStalled, inject: func(w *faultCluster, v int, _ []int) { w.Disk(v).Break(raftfsmtest.ErrNoSpace) }},
		{name: "disk below the reserve", inject: func(w *faultCluster, v int, _ []int) { w.Disk(v).SetFree(1) }},
		{name: "stuck apply", cause: command.CauseApplyStuck, inject: func(w *faultCluster, v int, _ []int) { w.applyDelay[v].Store(int64(time.Hour)) }},
		{name: "clock jumps forward", benign: true, inject: func(w *faultCluster, v int, _ []int) { w.clockSkew[v].Store(int64(time.Hour)) }},
		{name: "clock jumps back", benign: true, inject: func(w *faultCluster, v int, _ []int) { w.clockSkew[v].Store(int64(-time.Hour)) }},
	}
	for _, link := range []struct {
		name   string
		benign bool
		inject func(w *faultCluster, from, to int)
	}{
		{"new connections cut", true, func(w *faultCluster, from, to int) { w.BlockDials(from, to) }},
		{"existing connections cut", false, func(w *faultCluster, from, to int) { w.Sever(from, to) }},
		{"all connections cut", false, func(w *faultCluster, from, to int) { w.BlockDials(from, to); w.Sever(from, to) }},
		{"slow link", true, func(w *faultCluster, from, to int) { w.SlowLink(from, to, 100*time.Millisecond) }},
		{"very slow link", false, func(w *faultCluster, from, to int) { w.SlowLink(from, to, 3*time.Second) }},
	} {
		faults = append(faults, matrixFault{name: link.name + " outbound", benign: link.benign, inject: func(w *faultCluster, v int, peers []int) {
			for _, p := range peers {
				link.inject(w, v, p)
			}
		}}, matrixFault{name: link.name + " inbound", benign: link.benign, inject: func(w *faultCluster, v int, peers []int) {
			for _, p := range peers {
				link.inject(w, p, v)
			}
		}})
	}
	return faults
}

// The leader, a follower or an observer gets one fault of its disk, Apply, clock or links. Writes must succeed again
// within healthBound, a client that moves to another member keeps its session and sees new writes, and all members
// recover when the fault ends. A member with a hung or full disk or a stuck Apply reports itself as sick, with that
// cause. Benign faults cause no election. A leader's links fail towards all members, and those of other members only
// towards the leader.
func TestAHealthyQuorumServesWhateverFaultOneMemberHas(t *testing.T) {
	tier.Slow(t)
	for _, role := range []string{"leader", "follower", "observer"} {
		for _, fault := range matrixFaults() {
			t.Run(role+"/"+fault.name, func(t *testing.T) {
				t.Parallel()
				withFaultCluster(t, raftfsmtest.Config{NonVoters: 1}, func(_ *testing.T, w *faultCluster) {
					leader := w.WaitLeader()
					victim, peers := (leader+1)%3, []int{leader}
					switch role {
					case "leader":
						victim, peers = leader, []int{(leader + 1) % 3, (leader + 2) % 3, 3}
					case "observer":
						victim = 3
					}
					w.checkFault(fault, victim, (leader+2)%3, peers)
				})
			})
		}
	}
}

// checkFault injects a fault while a client of the victim waits for a lock. The bystander is a healthy voter.
func (w *faultCluster) checkFault(fault matrixFault, victim, bystander int, peers []int) {
	t := w.t
	waiter := w.open(victim, 6*time.Second)
	mustPropose(t, w.Cluster, victim, znode.CreateOp(path("/lock"), "held", znode.Persistent))
	w.keepRenewing(waiter, victim, (victim+1)%4, (victim+2)%4, (victim+3)%4)
	term := w.Node(bystander).Status().Term

	fault.inject(w, victim, peers)
	deadline := time.Now().Add(healthBound)
	w.keepWriting(bystander)
	if fault.cause != "" {
		w.waitUntil(deadline, "the victim steps aside", func() bool {
			h := w.Node(victim).Health()
			return h.Level == command.Sick && h.Cause == fault.cause && h.NeedsRestart == (h.Cause == command.CauseApplyStuck)
		})
	}
	// A fault may take a moment to show, so only a write at the end of the bound proves that it is overcome.
	time.Sleep(time.Until(deadline.Add(-700 * time.Millisecond)))
	w.waitUntil(deadline, "a write succeeds", func() bool { return w.succeeds(bystander, time.Until(deadline), sequential("probe")) })

	mustPropose(t, w.Cluster, bystander, znode.DeleteOp(path("/lock")))
	at := victim
	w.waitUntil(time.Now().Add(healthBound), "the waiter sees the release", func() bool {
		if w.Node(at).Health().Level >= command.Detached {
			at = (at + 1) % 4
		}
		s, err := w.Node(at).State()
		return err == nil && data(s, "/lock") == ""
	})

	settled := w.Node(bystander).Status().Term
	time.Sleep(time.Until(deadline.Add(waiter.timeout + grace)))
	if !w.ended(waiter.owner).IsZero() {
		t.Errorf("the waiter's session expired although it was being renewed")
	}
	if h := w.Node(bystander).Health(); h.Level != command.Healthy {
		t.Errorf("the bystander's health = %v, want healthy", h)
	}
	if now := w.Node(bystander).Status().Term; now != settled || fault.benign && now != term {
		t.Errorf("the term went from %d through %d to %d, want no election after the recovery, and none at all for a benign fault", term, settled, now)
	}
	if fault.benign && w.Logged("makes no progress") {
		t.Errorf("a member logged a lack of progress, want no such report for a benign fault")
	}
	w.removeFaults()
	w.waitUntil(time.Now().Add(2*hungSync+healthBound), "all members recover", w.allHealthy)
	ctx, cancel := context.WithTimeout(t.Context(), healthBound)
	defer cancel()
	if _, err := w.Node(victim).Linearizable(ctx); err != nil {
		t.Errorf("Linearizable() on the recovered member = %v, want nil", err)
	}
}
