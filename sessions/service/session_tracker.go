package service

import (
	"sync"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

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
