package znode

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Limits on the logins of sessions. docs/design/session-users.md explains them.
const (
	// MaxSessionUserBytes limits the name of a session's user. A longer name is truncated. The name does not count
	// towards the size of the state, so that a login cannot fail for lack of space.
	MaxSessionUserBytes = 256
	// MaxProvisionalTime limits both the lease of a provisional session and its wait for a login, in milliseconds.
	MaxProvisionalTime = 10_000
	// MaxProvisionalSessions limits the provisional sessions of the cluster.
	MaxProvisionalSessions = 1024
	// modestProvisionalSessions is the number of provisional sessions that one address may have once half of
	// MaxProvisionalSessions are in use.
	modestProvisionalSessions = 4
	// maxLoginMargin limits the time by which the wait for a login is shorter than the timeout, in milliseconds.
	maxLoginMargin = 1000
)

// UserSource says how the user of a session was verified.
type UserSource uint8

// The sources of users. Their numbers are stored in the log and in snapshots.
const (
	// CertificateUser is the subject of a client certificate. Any other login replaces it.
	CertificateUser UserSource = iota + 1
	// LocalUser is an account or an entry of the users file, so a member can tell whether it has been removed.
	LocalUser
	// ExternalUser is any other user, such as the superuser or one that an identity provider vouches for.
	ExternalUser
	userSources
)

// SessionUser is the verified user of a session. The zero value means that there is none. It requires SessionLoginRules.
type SessionUser struct {
	Name   string
	Source UserSource
}

// NewSessionUser returns a valid SessionUser for any name, which is safe to print. If the name had to be changed for
// that, it can no longer be looked up, so a local user becomes an external one.
func NewSessionUser(name string, source UserSource) SessionUser {
	if name == "" {
		return SessionUser{}
	}
	printable := strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return utf8.RuneError
		}
		return r
	}, name)
	if len(printable) > MaxSessionUserBytes {
		printable = strings.ToValidUTF8(printable[:MaxSessionUserBytes], "")
	}
	if printable != name && source == LocalUser {
		source = ExternalUser
	}
	return SessionUser{printable, source}
}

// Replaces reports whether a login as u changes the user of a session that has the user old.
func (u SessionUser) Replaces(old SessionUser) bool {
	return u.Name != "" && (old.Name == "" || old.Source == CertificateUser && u.Source != CertificateUser)
}

func (u SessionUser) validate() error {
	if u.Source >= userSources || (u.Name == "") != (u.Source == 0) || u != NewSessionUser(u.Name, u.Source) {
		return errors.New("the user of the session is malformed")
	}
	return nil
}

// Login describes the connection of a session to OpenSession, TakeOver and SetLogin. Any but the zero value requires
// SessionLoginRules.
type Login struct {
	// User is the verified user of the connection, if it has one.
	User SessionUser
	// Await starts the wait for a login, unless the session is already waiting. If it is false, the wait ends. A session
	// that is opened with Await is provisional, and SetLogin with Await reports a failed login.
	Await bool
	// Deadline, if not 0, is the latest end of the wait. It continues a wait that an earlier op has ended.
	Deadline int64
}

// SetLoginOp returns an op that records the login of the transaction's session. It must be the only op in its
// transaction.
func SetLoginOp(l Login) Op { return Op{Kind: SetLogin, Session: &SessionOp{Login: l}} }

func (op *Op) validateLogin() error {
	l := op.Session.Login
	switch {
	case l != Login{} && !op.has(takesLogin):
		return fmt.Errorf("%s takes no login", op.Kind)
	case l.Deadline < 0, l.Deadline != 0 && !l.Await, l.Await && l.User != SessionUser{}:
		return fmt.Errorf("the login of %s is inconsistent", op.Kind)
	}
	return l.User.validate()
}

// LeaseTimeout returns the time in milliseconds for which a renewal keeps the session alive. It is shorter than Timeout
// only for a provisional session, which holds nothing that its client could rely on.
func (s *Session) LeaseTimeout() int64 {
	if s.Provisional {
		return min(s.Timeout, MaxProvisionalTime)
	}
	return s.Timeout
}

// loginWait returns how long the session is renewed without a login, in milliseconds. It is a little less than one
// timeout, which leaves time to notice a revocation and to commit the expiry within two.
func (s *Session) loginWait() int64 {
	timeout := s.LeaseTimeout()
	return timeout - min(timeout/4, maxLoginMargin)
}

// awaitsLogin reports whether s has a login deadline from the current term. A new leader starts the wait again, as it
// does with a lease, because no client can log in during an election.
func (m *Machine) awaitsLogin(s *Session) bool { return s.LoginDeadline != 0 && s.loginTerm == m.term }

// takeoverIsOverdue reports whether txn takes over the transaction's session after its login deadline.
func (m *Machine) takeoverIsOverdue(txn *Txn) bool {
	return txn.Ops[0].Kind == TakeOver && m.awaitsLogin(m.session) && m.now > m.session.LoginDeadline
}

