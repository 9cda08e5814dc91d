package httpapi_test

import (
	"context"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

const testBudget = 4 << 20

func smallBudget(c *apitest.Config) { c.Limits.MaxBytes = testBudget }

// When one client sends many large requests or leaves large responses unread, the requests beyond the memory budget get
// 429. Small writes and other clients are still served.
func TestBodiesAndUnreadResponsesStayWithinTheBudget(t *testing.T) {
	data := strings.Repeat("x", 200<<10)
	for name, request := range map[string]string{
		"raw data":         "GET /v1/znodes/big/text\nUnread: true",
		"JSON":             "GET /v1/znodes/big/text?format=json\nUnread: true",
		"escaped JSON":     "GET /v1/znodes/big/zeros?format=json\nUnread: true",
		"listing":          "GET /v1/children/app\nUnread: true",
		"listing of data":  "GET /v1/children/big?include=data\nUnread: true",
		"read transaction": "POST /v1/txn\nUnread: true\n\n" + `{"ops":[{"op":"get","path":"/big/text"}]}`,
		"data watch":       "POST /v1/sessions/SESSION/watches\nUnread: true\n\n" + `{"path":"/big/text","mode":"data"}`,
		"write":            "PUT /v1/znodes/w\nUnread: true\n\n" + data,
		"transaction":      "POST /v1/txn\nUnread: true\n\n" + `{"ops":[{"op":"set","path":"/big","data":"` + data + `"}]}`,
		"tree load":        "PUT /v1/tree/w\nUnread: true\n\n" + `{"path":"/w","mode":"persistent","data":"` + data + `"}`,
	} {
		t.Run(name, func(t *testing.T) {
			withClients(t, smallBudget, func(c *testClients) {
				createChildren(c.server, 4000, 0)
				for _, z := range [][2]string{{"/big", ""}, {"/big/text", data}, {"/big/zeros", strings.Repeat("\x00", 100<<10)}} {
					c.apply(znode.CreateOp(znode.MustPath(z[0]), z[1], znode.Persistent))
				}
				request := strings.Replace(request, "SESSION", c.session(hog).ID, 1)
				calls := c.flood(hog, 60, request)
				time.Sleep(limits.MaxQueueWait)
				synctest.Wait()
				served := 0
				for _, call := range calls {
					if !call.finished() {
						served++
					} else {
						call.wait().fails(429, wire.Throttled)
					}
				}
				if used := c.usage(limits.Bytes).InUse; served == 0 || served > testBudget/len(data) || used > testBudget {
					t.Errorf("%d requests are being served with %d bytes, want 1 to %d requests within the budget of %d", served, used, testBudget/len(data), testBudget)
				}
				c.do(modest, "PUT /v1/znodes/modest\n\n"+data).is(201)
				c.do(hog, "PUT /v1/znodes/small\n\nx").is(201)
				c.wantHogListedFirst(limits.Bytes)
			})
		})
	}
}

func TestALargeWriteIsRejectedWhileStalledUploadsUseTheMemoryBudget(t *testing.T) {
	withClients(t, smallBudget, func(c *testClients) {
		for range 8 { // Each of these bodies of unknown length stalls in a buffer of 512 KiB.
			c.begin(hog, "PUT /v1/znodes/a", c.silentBody(strings.Repeat("x", 200<<10)))
		}
		time.Sleep(2 * limits.MaxQueueWait)
		c.do(hog, "PUT /v1/znodes/a\n\n"+strings.Repeat("x", 1<<20)).fails(429, wire.Throttled)
		if c.Asked() != 0 {
			t.Errorf("the member made %d proposals, want none for stalled or rejected writes", c.Asked())
		}
	})
}

// The server reads and discards the body of a rejected request only while the Drains pool has a free slot. Of 50
// stalled uploads, only the two that fit the memory budget and those being drained stay in flight.
func TestOnlyAFewRejectedBodiesAreDiscardedAtATime(t *testing.T) {
	withClients(t, smallBudget, func(c *testClients) {
		for range 50 {
			c.begin(hog, "PUT /v1/znodes/a\nContent-Length: 1048576", c.silentBody(""))
		}
		time.Sleep(limits.MaxQueueWait + time.Millisecond)
		if u := c.usage(limits.Drains); u.InUse != u.Limit {
			t.Errorf("the pool of drains is at %+v, want it full", u)
		}
		time.Sleep(limits.MaxQueueWait)
		if requests := c.usage(limits.Requests).InUse; requests != 2+c.usage(limits.Drains).Limit {
			t.Errorf("%d requests are still in flight, want 2 uploads and %d drains", requests, c.usage(limits.Drains).Limit)
		}
	})
}

func TestWritesBeyondTheMemoryBudgetWaitAndThenSucceed(t *testing.T) {
	withClients(t, smallBudget, func(c *testClients) {
		c.Fail(apitest.Faults{Hold: true})
		calls := c.flood(hog, 6, "PUT /v1/znodes/a\n\n"+strings.Repeat("x", 1<<20))
		if c.Asked() != 2 {
			t.Errorf("%d of 6 writes of 1 MiB were read and proposed, want the 2 that fit the budget", c.Asked())
		}
		c.Fail(apitest.Faults{})
		if got := statuses(calls); got[201] != 1 || got[200] != 5 {
			t.Errorf("the statuses are %v, want one 201 and five 200s", got)
		}
	})
}

// While a stalled pipeline holds the memory, another one ends with throttled at its first long line. Concurrent
// pipelines that make progress all complete.
func TestPipelinesWaitOrAreThrottledWhenTheMemoryBudgetIsSpent(t *testing.T) {
	tier.Race(t)
	const budget = 20 << 20
	line := `{"op":"set","path":"/","data":"` + strings.Repeat("x", 300<<10) + `"}` + "\n"
	withClients(t, func(c *apitest.Config) { c.Limits.MaxBytes = budget }, func(c *testClients) {
		c.begin(hog, "POST /v1/pipeline", c.silentBody(line[:len(line)-1]))
		synctest.Wait()
		short := `{"op":"set","path":"/","data":"x"}` + "\n"
		second := c.begin(hog, "POST /v1/pipeline", strings.NewReader(short+strings.Repeat(line, 4))).wait()
		if !strings.Contains(second.body, `"code":"ok"`) || !strings.Contains(second.body, `"answered":1,"code":"throttled"`) || c.Proposed() != 1 {
			t.Errorf("after %d proposals, the response is %s, want one applied line and then throttled", c.Proposed(), second.body)
		}
	})
	withClients(t, func(c *apitest.Config) { c.Limits.MaxBytes = budget }, func(c *testClients) {
		var calls []*pendingCall
		for range 8 {
			calls = append(calls, c.begin(hog, "POST /v1/pipeline", strings.NewReader(strings.Repeat(line, 4))))
		}
		for _, call := range calls {
			if body := call.wait().body; strings.Count(body, `"code":"ok"`) != 4 {
				t.Errorf("a pipeline that only had to wait for its turn got %s, want 4 ok results", body)
			}
		}
	})
}

// While one recursive delete of a large subtree is being proposed, other large deletes wait and get 429 after
// MaxQueueWait. Small deletes are neither delayed nor rejected.
func TestLargeRecursiveDeletesAreProposedOneAtATime(t *testing.T) {
	const failingDelete = `{"ops":[{"op":"delete","path":"%s","recursive":true},{"op":"check","path":"/absent"}]}`
	withClients(t, nil, func(c *testClients) {
		createChildren(c.server, 2000, 0)
		before := c.Asked()
		c.Fail(apitest.Faults{Hold: true})
		large := c.flood(hog, 500, "POST /v1/txn\n\n"+fmt.Sprintf(failingDelete, "/app"))
		if proposed := c.Asked() - before; proposed != 1 {
			t.Errorf("%d large deletes were proposed at once, want 1", proposed)
		}
		small := c.flood(hog, 100, "POST /v1/txn\n\n"+fmt.Sprintf(failingDelete, "/app/0000001"))
		if proposed := c.Asked() - before; proposed != 101 {
			t.Errorf("%d writes were proposed, want 101: one large delete and 100 small ones", proposed)
		}
		time.Sleep(limits.MaxQueueWait + time.Millisecond)
		c.wantHogListedFirst(limits.LargeWrites)
		c.Fail(apitest.Faults{})
		if large, small := statuses(large), statuses(small); large[429] != 499 || small[429] != 0 {
			t.Errorf("the statuses are %v for the large deletes and %v for the small ones, want 499 and 0 throttled", large, small)
		}
	})
}

// Long listings and counts wait for a compute slot, while a short page needs none. A response that its client does not
// read holds no slot.
func TestLongListingsTakeTurnsOnTheCPUs(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		createChildren(c.server, 8000, 0)
		release := takeComputeSlots(t, c.api)
		long := append(c.flood(hog, 10, "GET /v1/children/app"), c.flood(hog, 10, "GET /v1/tree/app?count=true")...)
		c.do(modest, "GET /v1/children/app?limit=100").is(200)
		if waiting := c.usage(limits.Compute).Waiting; waiting != 20 {
			t.Errorf("%d requests wait for a compute slot, want 20", waiting)
		}
		release()
		if got := statuses(long); got[200] != 20 {
			t.Errorf("the statuses are %v, want 200 for all 20", got)
		}
		c.flood(hog, 10, "GET /v1/children/app\nUnread: true")
		if used := c.usage(limits.Compute).InUse; used != 0 {
			t.Errorf("unread responses hold %d compute slots, want 0", used)
		}
	})
}

