package server

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/raftfsm"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// A request with an invalid length, or an invalid handshake, closes its connection at once. Another client can still send a
// request of the maximum size, and no memory stays reserved.
func TestABadFrameEndsOnlyItsConnection(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		bystander := cluster.connect(0)
		for _, length := range []int{-1, 0, headerBytes - 1, MaxFrameBytes + 1} {
			c := cluster.connect(0)
			c.conn.Write(encode(frame(1, set("/", "x")), length, "junk"))
			c.wantResponse(codeOK)
			c.wantClosed(0)
		}
		for _, first := range []string{"GET / HTTP/1.1\r\n\r\n", "\x16\x03\x01\x00\x00", string(frame(0, 0)), string(encode(-1))} {
			conn := cluster.dial(0)
			conn.Write([]byte(first))
			start := time.Now()
			if readFrame(conn) != nil || time.Since(start) > 0 {
				t.Errorf("a connection that began with %q was not closed at once", first)
			}
		}
		largest := strings.Repeat("x", MaxFrameBytes-len(encode(0, set("/", ""))))
		bystander.ok(set("/", largest))
		want(t, "length of the largest data", len(bystander.ok(get("/")).Text()), len(largest))
		bystander.ok(opPing)
		synctest.Wait()
		want(t, "bytes held by idle connections", cluster.members[0].service.Limits().InUse(limits.Bytes), 0)
		want(t, "connections", cluster.members[0].server.Stats().Connections, 1)
	})
}

// If the server panics while it handles a write, it logs the panic and closes that client's connection. Another client
// can still write.
func TestAPanicEndsOnlyItsConnection(t *testing.T) {
	withCluster(t, setup{logsErrors: true}, func(t *testing.T, cluster *testCluster) {
		c, bystander := cluster.connect(0), cluster.connect(0)
		cluster.members[0].interceptNext(func(func() ([]*znode.Result, error)) ([]*znode.Result, error) { panic("a bug") })
		c.send(set("/", ""))
		c.wantClosed(0)
		cluster.wantLogged("a bug")
		bystander.ok(set("/", ""))
	})
}

// The log names the exceeded limit: the data size, the size of a multiRead response or the number of watches. A setWatches
// request above the limit closes the connection.
func TestRequestsAboveALimitAreRejectedAndLoggedByName(t *testing.T) {
	tier.Slow(t)
	withCluster(t, setup{service: func(c *service.Config) { c.MaxDataBytes = 100_000 }}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		rejected := func(logged string, request encoded) {
			t.Helper()
			time.Sleep(warnInterval)
			c.expect(codeBadArguments, request)
			cluster.wantLogged(logged)
		}
		c.ok(set("/", strings.Repeat("x", 100_000)))
		rejected("HOLT_MAX_DATA_BYTES", set("/", strings.Repeat("x", 100_001)))
		rejected("bytes in one response", multi(opMultiRead, slices.Repeat([]encoded{get("/")}, MaxMultiReadBytes/100_000+1)...))

		// The client's other connections hold most of the pool. This one gets the rest, which is not limited otherwise.
		const watches = 260_000
		table := cluster.members[0].service.Limits()
		var elsewhere limits.Claim
		table.Open(&elsewhere, cluster.members[0].server.sessionConns()[0].caller.Client(), time.Now())
		defer elsewhere.Close()
		want(t, "filling the pool", elsewhere.Acquire(limits.ConnectionWatches, table.Limit(limits.ConnectionWatches)-watches), nil)
		for first := 0; first < watches; first += 52_000 {
			paths := make([]string, 52_000)
			for i := range paths {
				paths[i] = fmt.Sprint("/", first+i)
			}
			c.ok(opSetWatches, int64(0), nil, paths, nil)
		}
		c.expect(codeNoNode, watching(opExists, "/0")) // The connection already has this watch.
		rejected("connection_watches", watching(opExists, "/other"))
		c.expect(codeBadArguments, opAddWatch, "/", 0)
		want(t, "units of the watch pool", table.InUse(limits.ConnectionWatches), table.Limit(limits.ConnectionWatches))
		c.send(encode(opSetWatches, int64(0), nil, []string{"/other"}, nil))
		c.wantClosed(0)
	})
}

// While the member's limit on queued events is used up, a client with more than reservedEvents unsent events is
// disconnected. A client that keeps up receives all of its events.
func TestAClientThatFallsTooFarBehindItsEventsIsDisconnected(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		slow, prompt, member := cluster.connect(0), cluster.connect(0), cluster.members[0]
		slow.ok(opAddWatch, "/", 0)
		prompt.ok(opAddWatch, "/", 0)
		release := member.holdNext()
		defer release()
		slow.send(create("/a", 0)) // Events wait behind this write.
		synctest.Wait()
		member.server.watches.queuedEvents.Add(eventsPerWatch * member.service.Limits().Limit(limits.ConnectionWatches)) // Other connections have used up the member's limit.
		for range reservedEvents + 1 {
			prompt.ok(set("/", ""))
		}
		slow.wantClosed(0)
		want(t, "events of the other client", len(prompt.events), reservedEvents+1)
	})
}

