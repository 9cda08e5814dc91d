package client_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
)

// liveSessions returns the number of sessions in the cluster, which never expires one by itself.
func (c *memCluster) liveSessions(t *testing.T) int {
	t.Helper()
	state, err := c.node.State()
	if err != nil {
		t.Fatal(err)
	}
	return state.Sessions.Len()
}

// A session close that fails during an outage is retried in the background and completes afterwards, unless the client
// itself is closed. A session that was only lost or left is not closed on the server.
func TestOnlyARequestedCloseOutlastsAnOutage(t *testing.T) {
	for _, c := range []struct {
		name         string
		duringOutage func(context.Context, *client.Client, *client.Session)
		remaining    int
	}{
		{"lost", func(context.Context, *client.Client, *client.Session) {}, 1},
		{"left", func(_ context.Context, _ *client.Client, s *client.Session) { s.Leave() }, 1},
		{"closed", func(ctx context.Context, _ *client.Client, s *client.Session) { _ = s.Close(ctx) }, 0},
		{"closed by its ID", func(ctx context.Context, c *client.Client, s *client.Session) { _ = c.CloseSession(ctx, s.ID) }, 0},
		{"close canceled", func(ctx context.Context, _ *client.Client, s *client.Session) {
			ctx, cancel := context.WithCancel(ctx)
			time.AfterFunc(time.Second, cancel)
			_ = s.Close(ctx)
		}, 0},
		{"client closed", func(ctx context.Context, c *client.Client, s *client.Session) {
			_ = s.Close(ctx)
			c.Close()
		}, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := newMemCluster(t)
				holt := cluster.connect(t, client.Config{Endpoints: []string{"a"}})
				s, err := holt.OpenSession(t.Context(), 0)
				if err != nil {
					t.Fatal(err)
				}
				cluster.members["a"].stop()
				<-s.Lost()
				c.duringOutage(t.Context(), holt, s)
				time.Sleep(10 * time.Minute)
				cluster.members["a"].down.Store(false)
				time.Sleep(2 * time.Second)
				if got := cluster.liveSessions(t); got != c.remaining {
					t.Errorf("%d sessions remain 2 s after the outage, want %d", got, c.remaining)
				}
			})
		})
	}
}

// After Close fails with auth_failed, the client retries in the background. The session is closed if the new password is
// saved after 10 s, but not if it takes two minutes.
func TestCloseOutlastsARotationButNotARevocation(t *testing.T) {
	for delay, want := range map[time.Duration]int{10 * time.Second: 1, 2 * time.Minute: 0} {
		synctest.Test(t, func(t *testing.T) {
			r := newWaitRig(t, 30*time.Second, "a")
			before := r.liveSessions(t)
			r.password.Store("new")
			if err := r.session.Close(t.Context()); !errors.Is(err, client.AuthFailed) {
				t.Fatalf("Close() with the old password = %v, want auth_failed", err)
			}
			time.Sleep(delay)
			r.savePassword("new")
			time.Sleep(3 * time.Second)
			if got := before - r.liveSessions(t); got != want {
				t.Errorf("a password file that was %v late led to %d closed sessions, want %d", delay, got, want)
			}
		})
	}
}

// An outage makes a leader lose its session while its work continues. The standby leads within 3 s after both the
// outage and that work have ended, and not earlier. The old leader's Lead returns session_expired.
func TestStandbyLeadsAfterAnOutageOnceTheOldLeaderHasStopped(t *testing.T) {
	const outage = 2 * time.Minute
	for _, work := range []time.Duration{time.Minute, 3 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newMemCluster(t)
			lead := func(work time.Duration) error {
				holt := cluster.connect(t, client.Config{Endpoints: []string{"a"}})
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
				defer cancel()
				return recipes.Lead(ctx, holt, "/leader", client.LockOptions{}, 0, func(context.Context, *client.Held) error {
					time.Sleep(work)
					return nil
				})
			}
			began := time.Now()
			time.AfterFunc(time.Second, cluster.members["a"].stop)
			time.AfterFunc(outage, func() { cluster.members["a"].down.Store(false) })
			first := make(chan error)
			go func() { first <- lead(work) }()
			synctest.Wait()
			err := lead(0)
			if late := time.Since(began) - max(outage, work); err != nil || late < 0 || late > 3*time.Second {
				t.Errorf("the standby's Lead() = %v, %v after the outage and %v of work had ended; want success within 3 s", err, late, work)
			}
			if err := <-first; !errors.Is(err, client.SessionExpired) {
				t.Errorf("with %v of work, the old leader's Lead() = %v, want session_expired", work, err)
			}
		})
	}
}

// After an outage that outlasts its session, Register replaces its znode in a single transaction and leaves only one
// session open.
func TestRegistrationHasNoGapAfterAnOutage(t *testing.T) {
	for outage := 35 * time.Second; outage < time.Minute; outage += 5 * time.Second {
		synctest.Test(t, func(t *testing.T) {
			cluster := newMemCluster(t)
			holt := cluster.connect(t, client.Config{Endpoints: []string{"a"}})
			leave, err := recipes.Register(t.Context(), holt, "/web", recipes.Member{Name: "one"}, "", 30*time.Second)
			if err != nil {
				t.Fatal(err)
			}
			defer leave()
			cluster.members["a"].stop()
			time.AfterFunc(outage, func() { cluster.members["a"].down.Store(false) })
			ctx, cancel := context.WithTimeout(t.Context(), outage+5*time.Second)
			defer cancel()
			var changes [][]client.Event
			observer := cluster.connect(t, client.Config{Endpoints: []string{"b"}})
			for m, err := range observer.Watch(ctx, client.WatchOptions{Paths: []string{"/web/one"}}) {
				if err == nil && m.Kind == client.Changed {
					changes = append(changes, m.Events)
				}
			}
			if sessions := cluster.liveSessions(t); len(changes) != 1 || len(changes[0]) != 2 || sessions != 1 {
				t.Errorf("an outage of %v caused the changes %v and left %d sessions, want one replacement and one session", outage, changes, sessions)
			}
		})
	}
}

// If one attempt of Close gets no_leader and another gets no response, the outcome is unknown, and the error still
// mentions the missing leader.
func TestUnansweredCopyOfACloseDoesNotHideTheRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		members := &network{answer: func(host string, r *http.Request) (*http.Response, error) {
			switch {
			case r.Method == http.MethodPost:
				return jsonOf(r, http.StatusCreated, `{"id":"id","timeout_ms":600000}`)
			case host == "dead":
				return nil, errDial
			case requests.Add(1) == 1:
				time.Sleep(10 * time.Second)
				return jsonOf(r, http.StatusServiceUnavailable, `{"code":"no_leader","detail":"there is no leader"}`)
			}
			<-r.Context().Done()
			return nil, r.Context().Err()
		}}
		holt := connect(t, client.Config{Endpoints: []string{"a", "dead"}, HTTP: &http.Client{Transport: members}})
		session, err := holt.OpenSession(t.Context(), 10*time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		if err := session.Close(t.Context()); !errors.Is(err, client.OutcomeUnknown) || !strings.Contains(err.Error(), "there is no leader") {
			t.Errorf("Close() = %v, want an unknown outcome that names the missing leader", err)
		}
	})
}