// slowProposer applies one proposal at a time at a fixed rate, even if its caller has given up, as a Raft log does.
type slowProposer struct {
	service.Proposer
	each time.Duration

	mu   sync.Mutex // guards free
	free time.Time  // when the backlog will have been applied
}

func (p *slowProposer) ProposeAllUntil(ctx context.Context, txns []znode.Txn, timeUp <-chan struct{}) ([]*znode.Result, error) {
	p.mu.Lock()
	if p.free.Before(time.Now()) {
		p.free = time.Now()
	}
	p.free = p.free.Add(p.each)
	applied := time.After(time.Until(p.free))
	p.mu.Unlock()
	select {
	case <-applied:
		return p.Proposer.ProposeAllUntil(ctx, txns, timeUp)
	case <-ctx.Done():
	case <-timeUp:
	}
	return nil, command.ErrUnknown
}

// Under four times as many writes as it can apply, a member keeps its full throughput and promptly rejects the rest
// with 429. The capacity is so low that a backlog of HOLT_MAX_REQUESTS writes would take longer than HOLT_WRITE_WAIT.
func TestFourTimesTheCapacityIsShedEarly(t *testing.T) {
	tier.Slow(t)
	const capacity, seconds = 300, 10
	slow := func(c *apitest.Config) {
		c.Proposer = &slowProposer{Proposer: c.Proposer, each: time.Second / capacity}
	}
	withClients(t, slow, func(c *testClients) {
		var mu sync.Mutex
		var clients sync.WaitGroup
		counts, slowest, rejectedAtOnce := map[int]int{}, map[int]time.Duration{}, 0
		write := func(from string) {
			begun := time.Now()
			status := c.do(from, "PUT /v1/znodes/\n\nx").status
			mu.Lock()
			defer mu.Unlock()
			counts[status]++
			slowest[status] = max(slowest[status], time.Since(begun))
			if status == 429 && time.Since(begun) == 0 {
				rejectedAtOnce++
			}
			if from == modest && status != 200 {
				t.Errorf("a write of the client with few requests returned %d, want 200", status)
			}
		}
		for i := range 4 * capacity * seconds {
			clients.Go(func() { write(hog) })
			if i%400 == 0 {
				clients.Go(func() { write(modest) })
			}
			time.Sleep(time.Second / (4 * capacity))
		}
		clients.Wait()
		t.Logf("statuses %v, %d rejected at once, slowest %v", counts, rejectedAtOnce, slowest)
		if len(counts) != 2 || counts[200] < capacity*seconds || rejectedAtOnce <= counts[429]/2 || slowest[429] > limits.MaxQueueWait {
			t.Errorf("got the statuses %v with %d immediate 429s, and the slowest took %v; want at least %d 200s and otherwise 429s, most at once and all within %v", counts, rejectedAtOnce, slowest, capacity*seconds, limits.MaxQueueWait)
		}
	})
}

