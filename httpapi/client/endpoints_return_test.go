package client_test

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/base/background"
)

// twoSites is a cluster whose members "near" and "far" hold all requests while they have no quorum.
type twoSites struct {
	nearBack, farBack atomic.Pointer[time.Time] // when each has a quorum again
	nearSyncs         atomic.Int32
}

func connectToTwoSites(t *testing.T) (*client.Client, *twoSites) {
	sites := &twoSites{}
	sites.loseQuorum(0, 0)
	return connect(t, client.Config{Endpoints: []string{"near", "far"}, HTTP: &http.Client{Transport: responder(sites.answer)}}), sites
}

// loseQuorum starts an outage, which ends for the near member lag later than for the other.
func (s *twoSites) loseQuorum(outage, lag time.Duration) {
	s.farBack.Store(new(time.Now().Add(outage)))
	s.nearBack.Store(new(time.Now().Add(outage + lag)))
}

// back returns the time at which a member has a quorum again.
func (s *twoSites) back(host string) time.Time {
	if host == "near" {
		return *s.nearBack.Load()
	}
	return *s.farBack.Load()
}

func (s *twoSites) answer(host string, r *http.Request) (*http.Response, error) {
	if host == "near" && r.URL.Path == "/v1/sync" {
		s.nearSyncs.Add(1)
	}
	if !background.Sleep(r.Context(), time.Until(s.back(host))) {
		return nil, r.Context().Err()
	}
	return (&conditionedMembers{healed: true}).RoundTrip(r)
}

// callDuringOutage makes ten overlapping calls, and waits until the client has settled on an endpoint.
func callDuringOutage(t *testing.T, holt *client.Client, call string) {
	var calls sync.WaitGroup
	for range 10 {
		calls.Go(func() {
			if err := sampleCalls[call](t.Context(), holt); err != nil {
				t.Errorf("the %s call during the outage returned %v, want success", call, err)
			}
		})
		time.Sleep(100 * time.Millisecond)
	}
	calls.Wait()
	time.Sleep(5 * time.Second)
}

// A loss of quorum moves calls from the first endpoint (near) to the second (far). They move back only if the first
// regains the quorum within 2 s of the second. The client sends the first endpoint at most three syncs.
func TestCallsReturnToAMemberThatRegainsTheQuorumToo(t *testing.T) {
	for _, call := range []string{"read", "keyed", "keyless", "large", "renewal"} {
		for lag, want := range map[time.Duration]string{
			50 * time.Millisecond:   "http://near",
			1900 * time.Millisecond: "http://near",
			2100 * time.Millisecond: "http://far",
		} {
			t.Run(call+"/"+lag.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					holt, sites := connectToTwoSites(t)
					sites.loseQuorum(3*time.Second, lag)
					callDuringOutage(t, holt, call)
					const maxSyncs = 3 // two while the client looks for a member with a quorum, and one after the move
					if got, syncs := holt.Endpoint(), sites.nearSyncs.Load(); got != want || syncs > maxSyncs {
						t.Errorf("later calls start at %s after %d syncs at near, want %s after at most %d", got, syncs, want, maxSyncs)
					}
				})
			})
		}
	}
}

// After an outage, calls move back to their original endpoint (near). They move back again after a second outage that
// comes more than a minute later, but stay at the other endpoint (far) if it comes sooner.
func TestCallsReturnAtMostOnceAMinute(t *testing.T) {
	for pause, want := range map[time.Duration]string{45 * time.Second: "http://far", time.Minute: "http://near"} {
		synctest.Test(t, func(t *testing.T) {
			holt, sites := connectToTwoSites(t)
			for range 2 {
				sites.loseQuorum(3*time.Second, 50*time.Millisecond)
				callDuringOutage(t, holt, "keyed")
				time.Sleep(pause)
			}
			if got := holt.Endpoint(); got != want {
				t.Errorf("after two outages %v apart, calls start at %s, want %s", pause, got, want)
			}
		})
	}
}

// If a watch's health check finds its member without a leader, later calls start at the other member. They move back if
// the first member regains the quorum half a second later.
func TestFailedHealthCheckMovesCallsUnlessTheMemberRegainsTheQuorum(t *testing.T) {
	for lag, want := range map[time.Duration]string{5 * time.Second: "http://near", time.Hour: "http://far"} {
		synctest.Test(t, func(t *testing.T) {
			sites := &twoSites{}
			sites.loseQuorum(0, lag) // The first health check is due after 4.5 s.
			answer := func(host string, r *http.Request) (*http.Response, error) {
				switch {
				case r.URL.Path == "/v1/watch":
					return streamOf(r, open(1), hang{})
				case r.URL.Path == "/readyz" && host == "near" && time.Now().Before(*sites.nearBack.Load()):
					return problemOf(r, http.StatusServiceUnavailable, wire.NoLeader, "")
				}
				return sites.answer(host, r)
			}
			holt := connect(t, client.Config{Endpoints: []string{"near", "far"}, HTTP: &http.Client{Transport: responder(answer)}})
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			for range holt.Watch(ctx, client.WatchOptions{Paths: []string{"/a"}}) {
			}
			if got := holt.Endpoint(); got != want {
				t.Errorf("with a lag of %v, later calls start at %s, want %s", lag, got, want)
			}
		})
	}
}

