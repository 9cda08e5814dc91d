package sessions

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// A session expiry that reaches the log after its proposer has lost leadership fails with StaleTerm. The session stays
// alive while it is renewed, and the new leader expires it once the keepalives stop.
func TestExpiryProposedByADeposedLeaderIsRejected(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 3)
		defer f.close()
		f.open(1, 2*time.Second)
		var refused *znode.Result
		f.members[0].set(func(m *member) {
			m.propose = func(_ context.Context, txn *znode.Txn) (r *znode.Result, err error) {
				time.Sleep(3 * time.Second) // By then, the next leader has taken over.
				refused, err = f.apply(txn)
				return refused, err
			}
		})
		time.Sleep(2500 * time.Millisecond)
		f.lead(1)
		changed := time.Now()
		time.Sleep(1900 * time.Millisecond)
		f.mustKeepalive(2, 1)
		time.Sleep(1900 * time.Millisecond)
		f.mustKeepalive(2, 1)
		if refused == nil || refused.Code != znode.StaleTerm {
			t.Errorf("the deposed leader's expiry returned %+v, want StaleTerm", refused)
		}
		renewed := time.Now()
		time.Sleep(4 * time.Second)
		within(t, "the expiry", f.endOf(1), renewed, 2*time.Second, 3*time.Second)
		within(t, "the expiry", f.endOf(1), changed, 4*time.Second, 10*time.Second)
		if f.ended()[0].term != 2 {
			t.Errorf("the session expired in term %d, want 2", f.ended()[0].term)
		}
	})
}

// While a session's expiry is in flight, a keepalive waits. It reports a live session only if the expiry was certainly
// not applied.
func TestKeepaliveWaitsForAProposedExpiry(t *testing.T) {
	const timeout, proposalDelay = 2 * time.Second, 3 * time.Second
	for _, tt := range []struct {
		name      string
		outcome   func(f *fake, txn *znode.Txn) (*znode.Result, error)
		wantAlive bool
	}{
		{"applied", (*fake).apply, false},
		{"not applied", func(*fake, *znode.Txn) (*znode.Result, error) { return nil, command.ErrNoLeader }, true},
		{"throttled", func(*fake, *znode.Txn) (*znode.Result, error) {
			return nil, errors.Join(command.ErrThrottled, errMalformedFrame)
		}, true},
		{"unknown outcome, applied", func(f *fake, txn *znode.Txn) (*znode.Result, error) {
			_, _ = f.apply(txn)
			return nil, command.ErrUnknown
		}, false},
		{"unknown outcome, not applied", func(*fake, *znode.Txn) (*znode.Result, error) { return nil, command.ErrUnknown }, false},
		{"an unrecognized error", func(*fake, *znode.Txn) (*znode.Result, error) { return nil, context.Canceled }, false},
		{"the session is killed first", func(f *fake, txn *znode.Txn) (*znode.Result, error) {
			if _, err := f.apply(&znode.Txn{Ops: []znode.Op{znode.KillSessionOp(txn.Ops[0].Session.Owner)}}); err != nil {
				return nil, err
			}
			return f.apply(txn)
		}, false},
		{"a transaction of the session overtakes it", func(f *fake, txn *znode.Txn) (*znode.Result, error) {
			k := key(1)
			if _, err := f.apply(&znode.Txn{Ops: []znode.Op{znode.AddWatchOp(znode.Root, znode.ExistsWatch)}, Session: &k}); err != nil {
				return nil, err
			}
			return f.apply(txn)
		}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				f := clusterWithLeader(t, 2)
				defer f.close()
				f.open(1, timeout)
				proposed, tries := make(chan struct{}), 0
				f.members[0].set(func(m *member) {
					m.propose = func(_ context.Context, txn *znode.Txn) (*znode.Result, error) {
						if tries++; tries > 1 {
							return f.apply(txn) // the log works again
						}
						close(proposed)
						time.Sleep(proposalDelay)
						return tt.outcome(f, txn)
					}
				})
				<-proposed
				if l, err := f.keepalive(1, 1, proposalDelay-time.Second); err != command.ErrNoLeader {
					t.Errorf("Keepalive() with an expiry in flight = %+v, %v, want ErrNoLeader", l, err)
				}
				begin := time.Now()
				l, err := f.keepalive(1, 1, 10*time.Second)
				if err != nil || l.Alive != tt.wantAlive || !tt.wantAlive && l.Reason == 0 {
					t.Errorf("Keepalive() = %+v, %v, want alive = %v, and a reason if the session has ended", l, err, tt.wantAlive)
				}
				if took := time.Since(begin); took > time.Second+retryPause+tick {
					t.Errorf("Keepalive() took %v, want at most %v", took, time.Second+retryPause+tick)
				}
				if tt.wantAlive {
					begin = time.Now()
					time.Sleep(4 * time.Second)
					within(t, "the expiry after the last keepalive", f.endOf(1), begin, timeout, timeout+time.Second)
				}
			})
		})
	}
}

