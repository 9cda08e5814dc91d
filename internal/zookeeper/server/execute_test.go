package server

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/service"
	"holt/internal/service/limits"
)

// The executor handles a ping without allocating. An allocation for each request would add about a third to the CPU
// time of a pipelined read.
func TestHandlingAPingDoesNotAllocate(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		cluster.connect(0)
		synctest.Wait()
		member := cluster.members[0]
		x := &executor{c: member.server.sessionConns()[0], service: member.service, batch: new(service.Sequence[pendingWrite])}
		want(t, "error of refresh", x.refresh(), nil)
		ping := frame(1, encode(opPing))
		want(t, "allocations for each ping", testing.AllocsPerRun(100, func() { x.out = x.out[:0]; x.handle(ping, false) }), 0)
	})
}

// A connection fails while the response to its read has not been sent. No other connection may receive that response.
func TestUnsentResponsesOfAFailedConnectionAreDiscarded(t *testing.T) {
	withCluster(t, setup{}, func(_ *testing.T, cluster *testCluster) {
		table := cluster.members[0].service.Limits()
		var others limits.Claim
		table.Open(&others, limits.ClientID{}, time.Now())
		defer others.Close()
		others.Force(limits.ConnectionWatches, 2*table.Limit(limits.ConnectionWatches))
		bystander := cluster.connect(0)
		for range 10 {
			failing := cluster.connect(0)
			failing.send(get("/"), encode(opSetWatches, int64(0), nil, []string{"/a"}, nil))
			failing.wantClosed(time.Second)
			bystander.expect(codeNoNode, get("/a"))
		}
	})
}

func TestAnsweredRequestsHoldNoSlotsOrMemory(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		for _, request := range []encoded{
			set("/", strings.Repeat("x", 200_000)), get("/"), multi(opMultiRead, get("/")), create("/a", 0), encode(opGetAllChildrenNumber, "/"),
		} {
			c.ok(request)
		}
		synctest.Wait()
		for _, pool := range []limits.Pool{limits.Requests, limits.Bytes, limits.Searches} {
			want(t, "usage of the pool "+pool.String(), cluster.members[0].service.Limits().InUse(pool), 0)
		}
	})
}
