package sessions

import "sync/atomic"

// Counts holds a member's lease statistics since it started. Only the leader counts renewals and touches.
type Counts struct {
	Kept      int    // leases that this member currently tracks; 0 unless it is the leader
	Renewals  uint64 // renewals for which a caller waited
	Touches   uint64 // background renewals, for which no caller waited
	Questions uint64 // batched requests that this member sent to the leader
	Stalls    uint64 // stalls that this member detected while it was the leader
}

// counters holds the running totals that Counts reports.
type counters struct {
	renewals, touches, questions, stalls atomic.Uint64
}

// Counts returns the current statistics. It never waits for another member.
func (l *Leases) Counts() Counts {
	t, c := l.tracker, &l.tracker.counters
	out := Counts{Renewals: c.renewals.Load(), Touches: c.touches.Load(), Questions: c.questions.Load(), Stalls: c.stalls.Load()}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leading != nil {
		out.Kept = len(t.leading.table.leases)
	}
	return out
}
