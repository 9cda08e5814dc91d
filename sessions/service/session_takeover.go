package service

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"holt/raftfsm/znode"
)

// TakeOverSession binds a session to a new connection, sets its timeout and renews it. The timeout is clamped as in
// OpenSession. The caller must then use the key and the generation of the returned session, and pass the same c to
// LogIn.
//
// For a session that was imported from ZooKeeper, owner and id are ZooKeeper's session ID and password, and c.Seen must be
// the client's last zxid.
//
// stillWanted, if not nil, must return an error if the client has abandoned its request. It is called after the session's
// generation has been read, so a client that gives up and connects elsewhere never loses its newer connection.
//
// When TakeOverSession returns, each write of an older generation is either in this member's state or will be rejected.
// The error has the code SessionExpired if a quorum confirms that no live session has this public name and ID, and the
// code SessionMoved if another connection took the session over at the same time. It has the code AuthFailed if the
// session is left to expire because its user has lost access; the client must then get no response.
func (s *Service) TakeOverSession(ctx context.Context, c *Caller, owner znode.Owner, id SessionID, timeout time.Duration,
	stillWanted func() error,
) (*znode.Session, error) {
	state, err := s.linearizableAndRenew(ctx, nil)
	if err != nil {
		return nil, err
	}
	session, err := findForTakeOver(state, uint64(owner), id, c.Seen)
	if err != nil {
		return nil, err
	}
	if session == nil {
		return nil, s.SessionEnded(SessionRef{Key: new(id.Key())}, state.Zxid)
	}
	if stillWanted != nil {
		if err := stillWanted(); err != nil {
			return nil, err
		}
	}
	// The write carries the generation that it replaces. If it is delayed until the client has connected to yet another
	// member, it is rejected and cannot take the session away from that newer connection.
	previous := *c
	previous.Session, previous.Generation = &session.Key, session.Generation()
	op := znode.TakeOverOp(s.clampSessionTimeout(timeout).Milliseconds())
	op.Session.Login = s.takeoverLogin(c, session)
	res, err := s.Write(ctx, &previous, "", op)
	if err != nil {
		return nil, err
	}
	if res.Code == znode.NoAuth {
		return nil, errLoginOverdue
	}
	if res.Code != znode.OK {
		return nil, fmt.Errorf("taking over session %s was rejected with %s", owner, res.Code)
	}
	return res.Session, nil
}

// clampSessionTimeout returns the timeout that a session gets if it requests the given one, or 0 for the default.
func (s *Service) clampSessionTimeout(timeout time.Duration) time.Duration {
	return min(max(cmp.Or(timeout, s.settings.SessionTimeout), s.settings.MinSessionTimeout), s.settings.MaxSessionTimeout)
}

// requireCurrent returns an error if, according to state, the caller's session has ended or has been taken over by a
// newer connection. The caller must have a session.
func (c *Caller) requireCurrent(state *znode.State) error {
	if c.Generation == 0 {
		return requireNotEnded(state, *c.Session)
	}
	switch live := state.Sessions.ByKey(*c.Session); {
	case live == nil: // The connection got its generation from this member, so the session cannot be too new to be known.
		return cmp.Or(requireNotEnded(state, *c.Session), error(EndedError(0).at(state.Zxid)))
	case live.Generation() > c.Generation:
		return movedError(state.Zxid)
	}
	return nil
}

func movedError(z znode.Zxid) *Error {
	return (&Error{Code: SessionMoved, Detail: "another connection has taken the session over"}).at(z)
}
