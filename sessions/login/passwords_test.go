package login

import (
	"crypto/rand"
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// door has users whose hashes are their passwords, and counts how often one was hashed.
type door struct {
	*testing.T
	logins *passwordChecker
	hashed int
}

func (d *door) login(addr, user, password, hash string, want verdict) {
	d.Helper()
	got := d.logins.check(d.Context(), source{user, site(netip.MustParseAddr(addr))}, password, hash, func(hash, password string) bool {
		d.hashed++
		return hash == password && hash != ""
	})
	if got != want {
		d.Errorf("%s from %s with %s: %d, want %d", user, addr, password, got, want)
	}
}

// Who guesses is put off, by address and by user; who has logged in before is not, whatever others do.
func TestFailedLoginsAreRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &door{T: t, logins: newPasswordChecker()}
		guess := rand.Text
		d.login("10.0.0.1", "ann", "a", "a", accepted)
		for range MaxFailedLogins {
			d.login("10.0.0.1", "ann", guess(), "a", rejected)
		}
		hashed := d.hashed
		d.login("10.0.0.1", "ann", guess(), "a", rateLimited)
		d.login("10.0.0.1", "bob", "b", "b", rateLimited)
		if d.hashed != hashed {
			t.Error("what is put off is hashed")
		}
		d.login("10.0.0.1", "ann", "a", "a", accepted)
		d.login("10.0.0.2", "bob", "b", "b", accepted)
		time.Sleep(FailedLoginTime)
		d.login("10.0.0.1", "ann", guess(), "a", rejected)
		d.login("10.0.0.1", "ann", guess(), "a", rateLimited)

		t.Log("from many addresses the user counts")
		for n := range MaxFailedUserLogins {
			d.login(fmt.Sprintf("10.1.0.%d", n), "bob", guess(), "b", rejected)
		}
		d.login("10.2.0.1", "bob", "b", "b", rateLimited)
		d.login("10.0.0.2", "bob", "b", "b", accepted)
		time.Sleep(FailedUserLoginTime)
		d.login("10.2.0.1", "bob", "b", "b", accepted)

		t.Log("one customer has a whole network of IPv6")
		for n := range MaxFailedLogins {
			d.login(fmt.Sprintf("2001:db8::%x", n+1), "cid", guess(), "", rejected)
		}
		d.login("2001:db8::ffff", "cid", guess(), "", rateLimited)
		d.login("2001:db8:0:1::1", "cid", guess(), "", rejected)
	})
}

// What is remembered is bounded, and who comes again and again is never hashed twice. Another hash on the list makes an old password wrong.
func TestLoginsThatAreRemembered(t *testing.T) {
	d := &door{T: t, logins: newPasswordChecker()}
	for n := range 2*MaxKnownLogins + 1 {
		user := fmt.Sprint(n)
		d.login("10.0.0.1", user, user, user, accepted)
		d.login("10.0.0.1", "0", "0", "0", accepted)
	}
	l := d.logins
	if most := max(len(l.verified.young)+len(l.verified.old), len(l.known.young)+len(l.known.old)); d.hashed != 2*MaxKnownLogins+1 || most > MaxKnownLogins {
		t.Errorf("%d hashes, %d logins are remembered", d.hashed, most)
	}
	d.login("10.0.0.1", "0", "0", "new", rejected)
	d.login("10.0.0.1", "0", "new", "new", accepted)
	d.login("10.0.0.1", "0", "0", "", rejected)
}

// Passwords are hashed a few at a time, and only so many wait for it.
func TestPasswordChecksAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, open, most, now := newPasswordChecker(), make(chan struct{}), 0, make(chan int, 1)
		now <- 0
		slow := func(string, string) bool {
			n := <-now + 1
			most = max(most, n)
			now <- n
			<-open
			now <- <-now - 1
			return true
		}
		verdicts := make(chan verdict, MaxPasswordChecks+1)
		for n := range MaxPasswordChecks {
			go func() { verdicts <- l.check(t.Context(), source{fmt.Sprint(n), "a"}, "p", "h", slow) }()
		}
		synctest.Wait()
		if got := l.check(t.Context(), source{"one more", "a"}, "p", "h", slow); got != overloaded {
			t.Errorf("one more: %d", got)
		}
		close(open)
		for range MaxPasswordChecks {
			if got := <-verdicts; got != accepted {
				t.Errorf("one that waited: %d", got)
			}
		}
		if most > cap(l.slots) {
			t.Errorf("%d were hashed at once", most)
		}
	})
}

func TestARepeatedWrongPasswordIsHashedOnce(t *testing.T) {
	d := &door{T: t, logins: newPasswordChecker()}
	for n := range 20 {
		d.login(fmt.Sprintf("10.0.0.%d", n), "ann", "old", "new", rejected)
	}
	if d.hashed != 1 {
		t.Errorf("the password was hashed %d times", d.hashed)
	}
	d.login("10.0.0.1", "ann", "old", "old", accepted) // The stored password has changed back.
}
