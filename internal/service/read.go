package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// Consistency selects how recent the state of a read must be.
type Consistency uint8

const (
	// Local reads this member's state, which may lag by seconds. It outlasts an election, but a detached member refuses it.
	Local Consistency = iota
	// Stale is like Local, but also accepts the last state of a detached member, however old that is.
	Stale
	// Linearizable reads a state that contains every write acknowledged before the read began.
	Linearizable
)

// catchUpWait is how long CatchUp lets this member reach a zxid by itself before it asks a quorum.
const catchUpWait = 200 * time.Millisecond

// Read returns the state from which to serve a read: one of the requested consistency that is no older than c.Seen.
// If the caller has a session, the session must be alive, and it is renewed.
func (s *Service) Read(ctx context.Context, c *Caller, consistency Consistency) (View, error) {
	if err := s.RequireLogin(c); err != nil {
		return View{}, err
	}
	if err := s.RequireAttached(consistency); err != nil {
		return View{}, err
	}
	var state *znode.State
	var err error
	if consistency == Linearizable {
		state, err = s.linearizableAndRenew(ctx, c.Session)
		if err == nil && state.Zxid < c.Seen {
			state, err = s.awaitZxid(ctx, c.Seen, c.RefuseBy)
		}
	} else {
		state, err = s.awaitZxid(ctx, c.Seen, c.RefuseBy)
	}
	if err != nil {
		return newView(state, c), err
	}
	v, err := s.viewAfterWait(state, c)
	if err == nil {
		err = s.checkSession(ctx, c, state, consistency != Linearizable) // A linearizable read has already renewed it.
	}
	return v, err
}

// Current returns this member's state at once. It ignores c.Seen and the caller's session, so it is meant for the
// later steps of an operation that began with Read or Write. c may be nil if the view is used only for Zxid and Unchecked.
func (s *Service) Current(c *Caller) (View, error) {
	state, err := s.reader.State()
	return newView(state, c), err
}

// Refresh is like Current, for a connection that serves many reads and renews its session separately. It fails if the
// caller's session has ended or moved, or if the caller's credentials are no longer valid.
func (s *Service) Refresh(c *Caller) (View, error) {
	v, err := s.Current(c)
	if err == nil {
		err = v.RequireNotEnded()
	}
	if err == nil {
		err = s.logins.Check(&c.Identity)
	}
	return v, err
}

// Latest is like Current, but linearizable.
func (s *Service) Latest(ctx context.Context, c *Caller) (View, error) {
	state, err := s.linearizableAndRenew(ctx, nil)
	if err != nil {
		return newView(state, c), err
	}
	return s.viewAfterWait(state, c)
}

// CatchUp waits until this member has reached a zxid that the client may have from another member. If a quorum
// confirms that the cluster has not reached that zxid, it returns the latest state instead.
func (s *Service) CatchUp(ctx context.Context, c *Caller, z znode.Zxid) (View, error) {
	briefly, cancel := context.WithTimeout(ctx, catchUpWait)
	defer cancel()
	if state, err := s.reader.StateAt(briefly, z); err == nil {
		return s.viewAfterWait(state, c)
	}
	return s.Latest(ctx, c)
}

// AwaitSeen waits until this member has reached c.Seen. Read and Write do this by themselves. An operation that
// consists of many writes calls it first, so that it can fail before it has accepted any input.
func (s *Service) AwaitSeen(ctx context.Context, c *Caller) (err error) {
	if c.Seen > 0 {
		_, err = s.awaitZxid(ctx, c.Seen, c.RefuseBy)
	}
	return err
}

// awaitZxid returns a state of at least z. Unless z is 0, it also waits for a member that has just started.
func (s *Service) awaitZxid(ctx context.Context, z znode.Zxid, refuseBy time.Time) (*znode.State, error) {
	state, err := s.reader.State()
	if z == 0 || err == nil && state.Zxid >= z || errors.Is(err, command.ErrOtherCluster) {
		return state, err
	}
	wait := s.settings.ZxidWait
	if !refuseBy.IsZero() {
		wait = min(wait, max(0, time.Until(refuseBy)))
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	state, err = s.reader.StateAt(ctx, z)
	if errors.Is(err, command.ErrBehind) {
		detail := fmt.Sprintf("this member has not reached zxid %d within %s; %s", z, wait.Round(time.Millisecond), lostDataAdvice)
		return nil, &Error{Code: Behind, Detail: detail}
	}
	return state, err
}

// linearizableAndRenew returns a linearizable state, and renews the session in parallel unless it is nil.
func (s *Service) linearizableAndRenew(ctx context.Context, session *znode.SessionKey) (*znode.State, error) {
	ctx, cancel := context.WithTimeout(ctx, s.settings.LinearWait)
	defer cancel()
	if session == nil {
		return s.reader.Linearizable(ctx)
	}
	renewed := make(chan error, 1)
	go func(ctx context.Context, key znode.SessionKey) {
		_, err := s.renew(ctx, key)
		renewed <- err
	}(ctx, *session)
	state, err := s.reader.Linearizable(ctx)
	if err := <-renewed; err != nil {
		return nil, err
	}
	return state, err
}
