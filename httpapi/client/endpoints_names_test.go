package client_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/client"
	"holt/internal/base/background"
	"holt/tests/testutil"
)

// nameAnswer is the behavior of a resolver. Its addresses are the names of the members of a memCluster.
type nameAnswer struct {
	delay     time.Duration
	addresses string
	err       error
}

func (a *nameAnswer) lookup(ctx context.Context, _ string) ([]string, error) {
	if !background.Sleep(ctx, a.delay) {
		return nil, ctx.Err()
	}
	return strings.Fields(a.addresses), a.err
}

// outlastLookups lets the lookups in the background end before the test does.
func outlastLookups() { time.Sleep(time.Minute) }

// The first read succeeds without a warning, in each FirstSync mode, although the DNS lookups take longer than
// Config.Unreachable.
func TestSlowFirstDNSLookupMayExceedTheUnreachableTimeout(t *testing.T) {
	for _, delay := range []time.Duration{5 * time.Second, 10 * time.Second} {
		for _, mode := range []client.FirstSync{client.NoSync, client.TrySync, client.RequireSync} {
			synctest.Test(t, func(t *testing.T) {
				defer outlastLookups()
				warnings := &testutil.Buffer{}
				holt := connect(t, client.Config{Endpoints: []string{"one", "two", "three"}, FirstSync: mode, Unreachable: 2 * time.Second,
					Logger: slog.New(slog.NewTextHandler(warnings, nil))})
				client.UseNetwork(holt, (&nameAnswer{delay: delay, addresses: "a"}).lookup, newMemCluster(t).dial)
				if _, err := holt.Get(t.Context(), "/", client.Local); err != nil || warnings.String() != "" {
					t.Errorf("with lookups of %v and mode %d, Get() = %v with the warnings %q, want success and none", delay, mode, err, warnings)
				}
			})
		}
	}
}

// If the DNS lookup of the only endpoint hangs, Get fails with Unreachable and an error that names the lookup.
func TestUnfinishedLookupIsNamedAsTheCause(t *testing.T) {
	for _, mode := range []client.FirstSync{client.NoSync, client.TrySync, client.RequireSync} {
		synctest.Test(t, func(t *testing.T) {
			defer outlastLookups()
			holt := connect(t, client.Config{Endpoints: []string{"holt"}, FirstSync: mode})
			client.UseNetwork(holt, (&nameAnswer{delay: time.Hour}).lookup, newMemCluster(t).dial)
			if _, err := holt.Get(t.Context(), "/", client.Local); !errors.Is(err, client.Unreachable) || !strings.Contains(err.Error(), "lookup of holt") {
				t.Errorf("with mode %d, Get() = %v, want Unreachable with a message that names the lookup", mode, err)
			}
		})
	}
}

// connectByNames returns a client whose hosts "hanging" and "slow" need an hour and 5 s to resolve to the member a.
// The host "down" and the address 192.0.2.2 refuse connections, and all others lead to a at once.
func connectByNames(t *testing.T, endpoints string) *client.Client {
	cluster := newMemCluster(t)
	holt := connect(t, client.Config{Endpoints: strings.Fields(endpoints), Unreachable: 2 * time.Second})
	lookup := func(ctx context.Context, host string) ([]string, error) {
		answer := nameAnswer{addresses: "a"}
		switch strings.TrimRight(host, "0123456789") {
		case "hanging":
			answer.delay = time.Hour
		case "slow":
			answer.delay = 5 * time.Second
		case "down":
			answer.addresses = "192.0.2.2"
		}
		return answer.lookup(ctx, host)
	}
	client.UseNetwork(holt, lookup, func(ctx context.Context, network, addr string) (net.Conn, error) {
		return cluster.dial(ctx, network, strings.Replace(addr, "192.0.2.1", "a", 1))
	})
	return holt
}