func processCPU(t testing.TB) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// Oversized input is rejected without a proposal, and allocates at most 256 MiB in a million objects. All allocations
// are counted, so the peak is lower. The CPU time is only logged, because it depends on the machine;
// BenchmarkOversizedInput reports it.
func TestInputPastALimitIsRejectedCheaply(t *testing.T) {
	tier.Slow(t)
	for _, in := range oversizedInputs {
		t.Run(in.name, func(t *testing.T) {
			withClients(t, nil, func(c *testClients) {
				body := strings.NewReader(in.body())
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				cpu := processCPU(t)
				got := c.begin(hog, in.request, body).wait()
				cpu = processCPU(t) - cpu
				runtime.ReadMemStats(&after)
				bytes, objects := after.TotalAlloc-before.TotalAlloc, after.Mallocs-before.Mallocs
				t.Logf("%s of CPU time, %d MiB in %d allocations", cpu.Round(time.Millisecond), bytes>>20, objects)
				if !strings.Contains(got.body, `"code":"`+string(in.code)+`"`) || c.Asked() != 0 {
					t.Errorf("got status %d after %d proposals: %.300s, want %s and no proposal", got.status, c.Asked(), got.body, in.code)
				}
				if bytes > 256<<20 || objects > 1_000_000 {
					t.Errorf("the rejection took %d MiB in %d allocations, want at most 256 MiB in a million", bytes>>20, objects)
				}
			})
		})
	}
}

