package login

import (
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"holt/raftfsm/acl"
)

// SASL verifies SASL logins. Package sasl implements it.
type SASL interface {
	// Begin starts the exchange of one login.
	Begin() SASLMechanism
	// IsSuperuser reports whether a verified name bypasses all ACLs.
	IsSuperuser(name string) bool
}

// SASLMechanism is the server's side of one exchange.
type SASLMechanism interface {
	// Step handles the client's next token. An error ends the exchange, and contains no secret. It is the client's
	// fault unless it is a transient *Error.
	Step(token []byte) (SASLStep, error)
}

// SASLStep is the result of one step of an exchange. Name and Known are also set with an error.
type SASLStep struct {
	// Token is the response to the client. It may be nil.
	Token []byte
	// Name is the name that the client claims, or "" if it has not claimed one yet. Known means that such a user exists.
	Name  string
	Known bool
	// Valid is set by the last step, which proves Name. It reports whether the login is still valid, and is fast.
	Valid func() bool
}

// saslUserPrefix distinguishes the user of a SASL login from an account of the same name.
const saslUserPrefix = "sasl:"

// saslLogin is an accepted SASL login. It is never modified.
type saslLogin struct {
	id        acl.ID
	user      string // the name with saslUserPrefix
	superuser bool
	valid     func() bool
}

// check returns an *Error if the login has been revoked. l may be nil.
func (l *saslLogin) check() error {
	if l == nil || l.valid() {
		return nil
	}
	return &Error{User: l.user, Detail: fmt.Sprintf("the login of user %.100q is no longer valid: the JAAS file has changed", l.user)}
}

// SASLExchange is the progress of a client's SASL login. The zero value has not begun.
type SASLExchange struct{ mechanism SASLMechanism }

// OffersSASL reports whether clients can log in with SASL.
func (a *Authenticator) OffersSASL() bool { return a.cfg.SASL != nil }

// SASL handles the next token of an exchange, and returns the token for the client. The last step adds the login to id
// and reports done. Failures count against the address from. The error is an *Error, and then id is unchanged.
func (a *Authenticator) SASL(e *SASLExchange, id *Identity, token []byte, from netip.Addr) (response []byte, done bool, err error) {
	if !a.OffersSASL() {
		return nil, false, &Error{Detail: "SASL is not configured; set HOLT_SASL_JAAS_FILE, or remove the section Client from the client's JAAS file"}
	}
	if e.mechanism == nil {
		e.mechanism = a.cfg.SASL.Begin()
	}
	step, err := e.mechanism.Step(token)
	if undecided, ok := errors.AsType[*Error](err); ok && undecided.Transient {
		return nil, false, undecided
	}
	if err == nil && step.Valid == nil {
		return step.Token, false, nil
	}
	user, subject := "", "SASL login failed"
	if step.Known { // An unknown name is not logged, since it may be a password that was typed in the wrong field.
		user = saslUserPrefix + step.Name
		subject += fmt.Sprintf(" for user %.100q", user)
	}
	if !a.saslAttempts.admit(source{step.Name, site(from)}, err == nil, time.Now()) {
		a.cfg.OnFailure(true)
		return nil, false, &Error{Throttled: true, User: user, Detail: "too many SASL logins have failed from this address or for this user; retry later"}
	}
	if err != nil {
		return nil, false, a.failed(user, subject+": "+err.Error())
	}
	next := *id
	next.sasl = &saslLogin{acl.ID{Scheme: acl.SASL, Name: step.Name}, user, a.cfg.SASL.IsSuperuser(step.Name), step.Valid}
	next.who = ""
	if err := id.replace(next); err != nil {
		return nil, false, err
	}
	return step.Token, true, nil
}

// saslLimiter rate-limits failed SASL logins with the limits of passwords.
//
// A SASL client sends different bytes each time, so a repeated wrong password looks like a new guess. In order that one
// program with a stale password does not lock out the others at its address, the limit of an address counts each name
// only once, and every failure counts against that name at that address.
type saslLimiter struct {
	mu     sync.Mutex               // guards the caches
	known  *cache[source, struct{}] // the addresses from which each name has logged in
	failed *cache[source, failures] // keyed by a name, an address, or both
}

func newSASLLimiter() *saslLimiter {
	return &saslLimiter{known: newCache[source, struct{}](MaxKnownLogins), failed: newCache[source, failures](MaxKnownLogins)}
}

// admit records the outcome of a login, and reports whether the client may learn it. As with passwords, a correct login
// is always admitted if its name has logged in from its address before.
func (l *saslLimiter) admit(from source, correct bool, now time.Time) bool {
	from.user = saslUserPrefix + from.user // The key of an exchange without a name must differ from that of its address.
	limits := []struct {
		key      source
		limit    int
		interval time.Duration
	}{
		{from, MaxFailedLogins, FailedLoginTime},
		{source{user: from.user}, MaxFailedUserLogins, FailedUserLoginTime},
		{source{addr: from.addr}, MaxFailedLogins, FailedLoginTime},
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.known.get(from); known && correct {
		return true
	}
	for _, b := range limits {
		if f, _ := l.failed.get(b.key); f.drained(now, b.interval).n >= b.limit {
			return false
		}
	}
	if correct {
		l.known.put(from, struct{}{})
		return true
	}
	if _, failedBefore := l.failed.get(from); failedBefore {
		limits = limits[:2]
	}
	for _, b := range limits {
		f, _ := l.failed.get(b.key)
		f = f.drained(now, b.interval)
		f.n++
		l.failed.put(b.key, f)
	}
	return true
}
