package znode

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// SessionKey is the SHA-256 hash of a session's ID. The ID is a secret token that lets its holder act as the session,
// so it is never stored.
type SessionKey [32]byte

// Owner is the public name of a session. It is the zxid of the transaction that opened the session, and is therefore
// unique. The zero value means no session.
type Owner Zxid

// String returns "s" followed by the number, or "" for the zero Owner.
func (o Owner) String() string {
	if o == 0 {
		return ""
	}
	return "s" + strconv.FormatUint(uint64(o), 10)
}

// ParseOwner parses the String form of a nonzero Owner.
func ParseOwner(s string) (o Owner, ok bool) {
	if len(s) < 2 || s[0] != 's' || s[1] == '0' {
		return 0, false
	}
	n, err := strconv.ParseUint(s[1:], 10, 63)
	return Owner(n), err == nil && Owner(n).String() == s
}

// Session is a live client session. It is immutable.
type Session struct {
	Key     SessionKey
	Owner   Owner
	Timeout int64 // milliseconds without a renewal after which the session may expire
	Opened  int64 // milliseconds since the Unix epoch
	// Used is the zxid of the session's last transaction that changed the state, or the zxid that opened it.
	Used  Zxid
	Label Label
	// User is the verified user that opened the session, or else the first that logged in on one of its connections.
	User SessionUser
	// LoginDeadline, if not 0, is the time after which the session cannot be taken over, because a login has failed or is
	// required and none has succeeded since. It is in milliseconds since the Unix epoch.
	LoginDeadline int64
	// LoginFailed means that a login has failed or was revoked during the wait for LoginDeadline, or has started it. Otherwise
	// the client has only reconnected.
	LoginFailed bool
	// Provisional marks a session that was opened without the login that its member requires, and has had none since.
	Provisional bool

	loginTerm      uint64 // the term in which LoginDeadline was set
	takeovers      uint64 // see Generation
	earlierTimeout int64  // the longest timeout before the last takeover; see LongestTimeout
}

// Reason is why a session ended.
type Reason uint8

// The reasons for which a session can end.
const (
	Expired Reason = iota + 1 // not renewed within its timeout, as determined by the leader
	Closed                    // closed by the holder of its ID
	Killed                    // ended by an operator, using its public name
	reasons
)

var reasonNames = [reasons]string{Expired: "expired", Closed: "closed", Killed: "killed"}

// String returns the name of the reason, or "" for the zero value.
func (r Reason) String() string {
	if r < reasons {
		return reasonNames[r]
	}
	return "unknown"
}

// Tombstone records a session that has ended.
type Tombstone struct {
	Key    SessionKey
	Owner  Owner
	Reason Reason
	Zxid   Zxid  // zxid at which the session ended
	Time   int64 // time at which it ended, in milliseconds since the Unix epoch
}

// SessionOp holds the arguments of an op that concerns a session.
type SessionOp struct {
	// Key identifies the session to open, or the session to close if Owner is 0.
	Key SessionKey
	// Owner identifies the session to close or check.
	Owner Owner
	// Timeout is the session timeout for OpenSession and TakeOver, in milliseconds.
	Timeout int64
	// Reason is the reason for CloseSession.
	Reason Reason
	// Term, if nonzero, makes CloseSession fail with StaleTerm in a log entry of any other term. One leader's decision
	// to expire a session must not be applied under the next leader, which has granted the session a full new timeout.
	Term uint64
	// Used has two meanings. For CloseSession with a Term, it is Session.Used as the leader saw it. If the session has
	// written since then, the op fails with SessionUsed, because that write was an acknowledged renewal. For Heard, it
	// is the zxid up to which the session has received all events.
	Used Zxid
	// Watch is the watch mode for AddWatch and RemoveWatch.
	Watch WatchMode
	// Seal is stored with the outcome of OpenSession and returned on a retry. It is zero if the transaction has no
	// idempotency key.
	Seal Seal
	// Label is the label for OpenSession.
	Label Label
	// Login is the login for OpenSession, TakeOver and SetLogin.
	Login Login
}