// repeated returns a function that builds a text of about size bytes from a repeated middle part.
func repeated(size int, first, middle, last string) func() string {
	return func() string { return first + strings.Repeat(middle, size/len(middle)) + last }
}

var oversizedInputs = []struct {
	name, request string
	body          func() string
	code          wire.Code
}{
	{"empty ops", "POST /v1/txn", repeated(15e6, `{"ops":[`, `{},`, `{}]}`), wire.TooLarge},
	{"ops under an escaped name", "POST /v1/txn", repeated(15e6, `{"\u006fps":[`, `{},`, `{}]}`), wire.TooLarge},
	{"fewer ops under an escaped name", "POST /v1/txn", repeated(4e5, `{"\u006fps":[`, `{},`, `{}]}`), wire.TooLarge},
	{"ACL entries in an op", "POST /v1/txn", repeated(15e6, `{"ops":[{"op":"create","path":"/a","acl":[`, `{},`, `{}]}]}`), wire.TooLarge},
	{"repeated fields", "POST /v1/txn", repeated(15e6, `{`, `"ops":[],`, `"ops":[]}`), wire.TooLarge},
	{"nesting", "POST /v1/txn", repeated(15e6, `{"ops":`, `[`, ``), wire.TooLarge},
	{"data", "POST /v1/txn", repeated(15e6, `{"ops":[{"op":"set","path":"/a","data":"`, `x`, `"}]}`), wire.TooLarge},
	{"escaped data", "POST /v1/txn", repeated(15e6, `{"ops":[{"op":"set","path":"/a","data":"`, `\"`, `"}]}`), wire.TooLarge},
	{"path", "POST /v1/txn", repeated(15e6, `{"ops":[{"op":"get","path":"`, `/a`, `"}]}`), wire.BadArguments},
	{"ops in a line", "POST /v1/pipeline", repeated(15e6, `{"txn":[`, `{},`, `{}],"id":1}`), wire.TooLarge},
	{"fields in a line", "POST /v1/pipeline", repeated(15e6, `{`, `"a":1,`, `"id":1}`), wire.TooLarge},
	{"repeated field in a line", "POST /v1/pipeline", repeated(15e6, `{"op":"set","data":"`, `\u0078`, `","op":"set"}`), wire.BadArguments},
	{"invalid line", "POST /v1/pipeline", repeated(15e6, `{"other":"`, `x`, `"}`), wire.BadArguments},
	{"ACL entries in a tree", "PUT /v1/tree/a", repeated(8e6, `{"path":"/a","mode":"persistent","data":"","acl":[`, `{},`, `{}]}`), wire.TooLarge},
	{"session IDs", "POST /v1/keepalive", repeated(1e6, `[`, `"",`, `""]`), wire.TooLarge},
	{"lines of session IDs", "POST /v1/keepalive", repeated(1e6, ``, "\"\"\n", ``), wire.TooLarge},
}

