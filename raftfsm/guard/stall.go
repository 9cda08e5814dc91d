package guard

import (
	"sync"
	"sync/atomic"
	"time"
)

// Stall tracks how long the disk writes in flight have been running. The stores record their calls in it, and Transport
// and the member's watchdog read it. The zero value is ready to use.
type Stall struct {
	allowance atomic.Int64 // a time.Duration; see SetAllowance

	mu      sync.Mutex // guards next and running
	next    uint64
	running map[uint64]time.Time // start time of each store call in flight; Raft has only a few at once
}

// begin records the start of a store call. The caller must call end when the store call has returned.
func (s *Stall) begin() (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running == nil {
		s.running = make(map[uint64]time.Time)
	}
	id := s.next
	s.next++
	s.running[id] = time.Now()
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.running, id)
	}
}

// Longest returns how long the oldest store call in flight has been running, or zero if there is none.
func (s *Stall) Longest() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	var longest time.Duration
	for _, start := range s.running {
		longest = max(longest, time.Since(start))
	}
	return longest
}

// SetAllowance extends the limit of Stalled by d. A member calls it while the other members' disks are slow too, because
// replacing it would then gain nothing.
func (s *Stall) SetAllowance(d time.Duration) { s.allowance.Store(int64(d)) }

// Stalled reports whether any store call has been running for longer than limit plus the allowance. It returns false if
// limit is zero or negative.
func (s *Stall) Stalled(limit time.Duration) bool {
	return limit > 0 && s.Longest() > limit+time.Duration(s.allowance.Load())
}
