package sessions

import (
	"context"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

var timeouts = []time.Duration{
	100 * time.Millisecond, 101 * time.Millisecond, time.Second, 2 * time.Second, 10 * time.Second, 5 * time.Minute, time.Hour,
}

// within checks that a time lies in a window.
func within(t testing.TB, what string, at, from time.Time, least, most time.Duration) {
	t.Helper()
	if at.IsZero() {
		t.Errorf("%s has not happened after %v, want it after %v to %v", what, time.Since(from), least, most)
	} else if d := at.Sub(from); d < least || d > most {
		t.Errorf("%s happened after %v, want %v to %v", what, d, least, most)
	}
}

// A session expires between one timeout and one timeout plus a second after it was opened, last renewed or last used in
// a transaction. A later keepalive reports the expiry.
func TestSessionExpiresOneTimeoutAfterItsLastActivity(t *testing.T) {
	for _, timeout := range timeouts {
		inVirtualTime(t, func(t *testing.T) {
			f := clusterWithLeader(t, 3)
			defer f.close()
			begin := time.Now()
			f.open(1, timeout)
			f.open(2, timeout)
			f.open(3, timeout)
			time.Sleep(timeout * 2 / 3)
			renewed := time.Now()
			f.mustKeepalive(1, 2)
			if r, err := f.apply(&znode.Txn{Session: new(key(3)), Ops: []znode.Op{znode.CheckOp(znode.Root)}}); err != nil || r.Code != znode.OK {
				t.Fatalf("apply() = %+v, %v, want ok", r, err)
			}
			time.Sleep(timeout + 2*time.Second)
			within(t, "the expiry of a session that was silent", f.endOf(1), begin, timeout, timeout+time.Second)
			within(t, "the expiry of a session that was renewed", f.endOf(2), renewed, timeout, timeout+time.Second)
			within(t, "the expiry of a session that wrote", f.endOf(3), renewed, timeout, timeout+time.Second)
			if l, err := f.keepalive(2, 1, time.Second); err != nil || l.Alive || l.Reason != znode.Expired {
				t.Errorf("with the timeout %v, Keepalive() after the expiry = %+v, %v, want an expired session", timeout, l, err)
			}
		})
	}
}

func TestSessionRenewedJustInTimeStaysAlive(t *testing.T) {
	for _, timeout := range timeouts[:5] {
		inVirtualTime(t, func(t *testing.T) {
			f := clusterWithLeader(t, 3)
			defer f.close()
			t.Logf("the session timeout is %v", timeout)
			f.members[1].set(func(m *member) { m.latency = 5 * time.Millisecond })
			f.open(1, timeout)
			f.open(2, timeout)
			for range 20 {
				time.Sleep(timeout - 12*time.Millisecond) // The latency is 5 ms in each direction.
				f.mustKeepalive(1, 2)
				time.Sleep(time.Millisecond)
				f.mustKeepalive(0, 1)
			}
		})
	}
}

// Lookup reports a lease's remaining time without renewing it. It reports the reason for an expired session, and the
// zero lease for an unknown one.
func TestLookupDoesNotRenew(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 3)
		defer f.close()
		begin := time.Now()
		owner := f.open(1, 4*time.Second).Owner
		look := func(o znode.Owner) command.Lease {
			leases, err := f.members[2].leases.Lookup(t.Context(), []znode.Owner{o})
			if err != nil {
				t.Fatalf("Lookup(%s) = %v, want nil", o, err)
			}
			return leases[0]
		}
		for i := range 4 {
			want := command.Lease{Owner: owner, Alive: true, Timeout: 4000, ExpiresIn: int64(4000 - 1000*i)}
			if got := look(owner); got != want {
				t.Errorf("after %d s, Lookup() = %+v, want %+v", i, got, want)
			}
			time.Sleep(time.Second)
		}
		time.Sleep(2 * time.Second)
		within(t, "the expiry of a session that was only looked up", f.endOf(1), begin, 4*time.Second, 5*time.Second)
		if got, want := look(owner), (command.Lease{Owner: owner, Reason: znode.Expired}); got != want {
			t.Errorf("after the expiry, Lookup() = %+v, want %+v", got, want)
		}
		if got := look(99); got != (command.Lease{}) {
			t.Errorf("Lookup() of an unknown session = %+v, want the zero lease", got)
		}
	})
}

