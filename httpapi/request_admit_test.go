package httpapi_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service/limits"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

func smallPools(c *apitest.Config) { c.Limits.MaxRequests, c.Limits.MaxStreams = 32, 200 }

// When one client has reached a limit, such as that of requests, streams or pipelines, its next request gets 429. A
// request of another client is still admitted. GET /v1/clients and the log name the first client and the limit that it
// reached.
func TestANewcomerIsServedWhileOneClientHoldsAWholePool(t *testing.T) {
	for _, row := range []struct {
		name    string
		pool    limits.Pool
		request string // SESSION stands for a new session of the client
	}{
		{"unread responses", limits.Requests, "GET /v1/znodes/app/0000001\nUnread: true"},
		{"streams", limits.Streams, "GET /v1/watch/app"},
		{"long polls", limits.Streams, "GET /v1/znodes/absent?wait=1m"},
		{"lock waiters", limits.Streams, "POST /v1/locks/lock?wait=1m\nHolt-Session: SESSION"},
		{"tree readers", limits.TreeReads, "GET /v1/tree/app\nUnread: true"},
		{"searches", limits.Searches, "GET /v1/find?text=0\nUnread: true"},
		{"backups", limits.Backups, "GET /v1/snapshot\nUnread: true"},
		{"pipelines", limits.Pipelines, "POST /v1/pipeline"},
	} {
		t.Run(row.name, func(t *testing.T) {
			withClients(t, smallPools, func(c *testClients) {
				createChildren(c.server, 10, 10)
				c.do(operator, "POST /v1/locks/lock"+as(c.session(operator))).is(200)
				begin := func(from string) *pendingCall {
					defer synctest.Wait()
					if row.pool == limits.Pipelines {
						return c.begin(from, row.request, c.silentBody(""))
					}
					if before, after, ok := strings.Cut(row.request, "SESSION"); ok {
						return c.begin(from, before+c.session(from).ID+after, nil)
					}
					return c.begin(from, row.request, nil)
				}
				for i := range c.usage(row.pool).Limit {
					if call := begin(hog); call.finished() {
						t.Fatalf("request %d ended with %+v, want it to stay open", i, call.wait())
					}
				}
				begin(hog).wait().fails(429, wire.Throttled)
				if call := begin(modest); call.finished() {
					t.Errorf("the second client's request ended with %+v, want it admitted and still open", call.wait())
				}
				c.wantHogListedFirst(row.pool)
			})
		})
	}
}

// Request limits and GET /v1/clients identify a client by its verified user, or else by its address. X-Forwarded-For
// counts only if a trusted proxy sends it. An anonymous caller may not list the clients once a superuser is configured.
func TestAClientIsAVerifiedUserOrTheAddressThatATrustedProxyReports(t *testing.T) {
	const proxy = "10.9.9.9"
	withClients(t, func(c *apitest.Config) {
		smallPools(c)
		c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix(proxy + "/32")}
		c.Login.Super = acl.DigestOf("root", "secret").Name
	}, func(c *testClients) {
		const get, root = "GET /v1/znodes/?format=json", "\nAuthorization: Basic cm9vdDpzZWNyZXQ="
		c.flood(proxy, 32, get+"\nUnread: true\nX-Forwarded-For: "+hog)
		c.do(hog, get).fails(429, wire.Throttled)
		c.do(hog, get+"\nX-Forwarded-For: "+modest).fails(429, wire.Throttled)
		c.do(hog, get+basic("unverified")).fails(429, wire.Throttled)
		c.do(hog, "GET /no/such/route").fails(429, wire.Throttled)
		c.do(proxy, get+"\nX-Forwarded-For: "+modest).is(200)
		c.do(hog, get+root).is(200)
		c.do(modest, "GET /v1/clients").fails(403, wire.NoAuth)
		var got []string
		for _, row := range read[wire.Clients](c.do(hog, "GET /v1/clients"+root).is(200)).Clients {
			got = append(got, fmt.Sprint(row.Client, " ", row.Address, " ", row.Requests, " ", row.Rejections))
		}
		if want := "[10.0.0.1 10.0.0.1 36 4 root 10.0.0.1 2 0 10.0.0.2 10.0.0.2 2 0]"; fmt.Sprint(got) != want {
			t.Errorf("the clients (name, address, requests, rejections) are %v, want %s", got, want)
		}
	})
}