// A keepalive arrives in time, but the session's expiry is proposed before the quorum confirms it. The keepalive must
// not be acknowledged.
func TestExpiryIsProposedBeforeTheRenewalIsConfirmed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 2)
		defer f.close()
		f.open(1, 100*time.Millisecond)
		var confirms atomic.Int64
		f.members[0].set(func(m *member) {
			m.confirm = func(ctx context.Context) error {
				if confirms.Add(1) == 1 {
					sleep(ctx, 400*time.Millisecond)
				}
				return nil
			}
			m.propose = func(_ context.Context, txn *znode.Txn) (*znode.Result, error) {
				time.Sleep(3 * time.Second)
				return f.apply(txn)
			}
		})
		if l, err := f.keepalive(1, 1, 2*time.Second); err != command.ErrNoLeader {
			t.Errorf("Keepalive() with an expiry in flight = %+v, %v, want ErrNoLeader", l, err)
		}
		if l, err := f.keepalive(1, 1, 10*time.Second); err != nil || l.Alive {
			t.Errorf("Keepalive() = %+v, %v, want an expired session", l, err)
		}
	})
}

// After a proposed expiry has had an unknown outcome, the session's keepalives fail with ErrNoLeader even if every
// retry of the proposal is rejected, because the first attempt may still be applied. Once it is applied, a keepalive
// reports the expiry and the retries stop.
func TestExpiryWithAnUnknownOutcomeBlocksKeepalives(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 2)
		defer f.close()
		f.open(1, 2*time.Second)
		var first *znode.Txn
		f.members[0].set(func(m *member) {
			m.propose = func(_ context.Context, txn *znode.Txn) (*znode.Result, error) {
				if first == nil {
					first = txn
					return nil, command.ErrUnknown
				}
				return nil, command.ErrThrottled
			}
		})
		time.Sleep(10 * time.Second)
		if l, err := f.keepalive(1, 1, 5*time.Second); err != command.ErrNoLeader {
			t.Errorf("after an expiry with an unknown outcome, Keepalive() = %+v, %v, want ErrNoLeader", l, err)
		}
		if n := f.members[0].counted().proposed; n < 5 || n > 15 {
			t.Errorf("the expiry was proposed %d times in 13 s, want 5 to 15", n)
		}
		if _, err := f.apply(first); err != nil {
			t.Fatal(err)
		}
		if l, err := f.keepalive(1, 1, time.Second); err != nil || l.Reason != znode.Expired {
			t.Errorf("Keepalive() = %+v, %v, want an expired session", l, err)
		}
		n := f.members[0].counted().proposed
		time.Sleep(5 * time.Second)
		if more := f.members[0].counted().proposed - n; more > 0 {
			t.Errorf("the expiry was proposed %d more times after it was applied, want 0", more)
		}
	})
}

