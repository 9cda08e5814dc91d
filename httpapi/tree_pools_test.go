package httpapi_test

import (
	"fmt"
	"io"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/treeline"
	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// giveHogAllOf charges a whole pool to the hog until release is called.
func (c *testClients) giveHogAllOf(pool limits.Pool) (release func()) {
	table := httpapi.LimitsOf(c.api)
	caller := service.Caller{Address: netip.MustParseAddr(hog)}
	claim := new(limits.Claim)
	table.Open(claim, caller.Client(), time.Now())
	claim.Force(pool, table.Limit(pool))
	return claim.Close
}

// A request that visits many znodes or holds much data gets 429 while its client has used up the pool for that. Small requests
// are still served.
func TestRequestsForSubtreesAreChargedToTheirPools(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		c.SetSettings(znode.Settings{HistoryBytes: 32 << 20})
		c.commitWrites("/big= /big/text=" + strings.Repeat("x", 20_000) + " /escaped=" + strings.Repeat("\x01", 4000) + " /keys= " + numberedWrites("/keys/", 700, ""))
		createChildren(c.server, 4100, 0)
		for pool, requests := range map[limits.Pool][]string{
			limits.Streams: {"GET /v1/find/big?text=x", "GET /v1/tree/big", put("/copy", leaf("/a", ""))},
			limits.TreeReads: {
				"GET /v1/history/big?recursive=true", "GET /v1/history/big?deleted=true", "GET /v1/znodes/big?at=1", "GET /v1/documents/big?at=1",
				"GET /v1/tree/big?at=1&count=true", "HEAD /v1/tree/big?at=1", "POST /v1/revert/big?to=1",
			},
			limits.Bytes: {
				"GET /v1/znodes/big/text", "GET /v1/znodes/escaped?format=json", "HEAD /v1/znodes/escaped?format=json", txn(`{"op":"get","path":"/big/text"}`),
				"GET /v1/children/keys", "GET /v1/children/big?include=data", "GET /v1/history/big/text?include=data", "GET /v1/tree/app?count=true",
				"GET /v1/documents/big", "PUT /v1/documents/keys?prune=true\n\na: 1", "POST /v1/revert/keys?to=0&recursive=true",
			},
		} {
			release := c.giveHogAllOf(pool)
			for _, request := range requests {
				c.do(hog, request).inCase("without %s", pool).is(429)
			}
			for _, small := range []string{"children/keys?limit=1", "children/keys?prefix=10", "children/big?include=stat", "history/big/text", "history/big/text?include=data&max_data=9"} {
				c.do(hog, "GET /v1/"+small).inCase("without %s", pool).is(200)
			}
			release()
		}
	})
}

func TestAnImportOfUnknownLengthReservesMemoryForItsLongestLine(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		c.begin(hog, put("/a"), c.silentBody(""))
		synctest.Wait()
		if got := c.usage(limits.Bytes).InUse; got < treeline.MaxBytes {
			c.t.Errorf("the import has reserved %d bytes, want at least %d", got, treeline.MaxBytes)
		}
	})
}

// A long scan waits for its turn on a CPU, and gives the turn back before it waits for a client that does not read.
func TestLongScansHoldACPUOnlyWhileTheyWork(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		createChildren(c.server, 4100, 0)
		for _, request := range []string{getApp, "GET /v1/tree/app?count=true", "GET /v1/children/app?include=data\nIf-None-Match: *"} {
			release := c.giveHogAllOf(limits.Compute)
			call := c.flood(hog, 1, request)[0]
			if call.finished() {
				c.t.Errorf("%s finished while all CPUs were taken, want it to wait", request)
			}
			release()
			call.wait()
		}
		for _, request := range []string{getApp + "\nUnread: true", putApp + "\nUnread: true\n\na: 1", "GET /v1/tree/app?count=true\nUnread: true"} {
			c.flood(hog, 1, request)
			if held := c.usage(limits.Compute).InUse; held != 0 {
				c.t.Fatalf("%q holds %d CPUs while it waits for its client, want none", request, held)
			}
		}
	})
}

func TestFinishedPollsOfManyPathsLeaveNothingInMemory(t *testing.T) {
	tier.Slow(t)
	const paths, pathBytes = 100, 30_000
	liveBytes := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // The first collection keeps the contents of each sync.Pool.
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	withClients(t, nil, func(c *testClients) {
		before := liveBytes()
		for i := range paths {
			name := fmt.Sprint(strings.Repeat("n", pathBytes), i)
			c.do(modest, "GET /v1/documents/"+name+"?wait=0s").is(404)
			c.do(modest, "GET /v1/children?include=data&wait=0s&prefix="+name).is(200)
		}
		if grown := liveBytes() - before; grown > paths*pathBytes/2 {
			c.t.Errorf("the heap has grown by %d bytes, want far less than the %d bytes of the paths", grown, paths*pathBytes)
		}
	})
}

// A request is charged for the memory that it needs, even where that is many times its usual share or the size of its body.
func TestRequestsThatExpandInMemoryAreChargedForIt(t *testing.T) {
	tier.Slow(t)
	for _, tt := range []struct {
		request string
		least   int64
	}{
		{put("/copy", leaf("/a", "")+strings.Repeat(" ", 13<<20)), 13 << 20},
		{txn(slices.Repeat([]string{`{"op":"check","path":"/"}`}, 5000)...), 1 << 20},
	} {
		withClients(t, func(c *apitest.Config) { c.MaxDataBytes = 4 << 20 }, func(c *testClients) {
			line, rest, _ := strings.Cut(tt.request, "\n")
			c.flood(hog, 1, line+"\nUnread: true\n"+rest)
			if got := c.usage(limits.Bytes).InUse; got < tt.least {
				c.t.Errorf("%s is charged %d bytes, want at least %d", line, got, tt.least)
			}
		})
	}
}

func TestAnImportStopsAtALongLineForWhichItGetsNoMemory(t *testing.T) {
	withClients(t, func(c *apitest.Config) { c.MaxDataBytes = 4 << 20 }, func(c *testClients) {
		gate, opener := io.Pipe()
		line := strings.NewReader(leaf("/a", "") + strings.Repeat(" ", treeline.MaxBytes))
		call := c.begin(hog, put("/a"), io.MultiReader(gate, line))
		synctest.Wait()
		defer c.giveHogAllOf(limits.Bytes)()
		opener.Close()
		call.wait().is(429)
	})
}