// One Keepalive call with unknown, killed, closed and live sessions returns the matching lease for each key, in order.
// A call without keys returns no leases.
func TestKeepaliveReportsTheStatusOfEachSession(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 3)
		defer f.close()
		owners := make([]znode.Owner, 4)
		for i := range owners {
			owners[i] = f.open(i, 10*time.Second).Owner
		}
		must := func(r *znode.Result, err error) {
			if err != nil || r.Code != znode.OK {
				t.Fatalf("apply() = %+v, %v, want ok", r, err)
			}
		}
		must(f.apply(&znode.Txn{Ops: []znode.Op{znode.CloseSessionOp(key(1))}}))
		must(f.apply(&znode.Txn{Ops: []znode.Op{znode.KillSessionOp(owners[2])}}))
		time.Sleep(time.Second)
		got, err := f.members[1].leases.Keepalive(t.Context(), []znode.SessionKey{key(9), key(2), key(1), key(0), key(0)})
		if err != nil {
			t.Fatalf("Keepalive() of unknown, ended and live sessions = %v, want nil", err)
		}
		alive := command.Lease{Owner: owners[0], Alive: true, Timeout: 10_000, ExpiresIn: 10_000}
		for i, want := range []command.Lease{
			{}, {Owner: owners[2], Reason: znode.Killed}, {Owner: owners[1], Reason: znode.Closed}, alive, alive,
		} {
			if got[i] != want {
				t.Errorf("lease %d = %+v, want %+v", i, got[i], want)
			}
		}
		if got, err := f.members[1].leases.Keepalive(t.Context(), nil); len(got) > 0 || err != nil {
			t.Errorf("Keepalive() without keys = %v, %v, want no leases and no error", got, err)
		}
	})
}

// A keepalive succeeds promptly for a session that is already in the state, although Applied has not yet reported it to
// the leader's lease tracker. The session then expires after its timeout.
func TestSessionOpenedJustNowCanBeRenewed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 1)
		defer f.close()
		begin := time.Now()
		f.mu.Lock()
		f.machine.Apply(&znode.Txn{Ops: []znode.Op{znode.OpenSessionOp(key(1), 5000)}})
		other := f.machine.Apply(&znode.Txn{Ops: []znode.Op{znode.OpenSessionOp(key(2), 5000)}}).Ops[0].Session
		f.state.Store(f.machine.State())
		f.mu.Unlock()
		if got, err := f.members[0].leases.Lookup(t.Context(), []znode.Owner{other.Owner}); err != nil || !got[0].Alive {
			t.Errorf("Lookup() = %+v, %v, want a live session", got, err)
		}
		f.mustKeepalive(0, 1)
		if time.Since(begin) > 2*batchGap {
			t.Errorf("Keepalive() took %v, want at most %v", time.Since(begin), 2*batchGap)
		}
		time.Sleep(7 * time.Second)
		within(t, "the expiry", f.endOf(1), begin, 5*time.Second, 6*time.Second+2*batchGap)
	})
}

// A session without keepalives expires one full timeout after a leader change. One that is opened under the new leader
// expires one timeout after it was opened.
func TestSilentSessionExpiresOneFullTimeoutAfterALeaderChange(t *testing.T) {
	for _, timeout := range timeouts[:5] {
		inVirtualTime(t, func(t *testing.T) {
			f := clusterWithLeader(t, 3)
			defer f.close()
			f.open(1, timeout)
			time.Sleep(timeout * 9 / 10)
			f.lead(1)
			changed := time.Now()
			time.Sleep(timeout * 9 / 10)
			f.open(2, timeout)
			opened := time.Now()
			time.Sleep(timeout + 2*time.Second)
			within(t, "the expiry of the silent session", f.endOf(1), changed, timeout, timeout+time.Second)
			within(t, "the expiry of a session opened under the new leader", f.endOf(2), opened, timeout, timeout+time.Second)
		})
	}
}

// An idle follower that becomes the leader tracks the leases within one tick if Elected notifies it, and within
// followerTick otherwise.
func TestARestingFollowerTakesOverWithoutDelay(t *testing.T) {
	const timeout = 4 * time.Second
	for notified, delay := range map[bool]time.Duration{true: tick, false: followerTick} {
		inVirtualTime(t, func(t *testing.T) {
			f := clusterWithLeader(t, 3)
			defer f.close()
			f.open(1, timeout)
			leases := f.members[1].leases
			leases.Elected(false)
			time.Sleep(tick)
			if notified {
				leases.Elected(true)
			}
			time.Sleep(tick / 2) // A leader must first apply an entry of its term.
			f.lead(1)
			elected := time.Now()
			time.Sleep(delay)
			if leases.tracker.tracked() == nil {
				t.Errorf("notified = %v: the leases were not taken over within %v", notified, delay)
			}
			time.Sleep(2 * timeout)
			within(t, "the expiry", f.endOf(1), elected, timeout+delay-2*tick, timeout+delay+time.Second)
		})
	}
}

