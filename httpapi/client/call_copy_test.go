package client_test

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/httpapi/wire"
	"holt/internal/base/background"
)

// errorOf drops the result of a call.
func errorOf[T any](_ T, err error) error { return err }

// sampleCalls holds one call of each kind that the client distinguishes when it decides whether to resend a slow request.
var sampleCalls = map[string]func(context.Context, *client.Client) error{
	"read": func(ctx context.Context, c *client.Client) error {
		return errorOf(c.Get(ctx, "/a", client.Linearizable))
	},
	"keyed": func(ctx context.Context, c *client.Client) error {
		return errorOf(c.Put(ctx, "/a", make([]byte, 64<<10), client.Any()))
	},
	"large": func(ctx context.Context, c *client.Client) error {
		return errorOf(c.Put(ctx, "/a", make([]byte, 64<<10+1), client.Any()))
	},
	"keyless": func(ctx context.Context, c *client.Client) error {
		return errorOf(c.Keyless().Put(ctx, "/a", nil, client.Any()))
	},
	"renewal":  func(ctx context.Context, c *client.Client) error { return c.RenewClaim(ctx, "/a", 1) },
	"transfer": func(ctx context.Context, c *client.Client) error { return errorOf(c.Transfer(ctx, "")) },
}

// Twenty concurrent calls fail over from a frozen, partitioned or deposed member, but wait for one that is only slow.
// Each case limits the elapsed time and the number of repeated requests and syncs. A write without an idempotency key
// at a frozen member is not repeated, so its outcome is unknown.
func TestConcurrentCallsFailOverOnlyFromAFaultyMember(t *testing.T) {
	const callers, moved = 20, 2500 * time.Millisecond
	for _, c := range []struct {
		call, endpoints string
		want            client.Code
		within          time.Duration
		repeats, syncs  int // upper limits
	}{
		{"read", "frozen good", "", moved, callers, 2},
		{"read", "cutoff good", "", moved, callers, 2},
		{"renewal", "frozen good", "", moved, callers, 2},
		{"keyed", "cutoff frozen good", "", moved, callers, 3},
		{"keyed", "deposed good", "", moved, callers, 2},
		{"keyless", "deposed frozen good", "", 10 * time.Second, callers, 3},
		{"large", "deposed good", "", 10 * time.Second, callers, 2},
		{"keyless", "frozen good", client.OutcomeUnknown, 15 * time.Second, 0, 2},
		{"keyed", "lagging1 lagging2", "", 1100 * time.Millisecond, 0, 0},
		{"keyed", "slow1 slow2 slow3", "", 7 * time.Second, 0, 3},
		{"keyed", "slow", "", 7 * time.Second, 3, 3},
		{"keyless", "slow", "", 7 * time.Second, 0, 1},
		{"large", "slow", "", 7 * time.Second, 0, 1},
		{"transfer", "slow", "", 7 * time.Second, 0, 1},
		{"transfer", "frozen good", "", moved, 0, 2},
		{"transfer", "deposed good", "", 10 * time.Second, callers, 2},
	} {
		t.Run(c.call+" "+c.endpoints, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				holt, members, _ := connectConditioned(t, client.NoSync, c.endpoints)
				began := time.Now()
				var calls sync.WaitGroup
				for range callers {
					calls.Go(func() {
						if err := sampleCalls[c.call](t.Context(), holt); client.CodeOf(err) != c.want {
							t.Errorf("the call returned %v, want the code %q", err, c.want)
						}
					})
				}
				calls.Wait()
				syncs := members.count("/v1/sync")
				repeats := members.count("/v1/") - syncs - callers
				if took := time.Since(began); took > c.within || repeats > c.repeats || syncs > c.syncs {
					t.Errorf("the calls took %v with %d repeats and %d syncs, want at most %v, %d and %d", took, repeats, syncs, c.within, c.repeats, c.syncs)
				}
				if strings.Contains(c.endpoints, "good") && holt.Endpoint() != "http://good" {
					t.Errorf("later calls start at %s, want the good member", holt.Endpoint())
				}
			})
		})
	}
}