// A member that briefly appears to lose leadership, and resumes in the same term, still remembers an expiry in flight.
// It acknowledges no keepalive for that session, but renews another session.
func TestALeaderThatLeadsAgainInTheSameTerm(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 2)
		defer f.close()
		f.open(1, 2*time.Second)
		f.open(2, 3*time.Second)
		f.members[0].set(func(m *member) {
			m.propose = func(_ context.Context, txn *znode.Txn) (*znode.Result, error) {
				time.Sleep(4 * time.Second)
				m.set(func(m *member) { m.propose = nil })
				return f.apply(txn)
			}
		})
		time.Sleep(2500 * time.Millisecond) // The expiry of the first session is now in flight.
		f.members[0].set(func(m *member) { m.term = 0 })
		time.Sleep(tick)
		f.members[0].set(func(m *member) { m.term = 1 })
		time.Sleep(2 * tick)
		if l, err := f.keepalive(1, 1, 2*time.Second); err != command.ErrNoLeader {
			t.Errorf("Keepalive() with an expiry in flight = %+v, %v, want ErrNoLeader", l, err)
		}
		f.mustKeepalive(1, 2)
		if l, err := f.keepalive(1, 1, 10*time.Second); err != nil || l.Alive {
			t.Errorf("Keepalive() = %+v, %v, want an expired session", l, err)
		}
	})
}

// A thousand sessions with the same deadline expire promptly, with at most MaxProposals proposals in flight.
func TestManySessionsExpireTogether(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const sessions = 1000
		f := clusterWithLeader(t, 1)
		defer f.close()
		m := f.members[0]
		m.set(func(m *member) {
			m.latency = 3 * time.Millisecond
			m.propose = func(ctx context.Context, txn *znode.Txn) (*znode.Result, error) {
				sleep(ctx, time.Duration(txn.Ops[0].Session.Owner%5)*6*time.Millisecond)
				return f.apply(txn)
			}
		})
		for i := range sessions {
			f.open(i, 2*time.Second)
		}
		begin := time.Now()
		time.Sleep(2500 * time.Millisecond)
		f.open(sessions, 2*time.Second)
		f.mustKeepalive(0, sessions)
		time.Sleep(500 * time.Millisecond)
		if n := len(f.ended()); n != sessions {
			t.Errorf("%d of %d sessions had ended %v after their timeout, want all of them", n, sessions, time.Since(begin)-2*time.Second)
		}
		if c := m.counted(); c.maxInFlight > MaxProposals || c.proposed != sessions || c.confirms > 1+1+sessions/refillThreshold {
			t.Errorf("counts = %+v, want %d proposals, at most %d in flight, and at most %d confirmations", c, sessions, MaxProposals, 1+1+sessions/refillThreshold)
		}
	})
}

// Keepalives fail while a new leader cannot read the state. Once it can, sessions get their full timeout and then expire.
func TestLeaderRetriesReadingTheState(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := cluster(t, 1)
		defer f.close()
		f.members[0].set(func(m *member) { m.stateErr = command.ErrBehind })
		f.lead(0)
		f.open(1, 2*time.Second)
		if _, err := f.keepalive(0, 1, 5*time.Second); err != command.ErrNoLeader {
			t.Errorf("while the leader cannot read the state, Keepalive() = %v, want ErrNoLeader", err)
		}
		f.members[0].set(func(m *member) { m.stateErr = nil })
		begin := time.Now()
		time.Sleep(4 * time.Second)
		within(t, "the expiry", f.endOf(1), begin, 2*time.Second, 3*time.Second)
	})
}

