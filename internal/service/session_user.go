package service

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// A session whose user has lost access is never ended early. It is no longer renewed, and so expires like the session of
// a client that has crashed. docs/design/session-users.md has the argument.

// A handshake looks again for room for a provisional session after these average pauses. They double, because thousands of
// waiting handshakes would otherwise take the CPU from the logins that free the room.
const (
	firstProvisionalPause = 50 * time.Millisecond
	maxProvisionalPause   = 800 * time.Millisecond
)

var (
	errLoginOverdue = &Error{Code: AuthFailed, Detail: "the session is no longer renewed, because its client has not logged in successfully in time"}
	errProvisional  = &Error{Code: AuthFailed, Detail: "the session cannot be used until its client has logged in on the ZooKeeper port"}

	errTooManyProvisional = &Error{
		Code:   Throttled,
		Detail: fmt.Sprintf("too many sessions have not logged in yet; the cluster allows %d, and fewer from one address", znode.MaxProvisionalSessions),
	}
)

// requireUser returns an error with the code AuthFailed if the user of a live session has been removed.
func (s *Service) requireUser(state *znode.State, live *znode.Session) error {
	if s.logins.IsRemoved(state.Accounts, live.User) {
		return &Error{Code: AuthFailed, Detail: fmt.Sprintf("session %s is no longer renewed, because its user %q was removed", live.Owner, live.User.Name)}
	}
	return nil
}

// requireRenewable returns an error with the code AuthFailed if a live session must be left to expire. Every renewal is
// preceded by this check, including the one that a write implies.
func (s *Service) requireRenewable(state *znode.State, live *znode.Session) error {
	if live.LoginDeadline != 0 && s.now().UnixMilli() > live.LoginDeadline {
		return errLoginOverdue
	}
	return s.requireUser(state, live)
}

// isRefused reports whether state knows the session, and requireRenewable rejects it.
func (s *Service) isRefused(state *znode.State, key znode.SessionKey) bool {
	live := state.Sessions.ByKey(key)
	return live != nil && s.requireRenewable(state, live) != nil
}

// touchUnlessRefused renews a session in the background, unless requireRenewable rejects it.
func (s *Service) touchUnlessRefused(key znode.SessionKey) {
	if state, err := s.reader.State(); err != nil || !s.isRefused(state, key) {
		s.sessions.Touch(key)
	}
}

// requireWritable returns an error with the code AuthFailed if the caller's session may not write the given op.
func (s *Service) requireWritable(state *znode.State, c *Caller, first *znode.Op) error {
	if c.Session == nil || first.Kind == znode.CloseSession {
		return nil
	}
	switch live := state.Sessions.ByKey(*c.Session); {
	case live == nil:
		return nil
	case first.Kind == znode.TakeOver: // Apply checks the login deadline, because only it knows the term.
		return s.requireUser(state, live)
	case live.Provisional:
		return errProvisional
	default:
		return s.requireRenewable(state, live)
	}
}

// keepaliveUnlessRefused renews those sessions that requireRenewable accepts, and returns a lease for every key.
func (s *Service) keepaliveUnlessRefused(ctx context.Context, keys []znode.SessionKey, send keepaliveFunc) ([]command.Lease, error) {
	state, err := s.reader.State()
	if err != nil {
		return send(ctx, keys) // A member that has not caught up can still forward the renewal.
	}
	var refused map[znode.SessionKey]bool
	for _, key := range keys {
		if s.isRefused(state, key) {
			if refused == nil {
				refused = map[znode.SessionKey]bool{}
			}
			refused[key] = true
		}
	}
	if refused == nil {
		return send(ctx, keys)
	}
	var renewed []command.Lease
	if others := slices.DeleteFunc(slices.Clone(keys), func(key znode.SessionKey) bool { return refused[key] }); len(others) > 0 {
		if renewed, err = send(ctx, others); err != nil {
			return nil, err
		}
	}
	leases := make([]command.Lease, len(keys))
	for i, key := range keys {
		if refused[key] {
			leases[i].Refused = true
		} else {
			leases[i], renewed = renewed[0], renewed[1:]
		}
	}
	return leases, nil
}

// LeaseError returns the error for a lease that was not renewed.
func LeaseError(l *command.Lease) *Error {
	if l.Refused {
		return &Error{Code: AuthFailed, Detail: "the session is no longer renewed, because its user was removed or its logins keep failing"}
	}
	return EndedError(l.Reason)
}

// loginOf describes the caller to an op that opens or takes over a session.
func (s *Service) loginOf(c *Caller) znode.Login {
	return znode.Login{User: c.Identity.SessionUser(), Await: s.RequireLogin(c) != nil}
}

// writeOpenSession is Write for an op that opens a session. A provisional session waits for room in its budget, since
// those of legitimate clients leave it within moments.
func (s *Service) writeOpenSession(ctx context.Context, c *Caller, key string, op znode.Op) (*znode.Result, error) {
	if !op.Session.Login.Await {
		return s.Write(ctx, c, key, op)
	}
	hasRoom := func() bool {
		state, err := s.reader.State()
		return err != nil || state.Sessions.Len() < znode.MaxSessions && state.Sessions.AdmitsProvisional(op.Session.Label.From)
	}
	deadline := time.Now().Add(s.settings.WriteWait)
	for pause := firstProvisionalPause; ctx.Err() == nil && time.Now().Before(deadline); pause = min(2*pause, maxProvisionalPause) {
		if hasRoom() {
			// Other sessions may have taken the room while this one was in flight.
			res, err := s.Write(ctx, c, key, op)
			if err != nil || res.Code != znode.QuotaExceeded || res.Ops[0].Limit != znode.CountLimit {
				return res, err
			}
		}
		select {
		case <-time.After(pause/2 + rand.N(pause)):
		case <-ctx.Done():
		}
	}
	return nil, errTooManyProvisional
}
