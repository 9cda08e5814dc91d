package sessions

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// client renews a session through a member every third of its timeout, until stop is closed. It fails the test if the
// session ends.
func (f *fake) client(m, i int, timeout time.Duration, stop <-chan struct{}) {
	ticker := time.NewTicker(timeout / 3)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-stop:
			return
		}
		if l, err := f.keepalive(m, i, timeout/3); err == nil && !l.Alive {
			f.Errorf("session %d ended (%s) although its client kept renewing it", i, l.Reason)
			return
		}
	}
}

// The leader is paused for three session timeouts, at each of several points, and misses renewals. After it resumes, it
// expires only the session whose client sends no keepalives.
func TestStalledLeaderDoesNotExpireActiveSessions(t *testing.T) {
	const timeout = 4 * time.Second
	for _, at := range []string{"", "term", "confirm", "confirmed", "propose"} {
		t.Run("at "+at, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				f := clusterWithLeader(t, 1)
				defer f.close()
				stop := make(chan struct{})
				defer synctest.Wait()
				defer close(stop)
				for i := range 20 {
					f.open(i, timeout)
					go f.client(0, i, timeout, stop)
					time.Sleep(77 * time.Millisecond)
				}
				f.open(100, 6*time.Second) // silent; due while the process is stopped, or just before
				time.Sleep(6*time.Second - 50*time.Millisecond)
				f.members[0].stall(at)
				time.Sleep(3 * timeout)
				f.members[0].resume()
				resumed := time.Now()
				time.Sleep(4 * timeout)
				for i := range 20 {
					if !f.isAlive(i) {
						t.Errorf("session %d ended, %v after the stall, want it to stay alive", i, f.endOf(i).Sub(resumed))
					}
				}
				within(t, "the expiry of the silent session", f.endOf(100), resumed, 0, 7*time.Second)
			})
		})
	}
}

// A leader without a quorum acknowledges no renewal and expires no session. When the quorum returns, every session gets
// its full timeout.
func TestLeaderWithoutAQuorumNeitherRenewsNorExpires(t *testing.T) {
	const timeout = 4 * time.Second
	for _, tt := range []struct {
		name    string
		confirm func(ctx context.Context) error
	}{
		{"the quorum check hangs", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }},
		{"the quorum check fails at once", func(context.Context) error { return command.ErrNoLeader }},
		{"the quorum check fails after a second", func(ctx context.Context) error { sleep(ctx, time.Second); return command.ErrNoLeader }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				f := clusterWithLeader(t, 3)
				defer f.close()
				begin := time.Now()
				f.open(1, timeout)
				f.open(2, timeout)
				time.Sleep(time.Second)
				f.members[0].set(func(m *member) { m.confirm = tt.confirm })
				for time.Since(begin) < 3*timeout {
					if l, err := f.keepalive(1, 1, 1500*time.Millisecond); err != command.ErrNoLeader {
						t.Fatalf("Keepalive() without a quorum = %+v, %v, want ErrNoLeader", l, err)
					}
				}
				if !f.isAlive(1) || !f.isAlive(2) {
					t.Fatalf("without a quorum, session 1 is alive = %t and session 2 is alive = %t, want both alive", f.isAlive(1), f.isAlive(2))
				}
				f.members[0].set(func(m *member) { m.confirm = nil })
				healed := time.Now()
				for range 3 {
					time.Sleep(timeout - time.Second)
					f.mustKeepalive(1, 1)
				}
				// A confirmation that was pending when the quorum returned may take up to confirmTimeout to fail.
				within(t, "the expiry of the silent session", f.endOf(2), healed, timeout, timeout+confirmTimeout+time.Second)
			})
		})
	}
}

// If the leader fails to confirm its quorum for a keepalive, the keepalive fails, but the session gets its full timeout
// again.
func TestRenewalsThatFailAreAStall(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 2)
		defer f.close()
		f.open(1, 2*time.Second)
		time.Sleep(1900 * time.Millisecond)
		f.members[0].set(func(m *member) { m.confirm = func(context.Context) error { return command.ErrNoLeader } })
		if _, err := f.keepalive(1, 1, 10*time.Millisecond); err == nil {
			t.Fatal("Keepalive() succeeded without a quorum")
		}
		f.members[0].set(func(m *member) { m.confirm = nil })
		healed := time.Now()
		time.Sleep(4 * time.Second)
		within(t, "the expiry", f.endOf(1), healed, 2*time.Second, 3*time.Second)
	})
}

// After a slow quorum check, a session that sent no keepalive gets its full timeout again, because its keepalives may
// have timed out. It still expires if the quorum stays slow.
func TestSlowQuorumIsAStall(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 2)
		defer f.close()
		f.open(1, 2*time.Second)
		f.open(2, 2*time.Second)
		time.Sleep(time.Second)
		f.members[0].set(func(m *member) {
			m.confirm = func(ctx context.Context) error { sleep(ctx, 600*time.Millisecond); return nil }
		})
		f.mustKeepalive(1, 2)
		answered := time.Now()
		time.Sleep(6 * time.Second)
		within(t, "the expiry of the silent session", f.endOf(1), answered, 2*time.Second, 4*time.Second)
	})
}