// A keepalive arrives while the session's expiry is in flight, and the proposal fails before the quorum has responded. The
// session lives for as long as the response promises.
func TestKeepaliveDuringAFailedExpiryHoldsForAFullTimeout(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const timeout = 5 * time.Second
		f := clusterWithLeader(t, 1)
		defer f.close()
		f.open(1, timeout)
		proposed := make(chan struct{})
		f.members[0].set(func(m *member) {
			m.latency = 2 * tick
			m.propose = func(context.Context, *znode.Txn) (*znode.Result, error) {
				m.set(func(m *member) { m.propose = nil })
				close(proposed)
				time.Sleep(tick)
				return nil, command.ErrThrottled
			}
		})
		<-proposed
		promised := time.Duration(f.mustKeepalive(0, 1).ExpiresIn) * time.Millisecond
		renewed := time.Now()
		time.Sleep(2 * timeout)
		within(t, "the expiry", f.endOf(1), renewed, promised, timeout+time.Second)
	})
}

// A write of the session is applied while its expiry is in flight. However that proposal ends, the session lives for a full
// timeout after the write, and then expires.
func TestWriteDuringAnExpiryHoldsForAFullTimeout(t *testing.T) {
	for _, outcome := range []error{command.ErrNoLeader, command.ErrUnknown} {
		inVirtualTime(t, func(t *testing.T) {
			const timeout = 5 * time.Second
			f := clusterWithLeader(t, 1)
			defer f.close()
			f.open(1, timeout)
			written := make(chan time.Time)
			f.members[0].set(func(m *member) {
				m.propose = func(context.Context, *znode.Txn) (*znode.Result, error) {
					m.set(func(m *member) { m.propose = nil })
					write := &znode.Txn{Session: new(key(1)), Ops: []znode.Op{znode.PutOp(znode.MustPath("/x"), "")}}
					if r, err := f.apply(write); err != nil || r.Code != znode.OK {
						t.Errorf("the write returned %+v, %v, want success", r, err)
					}
					written <- time.Now()
					return nil, outcome
				}
			})
			renewed := <-written
			time.Sleep(2 * timeout)
			within(t, "the expiry after "+outcome.Error(), f.endOf(1), renewed, timeout, timeout+retryPause+time.Second)
		})
	}
}

// Whatever happens while its expiry is in flight, a session whose client stays silent ends on time.
func TestSilentSessionEndsAfterAnInterruptedExpiry(t *testing.T) {
	const timeout = 2 * time.Second
	use := &znode.Txn{Session: new(key(1)), Ops: []znode.Op{znode.AddWatchOp(znode.Root, znode.ExistsWatch)}}
	for _, tt := range []struct {
		name      string
		pause     bool // the member briefly appears not to lead, and the proposal is lost
		meanwhile *znode.Txn
		want      time.Duration
	}{
		{"a write overtakes it", false, use, timeout},
		{"the leader pauses", true, nil, 0},
		{"a close during a pause", true, &znode.Txn{Ops: []znode.Op{znode.CloseSessionOp(key(1))}}, 0},
	} {
		inVirtualTime(t, func(t *testing.T) {
			f := clusterWithLeader(t, 1)
			defer f.close()
			f.open(1, timeout)
			proposed := make(chan struct{})
			f.members[0].set(func(m *member) {
				m.propose = func(_ context.Context, txn *znode.Txn) (*znode.Result, error) {
					m.set(func(m *member) { m.propose = nil })
					close(proposed)
					time.Sleep(3 * tick)
					if tt.pause {
						return nil, command.ErrUnknown
					}
					return f.apply(txn)
				}
			})
			<-proposed
			begin := time.Now()
			if tt.pause {
				f.members[0].set(func(m *member) { m.term = 0 })
			}
			time.Sleep(2 * tick)
			if tt.meanwhile != nil {
				if _, err := f.apply(tt.meanwhile); err != nil {
					t.Fatal(err)
				}
			}
			f.members[0].set(func(m *member) { m.term = 1 })
			time.Sleep(2 * timeout)
			within(t, tt.name+": the end", f.endOf(1), begin, tt.want, tt.want+time.Second)
		})
	}
}
