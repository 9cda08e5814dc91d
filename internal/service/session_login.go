package service

import (
	"context"
	"time"

	"holt/internal/service/login"
	"holt/raftfsm/znode"
)

// This file supports protocols whose clients get a session first, and log in afterwards on each of its connections.

// failureRecordWait bounds the time for which a connection stays open so that its failed login can be recorded first.
const failureRecordWait = time.Second

// earlierWait is the wait for a login that a connection found when it took its session over.
type earlierWait struct {
	deadline int64     // the session's LoginDeadline at that time, or 0
	until    time.Time // until this time, a failed login continues that wait although another login has ended it
}

// takeoverLogin returns the login for the op with which the caller takes over a session, and notes in c how it found
// the session.
func (s *Service) takeoverLogin(c *Caller, session *znode.Session) znode.Login {
	c.earlierWait = earlierWait{session.LoginDeadline, time.Now().Add(time.Duration(session.Timeout) * time.Millisecond)}
	c.Identity.ResumesVerifiedSession = session.User.Name != ""
	l := s.loginOf(c)
	if session.LoginDeadline != 0 && session.User.Name != "" && l.User.Name == "" {
		l.Await = true // Otherwise a revoked client could keep its locks by not logging in.
	}
	return l
}

// LogIn calls verify, which adds a login to c.Identity or performs one step of it, and records the outcome in the
// caller's session. The caller must hold a generation of that session. After an error, the protocol must close the
// connection.
//
// A verified login gives the session its user and ends any wait for a login, and a failure starts such a wait. A login
// that this member is slow or unable to verify does not count against the session.
func (s *Service) LogIn(ctx context.Context, c *Caller, verify func() error) error {
	live := s.sessionForLogin(c)
	if live == nil {
		return verify()
	}
	stop := s.keepDuringLogin(ctx, *c, live)
	err := verify()
	stop()
	switch user := c.Identity.SessionUser(); {
	case login.IsFailure(err):
		failure := znode.Login{Await: true}
		if time.Now().Before(c.earlierWait.until) { // A good login before each bad one must not keep the session alive.
			failure.Deadline = c.earlierWait.deadline
		}
		s.recordFailure(c, failure)
	case err != nil:
		s.excuseLogin(ctx, c)
	case user.Name != "" && (live.LoginDeadline != 0 || user.Replaces(live.User)):
		return s.setLogin(ctx, c, znode.Login{User: user})
	case c.Identity.AwaitsLogin() && live.User.Name != "" && live.LoginDeadline == 0:
		// A JWT may have expired while its client was disconnected. The connection stays open, and a valid login may
		// follow, so this write must not be left in flight as that of a failure may be.
		return s.setLogin(ctx, c, znode.Login{Await: true})
	}
	return err
}

// NoteRevocation starts the wait for a new login if err says that the credentials of the caller's connection are no
// longer valid. The protocol calls it before it closes the connection. It may block for a second.
func (s *Service) NoteRevocation(c *Caller, err error) {
	if login.IsFailure(err) {
		s.recordFailure(c, znode.Login{Await: true})
	}
}

// sessionForLogin returns the caller's session, or nil if a login cannot be recorded in it.
func (s *Service) sessionForLogin(c *Caller) *znode.Session {
	state, err := s.reader.State()
	if err != nil || c.Session == nil {
		return nil
	}
	if live := state.Sessions.ByKey(*c.Session); live != nil && s.requireUser(state, live) == nil {
		return live
	}
	return nil
}

// recordFailure starts the wait for a login, or marks the current one so that excuseLogin cannot end it. If that fails, the
// client's next failed login does it.
func (s *Service) recordFailure(c *Caller, failure znode.Login) {
	live := s.sessionForLogin(c)
	if live == nil || live.LoginFailed {
		return
	}
	// The write renews the session, so it must not follow the deadline. A provisional session holds nothing worth a write.
	if live.LoginDeadline == 0 || !live.Provisional && s.now().UnixMilli() <= live.LoginDeadline {
		ctx, cancel := context.WithTimeout(context.Background(), failureRecordWait)
		defer cancel()
		_ = s.setLogin(ctx, c, failure)
	}
}

// excuseLogin ends a wait that began only because the client had not logged in yet, since it has now tried to.
// If that fails, the session merely keeps its deadline.
func (s *Service) excuseLogin(ctx context.Context, c *Caller) {
	if live := s.sessionForLogin(c); live != nil && live.LoginDeadline != 0 && !live.LoginFailed {
		_ = s.setLogin(ctx, c, znode.Login{})
	}
}

// keepDuringLogin renews a session until stop is called, because some clients do not ping while they wait for a login.
func (s *Service) keepDuringLogin(ctx context.Context, c Caller, live *znode.Session) (stop func()) {
	stopping, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		ticker := time.NewTicker(time.Duration(live.LeaseTimeout()) * time.Millisecond / 4)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				s.excuseLogin(ctx, &c)
				s.touchUnlessRefused(live.Key)
			case <-stopping:
				return
			}
		}
	}()
	return func() {
		close(stopping)
		<-stopped
	}
}

// setLogin applies a SetLogin op. It is the member's own write, so it is neither audited nor subject to admission or to
// the caller's credentials. A connection causes only a few.
func (s *Service) setLogin(ctx context.Context, c *Caller, l znode.Login) error {
	txns := []znode.Txn{{Ops: []znode.Op{znode.SetLoginOp(l)}, Session: c.Session, Generation: c.Generation}}
	results, err := s.proposer.ProposeAllUntil(ctx, txns, s.writeTimer.after(s.settings.WriteWait))
	if err != nil {
		return err
	}
	if res := results[0]; res.Code == znode.QuotaExceeded { // The user has used up its share of sessions.
		return &Error{Code: Code(res.Code.String()), Detail: s.QuotaDetail(&res.Ops[0])}
	}
	return s.resultError(&txns[0], results[0])
}

// CloseIfProvisional closes the caller's session if it has never had the login that is required. The protocol calls it
// after it has sent a refusal on which clients give up. It may block for a second.
//
// A program that starts again after each refusal would otherwise fill its address's budget of provisional sessions. Such a
// session holds nothing, so it is safe to end it early. If that fails, it expires.
func (s *Service) CloseIfProvisional(c *Caller) {
	if live := s.sessionForLogin(c); live == nil || !live.Provisional {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), failureRecordWait)
	defer cancel()
	// The generation protects a session in which the client has since logged in on a newer connection.
	txns := []znode.Txn{{Ops: []znode.Op{znode.CloseSessionOp(*c.Session)}, Generation: c.Generation}}
	_, _ = s.proposer.ProposeAllUntil(ctx, txns, nil)
}