func TestCallWaitsOutASlowDNSLookupOnlyIfNoOtherEndpointWorks(t *testing.T) {
	calls := maps.Clone(sampleCalls)
	delete(calls, "renewal")  // There is no claim to renew.
	delete(calls, "transfer") // There is no other leader.
	calls["read"] = func(ctx context.Context, c *client.Client) error { return errorOf(c.Get(ctx, "/", client.Local)) }
	calls["poll"] = func(ctx context.Context, c *client.Client) error { return errorOf(c.Await(ctx, "/", "", time.Minute)) }
	calls["watch"] = func(ctx context.Context, c *client.Client) error {
		for _, err := range c.Watch(ctx, client.WatchOptions{Paths: []string{"/"}}) {
			return err
		}
		return errors.New("the watch has ended without a message")
	}
	for endpoints, limit := range map[string]time.Duration{
		"hanging 192.0.2.1":      2500 * time.Millisecond,
		"hanging healthy":        2500 * time.Millisecond,
		"hanging down healthy":   2500 * time.Millisecond,
		"hanging1 hanging2 good": 3 * time.Second,
		"slow":                   5 * time.Second,
		"slow1 slow2 slow3":      5 * time.Second,
		"slow 192.0.2.2":         7 * time.Second,
		"hanging slow":           7 * time.Second,
	} {
		for name, call := range calls {
			t.Run(endpoints+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					defer outlastLookups()
					holt := connectByNames(t, endpoints)
					began := time.Now()
					if err := call(t.Context(), holt); err != nil || time.Since(began) > limit {
						t.Errorf("the call returned %v after %v, want success within %v", err, time.Since(began), limit)
					}
				})
			})
		}
	}
}

func TestKeylessWriteFailsOverFromAHangingDNSLookupBeforeItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer outlastLookups()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if err := sampleCalls["keyless"](ctx, connectByNames(t, "hanging healthy")); err != nil {
			t.Errorf("Put() = %v, want success", err)
		}
	})
}

// While DNS lookups hang or fail temporarily, the client reconnects to the last known address. It adopts a late answer,
// and "no such host" makes the endpoint unreachable.
func TestKnownAddressesOutlastTheResolver(t *testing.T) {
	notFound := &net.DNSError{Err: "no such host", IsNotFound: true}
	for _, c := range []struct {
		name        string
		answer      nameAnswer
		moves       bool // whether the old address stops working before the later call
		first, next client.Code
	}{
		{name: "silent", answer: nameAnswer{delay: time.Hour}},
		{name: "failing", answer: nameAnswer{err: &net.DNSError{Err: "server misbehaving", IsTemporary: true}}},
		{name: "slow with a new address", answer: nameAnswer{delay: 5 * time.Second, addresses: "b"}, moves: true},
		{name: "no such host", answer: nameAnswer{err: notFound}, first: client.Unreachable, next: client.Unreachable},
		{name: "slow without the host", answer: nameAnswer{delay: 5 * time.Second, err: notFound}, next: client.Unreachable},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer outlastLookups()
				cluster := newMemCluster(t)
				var answer atomic.Pointer[nameAnswer]
				answer.Store(&nameAnswer{addresses: "a"})
				holt := connect(t, client.Config{Endpoints: []string{"holt"}})
				client.UseNetwork(holt, func(ctx context.Context, host string) ([]string, error) { return answer.Load().lookup(ctx, host) }, cluster.dial)
				reconnect := func(want client.Code) {
					t.Helper()
					cluster.members["a"].breakConnections()
					synctest.Wait()
					ctx, cancel := context.WithTimeout(t.Context(), 600*time.Millisecond)
					defer cancel()
					if _, err := holt.Get(ctx, "/", client.Local); client.CodeOf(err) != want {
						t.Errorf("Get() on a new connection with the DNS answer %+v = %v, want the code %q", *answer.Load(), err, want)
					}
				}
				reconnect("")
				answer.Store(&c.answer)
				reconnect(c.first)
				time.Sleep(time.Minute)
				cluster.members["a"].down.Store(c.moves)
				reconnect(c.next)
			})
		})
	}
}
