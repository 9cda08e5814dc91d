package service

import (
	"maps"
	"slices"
	"sync"
	"time"

	"holt/sessions/login"
)

// RevocationInterval is the time between two checks of the credentials of long-lived requests and connections.
const RevocationInterval = 500 * time.Millisecond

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