// Seal is a session ID encrypted with the idempotency key of the request that opened the session. It lets a retry with
// the same key recover the ID, although the ID itself is never stored.
type Seal [32]byte

// OpenSessionOp returns an op that opens a session. It must be the only op in its transaction.
func OpenSessionOp(key SessionKey, timeout int64) Op {
	return Op{Kind: OpenSession, Session: &SessionOp{Key: key, Timeout: timeout}}
}

// CloseSessionOp returns an op that closes the session with the given key. It must be the only op in its transaction.
func CloseSessionOp(key SessionKey) Op {
	return Op{Kind: CloseSession, Session: &SessionOp{Key: key, Reason: Closed}}
}

// KillSessionOp returns an op that ends the session with the public name o. It must be the only op in its transaction.
func KillSessionOp(o Owner) Op {
	return Op{Kind: CloseSession, Session: &SessionOp{Owner: o, Reason: Killed}}
}

// ExpireSessionOp returns an op that expires session o, unless the term has ended or the session has written after the
// zxid used. It must be the only op in its transaction.
func ExpireSessionOp(o Owner, used Zxid, term uint64) Op {
	return Op{Kind: CloseSession, Session: &SessionOp{Owner: o, Reason: Expired, Used: used, Term: term}}
}

// AddWatchOp returns an op that sets a watch for the transaction's session and reads the watched znode. It must be the
// only op in its transaction.
func AddWatchOp(p Path, m WatchMode) Op {
	return Op{Kind: AddWatch, Path: p, Session: &SessionOp{Watch: m}}
}

// RemoveWatchOp returns an op that removes a watch of the transaction's session, or all its watches on p if m is
// AnyWatch. It must be the only op in its transaction.
func RemoveWatchOp(p Path, m WatchMode) Op {
	return Op{Kind: RemoveWatch, Path: p, Session: &SessionOp{Watch: m}}
}

// HeardOp returns an op that acknowledges all events of the transaction's session up to a zxid. It must be the only op
// in its transaction.
func HeardOp(upTo Zxid) Op { return Op{Kind: Heard, Session: &SessionOp{Used: upTo}} }

// Label helps operators identify a session. It has no effect on behavior, and either field may be empty. Labels require
// SessionLabelRules.
type Label struct {
	Name string // chosen by the client; need not be unique
	From string // IP address from which the session was opened, without a zone
}

// maxAddressBytes is the length of the longest IP address as text.
const maxAddressBytes = len("ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255")

// Validate returns an error if the label is invalid. The error is suitable for showing to the client.
func (l Label) Validate() error {
	switch {
	case len(l.Name) > MaxSessionNameBytes:
		return fmt.Errorf("a session name may have at most %d bytes, but this one has %d", MaxSessionNameBytes, len(l.Name))
	case !utf8.ValidString(l.Name) || strings.ContainsFunc(l.Name, unicode.IsControl):
		return errors.New("a session name must be UTF-8 without control characters")
	case l.From == "":
		return nil
	}
	if a, err := netip.ParseAddr(l.From); err != nil || a.Zone() != "" {
		return fmt.Errorf("the source of a session must be an IP address, not %.50q", l.From)
	}
	return nil
}

// clone returns a copy of l that does not keep the log entry that it was decoded from in memory.
func (l Label) clone() Label { return Label{strings.Clone(l.Name), strings.Clone(l.From)} }

// Generation numbers the successive connections of a session. A protocol that ties a session to one connection puts the
// connection's generation into each transaction. Once a newer connection has taken the session over, the transactions
// of the older one are rejected, even if they were proposed earlier. The zero value disables that check. Generations
// require ZooKeeperRules.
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
	if m.rules < ZooKeeperRules {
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