// When the client sends a copy of a slow request to another member, a success of either request wins over a denial or
// an outage. Without a success, an unknown outcome of either makes the result unknown. A no_node for the copy is
// returned at once, except for the renewal of a claim. The original gets its response after 4 s, and every further
// retry is denied.
func TestResultOfARequestAndItsCopy(t *testing.T) {
	const early, middle, late = 2 * time.Second, 4 * time.Second, 5 * time.Second
	statuses := map[client.Code]int{client.NoNode: 404, client.AuthFailed: 401, client.NoAuth: 403, client.NoLeader: 503, client.OutcomeUnknown: 504}
	for _, c := range []struct {
		call             string
		original, copied client.Code
		copiedAt         time.Duration
		want             client.Code
		wantAt           time.Duration
	}{
		{"keyed", client.NoLeader, "", early, "", early},
		{"keyed", client.NoAuth, "", late, "", late},
		{"keyed", "", client.NoAuth, early, "", middle},
		{"keyed", "", client.OutcomeUnknown, late, "", middle},
		{"keyed", client.NoLeader, client.NoNode, early, client.NoNode, early},
		{"keyed", client.NoAuth, client.OutcomeUnknown, late, client.OutcomeUnknown, 0},
		{"keyed", client.NoLeader, client.OutcomeUnknown, early, client.OutcomeUnknown, 0},
		{"keyed", client.OutcomeUnknown, client.NoLeader, early, client.OutcomeUnknown, 0},
		{"renewal", "", client.NoNode, early, "", middle},
		{"read", "", client.NoNode, early, client.NoNode, early},
		{"read", client.NoNode, client.AuthFailed, early, client.NoNode, middle},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var requests atomic.Int32
			members := &network{answer: func(host string, r *http.Request) (*http.Response, error) {
				code, at := client.AuthFailed, time.Duration(0)
				switch {
				case r.URL.Path == "/v1/sync" && host == "a":
					code = client.NoLeader
				case r.URL.Path == "/v1/sync":
					code = ""
				case requests.Add(1) > 2:
				case host == "a":
					code, at = c.original, middle
				default:
					code, at = c.copied, c.copiedAt
				}
				switch {
				case !background.Sleep(r.Context(), at-time.Since(began)):
					return nil, r.Context().Err()
				case code == "":
					return jsonOf(r, http.StatusOK, "{}")
				}
				return problemOf(r, statuses[code], wire.Code(code), "")
			}}
			holt := connect(t, client.Config{Endpoints: []string{"a", "b"}, HTTP: &http.Client{Transport: members}})
			err := sampleCalls[c.call](t.Context(), holt)
			if took := time.Since(began); client.CodeOf(err) != c.want || c.wantAt > 0 && took != c.wantAt {
				t.Errorf("%+v: the call returned %v after %v, want the code %q (after %v, unless that is 0)", c, err, took, c.want, c.wantAt)
			}
		})
	}
}

// Each call starts at a member that never responds, and must complete at the other member within 2.5 s.
func TestSessionLockQueueAndOtherCallsFailOverFromAFrozenMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		cluster := newMemCluster(t)
		var frozen atomic.Value // the endpoint that swallows all requests
		direct := &http.Transport{DialContext: cluster.dial}
		defer direct.CloseIdleConnections()
		holt := connect(t, client.Config{Endpoints: []string{"a", "b"}, HTTP: &http.Client{Transport: responder(
			func(host string, r *http.Request) (*http.Response, error) {
				if frozen.Load() == "http://"+host {
					<-r.Context().Done()
					return nil, r.Context().Err()
				}
				return direct.RoundTrip(r)
			})}})
		// Each step freezes the member at which it starts.
		step := func(name string, call func() error) {
			t.Helper()
			frozen.Store(holt.Endpoint())
			began := time.Now()
			if err := call(); err != nil || time.Since(began) > 2500*time.Millisecond {
				t.Fatalf("%s = %v after %v, want success within 2.5 s", name, err, time.Since(began))
			}
		}
		var session *client.Session
		var lock *client.Held
		var item *recipes.Item
		step("OpenSession", func() (err error) { session, err = holt.OpenSession(ctx, time.Minute); return err })
		defer session.Leave()
		queue := recipes.NewQueue(session, "/jobs")
		step("TryLock", func() (err error) { lock, err = session.Mutex("/lock").TryLock(ctx); return err })
		step("Unlock", func() error { return lock.Unlock(ctx) })
		step("Put", func() error { return errorOf(queue.Put(ctx, nil)) })
		step("Take", func() (err error) { item, err = queue.Take(ctx, time.Minute); return err })
		step("Extend", func() error { return item.Extend(ctx) })
		step("Done", func() error { return item.Done(ctx) })
		step("Txn", func() error { return errorOf(holt.Txn(ctx, []wire.Op{{Op: "get", Path: "/"}})) })
		step("Snapshot", func() error { return errorOf(holt.Snapshot(ctx, new(strings.Builder))) })
		step("Revert", func() error { // It begins with a health check. Its rejection shows that it has reached a member.
			if _, err := holt.Revert(ctx, "/jobs", "1", client.RevertOptions{}); client.CodeOf(err) != client.HistoryExpired {
				return err
			}
			return nil
		})
	})
}

