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
	// MaxFailedLogins is the number of failed logins from one address after which its logins are rate-limited. One
	// failure is forgotten every FailedLoginTime.
	MaxFailedLogins = 10
	FailedLoginTime = time.Second
	// MaxFailedUserLogins is the same limit for one user, from all addresses together. One failure is forgotten every
	// FailedUserLoginTime, which is faster than a single address can add them.
	MaxFailedUserLogins = 100
	FailedUserLoginTime = 100 * time.Millisecond
	// MaxKnownLogins bounds the caches of successful and of failed logins.
	MaxKnownLogins = 16384
	// MaxPasswordChecks bounds the passwords that are being hashed or waiting for it. Hashing uses at most half of the
	// CPUs, or one.
	MaxPasswordChecks = 256
)

// ipv6SiteBits is the length of the IPv6 prefix that counts as one address, since one customer controls all of it.
const ipv6SiteBits = 64

// passwordChecker verifies passwords against slow hashes. It caches the results and rate-limits failures.
type passwordChecker struct {
	salt    [16]byte      // for the keys of verified and wrong
	slots   chan struct{} // one is taken while a password is hashed
	waiting atomic.Int64  // checks that hold a slot or wait for one

	mu       sync.Mutex                        // guards the caches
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
		verified: newCache[[sha256.Size]byte, string](MaxKnownLogins),
		wrong:    newCache[[sha256.Size]byte, string](MaxKnownLogins),
		known:    newCache[source, struct{}](MaxKnownLogins),
		failed:   newCache[source, failures](MaxKnownLogins),
	}
	_, _ = rand.Read(p.salt[:]) // never fails
	return p
}

// check verifies a password. hash is the stored hash, or "" for an unknown user. matches may be slow.
func (p *passwordChecker) check(ctx context.Context, from source, password, hash string, matches func(hash, password string) bool) verdict {
	key := p.cacheKey(from.user, password)
	if p.hasLoggedIn(from, key, hash) {
		return accepted
	}
	if allowed, _ := p.allowAttempt(from, key, hash); !allowed {
		return rateLimited
	}
	// After a password is rotated, all of its clients present the old one. They must learn that promptly, without
	// queueing for a hash each.
	if p.isKnownWrong(key, hash) {
		p.recordFailure(from, key, hash)
		return rejected
	}
	release, ok := p.acquireSlot(ctx)
	if !ok {
		return overloaded
	}
	defer release()
	// The checks that ran during the wait may have verified this password or used up the allowed failures.
	switch allowed, cached := p.allowAttempt(from, key, hash); {
	case !allowed:
		return rateLimited
	case !cached && (p.isKnownWrong(key, hash) || !matches(hash, password)):
		p.recordFailure(from, key, hash)
		return rejected
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.known.put(from, struct{}{})
	p.verified.put(key, hash)
	return accepted
}

// acquireSlot waits for permission to compute a slow hash. ok is false if too many are waiting or ctx ends first.
func (p *passwordChecker) acquireSlot(ctx context.Context) (release func(), ok bool) {
	if p.waiting.Add(1) <= MaxPasswordChecks {
		select {
		case p.slots <- struct{}{}:
			return func() { <-p.slots; p.waiting.Add(-1) }, true
		case <-ctx.Done():
		}
	}
	p.waiting.Add(-1)
	return nil, false
}

// maxRecheckWait bounds the time that recheck waits for other passwords to be hashed.
const maxRecheckWait = time.Second

// recheck verifies a password that was accepted earlier against a hash that has changed since. The client is not
// guessing, so the rate limits do not apply.
func (p *passwordChecker) recheck(user, password, hash string, matches func(hash, password string) bool) verdict {
	key := p.cacheKey(user, password)
	if v, ok := p.cachedVerdict(key, hash); ok {
		return v
	}
	ctx, cancel := context.WithTimeout(context.Background(), maxRecheckWait)
	defer cancel()
	release, ok := p.acquireSlot(ctx)
	if !ok {
		return overloaded
	}
	defer release()
	if v, ok := p.cachedVerdict(key, hash); ok {
		return v
	}
	v, results := rejected, p.wrong
	if matches(hash, password) {
		v, results = accepted, p.verified
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	results.put(key, hash)
	return v
}

// cachedVerdict returns the result of comparing a password with a hash, if it is known without hashing.
func (p *passwordChecker) cachedVerdict(key [sha256.Size]byte, hash string) (v verdict, ok bool) {
	if hash == "" || p.isKnownWrong(key, hash) {
		return rejected, true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	matched, _ := p.verified.get(key)
	return accepted, matched == hash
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

// allowAttempt reports whether the rate limits allow another login, and whether its password is cached as correct.
func (p *passwordChecker) allowAttempt(from source, key [sha256.Size]byte, hash string) (allowed, cached bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for _, b := range from.buckets() {
		if f, ok := p.failed.get(b.key); ok && f.drained(now, b.interval).n >= b.limit {
			return false, false
		}
	}
	matched, ok := p.verified.get(key)
	return true, ok && matched == hash
}

func (p *passwordChecker) isKnownWrong(key [sha256.Size]byte, hash string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	mismatched, ok := p.wrong.get(key)
	return ok && mismatched == hash
}

func (p *passwordChecker) recordFailure(from source, key [sha256.Size]byte, hash string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.wrong.put(key, hash)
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
