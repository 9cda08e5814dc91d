package sessions

import (
	"sort"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// lease is the leader's record of a live session.
type lease struct {
	session *znode.Session // shared with the replicated state
	expiry  *znode.Op      // the proposed expiry; meaningless while the lease is active
	renewed time.Duration  // the time of the last renewal, on the tracker's clock
	state   leaseState
}

// leaseState determines whether a lease can be renewed.
type leaseState uint8

const (
	leaseActive        leaseState = iota
	leaseExpiring                 // the expiry has been proposed, so the lease cannot be renewed
	leaseExpiryUnknown            // like leaseExpiring, and the outcome of a proposal is unknown
	leaseEnded                    // the session has ended
)

// deadlineCheck schedules the next check of a lease, which is never later than its deadline.
type deadlineCheck struct {
	at    time.Duration
	lease *lease
}

// leaseTable holds the leases of one leader's term. It is not safe for concurrent use.
type leaseTable struct {
	leases map[znode.SessionKey]*lease
	checks []deadlineCheck // a min-heap by time; contains every active lease once, and possibly others
	stale  int             // the approximate number of checks whose leases are not active
	// grants lists the times at which all sessions were granted a full timeout, in order. Only the first grant after a
	// lease's last renewal applies to it. Otherwise, occasional stalls could keep a silent session alive indefinitely.
	grants []time.Duration
	// promised holds, for the few sessions whose timeout was shortened, the time until which they may have been promised
	// to live under the earlier timeout. Their deadlines are never before it, so a deadline never moves back.
	promised map[*lease]time.Duration
}

// maxGrants bounds the remembered grants. When the oldest is dropped, its leases count from the next one.
const maxGrants = 64

// maxStale is the number of stale checks, beyond half of all checks, that triggers a sweep.
const maxStale = 1024

// newLeaseTable returns a table in which every session has a full timeout, starting now.
func newLeaseTable(s *znode.Sessions, now time.Duration) *leaseTable {
	n := s.Len()
	t := &leaseTable{leases: make(map[znode.SessionKey]*lease, n), checks: make([]deadlineCheck, 0, n), promised: map[*lease]time.Duration{}}
	for session := range s.All(0) {
		t.open(session, now)
	}
	return t
}

func (l *lease) timeout() time.Duration {
	return time.Duration(l.session.LeaseTimeout()) * time.Millisecond
}

func (t *leaseTable) deadline(l *lease) time.Duration {
	at := l.renewed
	if i := sort.Search(len(t.grants), func(i int) bool { return t.grants[i] > at }); i < len(t.grants) {
		at = t.grants[i]
	}
	return max(at+l.timeout(), t.promised[l])
}

// renewAll sets the renewal time of every lease to now. It compensates for the time taken to build the table.
func (t *leaseTable) renewAll(now time.Duration) {
	for _, l := range t.leases {
		l.renewed = now
	}
}

// grant gives every session a full timeout from now, except those that have been silent since the previous grant.
func (t *leaseTable) grant(now time.Duration) {
	if len(t.grants) == maxGrants {
		t.grants = t.grants[:copy(t.grants, t.grants[1:])]
	}
	t.grants = append(t.grants, now)
}

// open creates the lease of a session, or renews it if it exists.
func (t *leaseTable) open(s *znode.Session, now time.Duration) *lease {
	l := t.leases[s.Key]
	if l == nil {
		l = &lease{session: s, renewed: now}
		if longest := s.LongestTimeout(); longest > s.LeaseTimeout() { // An earlier leader may have granted such a lease.
			t.promised[l] = now + time.Duration(longest)*time.Millisecond
		}
		t.leases[s.Key] = l
		t.push(l)
	}
	t.renew(l, now)
	return l
}

// renew renews a lease and reports whether that was possible. A renewal that arrives late never shortens the lease.
func (t *leaseTable) renew(l *lease, at time.Duration) bool {
	if l.state != leaseActive {
		return false
	}
	l.renewed = max(l.renewed, at)
	return true
}

// revive reactivates a lease whose expiry was proposed, with a full timeout.
func (t *leaseTable) revive(l *lease, now time.Duration) {
	l.state, l.renewed = leaseActive, max(l.renewed, now)
	t.push(l)
}

// reviveFor is like revive, but leaves only the given time for a renewal.
func (t *leaseTable) reviveFor(l *lease, now, left time.Duration) {
	t.revive(l, now-max(0, l.timeout()-left))
}

// remove deletes the lease of an ended session.
func (t *leaseTable) remove(l *lease) {
	if l.state == leaseEnded {
		return
	}
	if l.state == leaseActive {
		t.stale++
	}
	l.state = leaseEnded
	delete(t.leases, l.session.Key)
	delete(t.promised, l)
	if t.stale > maxStale+len(t.checks)/2 {
		t.sweep()
	}
}

// apply updates the leases with committed changes. Applying a change twice is harmless.
func (t *leaseTable) apply(changes []command.SessionChange, now time.Duration) {
	for _, c := range changes {
		l := t.leases[c.Session.Key]
		switch {
		case c.Kind == command.SessionOpened:
			t.open(c.Session, now)
		case l == nil:
		case c.Kind == command.SessionUsed:
			if c.Session.Timeout < l.session.Timeout {
				t.promised[l] = t.deadline(l)
			}
			l.session = c.Session
			// Unlike a keepalive, a transaction counts in every state. An expiry that was proposed before it is rejected.
			l.renewed = max(l.renewed, now)
		case c.Kind == command.SessionClosed:
			t.remove(l)
		}
	}
}

// due reports whether any session has passed its deadline. It performs at most steps checks; if they were not enough,
// complete is false.
func (t *leaseTable) due(now time.Duration, steps int) (due, complete bool) {
	for range steps {
		if len(t.checks) == 0 || t.checks[0].at > now {
			return false, true
		}
		if t.checkFirst(now) != nil {
			return true, true
		}
	}
	return false, false
}

// takeOverdue appends overdue leases to batch, up to its capacity, and marks them as expiring in the given term. It
// performs at most steps checks; if they were not enough, complete is false.
func (t *leaseTable) takeOverdue(batch []*lease, now time.Duration, term uint64, steps int) (taken []*lease, complete bool) {
	for range steps {
		if len(batch) == cap(batch) || len(t.checks) == 0 || t.checks[0].at > now {
			return batch, true
		}
		if l := t.checkFirst(now); l != nil {
			l.state = leaseExpiring
			end := znode.ExpireSessionOp(l.session.Owner, l.session.Used, term)
			l.expiry = &end
			t.pop()
			batch = append(batch, l)
		}
	}
	return batch, false
}

// checkFirst returns the lease at the top of the heap if it is overdue. Otherwise it reschedules or removes that check
// and returns nil.
func (t *leaseTable) checkFirst(now time.Duration) *lease {
	l := t.checks[0].lease
	if l.state != leaseActive {
		t.pop()
		t.stale = max(t.stale-1, 0)
		return nil
	}
	if d := t.deadline(l); d > now {
		t.checks[0].at = d
		t.down(0)
		return nil
	}
	return l
}

func (t *leaseTable) push(l *lease) {
	t.checks = append(t.checks, deadlineCheck{t.deadline(l), l})
	for i := len(t.checks) - 1; i > 0; {
		parent := (i - 1) / 2
		if t.checks[parent].at <= t.checks[i].at {
			break
		}
		t.checks[parent], t.checks[i] = t.checks[i], t.checks[parent]
		i = parent
	}
}

func (t *leaseTable) pop() {
	last := len(t.checks) - 1
	t.checks[0] = t.checks[last]
	t.checks[last] = deadlineCheck{}
	t.checks = t.checks[:last]
	t.down(0)
}

func (t *leaseTable) down(i int) {
	for {
		child := 2*i + 1
		if child >= len(t.checks) {
			return
		}
		if right := child + 1; right < len(t.checks) && t.checks[right].at < t.checks[child].at {
			child = right
		}
		if t.checks[i].at <= t.checks[child].at {
			return
		}
		t.checks[i], t.checks[child] = t.checks[child], t.checks[i]
		i = child
	}
}

// sweep removes the checks of inactive leases. Without it, the check of a closed session would remain for the session's
// whole timeout.
func (t *leaseTable) sweep() {
	kept := t.checks[:0]
	for _, e := range t.checks {
		if e.lease.state == leaseActive {
			kept = append(kept, e)
		}
	}
	clear(t.checks[len(kept):])
	t.checks, t.stale = kept, 0
	for i := len(kept)/2 - 1; i >= 0; i-- {
		t.down(i)
	}
}