// A client that has used all request slots can still renew live sessions, check health, read diagnostics and kill a
// session, because these requests have reserved slots (lanes). Its ordinary read and its keepalive for an unknown
// session get 429. One session occupies at most four of the slots that are reserved for renewals.
func TestReservedLanesServeEvenTheAddressThatHasFilledThePool(t *testing.T) {
	withClients(t, smallPools, func(c *testClients) {
		live, looping, leaked := c.session(hog), c.session(hog), c.session(hog)
		c.flood(hog, 32, "GET /v1/znodes/?format=json\nUnread: true")
		c.do(hog, "GET /v1/znodes/").fails(429, wire.Throttled)
		c.do(hog, "POST /v1/sessions/"+someID('1')+"/keepalive").fails(429, wire.Throttled)
		c.flood(hog, 100, "POST /v1/sessions/"+looping.ID+"/keepalive\nUnread: true")
		if used := c.usage(limits.RenewalLane).InUse; used != 4 {
			t.Errorf("one session has %d renewals in the lane, want 4", used)
		}
		for range 10 {
			c.do(hog, "POST /v1/sessions/"+live.ID+"/keepalive").is(200)
		}
		c.do(hog, "POST /v1/keepalive\n\n[\""+live.ID+"\"]").is(200)
		for _, target := range []string{"/livez", "/readyz", "/v1/clients", "/v1/cluster?verbose=true", "/v1/sessions", "/v1/streams", "/v1/limits"} {
			c.do(hog, "GET "+target).is(200)
		}
		c.do(hog, "DELETE /v1/sessions/"+leaked.Owner).is(204)
	})
}

// While one client sends so many bulk keepalives for unknown sessions that some get 429, its bulk keepalive for a live
// session still succeeds.
func TestBulkRenewalsOfUnknownSessionsDoNotDisplaceThoseOfLiveOnes(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		live := c.session(hog)
		list := func(id string) string {
			return "POST /v1/keepalive\n\n[" + strings.Repeat(`"`+id+`",`, 1999) + `"` + id + `"]`
		}
		c.Fail(apitest.Faults{Hold: true})
		unknown := c.flood(hog, 8, list(someID('1')))
		known := c.flood(hog, 1, list(live.ID))[0]
		time.Sleep(limits.MaxQueueWait + time.Millisecond)
		c.Fail(apitest.Faults{})
		known.wait().is(200)
		if got := statuses(unknown); got[200] != 5 || got[429] != 3 {
			t.Errorf("the statuses for unknown sessions are %v, want five 200s and three 429s", got)
		}
	})
}

// statuses waits for the calls and counts their statuses.
func statuses(calls []*pendingCall) map[int]int {
	counts := map[int]int{}
	for _, call := range calls {
		counts[call.wait().status]++
	}
	return counts
}

// A client that holds 60 of the 64 allowed sessions or watches gets 429 for the next one, while another client still
// succeeds. GET /v1/clients lists the heavy user first.
func TestLeakedSessionsAndWatchesLeaveRoomForOthers(t *testing.T) {
	tier.Race(t)
	withClients(t, func(c *apitest.Config) { c.Limits.MaxSessions = 64 }, func(c *testClients) {
		for range 60 {
			c.session(hog)
		}
		c.do(hog, "POST /v1/sessions").fails(429, wire.Throttled)
		c.session(modest)
		c.wantHogListedFirst(limits.Sessions)
	})
	withClients(t, func(c *apitest.Config) { c.Limits.MaxWatches = 64 }, func(c *testClients) {
		watch := func(from string, o wire.SessionOpened, i int) testResponse {
			return c.do(from, fmt.Sprintf("POST /v1/sessions/%s/watches\n\n"+`{"path":"/%d","mode":"exists"}`, o.ID, i))
		}
		sessions := []wire.SessionOpened{c.session(hog), c.session(hog)}
		for i := range 60 {
			watch(hog, sessions[i%2], i).is(201)
		}
		watch(hog, c.session(hog), 60).fails(429, wire.Throttled)
		watch(modest, c.session(modest), 0).is(201)
		c.wantHogListedFirst(limits.Watches)
	})
}

// A user who holds 60 of the 64 allowed sessions gets 429 for another one, even from a different address. An anonymous
// client at the user's first address can still open a session.
func TestASessionCountsAgainstTheLimitOfItsUserNotItsAddress(t *testing.T) {
	withClients(t, func(c *apitest.Config) { c.Limits.MaxSessions, c.Login.Super = 64, acl.DigestOf("root", "secret").Name }, func(c *testClients) {
		const open = "POST /v1/sessions\nAuthorization: Basic cm9vdDpzZWNyZXQ="
		for range 60 {
			c.do(hog, open).is(201)
		}
		c.do(modest, open).fails(429, wire.Throttled)
		c.session(hog)
	})
}

