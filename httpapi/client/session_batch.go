package client

import (
	"context"
	"sync"
	"time"
)

// maxBatchSessions is the number of sessions that a member renews in one request.
const maxBatchSessions = 10_000

// renewalSchedule decides when the sessions of a Client are renewed, and combines their renewals into batches.
//
// When a session is due, it takes along every session that would be due before its own next renewal. A batch gets as much
// time as one attempt of a single renewal. If it fails, each of its sessions continues alone until a renewal succeeds, so
// a session that the leader is slow to decide on cannot hold up the others. The schedule never affects the deadline of a
// session, which only Session.acknowledge extends.
type renewalSchedule struct {
	mu       sync.Mutex        // guards joinable, the fields due and batch of each Session, and renewalBatch.remaining
	joinable map[*Session]bool // the sessions whose last renewal succeeded, and that have none in flight
}

// renewalBatch is one request that renews several sessions.
type renewalBatch struct {
	sessions  []*Session
	remaining int // the number of sessions that have not left; the last one to leave cancels the request
	cancel    context.CancelFunc
	done      chan struct{} // closed when the sessions have been rescheduled
}

// plan schedules the next renewal of a session, which may be part of a batch only if joinable is set.
func (r *renewalSchedule) plan(s *Session, wait time.Duration, joinable bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.planLocked(s, wait, joinable)
}

func (r *renewalSchedule) planLocked(s *Session, wait time.Duration, joinable bool) {
	s.due = time.Now().Add(wait)
	if joinable {
		r.joinable[s] = true
	}
}

// next returns the batch that is renewing s, which it may have just started, or else the time until s is due. If s is due
// and there is no batch, the caller must renew s alone and then call plan.
func (r *renewalSchedule) next(ctx context.Context, s *Session) (*renewalBatch, time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if wait := time.Until(s.due); s.batch != nil || wait > 0 || !r.joinable[s] {
		return s.batch, wait
	}
	delete(r.joinable, s)
	sessions, horizon := []*Session{s}, time.Now().Add(s.Timeout/3)
	for other := range r.joinable {
		if len(sessions) < maxBatchSessions && !other.due.After(horizon) {
			delete(r.joinable, other)
			sessions = append(sessions, other)
		}
	}
	if len(sessions) == 1 {
		return nil, 0
	}
	b := &renewalBatch{sessions: sessions, remaining: len(sessions), done: make(chan struct{})}
	for _, member := range sessions {
		member.batch = b
	}
	ctx, b.cancel = context.WithCancel(context.WithoutCancel(ctx))
	go r.send(ctx, b)
	return b, 0
}

// send sends a batch and reschedules its sessions. A session that was not renewed keeps its due time.
func (r *renewalSchedule) send(ctx context.Context, b *renewalBatch) {
	defer close(b.done)
	defer b.cancel()
	ids, shortest := make([]SessionID, len(b.sessions)), b.sessions[0].Timeout
	for i, s := range b.sessions {
		ids[i], shortest = s.ID, min(shortest, s.Timeout)
	}
	var tried rotation
	renewals, sent, err := b.sessions[0].base.keepaliveAll(ctx, ids, shortest/renewalDivisor, &tried)
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, s := range b.sessions {
		if s.batch != b {
			continue // The session has left.
		}
		s.batch = nil
		switch {
		case err != nil: // The error says nothing about any one session, which finds out more when it continues alone.
			s.rotation = tried
		case renewals[i].Err == nil:
			r.planLocked(s, s.acknowledge(sent, renewals[i].Next), true)
		default:
			s.recordFailure(renewals[i].Err)
		}
	}
}

// remove takes a session off the schedule. A batch in flight continues for its other sessions.
func (r *renewalSchedule) remove(s *Session) {
	r.mu.Lock()
	delete(r.joinable, s)
	b, last := s.batch, false
	if b != nil {
		s.batch = nil
		b.remaining--
		last = b.remaining == 0
	}
	r.mu.Unlock()
	if last {
		b.cancel()
		<-b.done
	}
}
