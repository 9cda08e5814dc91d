package znode

// Generation numbers the successive connections of a session. A protocol that ties a session to one connection puts the
// connection's generation into each transaction. Once a newer connection has taken the session over, the transactions
// of the older one are rejected, even if they were proposed earlier. The zero value disables that check. Generations
// require SeventhRules.
type Generation uint64

// FirstGeneration is the generation of a session that has never been taken over.
const FirstGeneration Generation = 1

// Generation returns the generation of the session's newest connection.
func (s *Session) Generation() Generation { return FirstGeneration + Generation(s.takeovers) }

// LongestTimeout returns the longest timeout that the session has ever had, in milliseconds. A lease that was granted
// before a takeover shortened the timeout may still be running, and it cannot last longer than this.
func (s *Session) LongestTimeout() int64 { return max(s.LeaseTimeout(), s.earlierTimeout) }

// TakeOverOp returns an op that starts the next generation of the transaction's session and sets its timeout in
// milliseconds. It must be the only op in its transaction. If the transaction has a generation, the op is a
// compare-and-swap on it. After the session's LoginDeadline, the op is rejected with NoAuth and renews nothing.
func TakeOverOp(timeout int64) Op { return Op{Kind: TakeOver, Session: &SessionOp{Timeout: timeout}} }

// takeOver applies a TakeOver op. The updated session is stored by markSessionUsed and returned in Result.Session.
func (m *Machine) takeOver(op *Op) OpResult {
	if m.rules < SeventhRules {
		return refused(BadArguments, Root, nil) // The proposer should have checked the rules.
	}
	if !m.loginWithinShare(op.Session.Login) {
		return exceeded(ShareLimit, Root)
	}
	s := *m.session
	s.takeovers, s.earlierTimeout, s.Timeout = s.takeovers+1, s.LongestTimeout(), op.Session.Timeout
	if s.LoginDeadline != 0 { // A client that cannot log in must not gain time by asking for a longer timeout.
		s.Timeout = min(s.Timeout, m.session.Timeout)
	}
	s.Provisional = s.Provisional && op.Session.Login.Await
	m.recordLogin(&s, op.Session.Login)
	m.session, m.dirty = &s, true
	return OpResult{}
}

// sessionMoved reports whether txn belongs to another generation of a live session than the current one.
func (m *Machine) sessionMoved(txn *Txn) bool {
	if txn.Generation == 0 {
		return false
	}
	key := txn.Session
	if key == nil {
		key = &txn.Ops[0].Session.Key // Validate ensures that this op closes a session.
	}
	s := m.sessions.ByKey(*key)
	return s != nil && s.Generation() != txn.Generation
}

// generationsSection stores the generation and the earlier timeout of each session that has been taken over.
var generationsSection = optionalSection{
	tag:     14,
	present: func(s *State) bool { return len(s.Sessions.takenOver()) > 0 },
	encode: func(e *encoder, s *State) {
		sessions := s.Sessions.takenOver()
		e.num(uint64(len(sessions)))
		for _, session := range sessions {
			e.write(appendNums(e.buf[:0], uint64(session.Owner), session.takeovers, uint64(session.earlierTimeout)))
		}
	},
	decode: func(d *decoder, s *State) error {
		last := Owner(0)
		for range d.count(MaxSessions) {
			// Each takeover uses a zxid.
			owner, takeovers, timeout := Owner(d.num()), d.count(uint64(s.Zxid)), d.count(MaxSessionTimeout)
			if d.bad != nil {
				return d.bad
			}
			found := s.Sessions.Get(owner)
			if found == nil || owner <= last || takeovers == 0 || timeout == 0 {
				return corrupt("the generation of session %s is invalid", owner)
			}
			session := *found
			session.takeovers, session.earlierTimeout = takeovers, int64(timeout)
			s.Sessions.update(&session)
			last = owner
		}
		return d.bad
	},
}

// takenOver returns the live sessions that have been taken over, oldest first.
func (s *Sessions) takenOver() (sessions []*Session) {
	for session := range s.All(0) {
		if session.takeovers > 0 {
			sessions = append(sessions, session)
		}
	}
	return sessions
}
