package service

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"math"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// lookupWait bounds the wait for leases in Leases, where they are optional.
const lookupWait = time.Second

// SessionRef names a session, either by the key of its secret ID or by its public name.
type SessionRef struct {
	Key   *znode.SessionKey // nil if Owner names the session
	Owner znode.Owner
}

// in looks the session up. Both results are nil if the state does not know it.
func (r SessionRef) in(state *znode.State) (*znode.Session, *znode.Tombstone) {
	if r.Key != nil {
		return state.Sessions.ByKey(*r.Key), state.Sessions.EndedByKey(*r.Key)
	}
	return state.Sessions.Get(r.Owner), state.Sessions.Ended(r.Owner)
}

// EndedError returns the error for a session that has ended for the given reason, which is 0 if it is not known.
func EndedError(reason znode.Reason) *Error {
	e := &Error{Code: SessionExpired, Reason: reason.String()}
	switch reason {
	case 0:
		e.Reason, e.Detail = "unknown", "the session ended long ago or never existed"
	case znode.Expired:
		e.Detail = "the session has expired because it was not renewed in time"
	case znode.Closed:
		e.Detail = "the session was closed"
	case znode.Killed:
		e.Detail = "the session was ended by an operator"
	}
	return e
}

// SessionEnded returns the error for a session that the transaction at zxid z found to have ended.
func (s *Service) SessionEnded(ref SessionRef, z znode.Zxid) *Error {
	var reason znode.Reason
	if state, err := s.reader.State(); err == nil {
		if _, ended := ref.in(state); ended != nil {
			reason = ended.Reason
		}
	}
	return EndedError(reason).at(z)
}

// RequireNotEnded returns an error if, according to this view, the caller's session has ended or has been taken over by
// a newer connection. It does not renew the session.
func (v View) RequireNotEnded() error { return v.RequireNotEndedFor(v.caller) }

// RequireNotEndedFor is like RequireNotEnded for another caller, so that one view serves to check many connections.
func (v View) RequireNotEndedFor(c *Caller) error {
	if c.Session == nil {
		return nil
	}
	return c.requireCurrent(v.state)
}

func requireNotEnded(state *znode.State, key znode.SessionKey) error {
	if ended := state.Sessions.EndedByKey(key); ended != nil {
		return EndedError(ended.Reason).at(state.Zxid)
	}
	return nil
}

// RequireAlive checks and renews the caller's session, if it has one, for an operation that reads no state.
func (s *Service) RequireAlive(ctx context.Context, c *Caller) error {
	if c.Session == nil {
		return nil
	}
	state, err := s.reader.State()
	if err != nil {
		return err
	}
	return s.checkSession(ctx, c, state, true)
}

// checkSession is the session check of every read. It returns an error if the caller has a session that has ended or has
// been taken over. Otherwise it renews the session if renew is set, unless the request has waited.
func (s *Service) checkSession(ctx context.Context, c *Caller, state *znode.State, renew bool) (err error) {
	if c.Session == nil {
		return nil
	}
	if c.Waited {
		if live := state.Sessions.ByKey(*c.Session); live != nil {
			return cmp.Or(c.requireCurrent(state), s.requireRenewable(state, live))
		}
		return c.requireCurrent(state)
	}
	if !renew || c.Generation != 0 { // touch detects an ended session, but not a takeover.
		err = c.requireCurrent(state)
	}
	if err == nil && renew {
		_, err = s.touch(ctx, state, *c.Session)
	}
	return err
}

// touch renews a session in the background and returns its public name. If state is nil or does not know the session,
// this member may be behind, so it waits for the leader's verdict.
func (s *Service) touch(ctx context.Context, state *znode.State, key znode.SessionKey) (znode.Owner, error) {
	if state != nil {
		if live := state.Sessions.ByKey(key); live != nil {
			if err := s.requireRenewable(state, live); err != nil {
				return 0, err
			}
			s.sessions.Touch(key)
			return live.Owner, nil
		}
		if err := requireNotEnded(state, key); err != nil {
			return 0, err
		}
	}
	return s.askLeader(ctx, SessionRef{Key: &key})
}

// askLeader returns the public name of a session that the leader confirms to be alive.
func (s *Service) askLeader(ctx context.Context, ref SessionRef) (znode.Owner, error) {
	ctx, cancel := context.WithTimeout(ctx, s.settings.ZxidWait)
	defer cancel()
	if ref.Key != nil {
		lease, err := s.renew(ctx, *ref.Key)
		return lease.Owner, err
	}
	leases, err := s.sessions.Lookup(ctx, []znode.Owner{ref.Owner})
	if err == nil && !leases[0].Alive {
		err = EndedError(leases[0].Reason)
	}
	return ref.Owner, err
}