// Sessions that open or close while a new leader reads the state are neither missed nor revived.
func TestChangesWhileTheLeaderTakesOver(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := cluster(t, 2)
		defer f.close()
		f.lead(0)
		f.open(1, 4*time.Second)
		f.open(2, 4*time.Second)
		f.members[1].stall("state")
		f.lead(1)
		time.Sleep(200 * time.Millisecond)
		f.open(3, 4*time.Second)
		f.open(4, 4*time.Second)
		for _, i := range []int{2, 4} {
			if _, err := f.apply(&znode.Txn{Ops: []znode.Op{znode.CloseSessionOp(key(i))}}); err != nil {
				t.Fatal(err)
			}
		}
		f.members[1].resume()
		resumed := time.Now()
		time.Sleep(tick)
		if n := f.members[1].leaseCount(); n != 2 {
			t.Errorf("the new leader tracks %d leases, want 2", n)
		}
		time.Sleep(6 * time.Second)
		within(t, "the expiry of session 1", f.endOf(1), resumed, 4*time.Second, 5*time.Second)
		within(t, "the expiry of session 3", f.endOf(3), resumed, 4*time.Second, 5*time.Second)
	})
}

// Without a leader, no renewal is acknowledged and no session expires. A keepalive waits for a leader until its context ends.
func TestNothingIsRenewedOrExpiredWithoutALeader(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 3)
		defer f.close()
		f.open(1, 2*time.Second)
		f.depose(true)
		begin := time.Now()
		if l, err := f.keepalive(1, 1, 10*time.Second); err != command.ErrNoLeader || time.Since(begin) != 10*time.Second {
			t.Errorf("after %v, Keepalive() = %+v, %v, want ErrNoLeader after 10s", time.Since(begin), l, err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := f.members[1].leases.Lookup(ctx, []znode.Owner{1}); err != command.ErrNoLeader {
			t.Errorf("Lookup() with a canceled context = %v, want ErrNoLeader", err)
		}
		waited := make(chan command.Lease)
		go func() { l, _ := f.keepalive(1, 1, 10*time.Second); waited <- l }()
		time.Sleep(5 * time.Second)
		f.lead(2)
		begin = time.Now()
		if l := <-waited; !l.Alive || time.Since(begin) > 500*time.Millisecond {
			t.Errorf("%v after the election, Keepalive() = %+v, want a live session within 500ms", time.Since(begin), l)
		}
	})
}

// Touch, on the leader or on a follower, keeps a session alive without making the leader confirm its quorum. The
// session expires one timeout after the last Touch.
func TestTouchRenewsWithoutAQuorumCheck(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 3)
		defer f.close()
		f.open(1, 2*time.Second)
		f.open(2, 2*time.Second)
		for range 10 {
			time.Sleep(1900 * time.Millisecond)
			f.members[0].leases.Touch(key(1))
			f.members[2].leases.Touch(key(2))
		}
		last := time.Now()
		if n := f.members[0].counted().confirms; n > 0 {
			t.Errorf("touches caused %d quorum checks, want 0", n)
		}
		time.Sleep(4 * time.Second)
		within(t, "the expiry of session 1", f.endOf(1), last, 2*time.Second, 3*time.Second)
		within(t, "the expiry of session 2", f.endOf(2), last, 2*time.Second, 3*time.Second)
	})
}

// While commits wait to be applied, an unknown session is not reported as ended, because one of them may open it.
func TestUnknownSessionIsUndecidedWhileCommitsAreUnapplied(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 2)
		defer f.close()
		f.open(1, znode.MaxSessionTimeout*time.Millisecond)
		f.members[0].set(func(m *member) { m.unapplied = command.NewUnapplied() })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		got, err := f.members[1].leases.TryKeepalive(ctx, []znode.SessionKey{key(1), key(2)})
		if err != nil || !got[0].Alive || !got[1].Undecided {
			t.Errorf("TryKeepalive() = %+v, %v, want a live and an undecided session", got, err)
		}
	})
}
