package httpapi_test

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/raftfsm/znode"
)

var benchLock = znode.MustPath("/a")

// lockFixture is an API without a network, with a lock /a that has a long queue.
type lockFixture struct {
	*staleOnce
	tb       testing.TB
	handler  http.Handler
	sessions int
	session  string // the ID of the session that owns the last entries; requests are sent in this session
}

// newLockFixture creates a queue of the given length. The mode is the part of an entry's name that encodes it.
func newLockFixture(tb testing.TB, entries int, mode string) *lockFixture {
	n := apitest.NewNode()
	tb.Cleanup(n.Close)
	f := &lockFixture{staleOnce: &staleOnce{Node: n}, tb: tb}
	cfg := n.Config()
	cfg.Reader = f.staleOnce
	api, err := cfg.NewAPI()
	if err != nil {
		tb.Fatal(err)
	}
	f.handler = api.Handler()
	f.fill(entries, mode)
	return f
}

// fill appends entries for the holders h0, h1 and so on. They belong to as few sessions as the quota allows.
func (f *lockFixture) fill(entries int, mode string) {
	var key znode.SessionKey
	var owner znode.Owner
	for i := range entries {
		if i%(znode.LegacySessionEphemerals*5/6+1) == 0 {
			f.sessions++
			id := fmt.Appendf(nil, "%016d", f.sessions)
			key, f.session = sha256.Sum256(id), hex.EncodeToString(id)
			owner = f.apply(nil, znode.OpenSessionOp(key, 60_000)).Ops[0].Session.Owner
		}
		f.apply(&key, znode.QueueOp(znode.Prefix(benchLock.Child(fmt.Sprintf("h%d@%s%s-lock-", i, owner, mode))), ""))
	}
}

func (f *lockFixture) apply(session *znode.SessionKey, op znode.Op) *znode.Result {
	res, err := f.Propose(f.tb.Context(), &znode.Txn{Session: session, Ops: []znode.Op{op}})
	if err != nil || res.Code != znode.OK {
		f.tb.Fatalf("proposing %v returned %+v, %v, want success", op.Kind, res, err)
	}
	return res
}

func (f *lockFixture) request(line string) *httptest.ResponseRecorder {
	method, target, _ := strings.Cut(line, " ")
	r, w := httptest.NewRequest(method, "http://localhost"+target, nil), httptest.NewRecorder()
	if method != http.MethodGet {
		r.Header.Set("Holt-Session", f.session)
	}
	f.handler.ServeHTTP(w, r)
	return w
}

func (f *lockFixture) expect(status int, line string) {
	if w := f.request(line); w.Code != status {
		f.tb.Fatalf("%s: status %d, want %d: %s", line, w.Code, status, w.Body)
	}
}

// lockWorkloads each leave the length of the queue unchanged.
var lockWorkloads = []struct {
	name, mode string
	run        func(f *lockFixture)
}{
	{"shared_acquire_release", ".shared", func(f *lockFixture) {
		f.expect(200, "POST /v1/locks/a?holder=x&mode=shared&wait=1s")
		f.expect(204, "DELETE /v1/locks/a?holder=x")
	}},
	{"join_leave", "", func(f *lockFixture) {
		f.expect(202, "POST /v1/locks/a?holder=x")
		f.expect(204, "DELETE /v1/locks/a?holder=x")
	}},
	{"join_wait_leave", "", func(f *lockFixture) {
		f.expect(202, "POST /v1/locks/a?holder=x&wait=1ns")
		f.expect(204, "DELETE /v1/locks/a?holder=x")
	}},
	{"get_first", "", func(f *lockFixture) { f.expect(200, "GET /v1/locks/a?limit=1") }},
}

// BenchmarkLockQueueLength runs each workload alternately on queues of 1,000 and 50,000 entries. The ratio of the two
// times should not exceed 3.
func BenchmarkLockQueueLength(b *testing.B) {
	for _, workload := range lockWorkloads {
		b.Run(workload.name, func(b *testing.B) {
			fixtures := []*lockFixture{newLockFixture(b, 1000, workload.mode), newLockFixture(b, 50_000, workload.mode)}
			for _, f := range fixtures {
				workload.run(f) // the first request reads the whole queue
			}
			var elapsed [2]time.Duration
			for b.Loop() {
				for i, f := range fixtures {
					start := time.Now()
					workload.run(f)
					elapsed[i] += time.Since(start)
				}
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(elapsed[0])/float64(b.N), "ns/op@1000")
			b.ReportMetric(float64(elapsed[1])/float64(b.N), "ns/op@50000")
			b.ReportMetric(float64(elapsed[1])/float64(elapsed[0]), "ratio")
		})
	}
}

// A lock request allocates at most three times as much with 4,000 queue entries as with 200. Allocated bytes reveal a
// request that rebuilds the queue, without depending on the speed of the machine.
func TestLockRequestsDoNotRebuildTheQueue(t *testing.T) {
	for _, workload := range lockWorkloads {
		allocated := func(entries int) uint64 {
			f := newLockFixture(t, entries, workload.mode)
			workload.run(f)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			for range 50 {
				workload.run(f)
			}
			runtime.ReadMemStats(&after)
			return after.TotalAlloc - before.TotalAlloc
		}
		if short, long := allocated(200), allocated(4000); long > 3*short {
			t.Errorf("%s allocates %d bytes with 200 entries and %d with 4,000, want at most three times as much", workload.name, short, long)
		}
	}
}