// A client that has used up the limit on the total paths of watch streams gets 429 for another stream, while a second
// client can still open one.
func TestStreamsWithManyPathsLeaveRoomForOthers(t *testing.T) {
	tier.Race(t)
	withClients(t, nil, func(c *testClients) {
		var claim limits.Claim
		defer claim.Close()
		table := httpapi.LimitsOf(c.api)
		table.Open(&claim, limits.ClientID{Address: netip.MustParseAddr(hog)}, time.Now())
		claim.Force(limits.StreamPaths, table.Limit(limits.StreamPaths)-3)
		const watch = "GET /v1/watch?path=/a&path=/b"
		for _, client := range []string{hog, modest} {
			if call := c.flood(client, 1, watch)[0]; call.finished() {
				t.Errorf("the first stream of %s ended with %+v, want it to stay open", client, call.wait())
			}
		}
		c.do(hog, watch).fails(429, wire.Throttled)
	})
}

// One client opens 200 watches with initial=true and reads none of them. Another client's watch is still served without
// waiting for them.
func TestAStreamGetsItsInitialStateAheadOfAnotherClientsBacklog(t *testing.T) {
	tier.Race(t)
	withClients(t, nil, func(c *testClients) {
		c.flood(hog, 200, "GET /v1/watch?initial=true\nUnread: true")
		call := c.flood(modest, 1, "GET /v1/watch?initial=true&once=true")[0]
		c.apply(znode.CreateOp(znode.MustPath("/a"), "", znode.Persistent))
		synctest.Wait()
		if !call.finished() || !strings.Contains(call.wait().body, "event: open") {
			t.Errorf("the second client's stream has finished = %t, want it to have ended after an open event; the pool of initial states is at %+v",
				call.finished(), c.usage(limits.InitialStates))
		}
	})
}

// GET /v1/clients sorts the clients by bytes or by sessions, honours limit, and reports the total count and the pools.
// An invalid sort or limit gets 400.
func TestClientsAreListedAndSorted(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")} })
	s.do("PUT /v1/znodes/a\nX-Forwarded-For: " + hog + "\n\n" + strings.Repeat("x", 500_000)).is(201)
	s.do("POST /v1/sessions\nX-Forwarded-For: " + modest).is(201)
	for order, want := range map[string]string{"bytes": hog, "sessions": modest} {
		report := read[wire.Clients](s.do("GET /v1/clients?limit=1&sort=" + order).is(200))
		if len(report.Clients) != 1 || report.Count != 3 || report.Clients[0].Client != want || len(report.Pools) == 0 {
			t.Errorf("sorted by %s, the report is %+v, want the pools and %s as the first of 3 clients", order, report, want)
		}
	}
	for _, query := range []string{"sort=size", "sort=", "limit=0", "limit=10001"} {
		s.do("GET /v1/clients?"+query).fails(400, wire.BadArguments)
	}
}

// exhaust makes the hog hold all of the given pools, including their headroom, until release is called.
func (c *testClients) exhaust(pools ...limits.Pool) (release func()) {
	claim := new(limits.Claim)
	table := httpapi.LimitsOf(c.api)
	table.Open(claim, limits.ClientID{Address: netip.MustParseAddr(hog)}, time.Now())
	for _, p := range pools {
		claim.Force(p, 10*table.Limit(p))
	}
	return claim.Close
}

// A request is throttled, before it is proposed, exactly if a pool that it needs is exhausted and it has no lane.
func TestWhichRequestsAnExhaustedPoolRejects(t *testing.T) {
	type pools = []limits.Pool
	withClients(t, withSuperuser, func(c *testClients) {
		root := basic("root")
		createChildren(c.server, 2000, 0)
		c.apply(znode.PutOp(znode.MustPath("/big"), strings.Repeat("x", 100<<10)))
		c.do(operator, "PUT /v1/quotas/"+strings.Repeat("q", limits.FreeBytes)+root+jsonBody+`{"count":1}`).is(200)
		tag := c.do(operator, getApp).header["ETag"][0] //nolint:staticcheck // The handler uses this spelling.
		id := c.session(hog).ID
		renewAll := "POST /v1/keepalive\n\n[" + strings.Repeat(`"`+id+`",`, 600) + `"` + id + `"]`
		for _, row := range []struct {
			exhausted pools
			request   string
			status    int
		}{
			{pools{limits.Bytes}, "PUT /v1/znodes/small\n\nx", 201},
			{pools{limits.Bytes}, "GET /v1/znodes/big?format=json", 429},
			{pools{limits.Bytes}, txn(`{"op":"get","path":"/big"}`), 429},
			{pools{limits.Bytes}, txn(`{"op":"children","path":"/app"}`), 429},
			{pools{limits.Bytes}, txn(`{"op":"exists","path":"/app"}`, `{"op":"exists","path":"/big"}`), 200},
			{pools{limits.Bytes}, renewAll, 200},
			{pools{limits.Bytes}, "GET /v1/quotas?all=true", 200},
			{pools{limits.Bytes, limits.OperatorLane}, "GET /v1/quotas?all=true", 429},
			{pools{limits.Requests}, "GET /v1/cluster" + root, 200},
			{pools{limits.Requests, limits.RenewalLane}, "POST /v1/sessions/" + id + "/keepalive", 429},
			{pools{limits.Requests, limits.OperatorLane}, "DELETE /v1/locks/absent\nHolt-Session: " + id, 404},
			{pools{limits.Requests, limits.RenewalLane}, "DELETE /v1/locks/absent\nHolt-Session: " + id, 429},
			{pools{limits.Streams}, "PUT /v1/snapshot" + root, 429},
			{pools{limits.StreamPaths}, "GET /v1/watch/big?once=true&since=0", 200},
			{pools{limits.LargeWrites}, "PUT /v1/znodes/big\n\n" + strings.Repeat("x", 100<<10), 429},
			{pools{limits.LargeWrites}, "PUT /v1/znodes" + strings.Repeat("/a", 100) + "?parents=true", 429},
			{pools{limits.LargeWrites}, txn(slices.Repeat([]string{`{"op":"children","path":"/app"}`}, 5)...), 429},
			{pools{limits.LargeWrites}, txn(slices.Repeat([]string{`{"op":"delete","path":"/big","recursive":true}`}, 40)...), 429},
			{pools{limits.LargeWrites}, checkApp(tag), 429},
			{pools{limits.SmallWrites}, "DELETE /v1/sessions/" + id, 204},
		} {
			release := c.exhaust(row.exhausted...)
			asked := c.Asked()
			begun := time.Now()
			a := c.do(hog, row.request)
			release()
			if a.status != row.status || a.status == 429 && c.Asked() != asked || time.Since(begun) > limits.MaxQueueWait {
				t.Errorf("without %v, %.90q returned %d after %d proposals and %s, want %d within %s",
					row.exhausted, row.request, a.status, c.Asked()-asked, time.Since(begun), row.status, limits.MaxQueueWait)
			}
		}
	})
}

