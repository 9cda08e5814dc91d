package service

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

const (
	// MaxKillTime is how long EndSessions keeps starting new groups of sessions.
	MaxKillTime = 2 * time.Second
	// A group of sessions is ended concurrently. Its size is limited so that it cannot delay other writes for longer
	// than a large recursive delete does. A larger session is ended on its own.
	maxKillGroup    = 128
	maxKillHoldings = 10_000
)

// SessionFilter selects the sessions that match all of its nonzero fields.
type SessionFilter struct {
	From netip.Prefix // contains the address from which the session was opened
	Name string       // equals the session's name
	User string       // equals the session's user
}

func (f SessionFilter) matches(s *znode.Session) bool {
	if f.Name != "" && s.Label.Name != f.Name {
		return false
	}
	if f.User != "" && s.User.Name != f.User {
		return false
	}
	if !f.From.IsValid() {
		return true
	}
	from, err := netip.ParseAddr(s.Label.From)
	return err == nil && f.From.Contains(from.Unmap().WithZone(""))
}

// EndSessions kills the sessions that match a filter, oldest first. It needs the superuser. It stops after about
// MaxKillTime, and returns how many sessions it killed and how many matching ones remain. After an error, some of the
// sessions may have been killed; the call is safe to repeat.
func (s *Service) EndSessions(ctx context.Context, c *Caller, f SessionFilter) (killed, remaining int, err error) {
	if err := s.RequireSuperuser(c); err != nil {
		return 0, 0, err
	}
	if f == (SessionFilter{}) {
		return 0, 0, &Error{Code: BadArguments, Detail: "an address, a name or a user is required to select the sessions"}
	}
	v, err := s.Read(ctx, c, Linearizable)
	if err != nil {
		return 0, 0, err
	}
	var owners []znode.Owner
	for session := range v.state.Sessions.All(0) {
		if f.matches(session) {
			owners = append(owners, session.Owner)
		}
	}
	for deadline := time.Now().Add(MaxKillTime); len(owners) > 0 && time.Now().Before(deadline); {
		size := killGroupSize(v.state.Sessions, owners)
		n, err := s.killGroup(ctx, c, owners[:size])
		killed += n
		if err != nil {
			return killed, len(owners) - n, partlyKilled(err, killed)
		}
		owners = owners[size:]
	}
	return killed, len(owners), nil
}

// killGroupSize returns how many of the first owners form the next group. It is at least 1.
func killGroupSize(table *znode.Sessions, owners []znode.Owner) int {
	holdings := 0
	for i, o := range owners {
		for range table.Ephemerals(o) {
			holdings++
		}
		for range table.Watches(o) {
			holdings++
		}
		if i == maxKillGroup || i > 0 && holdings > maxKillHoldings {
			return i
		}
	}
	return len(owners)
}

// killGroup kills sessions concurrently, so that they share log entries. Sessions that have already ended do not count.
func (s *Service) killGroup(ctx context.Context, c *Caller, owners []znode.Owner) (killed int, err error) {
	var wg sync.WaitGroup
	var mu sync.Mutex // guards killed and err
	for _, o := range owners {
		caller := *c
		caller.Session = nil // The caller's own session may be among those that end.
		wg.Go(func() {
			res, writeErr := s.Write(ctx, &caller, "", znode.KillSessionOp(o))
			mu.Lock()
			defer mu.Unlock()
			switch {
			case writeErr == nil && res.Code == znode.OK:
				killed++
			case writeErr != nil && !errors.Is(err, command.ErrUnknown): // An unknown outcome must not be hidden.
				err = writeErr
			}
		})
	}
	wg.Wait()
	return killed, err
}

// partlyKilled returns the error for a call that failed after it had killed some sessions. Any code other than
// OutcomeUnknown would claim that nothing was applied.
func partlyKilled(err error, killed int) error {
	if killed == 0 {
		return err
	}
	return &Error{Code: OutcomeUnknown, Detail: fmt.Sprintf("at least %d sessions were killed before an error: %s", killed, ErrorOf(err).Detail)}
}

// EndedByRestore reports whether a restore ended any of the sessions, which are recorded as killed. The leader may have
// reported an end that this member has yet to apply, so it catches up if necessary.
func (s *Service) EndedByRestore(ctx context.Context, keys ...znode.SessionKey) (bool, error) {
	state, err := s.reader.State()
	if err != nil || slices.ContainsFunc(keys, func(key znode.SessionKey) bool { return state.Sessions.EndedByKey(key) == nil }) {
		if state, err = s.linearizableAndRenew(ctx, nil); err != nil {
			return false, err
		}
	}
	restored := state.Events.Restored()
	return slices.ContainsFunc(keys, func(key znode.SessionKey) bool {
		end := state.Sessions.EndedByKey(key)
		// The state names only the last restore. An earlier one is recognized by having lifted the zxid past the clock.
		return end != nil && (end.Zxid == restored || end.Zxid < restored && end.Zxid > znode.ClockZxid(end.Time))
	}), nil
}
