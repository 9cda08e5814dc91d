package httpapi_test

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service/limits"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
	"holt/tests/tier"
)

// overfillPool lets another client take a whole pool and its headroom until free is called.
func (c *testClients) overfillPool(p limits.Pool) (free func()) {
	var other limits.Claim
	httpapi.LimitsOf(c.api).Open(&other, limits.ClientID{User: "other"}, time.Now())
	other.Force(p, 2*c.usage(p).Limit)
	return other.Close
}

// Costly reads and large bodies get 429 if their pool is full. An applied write still gets its large response.
func TestFullPoolsThrottleOnlyUnappliedRequests(t *testing.T) {
	manyOps := "[" + strings.Repeat("{},", 1100) + "{}]"
	withClients(t, smallBudget, func(c *testClients) {
		createChildren(c.server, 10, 8<<10)
		c.apply(znode.PutOp(znode.MustPath("/big"), strings.Repeat("x", 20<<10)))
		defer c.overfillPool(limits.Bytes)()
		for _, request := range []string{
			"GET /v1/children/app?include=data", "GET /v1/children/app?include=data,stat", "GET /v1/children?include=data,stat",
			"POST /v1/txn\n\n" + `{"ops":` + manyOps + "}",
		} {
			c.do(hog, request).fails(429, wire.Throttled)
		}
		c.begin(hog, "PUT /v1/znodes/a", tooLong(100<<10)).wait().fails(429, wire.Throttled)
		c.begin(hog, "PUT /v1/znodes/a\nExpect: 100-continue\nContent-Length: 100000", c.silentBody("")).wait().fails(429, wire.Throttled)
		for _, body := range []io.Reader{strings.NewReader(`{"id":"","txn":` + manyOps + "}"), io.MultiReader(strings.NewReader(set(1)))} {
			parsed(c.t, c.begin(hog, "POST /v1/pipeline", body).wait().body).isEnd(c.t, 0, wire.Throttled)
		}
		defer c.overfillPool(limits.Searches)()
		c.do(hog, "GET /v1/streams").fails(429, wire.Throttled)
		c.do(hog, txnOfEmptyPuts(400)).is(200)
	})
}

// txnOfEmptyPuts returns a request whose response is several times as large as its body.
func txnOfEmptyPuts(n int) string {
	const op = `{"op":"put","path":"/a","data":""}`
	return "POST /v1/txn\n\n" + `{"ops":[` + strings.Repeat(op+",", n-1) + op + "]}"
}

func TestTheUnreadResponseToAWriteCountsAsMemory(t *testing.T) {
	for _, ops := range []int{120, 400} { // The second response is sent in parts.
		withClients(t, nil, func(c *testClients) {
			c.flood(hog, 1, strings.Replace(txnOfEmptyPuts(ops), "\n", "\nUnread: true\n", 1))
			if used := c.usage(limits.Bytes).InUse; used <= limits.FreeBytes {
				c.t.Errorf("the response to %d ops holds %d bytes, want more than %d", ops, used, limits.FreeBytes)
			}
		})
	}
}

// Clients that stall in a long response are disconnected once they keep too many old states in memory. Those that have
// read everything keep no state, even if their request stays open.
func TestOnlyStalledResponsesAreCutOffForTheirOldStates(t *testing.T) {
	tier.Slow(t)
	const host, get = " HTTP/1.1\r\nHost: localhost\r\n", `{"op":"get","path":"/a/x"}` + "\n"
	value := strings.Repeat("x", 1<<20)
	for _, request := range []string{
		"GET /v1/children/a?include=data,stat" + host + "\r\n",
		"GET /v1/watch/a/x?initial&include=data" + host + "\r\n",
		"POST /v1/pipeline" + host + fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n", len(get), get),
	} {
		for _, stalls := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				log := &testutil.Buffer{}
				w := newStreamServer(t, newPipes(), func(c *apitest.Config) { c.Logger = slog.New(slog.NewTextHandler(log, nil)) })
				w.do("create /a", "create /a/x "+value[:40<<10], "create /a/y", "create /b", "create /c")
				for range 45 {
					w.do("set /b "+value, "set /c "+value)
					conn := w.sendText(request)
					readUntil(t, conn, "xxx")
					if !stalls {
						go func() { _, _ = io.Copy(io.Discard, conn) }()
					}
					synctest.Wait()
				}
				if got := strings.Contains(log.String(), "disconnected a slow reader"); got != stalls {
					t.Errorf("%q: a reader was disconnected = %t, want %t", request, got, stalls)
				}
			})
		}
	}
}