// A client that has used up MaxRequests waits, but its pings are answered. One address cannot exceed MaxConnections. In both
// cases, clients at other addresses are still served.
func TestThePortEnforcesAdmissionLimits(t *testing.T) {
	small := setup{service: func(c *service.Config) { c.Limits.MaxRequests, c.Limits.MaxConnections = 4, 32 }}
	withCluster(t, small, func(t *testing.T, cluster *testCluster) {
		table, hog := cluster.members[0].service.Limits(), cluster.connect(0)

		// The client's requests over another protocol fill the pool, so its requests here wait, although pings do not.
		var elsewhere limits.Claim
		table.Open(&elsewhere, cluster.members[0].server.sessionConns()[0].caller.Client(), time.Now())
		want(t, "filling the pool", elsewhere.Acquire(limits.Requests, 4), nil)
		hog.send(get("/"))
		time.Sleep(testTimeout * 2 / 3)
		cluster.connectOver(cluster.dialFrom("192.0.2.2", 0)).ok(set("/", "from a light client"))
		want(t, "responses while the pool is full", len(hog.messages), 0)
		if silence := time.Since(time.Unix(0, hog.lastHeard.Load())); silence > testTimeout/3 {
			t.Errorf("the throttled client has heard nothing for %v, want at most %v", silence, testTimeout/3)
		}
		elsewhere.Close()
		want(t, "data", hog.response().Text(), "from a light client")

		opened := 0
		for opened < 40 && handshake(t, cluster.dial(0), &client{timeout: testTimeout}) != nil {
			opened++
		}
		if opened < 20 || opened > 32 {
			t.Errorf("one address opened %d connections, where the limit is 32; want 20 to 32", opened)
		}
		cluster.connectOver(cluster.dialFrom("192.0.2.3", 0)).ok(get("/"))
		hog.ok(get("/"))
	})
}

// A write that exceeds a subtree's hard quota on znodes or bytes gets QuotaExceeded, also in a multi. A write that
// exceeds the size limit of the whole tree gets SystemError, and a delete still succeeds.
func TestThePortEnforcesQuotas(t *testing.T) {
	limited := setup{capacity: raftfsm.Capacity{QuotaBytes: 4 << 20}}
	withCluster(t, limited, func(t *testing.T, cluster *testCluster) {
		cluster.write(znode.SetQuotaOp(znode.MustPath("/q"), znode.QuotaLimits{Count: 2, Bytes: 10, Hard: true}))
		c := cluster.connect(0)
		c.ok(multi(opMulti, create("/q", 0), create("/q/a", 0)))
		c.expect(codeQuotaExceeded, create("/q/b", 0))
		cluster.wantLogged("hard quota of /q")
		c.expect(codeQuotaExceeded, set("/q/a", "more than ten bytes"))
		c.wantBody(c.ok(multi(opMulti, set("/q", "x"), create("/q/b", 0))), failedItems(0, codeQuotaExceeded))

		large := encode(opCreate, "/large-", strings.Repeat("x", 900_000), openACL, znode.PersistentSequential)
		for range 4 {
			c.ok(large)
		}
		c.expect(codeSystemError, large)
		c.ok(del("/q/a"))
	})
}

// While the disk is full, the creates in a pipeline get SystemError, but a read and a delete between them succeed. The
// client can also resume its session.
func TestAFullDiskRejectsOnlyTheWritesThatGrow(t *testing.T) {
	withCluster(t, setup{raft: raftfsmtest.Config{DiskReserve: 1 << 20}}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(create("/old", 0))
		cluster.Disk(0).SetFree(1)
		time.Sleep(10 * time.Second)
		c.send(create("/a", 0), get("/old"), del("/old"), multi(opMulti, create("/b", 0)))
		for _, result := range []code{codeSystemError, codeOK, codeOK, codeSystemError} {
			c.wantResponse(result)
		}
		mustHandshake(t, cluster.dial(0), c).expect(codeNoNode, get("/old"))
	})
}

// The clients of a lost member arrive at one whose connections are used up. It takes at least as many of them as it has places on
// probation, but still accepts the connection of a probe from the same address, and a light client. No session is lost: the
// clients that it turns away resume theirs on another member.
func TestResumedSessionsLeaveRoomForProbes(t *testing.T) {
	const maxConnections, onProbation = 192, 12
	small := threeMembers
	small.service = func(c *service.Config) { c.Limits.MaxConnections = maxConnections }
	withCluster(t, small, func(t *testing.T, cluster *testCluster) {
		var moving []*client
		for range 3 * onProbation {
			moving = append(moving, cluster.connect(1))
		}
		for range cluster.members[0].service.Limits().Limit(limits.Connections) {
			cluster.connect(0)
		}
		var resumed, refused []*client
		for _, c := range moving {
			c.conn.Close()
			if next := handshake(t, cluster.dial(0), c); next != nil {
				want(t, "the session that was resumed beyond the limit", next.session, c.session)
				resumed = append(resumed, next)
			} else {
				refused = append(refused, c)
			}
		}
		if len(resumed) < onProbation || len(refused) == 0 {
			t.Errorf("%d of %d sessions were resumed beyond the limit, want at least %d but not all", len(resumed), len(moving), onProbation)
		}
		probe := cluster.dial(0)
		probe.Write([]byte("ruok"))
		response, _ := io.ReadAll(probe)
		want(t, "the response to ruok", string(response), "imok")
		cluster.connectOver(cluster.dialFrom("192.0.2.2", 0)).ok(get("/"))

		for _, c := range refused {
			next := mustHandshake(t, cluster.dial(2), c)
			want(t, "the session that was resumed on another member", next.session, c.session)
			resumed = append(resumed, next)
		}
		time.Sleep(2 * testTimeout) // A session that is no longer renewed would expire.
		for _, c := range resumed {
			c.ok(get("/"))
		}
	})
}
