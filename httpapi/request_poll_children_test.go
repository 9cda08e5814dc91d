package httpapi_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// A thousand long polls of a znode's children with data do not read the state when other znodes change. A change to a
// child's data ends them all, and no subscription remains.
func TestIdlePollsOfChildrenDoNotReadTheStateAfterUnrelatedWrites(t *testing.T) {
	tier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		const polls, instances = 1000, 100
		node := apitest.NewNode()
		defer node.Close()
		put := func(path string) {
			op := znode.PutOp(znode.MustPath(path), "10.0.0.1:80")
			op.Parents = true
			propose(t, node, &znode.Txn{Ops: []znode.Op{op}})
			synctest.Wait()
		}
		for i := range instances {
			put(fmt.Sprint("/services/web/", i))
		}
		cfg := node.Config()
		reader := countingReader{cfg.Reader, new(atomic.Int64)}
		cfg.Reader = reader
		api, err := cfg.NewAPI()
		if err != nil {
			t.Fatal(err)
		}
		poll := func(wait string, tag []string) *httptest.ResponseRecorder {
			r := httptest.NewRequest("GET", "http://localhost/v1/children/services/web?include=data&wait="+wait, nil)
			r.Header["If-None-Match"] = tag
			w := httptest.NewRecorder()
			api.Handler().ServeHTTP(w, r)
			return w
		}
		tag := map[string][]string(poll("0s", nil).Header())["ETag"]
		var waiting sync.WaitGroup
		var changed atomic.Int64
		waiting.Go(func() { poll("1s", tag) }) // This poll starts the subscription, which must outlast it.
		synctest.Wait()
		for range polls {
			waiting.Go(func() {
				if poll("5m", tag).Code == http.StatusOK {
					changed.Add(1)
				}
			})
			synctest.Wait()
		}
		time.Sleep(2 * time.Second)

		before := reader.reads.Load()
		for _, path := range []string{"/other", "/services", "/services/mail/0", "/services/web/0/below"} {
			put(path)
		}
		if reads := reader.reads.Load() - before; reads != 0 {
			t.Errorf("the polls read the state %d times for writes that do not concern them, want 0", reads)
		}
		put("/services/web/0")
		if n := changed.Load(); n != polls {
			t.Errorf("a change of an instance ended %d polls, want %d", n, polls)
		}
		waiting.Wait()
		if subscriptions, _ := node.Hub.Streams(); subscriptions != 0 {
			t.Errorf("%d subscriptions remain after the last poll, want 0", subscriptions)
		}
	})
}

// firstPollDelayer is a meter that delays the first poll by a second, between its read of the state and its wait.
type firstPollDelayer struct {
	streamCounters
	delayed atomic.Bool
}

func (d *firstPollDelayer) Streams() httpapi.StreamMetrics { return d }

func (d *firstPollDelayer) PollBegin() {
	if !d.delayed.Swap(true) {
		time.Sleep(time.Second)
	}
}

// A poll reports a change that just precedes its wait, even if a later poll of the same children has begun to wait first.
func TestAnOvertakenPollOfChildrenMissesNoChange(t *testing.T) {
	const list = "GET /v1/children/a?include=data&wait="
	withVirtualServer(t, func(c *apitest.Config) { c.Metrics = &firstPollDelayer{} }, func(_ *testing.T, s *virtualServer) {
		poll := func() *pendingCall {
			tag := map[string][]string(s.do(list + "0s").is(200).header)["ETag"]
			return s.park(list + "1m\nIf-None-Match: " + tag[0])
		}
		s.do("PUT /v1/znodes/a/x?parents").is(201)
		overtaken := poll()
		s.do("PUT /v1/znodes/a/x\n\nnew").is(200)
		poll()
		time.Sleep(time.Second)
		s.promptly(overtaken).is(200)
	})
}
