package client_test

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/background"
)

// twoSites is a cluster whose members "near" and "far" hold all requests while they have no quorum.
type twoSites struct {
	nearBack, farBack atomic.Pointer[time.Time] // when each has a quorum again
	nearSyncs         atomic.Int32
}

func connectToTwoSites(t *testing.T) (*client.Client, *twoSites) {
	sites := &twoSites{}
	sites.loseQuorum(0, 0)
	return connect(t, client.Config{Endpoints: []string{"near", "far"}, HTTP: &http.Client{Transport: answering(sites.answer)}}), sites
}

// loseQuorum starts an outage, which ends for the near member lag later than for the other.
func (s *twoSites) loseQuorum(outage, lag time.Duration) {
	s.farBack.Store(new(time.Now().Add(outage)))
	s.nearBack.Store(new(time.Now().Add(outage + lag)))
}

func (s *twoSites) answer(host string, r *http.Request) (*http.Response, error) {
	back := s.farBack.Load()
	if host == "near" {
		back = s.nearBack.Load()
		if r.URL.Path == "/v1/sync" {
			s.nearSyncs.Add(1)
		}
	}
	if !background.Sleep(r.Context(), time.Until(*back)) {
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
				t.Errorf("the call returned %v, want success", err)
			}
		})
		time.Sleep(100 * time.Millisecond)
	}
	calls.Wait()
	time.Sleep(5 * time.Second)
}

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
					const maxSyncs = 3 // two of the search, and one after the move
					if got, syncs := holt.Endpoint(), sites.nearSyncs.Load(); got != want || syncs > maxSyncs {
						t.Errorf("later calls start at %s after %d syncs at near, want %s after at most %d", got, syncs, want, maxSyncs)
					}
				})
			})
		}
	}
}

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

func TestHealthCheckOfAWaitMovesCallsForGoodOnlyFromAMemberWithoutAQuorum(t *testing.T) {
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
			holt := connect(t, client.Config{Endpoints: []string{"near", "far"}, HTTP: &http.Client{Transport: answering(answer)}})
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

// The near member serves local reads and replays outcomes, neither of which needs a quorum.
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
			holt := connect(t, client.Config{Endpoints: []string{"near", "far"}, HTTP: &http.Client{Transport: answering(answer)}})
			err := call(t.Context(), holt)
			time.Sleep(5 * time.Second)
			if err != nil || holt.Endpoint() != "http://far" {
				t.Errorf("the %s returned %v, and later calls start at %s; want success and far", name, err, holt.Endpoint())
			}
		})
	}
}
