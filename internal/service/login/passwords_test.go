package login

import (
	"crypto/rand"
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// String names a verdict in the messages of failed tests.
func (v verdict) String() string {
	return map[verdict]string{accepted: "accepted", rejected: "rejected", rateLimited: "rateLimited", overloaded: "overloaded"}[v]
}

// loginFixture treats each hash as the password itself, and counts the comparisons.
type loginFixture struct {
	*testing.T
	logins *passwordChecker
	hashed int
}

func (d *loginFixture) login(addr, user, password, hash string, want verdict) {
	d.Helper()
	got := d.logins.check(d.Context(), source{user, site(netip.MustParseAddr(addr))}, password, hash, func(hash, password string) bool {
		d.hashed++
		return hash == password && hash != ""
	})
	if got != want {
		d.Errorf("login of %s from %s with %s = %v, want %v", user, addr, password, got, want)
	}
}

// Failed logins are rate-limited for a while by address and by user, and a rate-limited password is not hashed. An IPv6
// /64 network counts as one address. A login that has succeeded from the same address before is exempt.
func TestFailedLoginsAreRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &loginFixture{T: t, logins: newPasswordChecker()}
		guess := rand.Text
		d.login("10.0.0.1", "ann", "a", "a", accepted)
		for range MaxFailedLogins {
			d.login("10.0.0.1", "ann", guess(), "a", rejected)
		}
		hashed := d.hashed
		d.login("10.0.0.1", "ann", guess(), "a", rateLimited)
		d.login("10.0.0.1", "bob", "b", "b", rateLimited)
		if d.hashed != hashed {
			t.Errorf("two rate-limited logins computed %d hashes, want 0", d.hashed-hashed)
		}
		d.login("10.0.0.1", "ann", "a", "a", accepted)
		d.login("10.0.0.2", "bob", "b", "b", accepted)
		time.Sleep(FailedLoginTime)
		d.login("10.0.0.1", "ann", guess(), "a", rejected)
		d.login("10.0.0.1", "ann", guess(), "a", rateLimited)

		t.Log("failures from many addresses count against the user")
		for n := range MaxFailedUserLogins {
			d.login(fmt.Sprintf("10.1.0.%d", n), "bob", guess(), "b", rejected)
		}
		d.login("10.2.0.1", "bob", "b", "b", rateLimited)
		d.login("10.0.0.2", "bob", "b", "b", accepted)
		time.Sleep(FailedUserLoginTime)
		d.login("10.2.0.1", "bob", "b", "b", accepted)

		t.Log("an IPv6 /64 network counts as one address")
		for n := range MaxFailedLogins {
			d.login(fmt.Sprintf("2001:db8::%x", n+1), "cid", guess(), "", rejected)
		}
		d.login("2001:db8::ffff", "cid", guess(), "", rateLimited)
		d.login("2001:db8:0:1::1", "cid", guess(), "", rejected)
	})
}

// A repeated successful login is not hashed again. The cache is bounded, but a frequent login stays in it. Changing or
// removing the stored hash invalidates the cached password.
func TestSuccessfulLoginsAreCached(t *testing.T) {
	d := &loginFixture{T: t, logins: newPasswordChecker()}
	for n := range 2*MaxKnownLogins + 1 {
		user := fmt.Sprint(n)
		d.login("10.0.0.1", user, user, user, accepted)
		d.login("10.0.0.1", "0", "0", "0", accepted)
	}
	l := d.logins
	if most := max(len(l.verified.young)+len(l.verified.old), len(l.known.young)+len(l.known.old)); d.hashed != 2*MaxKnownLogins+1 || most > MaxKnownLogins {
		t.Errorf("computed %d hashes and cached %d logins, want %d (one per user) and at most %d", d.hashed, most, 2*MaxKnownLogins+1, MaxKnownLogins)
	}
	d.login("10.0.0.1", "0", "0", "new", rejected)
	d.login("10.0.0.1", "0", "new", "new", accepted)
	d.login("10.0.0.1", "0", "0", "", rejected)
}

// The numbers of concurrent and of waiting password checks are both limited.
func TestPasswordChecksAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, release, most, running := newPasswordChecker(), make(chan struct{}), 0, make(chan int, 1)
		running <- 0
		slow := func(string, string) bool {
			n := <-running + 1
			most = max(most, n)
			running <- n
			<-release
			running <- <-running - 1
			return true
		}
		verdicts := make(chan verdict, MaxPasswordChecks+1)
		for n := range MaxPasswordChecks {
			go func() { verdicts <- l.check(t.Context(), source{fmt.Sprint(n), "a"}, "p", "h", slow) }()
		}
		synctest.Wait()
		if got := l.check(t.Context(), source{"one more", "a"}, "p", "h", slow); got != overloaded {
			t.Errorf("check() beyond MaxPasswordChecks = %v, want overloaded", got)
		}
		close(release)
		for range MaxPasswordChecks {
			if got := <-verdicts; got != accepted {
				t.Errorf("a queued check() = %v, want accepted", got)
			}
		}
		if most > cap(l.slots) {
			t.Errorf("%d passwords were hashed at once, want at most %d", most, cap(l.slots))
		}
	})
}

// The same wrong password is hashed only once, even from 20 addresses. It is accepted once the stored password changes
// to match it.
func TestARepeatedWrongPasswordIsHashedOnce(t *testing.T) {
	d := &loginFixture{T: t, logins: newPasswordChecker()}
	for n := range 20 {
		d.login(fmt.Sprintf("10.0.0.%d", n), "ann", "old", "new", rejected)
	}
	if d.hashed != 1 {
		t.Errorf("the password was hashed %d times, want 1", d.hashed)
	}
	d.login("10.0.0.1", "ann", "old", "old", accepted) // The stored password has changed back.
}

func TestARemovedUserCannotLogInFromItsUsualAddress(t *testing.T) {
	withMember(t, func(m *testMember) {
		m.wantLogin("fay:pw", "accepted")
		delete(m.users, "fay")
		m.wantLogin("fay:anything", "failed")
	})
}

// A program that repeats a stale password learns that it is wrong, even while its address is rate-limited.
func TestAStalePasswordFailsDespiteTheRateLimit(t *testing.T) {
	withMember(t, func(m *testMember) {
		for n := range 2 * MaxFailedLogins {
			m.wantLogin(fmt.Sprint("fay:", n%MaxFailedLogins), "failed")
		}
	})
}
