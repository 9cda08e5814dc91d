package service

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"holt/internal/service/login"
	"holt/raftfsm/znode"
)

// RevocationInterval is the time between two checks of the credentials of long-lived requests and connections.
const RevocationInterval = 500 * time.Millisecond

// ConfirmLogin returns an error if the caller's credentials are no longer valid. It must precede every change that a client
// makes; Write does this by itself. Apply does not know the credentials, so this is the only check.
//
// A member that has been cut off, paused or far behind may have missed a revocation. It first catches up, for at most
// Settings.WriteWait. An error always means that nothing was applied.
func (s *Service) ConfirmLogin(ctx context.Context, c *Caller) error {
	return s.confirmLoginWithin(ctx, c, s.settings.WriteWait)
}

func (s *Service) confirmLoginWithin(ctx context.Context, c *Caller, wait time.Duration) error {
	if s.mustCatchUpFor(c) {
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		if _, err := s.reader.Linearizable(ctx); err != nil {
			return err
		}
	}
	return s.logins.Check(&c.Identity)
}

// mustCatchUpFor reports whether this member may have missed a revocation of the caller's credentials.
func (s *Service) mustCatchUpFor(c *Caller) bool {
	return c.Identity.DependsOnAccounts() && !s.hasRecentState()
}

// hasRecentState reports whether this member has applied all but the last few seconds of writes. A Reader that cannot say so
// is not replicated.
func (s *Service) hasRecentState() bool {
	member, replicated := s.reader.(interface{ HasRecentState() bool })
	return !replicated || member.HasRecentState()
}

// viewAfterWait returns the caller's view of a state for which it may have waited. That state can contain the revocation of
// its credentials, so they are checked again. c may be nil.
func (s *Service) viewAfterWait(state *znode.State, c *Caller) (View, error) {
	err := s.requireDataIn(state, c)
	if err == nil && c != nil {
		err = s.logins.Check(&c.Identity)
	}
	return newView(state, c), err
}

// loginWatcher checks the credentials of long-lived requests and connections. It polls, because credentials also
// become invalid without a transaction: the users file changes, or a token or a certificate expires. One timer serves
// all logins, and it runs only while there are some.
type loginWatcher struct {
	mu      sync.Mutex // guards the fields below
	logins  map[*watchedLogin]struct{}
	running bool // whether a check is scheduled or in progress
}

type watchedLogin struct {
	identity login.Identity
	revoked  func(error)
}

// OnRevoked arranges for revoked to be called once the caller's credentials are no longer valid: the user was removed,
// the password or the groups changed, the token was revoked or has expired, or the certificate has expired. The
// protocol must then end the request or the connection. ErrorOf classifies the error.
//
// revoked is called at most once, on another goroutine, and must not block. It may still be called while stop is
// running or just after. Logins that are added to the caller later are not watched.
func (s *Service) OnRevoked(c *Caller, revoked func(error)) (stop func()) {
	if !c.Identity.Revocable() {
		return func() {}
	}
	w, watched := &s.openLogins, &watchedLogin{c.Identity, revoked}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.running {
		w.running, w.logins = true, map[*watchedLogin]struct{}{}
		time.AfterFunc(RevocationInterval, s.checkOpenLogins)
	}
	w.logins[watched] = struct{}{}
	return func() { w.remove(watched) }
}

// remove stops watching a login, and reports whether it was being watched.
func (w *loginWatcher) remove(l *watchedLogin) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, found := w.logins[l]
	delete(w.logins, l)
	return found
}

func (s *Service) checkOpenLogins() {
	w := &s.openLogins
	w.mu.Lock()
	logins := slices.Collect(maps.Keys(w.logins))
	w.mu.Unlock()
	for _, l := range logins {
		if err := s.logins.Check(&l.identity); err != nil && w.remove(l) {
			l.revoked(err)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running = len(w.logins) > 0; w.running {
		time.AfterFunc(RevocationInterval, s.checkOpenLogins)
	}
}