// One endpoint leads to three members, through a load balancer or DNS. When one member freezes, each write still succeeds
// within 4 s and is applied once, and few writes are delayed. The frozen member still applies the writes that it receives,
// so each copy duplicates a write that has succeeded.
func TestBusyWritersLeaveAFrozenMemberBehindOneAddress(t *testing.T) {
	const writers, writes = 8, 100
	for _, addresses := range []string{"balancer", "a b c"} {
		t.Run(addresses, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := newMemCluster(t)
				holt := connect(t, client.Config{Endpoints: []string{"holt"}})
				var dials atomic.Int32
				client.UseNetwork(holt, (&nameAnswer{addresses: addresses}).lookup, func(ctx context.Context, network, addr string) (net.Conn, error) {
					if addr == "balancer:80" {
						addr = []string{"c", "a", "b"}[dials.Add(1)%3]
					}
					return cluster.dial(ctx, network, addr)
				})
				time.AfterFunc(time.Second, func() { cluster.members["a"].frozen.Store(true) })
				var calls sync.WaitGroup
				var delayed atomic.Int32
				for range writers {
					calls.Go(func() {
						for range writes {
							began := time.Now()
							_, err := holt.Create(t.Context(), "/n-", nil, client.PersistentSequential)
							if took := time.Since(began); err != nil || took > 4*time.Second {
								t.Errorf("Create() = %v after %v, want success within 4 s", err, took)
							} else if took > 0 {
								delayed.Add(1)
							}
							time.Sleep(200 * time.Millisecond)
						}
					})
				}
				calls.Wait()
				state, err := cluster.node.State()
				if err != nil {
					t.Fatal(err)
				}
				if created := state.Tree.Len() - 1; created != writers*writes || delayed.Load() > writers*writes/10 {
					t.Errorf("%d writes created %d znodes, and %d were delayed; want one znode each and at most %d delays", writers*writes, created, delayed.Load(), writers*writes/10)
				}
			})
		})
	}
}

// A response whose body arrives slowly is not requested again from another member.
func TestSlowResponseBodyCausesNoFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members := &network{answer: func(_ string, r *http.Request) (*http.Response, error) { return streamOf(r, "{", 6*time.Second, "}") }}
		holt := connect(t, client.Config{Endpoints: []string{"a", "b"}, HTTP: &http.Client{Transport: members}})
		if _, err := holt.Limits(t.Context()); err != nil || members.count() != 1 {
			t.Errorf("Limits() = %v after %d requests, want success after one", err, members.count())
		}
	})
}

// A write without an idempotency key waits 5 s at a slow member, and the client meanwhile chooses another member. The
// write then succeeds at the slow member, but later calls still start at the other one.
func TestLateSuccessDoesNotLeadBackToABadMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members := &network{answer: func(host string, r *http.Request) (*http.Response, error) {
			if host == "a" && !background.Sleep(r.Context(), 5*time.Second) {
				return nil, r.Context().Err()
			}
			return jsonOf(r, http.StatusOK, "{}")
		}}
		holt := connect(t, client.Config{Endpoints: []string{"a", "b"}, HTTP: &http.Client{Transport: members}})
		if err := sampleCalls["keyless"](t.Context(), holt); err != nil || holt.Endpoint() != "http://b" {
			t.Errorf("Put() = %v, and later calls start at %s; want success and b", err, holt.Endpoint())
		}
	})
}

// pacedCluster is a cluster whose member reports a fixed pace.
type pacedCluster struct {
	httpapi.Cluster
	pace time.Duration
}

func (c pacedCluster) Pace() time.Duration { return c.pace }

// The slower the cluster reports its disk to be, the longer the client waits before it sends a copy of an unanswered
// write. The first request of the write takes 9 s, and a copy would succeed at once.
func TestASlowerDiskDelaysTheResendingOfAWrite(t *testing.T) {
	for pace, want := range map[time.Duration]time.Duration{
		900 * time.Millisecond: 2 * time.Second,
		time.Second:            4 * time.Second,
		3 * time.Second:        9 * time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newMemCluster(t, func(cfg *apitest.Config) { cfg.Cluster = pacedCluster{cfg.Cluster, pace} })
			direct := &http.Transport{DialContext: cluster.dial}
			defer direct.CloseIdleConnections()
			var requests atomic.Int32
			delayFirst := func(_ string, r *http.Request) (*http.Response, error) {
				if requests.Add(1) == 1 && !background.Sleep(r.Context(), 9*time.Second) {
					return nil, r.Context().Err()
				}
				return direct.RoundTrip(r)
			}
			holt := connect(t, client.Config{Endpoints: []string{"a"}, HTTP: &http.Client{Transport: responder(delayFirst)}})
			began := time.Now()
			if _, err := holt.Put(t.Context(), "/a", nil, client.Any()); err != nil || time.Since(began) != want {
				t.Errorf("at a pace of %v, Put() = %v after %v, want success after %v", pace, err, time.Since(began), want)
			}
		})
	}
}