// A deposed leader that responds late counts ExpiresIn from the confirmed renewal, not from a later, unconfirmed one.
func TestDeposedLeaderDoesNotOverstateTheRemainingTime(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 3)
		defer f.close()
		f.open(1, 2*time.Second)
		time.Sleep(time.Second)
		f.members[0].stall("confirmed")
		answered := make(chan command.Lease)
		go func() { l, _ := f.keepalive(1, 1, time.Minute); answered <- l }()
		time.Sleep(tick)
		f.depose(false) // The quorum has already confirmed the renewal.
		f.lead(1)
		time.Sleep(time.Second)
		// A delayed renewal reaches the old leader, which does not know that it was deposed.
		go func() {
			_, _ = f.members[0].leases.OnAsk(t.Context(), appendKeys(nil, kindRenew, []znode.SessionKey{key(1)}))
		}()
		synctest.Wait()
		f.members[0].resume()
		if l := <-answered; !l.Alive || l.ExpiresIn != 2000-1000-tick.Milliseconds() {
			t.Errorf("the lease is %+v, want it alive with %d ms left", l, 1000-tick.Milliseconds())
		}
		f.members[0].set(func(m *member) { m.term = 0 })
	})
}

// A partitioned leader that does not know of its successor acknowledges no renewal and proposes no expiry. The
// successor renews one session and expires another that gets no keepalives.
func TestAPartitionedLeaderNeitherRenewsNorExpires(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const timeout = 2 * time.Second
		f := clusterWithLeader(t, 3)
		defer f.close()
		f.open(1, timeout)
		f.open(2, timeout)
		time.Sleep(time.Second)
		f.members[0].set(func(m *member) { m.cut = true })
		f.depose(false)
		if l, err := f.keepalive(0, 1, 500*time.Millisecond); err != command.ErrNoLeader {
			t.Errorf("Keepalive() on the partitioned leader = %+v, %v, want ErrNoLeader", l, err)
		}
		f.lead(1)
		changed := time.Now()
		f.members[0].set(func(m *member) { m.term = 1 }) // It still believes that it leads.
		for range 10 {
			time.Sleep(500 * time.Millisecond)
			f.mustKeepalive(2, 1)
			if l, err := f.keepalive(0, 1, 200*time.Millisecond); err != command.ErrNoLeader {
				t.Errorf("Keepalive() on the partitioned leader = %+v, %v, want ErrNoLeader", l, err)
			}
		}
		if n := f.members[0].counted().proposed; n > 0 {
			t.Errorf("the partitioned leader proposed %d expiries, want 0", n)
		}
		within(t, "the expiry of the silent session", f.endOf(2), changed, timeout, timeout+time.Second)
	})
}

// A fault that keeps clients from renewing for more than half a second gives their sessions a full timeout again. A shorter
// one does not delay an expiry.
func TestOnlyALongInterruptionExtendsTheLeases(t *testing.T) {
	const timeout = 4 * time.Second
	unreachable := func(m *member) { m.unreachable = true }
	slowApply := func(m *member) { m.committed = 1 }
	noQuorum := func(m *member) { m.cut = true }
	for _, tt := range []struct {
		name  string
		fault func(*member)
		lasts time.Duration
		want  time.Duration // from the start of the fault, which is a second after the session was opened
	}{
		{"briefly unreachable", unreachable, 3 * tick, timeout - time.Second},
		{"unreachable", unreachable, 2 * timeout, 3 * timeout},
		{"an entry is applied late", slowApply, time.Second, stallLimit + timeout},
		{"no quorum", noQuorum, 2 * timeout, 3 * timeout},
	} {
		inVirtualTime(t, func(t *testing.T) {
			f := clusterWithLeader(t, 1)
			defer f.close()
			f.open(1, timeout)
			time.Sleep(time.Second)
			begin := time.Now()
			f.members[0].set(tt.fault)
			time.Sleep(tt.lasts)
			f.members[0].set(func(m *member) {
				m.unreachable = false
				m.cut = false
			})
			time.Sleep(2 * timeout)
			within(t, tt.name+": the expiry", f.endOf(1), begin, tt.want, tt.want+time.Second)
		})
	}
}

// A sick member delivers no events, so its clients must move to another member to keep their sessions.
func TestASickMemberRefusesKeepalives(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 2)
		defer f.close()
		f.open(1, time.Minute)
		f.members[1].set(func(m *member) { m.health.Level = command.Sick })
		if l, err := f.keepalive(1, 1, time.Second); !errors.Is(err, command.ErrSick) {
			t.Errorf("Keepalive() = %+v, %v, want ErrSick", l, err)
		}
	})
}
