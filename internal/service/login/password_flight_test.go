package login

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// slowHasher treats a hash as the password itself, and takes a second of virtual time to compare them.
type slowHasher struct{ hashes atomic.Int64 }

func (h *slowHasher) matches(hash, password string) bool {
	h.hashes.Add(1)
	time.Sleep(time.Second)
	return hash == password
}

// checkerWithOneSlot returns a checker whose order of work does not depend on the number of CPUs.
func checkerWithOneSlot() *passwordChecker {
	p := newPasswordChecker()
	p.slots = make(chan struct{}, 1)
	return p
}

func TestRepeatingOneWrongPasswordDoesNotTriggerTheRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &loginFixture{T: t, logins: newPasswordChecker()}
		for range 2 * MaxFailedUserLogins {
			d.login("10.0.0.1", "ann", "old", "new", rejected)
			d.login("10.0.0.1", "removed", "old", "", rejected)
		}
		d.login("10.0.0.1", "bob", "b", "b", accepted)
		d.login("10.0.0.2", "ann", "new", "new", accepted)
	})
}

func TestConcurrentLoginsWithTheSameCredentialsAreHashedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients, accounts = 2000, 20
		p, hasher := checkerWithOneSlot(), &slowHasher{}
		var wg sync.WaitGroup
		for n := range clients {
			password, want := "current", accepted
			if n%accounts == 0 {
				password, want = "stale", rejected
			}
			wg.Go(func() {
				from := source{fmt.Sprint("user", n%accounts), fmt.Sprint("address", n%7)}
				if got := p.check(t.Context(), from, password, "current", hasher.matches); got != want {
					t.Errorf("check(%v, %q) = %v, want %v", from, password, got, want)
				}
			})
		}
		wg.Wait()
		if got := hasher.hashes.Load(); got != accounts {
			t.Errorf("%d clients took %d hashes, want %d", clients, got, accounts)
		}
	})
}

// A password check finishes and is cached even if its caller times out, so the next login succeeds immediately.
func TestAHashOutlivesTheLoginThatGaveUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, hasher := checkerWithOneSlot(), &slowHasher{}
		go p.check(t.Context(), source{"bob", "a"}, "b", "b", hasher.matches)
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
		defer cancel()
		if got := p.check(ctx, source{"ann", "a"}, "p", "p", hasher.matches); got != overloaded {
			t.Fatalf("check() that timed out = %v, want overloaded", got)
		}
		time.Sleep(2 * time.Second)
		began := time.Now()
		if got := p.check(t.Context(), source{"ann", "a"}, "p", "p", hasher.matches); got != accepted || time.Since(began) > 0 {
			t.Errorf("the next check() = %v after %s, want accepted at once", got, time.Since(began))
		}
	})
}

// Two addresses send the correct password concurrently. In either order, the one that has made too many wrong guesses is
// rate-limited, and the other is accepted.
func TestASharedHashKeepsTheRateLimitsOfEachAddress(t *testing.T) {
	for _, order := range [][]string{{"guesser", "honest"}, {"honest", "guesser"}} {
		synctest.Test(t, func(t *testing.T) {
			p := checkerWithOneSlot()
			matches := func(hash, password string) bool {
				time.Sleep(time.Millisecond)
				return hash == password
			}
			var wg sync.WaitGroup
			for n := range 2 * MaxFailedLogins {
				wg.Go(func() { p.check(t.Context(), source{"ann", "guesser"}, fmt.Sprint(n), "p", matches) })
			}
			for _, address := range order {
				synctest.Wait()
				wg.Go(func() {
					want := map[string]verdict{"guesser": rateLimited, "honest": accepted}[address]
					if got := p.check(t.Context(), source{"ann", address}, "p", "p", matches); got != want {
						t.Errorf("order %v: the correct password from the %s address = %v, want %v", order, address, got, want)
					}
				})
			}
			wg.Wait()
		})
	}
}

// New passwords share the queue of the logins. Neither a refused nor a canceled request keeps a place in it.
func TestHashingRecoversFromAnOverload(t *testing.T) {
	withMember(t, func(m *testMember) {
		m.passwords = checkerWithOneSlot()
		hasher := &slowHasher{}
		for round := range 2 {
			var wg sync.WaitGroup
			for n := range MaxPasswordChecks {
				wg.Go(func() {
					if got := m.passwords.check(m.t.Context(), source{fmt.Sprint(round, n), "a"}, "p", "p", hasher.matches); got != accepted {
						m.t.Errorf("round %d: check() within the limit = %v, want accepted", round, got)
					}
				})
			}
			synctest.Wait()
			if _, err := m.HashPassword(m.t.Context(), "p"); err == nil || IsFailure(err) {
				m.t.Errorf("HashPassword() with a full queue = %v, want an error that does not blame the client", err)
			}
			time.Sleep(2 * time.Second)
			ctx, cancel := context.WithTimeout(m.t.Context(), time.Second)
			_, err := m.HashPassword(ctx, "p")
			cancel()
			m.want("HashPassword() that timed out", err, "throttled")
			wg.Wait()
		}
	})
}

// An open connection does not keep its old password by sharing the comparison of a login that is then rate-limited.
func TestARateLimitedLoginDoesNotConfirmAnOldPassword(t *testing.T) {
	withMember(t, func(m *testMember) {
		m.passwords = checkerWithOneSlot()
		id := m.identity("fay:pw")
		m.users["fay"] = "new"
		wrong := func(string, string) bool {
			time.Sleep(time.Millisecond)
			return false
		}
		for n := range MaxFailedLogins {
			go m.passwords.check(m.t.Context(), source{"fay", "guesser"}, fmt.Sprint(n), "new", wrong)
		}
		synctest.Wait()
		go m.passwords.check(m.t.Context(), source{"fay", "guesser"}, "pw", "new", wrong)
		synctest.Wait()
		m.want("the open connection", m.Check(id), "throttled")
	})
}
