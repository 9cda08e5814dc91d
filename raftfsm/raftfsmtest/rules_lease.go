package raftfsmtest

import (
	"sync"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// leaseRecord remembers how long each session has been promised to live.
type leaseRecord struct {
	*verdicts

	mu       sync.Mutex // guards promises and their fields
	promises map[znode.Owner]*promise
}

// promise is the record of one session.
type promise struct {
	used    znode.Zxid // the latest transaction of the session that any member has applied
	until   time.Time
	expired time.Time // when the first member applied the expiry, or zero
}

// Renewed reports the result of a keepalive for the rule LeasesHold. The cluster sees the renewals by transactions itself,
// but a keepalive leaves no trace in the log. It may be called from any goroutine.
func (c *Cluster) Renewed(lease command.Lease) {
	if lease.Alive && lease.ExpiresIn > 0 {
		c.leases.update(lease.Owner, func(p *promise) { p.extend(lease.ExpiresIn) })
	}
}

// extend promises that the session lives for the given number of milliseconds from now.
func (p *promise) extend(ms int64) {
	if until := time.Now().Add(time.Duration(ms) * time.Millisecond); until.After(p.until) {
		p.until = until
	}
}

// update changes the record of a session, and then checks it.
func (r *leaseRecord) update(owner znode.Owner, change func(*promise)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.promises[owner]
	if p == nil {
		p = new(promise)
		r.promises[owner] = p
	}
	change(p)
	if !p.expired.IsZero() && p.expired.Before(p.until) {
		r.broken(LeasesHold, "session %s expired %v early", owner, p.until.Sub(p.expired))
	}
}

// observedSessions passes a process's session changes to the record, and then to its leases.
type observedSessions struct {
	raftfsm.Sessions
	record  *leaseRecord
	process *process
}

// Applied counts a transaction as a renewal from the moment at which the first member applies it. No client can have sent
// it any later.
func (s observedSessions) Applied(changes []command.SessionChange) {
	for _, c := range changes {
		expired := c.Kind == command.SessionClosed && s.hasExpired(c.Session.Owner)
		s.record.update(c.Session.Owner, func(p *promise) {
			switch {
			case expired && p.expired.IsZero():
				p.expired = time.Now()
			case c.Kind != command.SessionClosed && c.Session.Used > p.used:
				p.used = c.Session.Used
				p.extend(c.Session.LeaseTimeout())
			}
		})
	}
	s.Sessions.Applied(changes)
}

// hasExpired reports whether a session that has ended was expired rather than closed. A member that is not ready yet cannot
// tell, but the leader that proposes an expiry is ready.
func (s observedSessions) hasExpired(owner znode.Owner) bool {
	if s.process.host.up.Load() != s.process {
		return false
	}
	state, err := s.process.node.State()
	if err != nil {
		return false
	}
	tombstone := state.Sessions.Ended(owner)
	return tombstone != nil && tombstone.Reason == znode.Expired
}
