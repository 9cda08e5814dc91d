package service

import "holt/raftfsm/command"

// Monitor reports whether this member makes progress. Neither method blocks.
type Monitor interface {
	// Health returns the member's current health.
	Health() command.Health
	// Sick returns a channel that is closed once the level is command.Sick. After a recovery, it returns a new one.
	Sick() <-chan struct{}
}

// alwaysHealthy is the Monitor of a Service that was configured without one.
type alwaysHealthy struct{}

func (alwaysHealthy) Health() command.Health { return command.Health{} }
func (alwaysHealthy) Sick() <-chan struct{}  { return nil }

// Health returns this member's health. From command.Detached on, a protocol whose clients stay with one member for as long
// as it responds must close their connections and refuse new ones.
func (s *Service) Health() command.Health { return s.monitor.Health() }

// RequireAttached returns an error with the code Behind if the consistency is Local, and this member knows that its state
// may be arbitrarily old. Read calls it, and a long poll must do so again before it reports that nothing has changed.
func (s *Service) RequireAttached(consistency Consistency) error {
	if consistency != Local {
		return nil
	}
	health := s.monitor.Health()
	if health.Level < command.Detached {
		return nil
	}
	if _, err := s.reader.State(); err != nil { // There is no last state to offer, and this error says why.
		return err
	}
	const advice = "; use another member" + httpAdvice + "you can add consistency=local to read its last state"
	return &Error{Code: Behind, Detail: health.String() + advice}
}

// Sick returns a channel that is closed while this member is sick. Every request that waits for a change must then end, with
// command.ErrSick if it needs an error, so that its client resumes on another member. The backend itself refuses writes,
// renewals and linearizable reads.
func (s *Service) Sick() <-chan struct{} { return s.monitor.Sick() }
