package service

import (
	"context"
	"sync"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// maxRenewalDelay bounds the time for which a keepalive waits for others to join it.
const maxRenewalDelay = 200 * time.Millisecond

// RenewAfterPause is Renew for a keepalive from a client that has sent nothing for the given time. Such a client is not
// working through a list of requests, so its renewal may wait briefly to share a confirmation with more others.
func (s *Service) RenewAfterPause(ctx context.Context, c *Caller, pause time.Duration) (command.Lease, error) {
	state, err := s.reader.State()
	if err != nil || c.Generation != 0 {
		return s.Renew(ctx, c)
	}
	live := state.Sessions.ByKey(*c.Session)
	if live == nil {
		return s.Renew(ctx, c)
	}
	if err := s.requireRenewable(state, live); err != nil {
		return command.Lease{}, err
	}
	keys, limit := []znode.SessionKey{*c.Session}, s.settings.LinearWait
	delay := min(renewalDelay(pause, time.Duration(live.Timeout)*time.Millisecond), limit/4)
	leases, err := s.sessions.KeepaliveWithin(ctx, keys, delay, s.keepaliveTimer.after(limit))
	if err == nil {
		s.leases.record(keys, leases)
	}
	return onlyLease(leases, err)
}

// renewalDelay returns how long a keepalive may wait for others: a small part of both the client's pause and the
// session's timeout. It is rounded down, so that the renewals of similar clients do not each reschedule the batch.
//
// A keepalive that is already late never waits. This also protects a client that renews many sessions in turn, each on
// its own connection, where the delays would add up.
func renewalDelay(pause, timeout time.Duration) time.Duration {
	if pause > timeout/2 {
		return 0
	}
	return min(pause/10, timeout/50, maxRenewalDelay).Truncate(maxRenewalDelay / 8)
}

// TrackLease follows the renewals of the caller's session that pass through this member during a long wait. The
// session is known to be alive until the given time. The returned function ends the tracking and returns the latest
// such time, which often saves asking the leader when the wait ends.
func (s *Service) TrackLease(c *Caller, until time.Time) (finish func() time.Time) {
	t, key := &s.leases, *c.Session
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.tracked[key]
	if l == nil {
		if t.tracked == nil {
			t.tracked = map[znode.SessionKey]*trackedLease{}
		}
		l = &trackedLease{}
		t.tracked[key] = l
	}
	l.users++
	l.extend(until)
	return func() time.Time {
		t.mu.Lock()
		defer t.mu.Unlock()
		if l.users--; l.users == 0 {
			delete(t.tracked, key)
		}
		return l.until
	}
}

// leaseTracker holds the leases that TrackLease follows. There are no more of them than waiting requests.
type leaseTracker struct {
	mu      sync.Mutex // guards tracked and its values
	tracked map[znode.SessionKey]*trackedLease
}

type trackedLease struct {
	until time.Time
	users int
}

func (l *trackedLease) extend(until time.Time) {
	if until.After(l.until) {
		l.until = until
	}
}

// record notes leases that have just been renewed.
func (t *leaseTracker) record(keys []znode.SessionKey, leases []command.Lease) {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.tracked) == 0 {
		return
	}
	for i, key := range keys {
		if l := t.tracked[key]; l != nil && leases[i].Alive {
			l.extend(now.Add(time.Duration(leases[i].ExpiresIn) * time.Millisecond))
		}
	}
}
