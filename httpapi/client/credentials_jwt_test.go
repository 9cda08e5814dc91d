package client_test

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/internal/service/login"
	"holt/internal/service/login/jwt/jwttest"
	"holt/tests/tier"
)

// The client switches to the token file's new JWT without a failed login if the old one has expired or is about to, and
// keeps a JWT that is still fresh. An expired JWT in Config.Token fails with an error that gives the reason.
func TestTokenFileIsReadAgainWhenItsJWTIsExpiredOrAboutToExpire(t *testing.T) {
	t.Parallel()
	node, key := apitest.NewNode(), jwttest.NewKey("k")
	t.Cleanup(node.Close)
	var failures atomic.Int64
	cfg := node.Config()
	cfg.Login.JWTs, cfg.Login.OnFailure = jwttest.Verifier(t, jwttest.WriteIssuers(t, key)), func(bool) { failures.Add(1) }
	server := httptest.NewServer(must(cfg.NewAPI()).Handler())
	t.Cleanup(server.Close)
	// The users differ only to show which JWT was sent. The padding makes the JWTs as long as those of large providers.
	sign := func(user string, lifetime time.Duration) string {
		return key.Sign(user, jwttest.Claims{"exp": time.Now().Add(lifetime).Unix(), "padding": strings.Repeat("x", 8000)})
	}
	for _, c := range []struct{ name, first, second, want string }{
		{"about to expire", sign("first", 29*time.Second), sign("second", time.Hour), "sso:second"},
		{"expired", sign("first", -time.Hour), "\ufeff" + sign("second", time.Hour) + "\r\n", "sso:second"},
		{"still fresh", sign("first", time.Hour), sign("second", 2*time.Hour), "sso:first"},
	} {
		file := filepath.Join(t.TempDir(), "token")
		jwttest.WriteFile(t, file, c.first)
		service := connect(t, client.Config{Endpoints: []string{server.URL}, TokenFile: file})
		jwttest.WriteFile(t, file, c.second)
		if ids, err := service.WhoAmI(t.Context()); err != nil || ids[0].ID != c.want || failures.Load() != 0 {
			t.Errorf("%s: WhoAmI() = %v, %v after %d failed logins; want %s after none", c.name, ids, err, failures.Load(), c.want)
		}
	}
	_, err := connect(t, client.Config{Endpoints: []string{server.URL}, Token: sign("ann", -time.Hour)}).WhoAmI(t.Context())
	if !errors.Is(err, client.AuthFailed) || !strings.Contains(err.Error(), "the JWT expired at") {
		t.Errorf("WhoAmI() with an expired JWT = %v, want auth_failed with the time of the expiry", err)
	}
}

// The token file gets a new short-lived JWT ten times, either before the old one expires or after members have begun to
// reject it. The leader and a waiting candidate keep their sessions, and an observer sees the leader and then its
// successor without an error. Logins fail only with the late rotation.
func TestAnElectionSurvivesTenJWTRotations(t *testing.T) {
	tier.Slow(t)
	const lifetime = time.Minute
	for _, c := range []struct {
		name         string
		rotation     time.Duration
		failedLogins bool
	}{
		{"at 80 percent of the lifetime", lifetime * 8 / 10, false},
		{"after members have begun to reject the JWT", lifetime + login.JWTClockTolerance + 5*time.Second, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, key, file := t.Context(), jwttest.NewKey("k"), filepath.Join(t.TempDir(), "token")
				var failures atomic.Int64
				cluster := newMemCluster(t, func(cfg *apitest.Config) {
					cfg.Login.JWTs, cfg.Login.OnFailure = jwttest.Verifier(t, jwttest.WriteIssuers(t, key)), func(bool) { failures.Add(1) }
					cfg.Login.RequireLogin = true
				})
				issue := func() {
					jwttest.WriteFile(t, file, key.Sign("billing", jwttest.Claims{"exp": time.Now().Add(lifetime).Unix()}))
				}
				issue()
				cfg := client.Config{Endpoints: []string{"a", "b", "c"}, TokenFile: file}
				leader, candidate := must(cluster.connect(t, cfg).OpenSession(ctx, 30*time.Second)), must(cluster.connect(t, cfg).OpenSession(ctx, 30*time.Second))
				defer leader.Leave()
				defer candidate.Leave()
				must(leader.Election("/leader").Campaign(ctx, []byte("first")))
				var wg sync.WaitGroup
				wg.Go(func() {
					if _, err := candidate.Election("/leader").Campaign(ctx, []byte("second")); err != nil {
						t.Errorf("the waiting candidate's Campaign() = %v, want nil", err)
					}
				})
				var observed []string
				wg.Go(func() {
					for l, err := range cluster.connect(t, cfg).Leaders(ctx, "/leader") {
						observed = append(observed, fmt.Sprint(string(l.Data), " ", err))
						if err != nil || string(l.Data) == "second" {
							return
						}
					}
				})
				for range 10 {
					time.Sleep(c.rotation)
					issue()
				}
				time.Sleep(lifetime / 2)
				if err := errors.Join(leader.Err(), candidate.Err(), leader.Close(ctx)); err != nil {
					t.Errorf("after the rotations, the sessions' Err() and the leader's Close() = %v, want nil", err)
				}
				wg.Wait()
				if got, want := strings.Join(observed, ", "), "first <nil>, second <nil>"; got != want || (failures.Load() > 0) != c.failedLogins {
					t.Errorf("the observer saw %q after %d failed logins, want %q with failed logins = %t", got, failures.Load(), want, c.failedLogins)
				}
			})
		})
	}
}

// Await keeps waiting and succeeds although several JWTs expire during the wait, provided that the token file is
// renewed.
func TestALongPollOutlivesShortJWTs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key, file := jwttest.NewKey("k"), filepath.Join(t.TempDir(), "token")
		cluster := newMemCluster(t, func(cfg *apitest.Config) { cfg.Login.JWTs = jwttest.Verifier(t, jwttest.WriteIssuers(t, key)) })
		issue := func() {
			jwttest.WriteFile(t, file, key.Sign("billing", jwttest.AcceptedUntil(time.Now().Add(25*time.Second))))
		}
		issue()
		c := cluster.connect(t, client.Config{Endpoints: []string{"a"}, TokenFile: file})
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() {
			for range 20 {
				time.Sleep(4 * time.Second)
				issue()
			}
			must(c.Put(t.Context(), "/ready", nil, client.CreateOnly()))
		})
		if _, err := c.Await(t.Context(), "/ready", "", time.Hour); err != nil {
			t.Errorf("Await() across several JWT expiries = %v, want nil", err)
		}
	})
}
