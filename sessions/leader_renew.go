package sessions

import (
	"context"
	"fmt"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// errNotTracking reports that this member does not track the leases: it is not the leader, or has not taken them over
// yet.
var errNotTracking = fmt.Errorf("%w: this member does not track session leases", command.ErrNoLeader)

// current returns the leadership in which this member tracks the leases, if it is still the leader as far as it knows.
func (t *tracker) current() (*leadership, error) {
	ld := t.tracked()
	if ld == nil || !t.stillLeads(ld) {
		t.signal()
		return nil, errNotTracking
	}
	return ld, nil
}

// handle serves a request from this member or another. An error means that this member cannot respond now.
func (t *tracker) handle(ctx context.Context, q *leaseRequest) ([]leaseReply, error) {
	switch q.kind {
	case kindRenew:
		return t.renew(ctx, q.keys)
	case kindTouch:
		return nil, t.touch(q.keys)
	default:
		return t.lookup(ctx, q.owners)
	}
}

// confirm asks a quorum to confirm this member's leadership. A failure or a slow response counts as a stall.
func (t *tracker) confirm(ctx context.Context) error {
	start := t.now()
	err := t.member.Confirm(ctx)
	t.judgeConfirmation(ctx, start, err)
	return err
}

// judgeConfirmation records a stall if the confirmation that began at start was slow or failed.
func (t *tracker) judgeConfirmation(ctx context.Context, start time.Duration, err error) {
	switch took := t.now() - start; {
	case took > stallLimit:
		t.noteStall("a quorum did not respond in time", took)
	case err != nil && ctx.Err() == nil:
		t.noteStall("a quorum could not be reached", took)
	}
}

// touch renews sessions without acknowledging the renewals.
func (t *tracker) touch(keys []znode.SessionKey) error {
	ld, err := t.current()
	if err != nil {
		return err
	}
	return t.record(ld, keys, t.now(), nil)
}

// record renews the leases of the given sessions. If recorded is not nil, each renewed lease is stored in it at the
// index of its key.
func (t *tracker) record(ld *leadership, keys []znode.SessionKey, at time.Duration, recorded []*lease) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leading != ld {
		return errNotTracking
	}
	renewed := uint64(0)
	for i, k := range keys {
		l := ld.table.leases[k]
		if l == nil || !ld.table.renew(l, at) {
			continue
		}
		renewed++
		if recorded != nil {
			recorded[i] = l
		}
	}
	if recorded != nil {
		t.counters.renewals.Add(renewed)
	} else {
		t.counters.touches.Add(renewed)
	}
	return nil
}

// renew renews sessions and returns their leases. An acknowledged renewal also holds under the next leader: a quorum
// confirms this member's leadership after the renewal is recorded, so any later leader grants its full timeouts later
// still.
//
// A long transaction must not cost other clients their sessions, so a renewal does not wait for earlier commits to be
// applied unless they may affect its own session.
func (t *tracker) renew(ctx context.Context, keys []znode.SessionKey) ([]leaseReply, error) {
	ld, err := t.current()
	if err != nil {
		return nil, err
	}
	recorded, since := make([]*lease, len(keys)), time.Now()
	if err := t.record(ld, keys, t.now(), recorded); err != nil {
		return nil, err
	}
	start := t.now()
	unapplied, err := t.member.ConfirmLeases(ctx)
	t.judgeConfirmation(ctx, start, err)
	if err != nil {
		return nil, err
	}
	return t.reply(ld, func(sessions *znode.Sessions, now time.Duration) []leaseReply {
		replies := make([]leaseReply, 0, len(keys))
		for i, k := range keys {
			if unapplied != nil && awaitsApply(sessions, k, recorded[i], unapplied) {
				replies = append(replies, leaseReply{status: statusRetry})
				continue
			}
			replies = append(replies, ld.renewalReply(sessions, k, recorded[i], time.Since(since), now))
		}
		return replies
	})
}

// awaitsApply reports whether the reply to a renewal may depend on commits that the state lacks. If the lease could not be
// renewed, recorded is nil.
func awaitsApply(s *znode.Sessions, k znode.SessionKey, recorded *lease, unapplied *command.Unapplied) bool {
	if recorded == nil {
		return s.EndedByKey(k) == nil // One of those commits may open the session.
	}
	return unapplied.Affects(recorded.session)
}

// reply builds the replies to a request from the current state. A quorum has just confirmed this member's leadership.
func (t *tracker) reply(ld *leadership, replies func(*znode.Sessions, time.Duration) []leaseReply) ([]leaseReply, error) {
	if !t.stillLeads(ld) {
		return nil, errNotTracking
	}
	now := t.now()
	t.mu.Lock()
	defer t.mu.Unlock()
	// The state is read under the mutex, so the table contains no change that the state lacks.
	state, err := t.member.State()
	if err != nil || t.leading != ld {
		return nil, errNotTracking
	}
	return replies(state.Sessions, now), nil
}

// renewalReply returns the reply to the renewal of one session. The state includes every earlier commit that
// concerns it. If the lease could not be renewed, recorded is nil.
//
// The remaining time counts from this renewal, whose age is ago. A later renewal may already be recorded, but no quorum
// has confirmed that this member was still the leader at that time.
func (ld *leadership) renewalReply(s *znode.Sessions, k znode.SessionKey, recorded *lease, ago, now time.Duration) leaseReply {
	if recorded != nil && recorded.state == leaseActive {
		return recorded.aliveReply(recorded.timeout() - ago)
	}
	session := s.ByKey(k)
	if session == nil {
		return endedReply(s.EndedByKey(k))
	}
	if ld.table.leases[k] == nil {
		ld.table.open(session, now) // the session has only just been opened
	}
	return leaseReply{status: statusRetry}
}

// lookup returns the leases of sessions without renewing them.
func (t *tracker) lookup(ctx context.Context, owners []znode.Owner) ([]leaseReply, error) {
	ld, err := t.current()
	if err != nil {
		return nil, err
	}
	if err := t.confirm(ctx); err != nil {
		return nil, err
	}
	return t.reply(ld, func(sessions *znode.Sessions, now time.Duration) []leaseReply {
		replies := make([]leaseReply, 0, len(owners))
		for _, owner := range owners {
			replies = append(replies, ld.lookupReply(sessions, owner, now))
		}
		return replies
	})
}

// lookupReply returns the reply to the lookup of one session.
func (ld *leadership) lookupReply(sessions *znode.Sessions, owner znode.Owner, now time.Duration) leaseReply {
	session := sessions.Get(owner)
	if session == nil {
		return endedReply(sessions.Ended(owner))
	}
	l := ld.table.leases[session.Key]
	if l == nil {
		l = ld.table.open(session, now)
	}
	if l.state != leaseActive {
		return l.aliveReply(0) // its expiry has been proposed
	}
	return l.aliveReply(ld.table.deadline(l) - now)
}

// aliveReply returns the reply for a live session with the given remaining time.
func (l *lease) aliveReply(left time.Duration) leaseReply {
	ms := min(max(left.Milliseconds(), 0), l.session.Timeout)
	return leaseReply{status: statusAlive, lease: command.Lease{Owner: l.session.Owner, Alive: true, Timeout: l.session.Timeout, ExpiresIn: ms}}
}

// endedReply returns the reply for a session that has ended. If the session is unknown or forgotten, t is nil.
func endedReply(t *znode.Tombstone) leaseReply {
	if t == nil {
		return leaseReply{status: statusEnded}
	}
	return leaseReply{status: statusEnded, lease: command.Lease{Owner: t.Owner, Reason: t.Reason}}
}