// On a host with many CPUs, each request whose parse or plan can take much memory waits for a large parse, without a unit
// of Compute. Reads and small documents do not wait.
func TestExpensiveParsesTakeTurnsOnManyCPUs(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(16))
	padding := strings.Repeat(" ", 600<<10)
	op := `{"op":"put","path":"/a",` + padding + `"data":""}`
	withClients(t, nil, func(c *testClients) {
		c.do(hog, "PUT /v1/documents/big\n\na: "+strings.Repeat("x", 300<<10)).is(200)
		var other limits.Claim
		httpapi.LimitsOf(c.api).Open(&other, limits.ClientID{User: "other"}, time.Now())
		for request, waits := range map[string]bool{
			putApp + "\n\na: 1" + padding:                                          true,
			putApp + "\n\na: &x 1\nb: *x":                                          true,
			"PATCH /v1/documents/app\n\n" + `{"base":{},"document":{}}` + padding:  true,
			"PUT /v1/documents/big\n\nb: " + strings.Repeat("x", 60<<10):           true,
			"PUT /v1/documents/big?dry_run=true&include=data\n\na: 1":              true,
			"POST /v1/txn\n\n" + `{"ops":[` + op + `]}`:                            true,
			"POST /v1/pipeline\n\n" + op + "\n":                                    true,
			"PUT /v1/tree/t\n\n" + `{"path":"/t",` + padding + `"data":""}` + "\n": true,
			putApp + "\n\na: 1":             false,
			"PUT /v1/documents/big\n\nc: 1": false,
			"GET /v1/documents/big":         false,
		} {
			other.BeginParse(limits.MaxParseBytes)
			call := c.flood(hog, 1, request)[0]
			if u := c.usage(limits.Compute); u.InUse != 1 || (u.Waiting == 1) != waits {
				t.Errorf("during %.60q, Compute is at %+v; want one unit in use, and waiting = %t", request, u, waits)
			}
			other.EndParse()
			call.wait().is(200)
		}
	})
}

// takeComputeSlots occupies every compute slot until release is called.
func takeComputeSlots(t *testing.T, api *httpapi.API) (release func()) {
	t.Helper()
	table := httpapi.LimitsOf(api)
	claims := make([]limits.Claim, table.Limit(limits.Compute))
	for i := range claims {
		table.Open(&claims[i], limits.ClientID{User: "busy" + strconv.Itoa(i)}, time.Now())
		if err := claims[i].Acquire(limits.Compute, 1); err != nil {
			t.Fatal(err)
		}
	}
	return func() {
		for i := range claims {
			claims[i].Close()
		}
	}
}