// A write whose user is removed while it waits for room in the backlog is rejected. The write of another user, which waits
// just as long, is applied.
func TestALoginIsCheckedAfterTheWaitForWriteAdmission(t *testing.T) {
	withClients(t, withAccounts, func(c *testClients) {
		for _, user := range []string{"ann", "bob"} {
			c.do(operator, "PUT /v1/users/"+user+basic("root")+jsonBody+`{"password":"`+user+`"}`).is(201)
		}
		release := c.exhaust(limits.SmallWrites)
		revoked := c.flood(modest, 1, "PUT /v1/znodes/ann"+basic("ann"))[0]
		valid := c.flood(modest, 1, "PUT /v1/znodes/bob"+basic("bob"))[0]
		if waiting := c.usage(limits.SmallWrites).Waiting; waiting != 2 {
			t.Errorf("%d writes are waiting for admission, want 2", waiting)
		}
		// The removal is proposed directly, because a request would wait for admission too.
		root, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
		remove := znode.AccountChange{Action: znode.RemoveUser, User: "ann"}
		if res, err := c.Propose(t.Context(), &znode.Txn{Who: root, Ops: []znode.Op{remove.Op()}}); err != nil || res.Code != znode.OK {
			t.Errorf("removing the user = %v, %v; want success", res, err)
		}
		release()
		revoked.wait().fails(401, wire.AuthFailed)
		valid.wait().is(201)
		c.do(operator, "GET /v1/znodes/ann").fails(404, wire.NoNode)
	})
}

// A request that waits for its client or for a lock holds only the resources that it still needs.
func TestWaitingRequestsReturnWhatTheyNoLongerNeed(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		holder := c.session(modest)
		c.do(modest, "POST /v1/locks/lock"+as(holder)).is(200)
		c.flood(hog, 1, "POST /v1/locks/lock?wait=1m"+as(c.session(hog))+"\n\n"+strings.Repeat("x", 2*limits.FreeBytes))
		c.flood(hog, 1, "PUT /v1/znodes/a\nUnread: true")
		c.flood(hog, 1, "POST /v1/keepalive\nUnread: true\n\n"+holder.ID)
		for _, p := range []limits.Pool{limits.Bytes, limits.SmallWrites, limits.LiveLeases} {
			if used := c.usage(p).InUse; used != 0 {
				t.Errorf("%d units of %s are in use, want 0", used, p)
			}
		}
	})
}

// When the reserve of a full state runs low, the rest of it is kept for clients with few sessions.
func TestAScarceReserveIsKeptForLightClients(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		first := c.session(hog)
		for range 10 {
			c.session(hog)
		}
		createChildren(c.server, 2, 1<<20)
		full := *c.state()
		full.Settings.QuotaBytes = 1
		c.Fail(apitest.Faults{Old: &full})
		c.do(hog, "POST /v1/sessions").fails(429, wire.Throttled)
		c.do(hog, "DELETE /v1/znodes/app/0000000"+as(first)).is(204)
		c.session(modest)
	})
}