// After calls have left a member without a quorum, a late success from it does not move them back. A local read and a
// replayed write both succeed without a quorum.
func TestCallsDoNotReturnToAMemberThatIsCutOff(t *testing.T) {
	for name, call := range map[string]func(context.Context, *client.Client) error{
		"local read":     func(ctx context.Context, c *client.Client) error { return errorOf(c.Get(ctx, "/a", client.Local)) },
		"replayed write": sampleCalls["large"],
	} {
		synctest.Test(t, func(t *testing.T) {
			answer := func(host string, r *http.Request) (*http.Response, error) {
				if host == "near" && r.URL.Path == "/v1/sync" {
					return problemOf(r, http.StatusServiceUnavailable, wire.NoLeader, "")
				}
				if r.URL.Path != "/v1/sync" { // The original responds after the move, but before any copy.
					background.Sleep(r.Context(), 3*time.Second)
				}
				res, err := (&conditionedMembers{healed: true}).RoundTrip(r)
				if err == nil {
					res.Header.Set("Idempotent-Replayed", "true")
				}
				return res, err
			}
			holt := connect(t, client.Config{Endpoints: []string{"near", "far"}, HTTP: &http.Client{Transport: responder(answer)}})
			err := call(t.Context(), holt)
			time.Sleep(5 * time.Second)
			if err != nil || holt.Endpoint() != "http://far" {
				t.Errorf("the %s returned %v, and later calls start at %s; want success and far", name, err, holt.Endpoint())
			}
		})
	}
}

// Calls can move from the first endpoint (near) to the second (far) because of a resent keepalive, a timeout or a
// no_leader response. In each case, they move back if the first recovers one second later than the other, and stay away
// if it does not recover.
func TestCallsReturnHoweverTheOutageHasMovedThem(t *testing.T) {
	holdSession := func(ctx context.Context, c *client.Client) {
		if s, err := c.OpenSession(ctx, 6*time.Second); err == nil {
			<-ctx.Done()
			s.Leave()
		}
	}
	read := func(timeout time.Duration) func(context.Context, *client.Client) {
		return func(ctx context.Context, c *client.Client) {
			for background.Sleep(ctx, 100*time.Millisecond) {
				ctx, cancel := context.WithTimeout(ctx, timeout)
				_ = sampleCalls["read"](ctx, c)
				cancel()
			}
		}
	}
	for _, test := range []struct {
		name            string
		use             func(context.Context, *client.Client)
		outage, refusal time.Duration // A member refuses a request that it has held for the duration of refusal.
	}{
		{"copy of a renewal", holdSession, 400 * time.Millisecond, time.Hour},
		{"renewal refused after its copy", holdSession, time.Second, 1300 * time.Millisecond},
		{"unanswered renewal", holdSession, 3 * time.Second, time.Hour},
		{"short deadline", read(time.Second), 3500 * time.Millisecond, time.Hour},
		{"refused read", read(time.Minute), 6 * time.Second, 5 * time.Second},
	} {
		for lag, want := range map[time.Duration]string{time.Second: "http://near", time.Hour: "http://far"} {
			t.Run(test.name+"/"+lag.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					sites := &twoSites{}
					sites.loseQuorum(0, 0)
					answer := func(host string, r *http.Request) (*http.Response, error) {
						holding, cancel := context.WithTimeout(r.Context(), test.refusal)
						defer cancel()
						switch {
						case !background.Sleep(holding, time.Until(sites.back(host))) && r.Context().Err() != nil:
							return nil, r.Context().Err()
						case holding.Err() != nil:
							return problemOf(r, http.StatusServiceUnavailable, wire.NoLeader, "")
						case strings.HasPrefix(r.URL.Path, "/v1/sessions"):
							return jsonOf(r, http.StatusOK, `{"id":"x","timeout_ms":6000,"expires_in_ms":6000,"next_keepalive_ms":2000}`)
						}
						return sites.answer(host, r)
					}
					holt := connect(t, client.Config{Endpoints: []string{"near", "far"}, HTTP: &http.Client{Transport: responder(answer)}})
					ctx, cancel := context.WithCancel(t.Context())
					var user sync.WaitGroup
					defer user.Wait()
					defer cancel()
					user.Go(func() { test.use(ctx, holt) })
					time.Sleep(1950 * time.Millisecond) // The first renewal is about to be sent.
					sites.loseQuorum(test.outage, lag)
					time.Sleep(30 * time.Second)
					if got := holt.Endpoint(); got != want {
						t.Errorf("later calls start at %s, want %s", got, want)
					}
				})
			})
		}
	}
}

// Once calls have moved back to the first endpoint (near) after an outage, an open watch does not move them away again.
// The other endpoint takes a second for each response, so the watch acts on outdated information.
func TestAWatchDoesNotUndoAReturn(t *testing.T) {
	for name, write := range map[string]bool{"during its health check": true, "before its first event": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sites := &twoSites{}
				sites.loseQuorum(0, 0)
				answer := func(host string, r *http.Request) (*http.Response, error) {
					if host == "far" {
						background.Sleep(r.Context(), time.Second)
					}
					switch {
					case r.URL.Path == "/v1/watch":
						return streamOf(r, open(presentZxid), hang{})
					case r.URL.Path == "/readyz" && time.Now().Before(sites.back(host)):
						return problemOf(r, http.StatusServiceUnavailable, wire.NoLeader, "")
					}
					return sites.answer(host, r)
				}
				cfg := client.Config{Endpoints: []string{"near", "far"}, FirstSync: client.TrySync, HTTP: &http.Client{Transport: responder(answer)}}
				holt := connect(t, cfg)
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				var writer sync.WaitGroup
				writer.Go(func() {
					time.Sleep(time.Second)
					sites.loseQuorum(3*time.Second, time.Second) // The first health check is due after 4.5 s.
					if write {
						_ = sampleCalls["keyless"](ctx, holt)
					}
				})
				for range holt.Watch(ctx, client.WatchOptions{Paths: []string{"/a"}}) {
				}
				writer.Wait()
				if got := holt.Endpoint(); got != "http://near" {
					t.Errorf("later calls start at %s, want near", got)
				}
			})
		})
	}
}
