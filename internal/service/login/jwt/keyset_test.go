package jwt_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/service/login"
	"holt/internal/service/login/jwt"
	"holt/internal/service/login/jwt/jwttest"
)

// remoteIssuer is an issuer whose keys take 50 ms to fetch.
type remoteIssuer struct {
	keys    atomic.Pointer[[]byte] // nil while the issuer does not respond
	fetches atomic.Int64
}

func (r *remoteIssuer) publish(keys ...jwttest.Key) { r.keys.Store(new(jwttest.KeySet(keys...))) }

func (r *remoteIssuer) fetch(ctx context.Context) ([]byte, error) {
	r.fetches.Add(1)
	keys := r.keys.Load()
	if keys == nil {
		ctx, cancel := context.WithTimeout(ctx, jwt.FetchTimeout)
		defer cancel()
		<-ctx.Done()
		return nil, ctx.Err()
	}
	time.Sleep(50 * time.Millisecond)
	return *keys, nil
}

// newMember returns a member that trusts r.
func (r *remoteIssuer) newMember(t *testing.T) *member {
	path := jwttest.WriteIssuers(t)
	jwttest.WriteFile(t, path, fmt.Sprintf(`[{issuer: %q, audiences: [holt], prefix: "sso:"}]`, jwttest.Issuer))
	v := must(jwt.Open(path, slog.New(slog.DiscardHandler)))
	v.FetchKeysWith(r.fetch)
	var wg sync.WaitGroup
	wg.Go(func() { v.Run(t.Context()) })
	t.Cleanup(wg.Wait)
	return &member{Authenticator: must(login.New(login.Config{JWTs: v})), t: t}
}

// acceptAtOnce checks that a login waits for nothing.
func (m *member) acceptAtOnce(token string) *login.Identity {
	m.t.Helper()
	began := time.Now()
	id := m.accept(token)
	if took := time.Since(began); took > 0 {
		m.t.Errorf("a login with a known key waited for %v, want no wait", took)
	}
	return id
}

// A newly published signing key is accepted. Once the issuer withdraws a key, the next refresh invalidates the logins
// and JWTs that depend on it.
func TestAKeyRotationIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second, issuer := jwttest.NewKey("first"), jwttest.NewKey("second"), &remoteIssuer{}
		issuer.publish(first)
		m, token := issuer.newMember(t), first.Sign("ann", nil)
		id := m.accept(token)
		issuer.publish(first, second)
		rotated := m.accept(second.Sign("ann", nil))
		issuer.publish(second)
		time.Sleep(jwt.KeyRefreshInterval + time.Second)
		m.wantRecheck(id, true)
		m.wantRecheck(rotated, false)
		m.reject(token, "not signed with any current key")

		issuer.publish()
		time.Sleep(jwt.KeyRefreshInterval + time.Second)
		m.wantRecheck(rotated, true)
	})
}

// While an issuer does not respond, a JWT signed with a key that was never fetched gets a prompt, transient error. JWTs
// signed with an already fetched key are accepted without waiting, and existing logins stay valid.
func TestAnIssuerThatIsDownAffectsOnlyUnknownKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second, issuer := jwttest.NewKey("first"), jwttest.NewKey("second"), &remoteIssuer{}
		m := issuer.newMember(t)
		wantTransient := func(key jwttest.Key) {
			t.Helper()
			began := time.Now()
			if _, err := m.logIn(key.Sign("ann", nil)); err == nil || !err.Transient || time.Since(began) > jwt.KeyFetchWait {
				t.Errorf("Token() with the key %s = %#v after %v, want a transient error within %v", key.ID, err, time.Since(began), jwt.KeyFetchWait)
			}
		}
		wantTransient(first)
		issuer.publish(first)
		time.Sleep(jwt.FetchTimeout + jwt.KeyFetchPause + time.Second)
		id := m.acceptAtOnce(first.Sign("ann", nil))

		issuer.keys.Store(nil)
		time.Sleep(30 * time.Minute)
		wantTransient(second)
		m.acceptAtOnce(first.Sign("bob", nil))
		m.wantRecheck(id, false)
	})
}