// FindSession returns a live session and a view that contains it, which is v or a later one.
func (s *Service) FindSession(ctx context.Context, v View, ref SessionRef) (*znode.Session, View, error) {
	live, ended := ref.in(v.state)
	if live == nil && ended == nil {
		owner, err := s.askLeader(ctx, ref)
		if err == nil {
			var state *znode.State
			state, err = s.awaitZxid(ctx, znode.Zxid(owner), time.Time{}) // The public name is the zxid that opened the session.
			if err == nil {
				v, err = s.viewAfterWait(state, v.caller)
			}
		}
		if err != nil {
			return nil, v, err
		}
		live, ended = ref.in(v.state)
	}
	switch {
	case live != nil:
		return live, v, nil
	case ended != nil:
		return nil, v, EndedError(ended.Reason).at(v.Zxid)
	default:
		return nil, v, command.ErrBehind
	}
}

// Renew renews the caller's session and waits for the leader's confirmation.
func (s *Service) Renew(ctx context.Context, c *Caller) (command.Lease, error) {
	if state, err := s.reader.State(); err == nil { // An ended session can be reported without a leader.
		if err := c.requireCurrent(state); err != nil {
			return command.Lease{}, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.settings.LinearWait)
	defer cancel()
	return s.renew(ctx, *c.Session)
}

// Lease is like Renew, but only reports what is left of the lease. owner is the public name of the caller's session.
func (s *Service) Lease(ctx context.Context, c *Caller, owner znode.Owner) (command.Lease, error) {
	if state, err := s.reader.State(); err == nil {
		if err := s.checkSession(ctx, c, state, false); err != nil {
			return command.Lease{}, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.settings.LinearWait)
	defer cancel()
	return onlyLease(s.sessions.Lookup(ctx, []znode.Owner{owner}))
}

// RenewAll renews many sessions and returns their leases in the same order. An ended or refused session is not an error.
func (s *Service) RenewAll(ctx context.Context, keys []znode.SessionKey) ([]command.Lease, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.settings.LinearWait)
	defer cancel()
	return s.keepalive(ctx, keys, s.sessions.Keepalive)
}

// TryRenewAll is RenewAll for the sessions of unrelated clients. A session that is about to end does not hold up the others.
// Its lease is Undecided instead.
func (s *Service) TryRenewAll(ctx context.Context, keys []znode.SessionKey) ([]command.Lease, error) {
	ctx, cancel := context.WithTimeout(ctx, s.settings.LinearWait)
	defer cancel()
	return s.keepalive(ctx, keys, s.sessions.TryKeepalive)
}

// keepaliveFunc is Sessions.Keepalive or Sessions.TryKeepalive.
type keepaliveFunc func(context.Context, []znode.SessionKey) ([]command.Lease, error)

func (s *Service) renew(ctx context.Context, key znode.SessionKey) (command.Lease, error) {
	return onlyLease(s.keepalive(ctx, []znode.SessionKey{key}, s.sessions.Keepalive))
}

// onlyLease converts the result of renewing one session, so that an ended session is an error.
func onlyLease(leases []command.Lease, err error) (command.Lease, error) {
	switch {
	case err != nil:
		return command.Lease{}, err
	case !leases[0].Alive:
		return leases[0], LeaseError(&leases[0])
	}
	return leases[0], nil
}

func (s *Service) keepalive(ctx context.Context, keys []znode.SessionKey, send keepaliveFunc) ([]command.Lease, error) {
	leases, err := s.keepaliveUnlessRefused(ctx, keys, send)
	if err == nil {
		s.leases.record(keys, leases)
	}
	return leases, err
}

// Leases returns the leases of sessions without renewing them, or nil if the leader does not respond promptly.
func (s *Service) Leases(ctx context.Context, owners []znode.Owner) []command.Lease {
	if len(owners) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupWait)
	defer cancel()
	leases, err := s.sessions.Lookup(ctx, owners)
	if err != nil {
		return nil
	}
	return leases
}

// SessionID is the secret with which a client acts as a session. The state stores only its Key.
type SessionID [16]byte

// Key returns the hash under which the state knows the session.
func (id SessionID) Key() znode.SessionKey { return sha256.Sum256(id[:]) }

