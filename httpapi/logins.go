package httpapi

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"net/netip"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"holt/httpapi/wire"
)

// Limits of logins. Whoever guesses passwords does not get far, and keeps nobody out who has logged in from elsewhere.
const (
	// MaxFailedLogins is how many logins may fail from one address before more of them are put off. One is forgotten each FailedLoginTime.
	MaxFailedLogins = 10
	FailedLoginTime = time.Second
	// MaxFailedUserLogins is the same for one user, wherever they come from. One is forgotten each FailedUserLoginTime: no single address can keep so
	// many there.
	MaxFailedUserLogins = 100
	FailedUserLoginTime = 100 * time.Millisecond
	// MaxKnownLogins bounds the logins that are remembered, so that no request pays for the slow hash again, and those that failed.
	MaxKnownLogins = 16384
	// MaxPasswordChecks bounds the passwords that wait for their slow hash. Half of the processors work on these, one at least.
	MaxPasswordChecks = 256
)

// Users are those who may log in.
type Users interface {
	// Hash is what is kept of a user's password, "" if there is no such user. It is quick.
	Hash(user string) string
	// Fits says whether such a hash is that of a password. It takes long on purpose, also for "", which fits none.
	Fits(hash, password string) bool
}

// logins are who has logged in lately, and who failed to.
type logins struct {
	salt    [16]byte      // of the keys of right
	slots   chan struct{} // taken by passwords whose hash is under way
	waiting atomic.Int64  // for one, or in it

	mu     sync.Mutex                         // guards what follows
	right  *recent[[sha256.Size]byte, string] // by user and password: the hash that it fits
	known  *recent[place, struct{}]           // where users have logged in from
	failed *recent[place, failures]           // of an address alone, and of a user alone
}

// place is a user at an address.
type place struct{ user, addr string }

// failures are n logins that had failed by then.
type failures struct {
	n    int
	then time.Time
}

func newLogins() *logins {
	l := &logins{
		slots: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)), right: newRecent[[sha256.Size]byte, string](MaxKnownLogins),
		known: newRecent[place, struct{}](MaxKnownLogins), failed: newRecent[place, failures](MaxKnownLogins),
	}
	_, _ = rand.Read(l.salt[:]) // which never fails
	return l
}

// left is how many of the failures are not forgotten yet.
func (f failures) left(now time.Time, each time.Duration) failures {
	gone := int(now.Sub(f.then) / each)
	if gone >= f.n {
		return failures{0, now}
	}
	return failures{f.n - gone, f.then.Add(time.Duration(gone) * each)}
}

// limits of the failures at a place: of an address, or of a user.
func (p place) limits() (most int, each time.Duration) {
	if p.user == "" {
		return MaxFailedLogins, FailedLoginTime
	}
	return MaxFailedUserLogins, FailedUserLoginTime
}

// key is what a user and a password are remembered by. Nobody can tell the password from it.
func (l *logins) key(user, password string) [sha256.Size]byte {
	b := make([]byte, 0, 128)
	b = append(append(append(append(b, l.salt[:]...), user...), ':'), password...)
	return sha256.Sum256(b)
}

// remembers says whether the user has logged in from there with a password that fits the hash. Nothing keeps them out then.
func (l *logins) remembers(at place, key [sha256.Size]byte, hash string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, ok := l.known.get(at); !ok {
		return false
	}
	fits, ok := l.right.get(key)
	return ok && fits == hash
}

// tries says whether another login from there is looked at now. If so, right says whether its password is known to fit.
func (l *logins) tries(at place, key [sha256.Size]byte, hash string) (may, right bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	for _, p := range []place{{addr: at.addr}, {user: at.user}} {
		most, each := p.limits()
		if f, ok := l.failed.get(p); ok && f.left(now, each).n >= most {
			return false, false
		}
	}
	fits, ok := l.right.get(key)
	return true, ok && fits == hash
}

func (l *logins) succeeded(at place, key [sha256.Size]byte, hash string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.known.put(at, struct{}{})
	l.right.put(key, hash)
}

func (l *logins) fail(at place) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	for _, p := range []place{{addr: at.addr}, {user: at.user}} {
		_, each := p.limits()
		f, _ := l.failed.get(p)
		f = f.left(now, each)
		f.n++
		l.failed.put(p, f)
	}
}

// verdict is what becomes of a login.
type verdict uint8

const (
	loginRight verdict = iota
	loginWrong
	loginPutOff  // too many failed before it
	loginCrowded // too many passwords are being checked
)

// check judges a login. hash is what is kept of the user's password, "" for a user who is not there; fits, which may take long, says whether it is
// that of this one.
func (l *logins) check(ctx context.Context, at place, password, hash string, fits func(hash, password string) bool) verdict {
	key := l.key(at.user, password)
	if l.remembers(at, key, hash) {
		return loginRight
	}
	if may, _ := l.tries(at, key, hash); !may {
		return loginPutOff
	}
	defer l.waiting.Add(-1)
	if l.waiting.Add(1) > MaxPasswordChecks {
		return loginCrowded
	}
	select {
	case l.slots <- struct{}{}:
		defer func() { <-l.slots }()
	case <-ctx.Done():
		return loginCrowded // which nobody is told
	}
	switch may, right := l.tries(at, key, hash); { // again: others of the same were before it
	case !may:
		return loginPutOff
	case !right && !fits(hash, password):
		l.fail(at)
		return loginWrong
	}
	l.succeeded(at, key, hash)
	return loginRight
}

// checkPassword refuses a login that is wrong, or is one of too many. hash and fits are those of logins.check.
func (req *request) checkPassword(hash string, fits func(hash, password string) bool) error {
	at := place{req.login.user, req.loginAddr()}
	switch req.api.logins.check(req.r.Context(), at, req.login.password, hash, fits) {
	case loginWrong:
		req.api.cfg.Metrics.LoginFailed(false)
		return req.authFailed("that is not the password of " + quoted(at.user))
	case loginPutOff:
		req.api.cfg.Metrics.LoginFailed(true)
		return refuse(wire.Throttled, "too many logins failed from this address, or of this user")
	case loginCrowded:
		return refuse(wire.Throttled, strconv.Itoa(MaxPasswordChecks)+" passwords are being checked already")
	}
	return nil
}

// ipv6Site is how many bits of an address are one customer's: whoever has one has all below.
const ipv6Site = 64

// loginAddr is the address that failed logins are counted by: behind a trusted proxy the client's.
func (req *request) loginAddr() string {
	return site(req.clientAddr().String())
}

// site is an address, or the network of IPv6 that it is in.
func site(text string) string {
	ip, err := netip.ParseAddr(text)
	if err != nil || ip.Unmap().Is4() {
		return text
	}
	all, _ := ip.WithZone("").Prefix(ipv6Site)
	return all.String()
}