// A minute of logins with unknown signing keys causes only a rate-limited number of key fetches. Meanwhile, a known key
// is accepted at once and a retired one is rejected. A newly published key gets a transient error until the next fetch.
func TestAFloodOfUnknownKeysCausesFewFetches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const duration = time.Minute
		first, second, issuer := jwttest.NewKey("first"), jwttest.NewKey("second"), &remoteIssuer{}
		issuer.publish(first)
		m, stale := issuer.newMember(t), jwttest.NewKey("retired").Sign("ann", nil)
		var flood sync.WaitGroup
		end := time.Now().Add(duration)
		for i := range 10 {
			flood.Go(func() {
				for key := jwttest.NewKey(""); time.Now().Before(end); time.Sleep(time.Second / 2) {
					key.ID = fmt.Sprint(i, time.Now())
					if _, err := m.logIn(key.Sign("mallory", nil)); err == nil {
						t.Error("an unknown key was accepted")
					}
				}
			})
		}
		time.Sleep(duration/2 + 2*time.Second)
		m.acceptAtOnce(first.Sign("ann", nil))
		m.reject(stale, "not signed with any current key") // Its client must learn that it needs a new JWT.

		// A ZooKeeper client gives up after a final error, so a new key must not get one.
		issuer.publish(first, second)
		token := second.Sign("ann", nil)
		if _, err := m.logIn(token); err == nil || !err.Transient {
			t.Errorf("Token() = %#v between two fetches, want a transient error", err)
		}
		time.Sleep(jwt.KeyFetchPause + time.Second)
		m.acceptAtOnce(token)
		flood.Wait()
		if got, limit := issuer.fetches.Load(), int64(1+jwt.KeyFetchBurst+duration/jwt.KeyFetchPause); got > limit {
			t.Errorf("the keys were fetched %d times, want at most %d", got, limit)
		}
	})
}

// At most MaxKeyWaiters logins wait for the keys of an unresponsive issuer. Further logins return immediately.
func TestTheLoginsThatWaitForKeysAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, token := (&remoteIssuer{}).newMember(t), jwttest.NewKey("k").Sign("ann", nil)
		synctest.Wait()
		var returned atomic.Int64
		var wg sync.WaitGroup
		for range jwt.MaxKeyWaiters + 5 {
			wg.Go(func() {
				m.logIn(token)
				returned.Add(1)
			})
		}
		synctest.Wait()
		if got := returned.Load(); got != 5 {
			t.Errorf("%d logins returned at once, want 5", got)
		}
		wg.Wait()
	})
}

// A key that is replaced under the same ID is revoked, and a key that gets another ID works under that one. A response that is
// not a key set revokes nothing.
func TestAKeyIsIdentifiedByItsIDAndItsValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := jwttest.NewKey("k")
		issuer := &remoteIssuer{}
		issuer.publish(key)
		m := issuer.newMember(t)
		id := m.accept(key.Sign("ann", nil))
		issuer.keys.Store(new([]byte(`{"error":"try again"}`)))
		time.Sleep(jwt.KeyRefreshInterval + time.Second)
		m.wantRecheck(id, false)

		key = jwttest.NewKey("k")
		issuer.publish(key)
		time.Sleep(jwt.KeyRefreshInterval + time.Second)
		m.wantRecheck(id, true)

		key.ID = "renamed"
		issuer.publish(key)
		begin := time.Now()
		m.accept(key.Sign("ann", nil))
		if took := time.Since(begin); took >= jwt.KeyFetchWait {
			t.Errorf("the login waited for %v, want only the time of one fetch", took)
		}
	})
}

// The ID and the algorithm of a published key are optional, and so is the claim iat.
func TestKeysWithoutOptionalFieldsWorkWhileTheIssuerIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := jwttest.NewKey("k")
		issuer := &remoteIssuer{}
		issuer.publish(jwttest.Key{Private: key.Private})
		m := issuer.newMember(t)
		time.Sleep(time.Second)
		issuer.keys.Store(nil)
		m.acceptAtOnce(key.Sign("ann", nil))
		if _, err := m.logIn(jwttest.NewKey("new").Sign("ann", claims{"iat": nil})); err == nil || !err.Transient {
			t.Errorf("Token() with an unknown key = %#v, want a transient error", err)
		}
	})
}

// A fetch that began before a login may have missed its key, so it is no reason to reject the JWT for good.
func TestAnEarlierFetchDoesNotRuleOutANewKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issuer := &remoteIssuer{}
		issuer.publish(jwttest.NewKey("old"))
		m := issuer.newMember(t)
		time.Sleep(time.Millisecond)
		issuer.keys.Store(nil)
		if _, err := m.logIn(jwttest.NewKey("new").Sign("ann", nil)); err == nil || !err.Transient {
			t.Errorf("Token() = %#v, want a transient error", err)
		}
	})
}