// OpenSession opens a session with an optional name for operators. The timeout is clamped to the configured range,
// and 0 selects the default. key and the result are as for Write; the ID is valid if the result's code is OK.
func (s *Service) OpenSession(ctx context.Context, c *Caller, key, name string, timeout time.Duration) (SessionID, *znode.Result, error) {
	var id SessionID
	_, _ = rand.Read(id[:]) // never fails
	op := znode.OpenSessionOp(id.Key(), s.clampSessionTimeout(timeout).Milliseconds())
	var err error
	if op.Session.Label, err = s.label(c, name); err != nil {
		return id, nil, err
	}
	if key != "" {
		op.Session.Seal = seal(key, id)
	}
	op.Session.Login = s.loginOf(c)
	res, err := s.writeOpenSession(ctx, c, key, op)
	if err == nil && res.Code == znode.OK && key != "" {
		// An earlier request with the same key may have opened the session, under another ID.
		opened := &res.Ops[0]
		if id = unseal(key, opened.Seal); id.Key() != opened.Session.Key {
			err = errors.New("the sealed ID does not belong to session " + opened.Session.Owner.String())
		}
	}
	return id, res, err
}

// label returns the label of a new session.
func (s *Service) label(c *Caller, name string) (znode.Label, error) {
	l := znode.Label{Name: name}
	if c.Address.IsValid() {
		l.From = c.Address.String()
	}
	if err := l.Validate(); err != nil {
		return l, &Error{Code: BadArguments, Detail: err.Error()}
	}
	return l, nil
}

// EndSession closes a session that is named by its ID. Ending one by its public name needs the superuser. key and the
// result are as for Write.
func (s *Service) EndSession(ctx context.Context, c *Caller, key string, ref SessionRef) (*znode.Result, error) {
	op := znode.KillSessionOp(ref.Owner)
	if ref.Key != nil {
		op = znode.CloseSessionOp(*ref.Key)
	} else if err := s.RequireSuperuser(c); err != nil {
		return nil, err
	}
	return s.endSession(ctx, c, key, ref, op)
}

// ExpireSession kills a session, but gives expiry as the reason, so that a test can check how a program recovers from
// that. It needs the superuser, and fails with command.ErrNoLeader unless term is the current Raft term.
func (s *Service) ExpireSession(ctx context.Context, c *Caller, ref SessionRef, term uint64) (*znode.Result, error) {
	if ref.Key != nil {
		return nil, &Error{Code: BadArguments, Detail: "to expire a session, give its owner instead of its ID"}
	}
	if err := s.RequireSuperuser(c); err != nil {
		return nil, err
	}
	res, err := s.endSession(ctx, c, "", ref, znode.ExpireSessionOp(ref.Owner, math.MaxInt64, max(term, 1)))
	if err == nil && res.Code == znode.StaleTerm {
		return nil, command.ErrNoLeader
	}
	return res, err
}

func (s *Service) endSession(ctx context.Context, c *Caller, key string, ref SessionRef, op znode.Op) (*znode.Result, error) {
	res, err := s.Write(ctx, c, key, op)
	// A client that closes only the stand-in for its session must still learn that the session had ended before.
	closedStandIn := err == nil && res.Code == znode.OK && ref.Key != nil && res.Ops[0].Session.IsStandIn()
	if closedStandIn || err == nil && res.Code == znode.SessionExpired {
		e := s.SessionEnded(ref, res.Zxid)
		e.Replayed = res.Replayed
		return nil, e
	}
	return res, err
}

// sealNonceBytes is the length of the random prefix of a seal. The encrypted ID follows it.
const sealNonceBytes = len(znode.Seal{}) - len(SessionID{})

// seal encrypts a session ID with an idempotency key, so that a repeated request can recover the ID from the stored
// outcome. The state holds only a hash of the key, so it does not reveal the ID.
func seal(key string, id SessionID) (sealed znode.Seal) {
	_, _ = rand.Read(sealed[:sealNonceBytes]) // never fails
	subtle.XORBytes(sealed[sealNonceBytes:], id[:], sealPad(key, sealed))
	return sealed
}

func unseal(key string, sealed znode.Seal) (id SessionID) {
	subtle.XORBytes(id[:], sealed[sealNonceBytes:], sealPad(key, sealed))
	return id
}

func sealPad(key string, sealed znode.Seal) []byte {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write(sealed[:sealNonceBytes])
	return mac.Sum(nil)[:len(SessionID{})]
}
