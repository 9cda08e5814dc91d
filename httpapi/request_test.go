package httpapi_test

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

func TestAnOrdinaryCallerCannotAddAMember(t *testing.T) {
	s := start(t, withSuperuser)
	for _, user := range []string{"", "ann"} {
		s.do("POST /v1/cluster/members"+loginOf(user)+withJSON("{}")).fails(403, wire.NoAuth)
	}
}

// However a response is written, it has its type and a zxid, and forbids caching and sniffing. Its bytes and those of the
// request are counted for the client.
func TestEveryKindOfResponseHasTheCommonHeadersAndIsCounted(t *testing.T) {
	for _, tt := range []struct{ request, body, media string }{
		{"GET /v1/streams", "", "application/json"},
		{"GET /v1/children/app?include=data,stat", "", "application/json"},
		{"PUT /v1/znodes/a", "data", "application/json"},
		{"GET /v1/watch?since=99", "", "application/problem+json"},
		{"GET /v1/watch?since=0&once", "", "text/event-stream; charset=utf-8"},
		{"POST /v1/pipeline", `{"op":"get","path":"/"}`, "application/x-ndjson; charset=utf-8"},
	} {
		withClients(t, nil, func(c *testClients) {
			createChildren(c.server, 10, 8<<10)
			a := c.begin(hog, tt.request, io.MultiReader(strings.NewReader(tt.body))).wait().has("Content-Type", tt.media)
			for _, name := range []string{"Cache-Control", "X-Content-Type-Options", "Holt-Zxid"} {
				if len(a.header[name]) != 1 {
					c.t.Errorf("%s: %s is %q, want one value", tt.request, name, a.header[name])
				}
			}
			if got, want := c.bytesCountedFor(hog), len(tt.body)+len(a.body); got != want {
				c.t.Errorf("%s: %d bytes were counted, want %d", tt.request, got, want)
			}
		})
	}
}

// bytesCountedFor returns a client's total in GET /v1/clients.
func (c *testClients) bytesCountedFor(address string) int {
	for _, client := range read[wire.Clients](c.do(operator, "GET /v1/clients").is(200)).Clients {
		if client.Client == address {
			return int(client.Bytes)
		}
	}
	return 0
}

// lastRequestMetrics is an httpapi.Metrics that remembers how the last request ended.
type lastRequestMetrics struct {
	httpapi.Metrics
	status int
	took   time.Duration
}

func (m *lastRequestMetrics) Route(string, string) httpapi.RouteMetrics { return m }
func (*lastRequestMetrics) Begin()                                      {}

func (m *lastRequestMetrics) End(status int, took time.Duration) {
	m.status = status
	m.took = took
}

// The metrics have the status 499 only if the client left while its request waited for the cluster. The duration excludes
// the wait of a long poll.
func TestRequestMetricsExcludeWhatTheClientCaused(t *testing.T) {
	for _, tt := range []struct {
		request        string
		patience, took time.Duration
		status         int
	}{
		{"POST /v1/sync", time.Second, time.Second, 499},
		{"PUT /v1/znodes/a", time.Second, time.Second, 499},
		{"POST /v1/sync", time.Minute, 5 * time.Second, 503},
		{"GET /v1/znodes/a?wait=1m", time.Second, 0, 404},
	} {
		last := &lastRequestMetrics{Metrics: &streamCounters{}}
		withClients(t, func(c *apitest.Config) { c.Metrics = last }, func(c *testClients) {
			ctx, leave := context.WithCancel(c.ctx)
			c.ctx = ctx
			time.AfterFunc(tt.patience, leave)
			c.Fail(apitest.Faults{Hold: true})
			c.do(modest, tt.request)
			if last.status != tt.status || last.took.Truncate(time.Second) != tt.took {
				c.t.Errorf("%s was recorded as %d after %v, want %d after %v", tt.request, last.status, last.took, tt.status, tt.took)
			}
		})
	}
}

// consultedUsers is a users file that records whether it has been read.
type consultedUsers struct {
	editableUsers
	consulted atomic.Bool
}

func (u *consultedUsers) Hash(user string) string {
	u.consulted.Store(true)
	return u.editableUsers.Hash(user)
}

// A member stops checking the login of a poll, a stream or a pipeline when that request ends.
func TestAFinishedRequestLeavesNoLoginToCheck(t *testing.T) {
	file := &consultedUsers{}
	file.hashes.Store("fay", "salt:fay")
	withClients(t, func(c *apitest.Config) { c.Login.Users = file }, func(c *testClients) {
		c.apply(znode.PutOp(znode.MustPath("/a"), ""))
		for request, status := range map[string]int{"GET /v1/znodes/b?wait=1s": 404, "GET /v1/watch/a?since=0&once": 200, "POST /v1/pipeline": 200} {
			c.do(modest, request+basic("fay")).is(status)
			synctest.Wait()
			file.consulted.Store(false)
			time.Sleep(time.Minute)
			if file.consulted.Load() {
				c.t.Fatalf("the login was checked after the end of %s", request)
			}
		}
	})
}
