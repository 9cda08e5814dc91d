package login

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// Limits on logins. They make guessing slow without locking out a user who has logged in from the same address before.
const (
	// MaxFailedLogins is the number of distinct wrong passwords from one address after which its logins are
	// rate-limited. One failure is forgotten every FailedLoginTime.
	MaxFailedLogins = 10
	FailedLoginTime = time.Second
	// MaxFailedUserLogins is the same limit for one user, from all addresses together. One failure is forgotten every
	// FailedUserLoginTime, which is faster than a single address can add them.
	MaxFailedUserLogins = 100
	FailedUserLoginTime = 100 * time.Millisecond
	// MaxKnownLogins bounds the caches of successful and of failed logins.
	MaxKnownLogins = 16384
	// MaxPasswordChecks bounds the distinct passwords that are being hashed or waiting for it. Hashing uses at most half
	// of the CPUs, or one.
	MaxPasswordChecks = 256
)

// ipv6SiteBits is the length of the IPv6 prefix that counts as one address, since one customer controls all of it.
const ipv6SiteBits = 64

// passwordChecker verifies passwords against slow hashes. It caches the results and rate-limits failures.
type passwordChecker struct {
	salt    [16]byte      // for the keys of verified and wrong
	slots   chan struct{} // one is taken while a password is hashed
	waiting atomic.Int64  // checks that hold a slot or wait for one

	mu       sync.Mutex // guards the fields below
	flights  map[comparison]*flight
	verified *cache[[sha256.Size]byte, string] // from user and password to the hash that they matched
	wrong    *cache[[sha256.Size]byte, string] // the same for the hash that they did not match
	known    *cache[source, struct{}]          // the addresses from which each user has logged in
	failed   *cache[source, failures]          // keyed by an address alone and by a user alone
}

// source is a user at an address.
type source struct{ user, addr string }

// failures is a leaky bucket that held n failed logins at the time since.
type failures struct {
	n     int
	since time.Time
}

// verdict is the result of a password check.
type verdict uint8

const (
	accepted    verdict = iota
	rejected            // the password is wrong
	rateLimited         // too many earlier logins failed
	overloaded          // too many passwords are being checked
)

func newPasswordChecker() *passwordChecker {
	p := &passwordChecker{
		slots:    make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
		flights:  map[comparison]*flight{},
		verified: newCache[[sha256.Size]byte, string](MaxKnownLogins),
		wrong:    newCache[[sha256.Size]byte, string](MaxKnownLogins),
		known:    newCache[source, struct{}](MaxKnownLogins),
		failed:   newCache[source, failures](MaxKnownLogins),
	}
	_, _ = rand.Read(p.salt[:]) // never fails
	return p
}

// check verifies a password. hash is the stored hash, or "" for an unknown user. matches may be slow.
//
// Only the first attempt with a wrong password counts as a failure. Repeating it teaches a guesser nothing, and a
// program that retries a stale password must not lock out the others at its address.
func (p *passwordChecker) check(ctx context.Context, from source, password, hash string, matches func(hash, password string) bool) verdict {
	c := comparison{p.cacheKey(from.user, password), hash}
	switch {
	case p.hasLoggedIn(from, c.key, hash):
		return accepted
	case p.isKnownWrong(c):
		return rejected
	}
	// A password that is cached as correct joins the queue too. Otherwise a burst of guesses would reveal it before the
	// wrong ones had been counted.
	for p.allowAttempt(from) {
		v, shared := p.compare(ctx, c, &from, func() bool { return matches(hash, password) })
		if shared && (v == rateLimited || v == accepted && !p.allowAttempt(from)) {
			continue // The flight was subject to the rate limits of another login.
		}
		if v == accepted {
			p.mu.Lock()
			p.known.put(from, struct{}{})
			p.mu.Unlock()
		}
		return v
	}
	return rateLimited
}

// maxRecheckWait bounds the time that recheck waits for other passwords to be hashed.
const maxRecheckWait = time.Second

// recheck verifies a password that was accepted earlier against a hash that has changed since. The client is not
// guessing, so the rate limits do not apply.
func (p *passwordChecker) recheck(user, password, hash string, matches func(hash, password string) bool) verdict {
	if hash == "" {
		return rejected
	}
	c := comparison{p.cacheKey(user, password), hash}
	if v, ok := p.cachedVerdict(c); ok {
		return v
	}
	ctx, cancel := context.WithTimeout(context.Background(), maxRecheckWait)
	defer cancel()
	v, _ := p.compare(ctx, c, nil, func() bool { return matches(hash, password) })
	if v == rateLimited { // The flight belonged to a new login, and says nothing about the password.
		return overloaded
	}
	return v
}

// cachedVerdict returns the result of a comparison, if it is known without hashing.
func (p *passwordChecker) cachedVerdict(c comparison) (v verdict, ok bool) {
	if p.isKnownWrong(c) {
		return rejected, true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	matched, ok := p.verified.get(c.key)
	return accepted, ok && matched == c.hash
}

// cacheKey is salted, so that the cache does not reveal passwords.
func (p *passwordChecker) cacheKey(user, password string) [sha256.Size]byte {
	b := make([]byte, 0, 128)
	b = append(append(append(append(b, p.salt[:]...), user...), ':'), password...)
	return sha256.Sum256(b)
}

// hasLoggedIn reports whether the user has logged in from this address, and with this password. Rate limits do not
// apply to such a login.
func (p *passwordChecker) hasLoggedIn(from source, key [sha256.Size]byte, hash string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, ok := p.known.get(from); !ok {
		return false
	}
	matched, ok := p.verified.get(key)
	return ok && matched == hash
}

// allowAttempt reports whether the rate limits allow another login.
func (p *passwordChecker) allowAttempt(from source) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for _, b := range from.buckets() {
		if f, ok := p.failed.get(b.key); ok && f.drained(now, b.interval).n >= b.limit {
			return false
		}
	}
	return true
}

func (p *passwordChecker) isKnownWrong(c comparison) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	mismatched, ok := p.wrong.get(c.key)
	return ok && mismatched == c.hash
}

// countFailure charges a wrong password to its address and its user. p.mu must be held.
func (p *passwordChecker) countFailure(from source) {
	now := time.Now()
	for _, b := range from.buckets() {
		f, _ := p.failed.get(b.key)
		f = f.drained(now, b.interval)
		f.n++
		p.failed.put(b.key, f)
	}
}

// bucket describes one rate limit on failed logins.
type bucket struct {
	key      source
	limit    int
	interval time.Duration
}

// buckets returns the two rate limits that apply to a login: that of its address and that of its user.
func (s source) buckets() [2]bucket {
	return [2]bucket{
		{source{addr: s.addr}, MaxFailedLogins, FailedLoginTime},
		{source{user: s.user}, MaxFailedUserLogins, FailedUserLoginTime},
	}
}

// drained returns the failures that remain at the time now if one is forgotten per interval.
func (f failures) drained(now time.Time, interval time.Duration) failures {
	forgotten := int(now.Sub(f.since) / interval)
	if forgotten >= f.n {
		return failures{0, now}
	}
	return failures{f.n - forgotten, f.since.Add(time.Duration(forgotten) * interval)}
}

// site returns the key under which the failures of an address are counted.
func site(addr netip.Addr) string {
	if !addr.Is6() {
		return addr.String()
	}
	prefix, _ := addr.Prefix(ipv6SiteBits)
	return prefix.String()
}