// recordLogin applies l to s, which must not be shared yet.
func (m *Machine) recordLogin(s *Session, l Login) {
	if m.rules < SessionLoginRules { // The proposer should have checked the rules.
		return
	}
	if l.User.Replaces(s.User) {
		s.User, s.Provisional = SessionUser{strings.Clone(l.User.Name), l.User.Source}, false
	}
	if !l.Await {
		s.LoginDeadline, s.loginTerm, s.LoginFailed = 0, 0, false
		return
	}
	if !m.awaitsLogin(s) {
		s.LoginDeadline, s.loginTerm = m.now+s.loginWait(), m.term
	}
	if l.Deadline != 0 {
		s.LoginDeadline = min(s.LoginDeadline, l.Deadline)
	}
}

// setLogin applies a SetLogin op. The updated session is stored by markSessionUsed and returned in Result.Session.
func (m *Machine) setLogin(op *Op) OpResult {
	if m.rules < SessionLoginRules {
		return refused(BadArguments, Root, nil) // The proposer should have checked the rules.
	}
	if !m.loginWithinShare(op.Session.Login) {
		return exceeded(ShareLimit, Root)
	}
	s := *m.session
	m.recordLogin(&s, op.Session.Login)
	s.LoginFailed = op.Session.Login.Await
	if s != *m.session {
		m.session, m.dirty = &s, true
	}
	return OpResult{}
}

// AdmitsProvisional reports whether another provisional session may be opened from an address. The second half of the
// budget is kept for addresses that have few.
func (s *Sessions) AdmitsProvisional(from string) bool {
	if n := s.provisional.Len(); n < MaxProvisionalSessions/2 || n >= MaxProvisionalSessions {
		return n < MaxProvisionalSessions
	}
	held := 0
	treeOf(s.provisional).Ascend(&Session{Label: Label{From: from}}, func(other *Session) bool {
		if other.Label.From == from {
			held++
		}
		return other.Label.From == from && held < modestProvisionalSessions
	})
	return held < modestProvisionalSessions
}

// hasLogin reports whether the session has any of the fields that loginsSection stores.
func (s *Session) hasLogin() bool {
	return s.User != SessionUser{} || s.Provisional || s.LoginFailed || s.LoginDeadline != 0 || s.loginTerm != 0
}

// These flags are added to the source of the user in loginsSection.
const (
	provisionalFlag = 0x80
	loginFailedFlag = 0x40
)

// loginFlags returns the source of the user and the flags as one number.
func (s *Session) loginFlags() uint64 {
	flags := uint64(s.User.Source)
	if s.Provisional {
		flags |= provisionalFlag
	}
	if s.LoginFailed {
		flags |= loginFailedFlag
	}
	return flags
}

// loginsSection stores the user and the login deadline of each session that has either or is provisional. It is
// omitted if State.Plain has lowered the rules, since a restore ends all sessions.
var loginsSection = optionalSection{
	tag:     17,
	present: func(s *State) bool { return s.Rules >= SessionLoginRules && s.Sessions.numWithLogin() > 0 },
	encode: func(e *encoder, s *State) {
		e.num(uint64(s.Sessions.numWithLogin()))
		for n := range s.Sessions.All(0) {
			if n.hasLogin() {
				b := appendNums(e.buf[:0], uint64(n.Owner), n.loginFlags(), uint64(n.LoginDeadline), n.loginTerm)
				e.write(appendString(b, n.User.Name))
			}
		}
	},
	decode: (*decoder).logins,
}

func (s *Sessions) numWithLogin() (n int) {
	for session := range s.All(0) {
		if session.hasLogin() {
			n++
		}
	}
	return n
}

func (d *decoder) logins(s *State) error {
	last := Owner(0)
	for range d.count(MaxSessions) {
		owner, flags, deadline, term := Owner(d.num()), d.count(0xff), int64(d.num()), d.num()
		name, err := d.str(MaxSessionUserBytes)
		if err != nil {
			return err
		}
		found := s.Sessions.Get(owner)
		if found == nil || owner <= last || s.Rules < SessionLoginRules {
			return corrupt("the login of session %s is unexpected", owner)
		}
		session := *found
		session.User = SessionUser{string(name), UserSource(flags &^ (provisionalFlag | loginFailedFlag))}
		session.LoginFailed = flags&loginFailedFlag != 0
		session.Provisional, session.LoginDeadline, session.loginTerm = flags&provisionalFlag != 0, deadline, term
		if !session.hasLogin() || deadline < 0 || (deadline == 0 && (term != 0 || session.LoginFailed)) || session.User.validate() != nil {
			return corrupt("the login of session %s is invalid", owner)
		}
		s.Sessions.update(&session)
		last = owner
	}
	return d.bad
}
