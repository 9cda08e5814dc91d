package process

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/tests/harness"
)

const (
	// keyedWriters is the number of concurrent writers.
	keyedWriters = 16
	// keyedPause is a writer's average pause between two writes.
	keyedPause = 20 * time.Millisecond
	// attemptTime is the timeout of one request to one member, which may be frozen.
	attemptTime = 2 * time.Second
	// hangUpTime is the longest delay before a deliberate disconnect. It is short, so that the disconnect can come
	// before, while or after the member applies the write.
	hangUpTime = 8 * time.Millisecond
	// One attempt in hangUpOneIn disconnects early, and one completed write in resendOneIn is sent again.
	hangUpOneIn, resendOneIn = 6, 4
	// One definite response in loseOneIn is discarded, as if the network had lost it.
	loseOneIn = 20
	// killPace is the minimum duration of a round of faults.
	killPace = time.Second
)

// keyedWrite is a write request with an idempotency key.
type keyedWrite struct {
	method, target, session, body, key string
}

func (w keyedWrite) String() string { return w.method + " " + w.target + " with key " + w.key }

// outcome is the response to a keyedWrite.
type outcome struct {
	status   int
	body     string
	zxid     string
	tag      string
	replayed bool
}

// same reports whether two responses are equal, ignoring whether they were replayed.
func (o outcome) same(other outcome) bool {
	return o.status == other.status && o.body == other.body && o.zxid == other.zxid && o.tag == other.tag
}

// retryingWriter sends each write to random members until it gets a definite response. At random, it also disconnects
// early, discards responses, and resends completed writes.
type retryingWriter struct {
	t    *testing.T
	c    *harness.Cluster
	http *http.Client

	done     atomic.Int64 // writes with a definite response
	replayed atomic.Int64 // writes whose first accepted response was a replay of a lost one
	lost     atomic.Int64 // attempts without a definite response
	resent   atomic.Int64 // writes that were sent again after they had completed
}

func newRetryingWriter(t *testing.T, c *harness.Cluster) *retryingWriter {
	transport := &http.Transport{MaxIdleConnsPerHost: 2 * keyedWriters}
	t.Cleanup(transport.CloseIdleConnections)
	return &retryingWriter{t: t, c: c, http: &http.Client{Transport: transport}}
}

// do retries w until it gets a definite response. After harness.SettleTime, it fails the test and returns false.
func (rw *retryingWriter) do(w keyedWrite) (outcome, bool) {
	deadline := time.Now().Add(harness.SettleTime)
	var o outcome
	var err error
	for time.Now().Before(deadline) {
		timeout := attemptTime
		if rand.IntN(hangUpOneIn) == 0 {
			timeout = rand.N(hangUpTime)
		}
		o, err = rw.attempt(rw.c.Members[rand.IntN(len(rw.c.Members))], w, timeout)
		responded := err == nil && definite(o.status)
		if responded && rand.IntN(loseOneIn) > 0 {
			return o, true
		}
		rw.lost.Add(1)
		if !responded && (err == nil || timeout == attemptTime) { // The member is unavailable, so back off.
			<-time.After(rand.N(2 * keyedPause))
		}
	}
	rw.t.Errorf("%v: no definite response within %v; the last attempt returned %+v, %v", w, harness.SettleTime, o, err)
	return outcome{}, false
}

// definite reports whether a response with this status is the final outcome of a write.
func definite(status int) bool {
	return status < http.StatusInternalServerError && status != http.StatusTooManyRequests
}

// attempt sends w to one member.
func (rw *retryingWriter) attempt(m *harness.Member, w keyedWrite, timeout time.Duration) (outcome, error) {
	ctx, cancel := context.WithTimeout(rw.t.Context(), timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, w.method, m.URL+w.target, bytes.NewReader([]byte(w.body)))
	if err != nil {
		return outcome{}, err
	}
	req.Header.Set("Idempotency-Key", w.key)
	if w.session != "" {
		req.Header.Set("Holt-Session", w.session)
	}
	res, err := rw.http.Do(req)
	if err != nil {
		return outcome{}, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return outcome{}, err
	}
	return outcome{res.StatusCode, string(body), res.Header.Get("Holt-Zxid"), res.Header.Get("Etag"), res.Header.Get("Idempotent-Replayed") == "true"}, nil
}

// mustWrite completes w and checks its status. At random, it then resends w and checks that the same response is
// replayed.
func (rw *retryingWriter) mustWrite(w keyedWrite, status int) (outcome, bool) {
	first, ok := rw.do(w)
	if !ok {
		return first, false
	}
	rw.done.Add(1)
	if first.replayed {
		rw.replayed.Add(1)
	}
	if first.status != status {
		rw.t.Errorf("%v returned %d %s, want status %d", w, first.status, first.body, status)
		return first, false
	}
	if rand.IntN(resendOneIn) > 0 {
		return first, true
	}
	rw.resent.Add(1)
	second, ok := rw.do(w)
	if ok && (!second.replayed || !second.same(first)) {
		rw.t.Errorf("resending %v returned %+v, want a replay of %+v", w, second, first)
	}
	return first, ok
}

// checkReplays logs the counters, and fails the test if no lost response was replayed.
func (rw *retryingWriter) checkReplays() {
	rw.t.Helper()
	rw.t.Logf("%d writes through random members: %d attempts without a definite response, %d lost responses replayed, %d writes resent",
		rw.done.Load(), rw.lost.Load(), rw.replayed.Load(), rw.resent.Load())
	if rw.replayed.Load() == 0 {
		rw.t.Error("no lost response was replayed, so the test did not exercise idempotency keys")
	}
}

// runWorkersUnderFaults runs work in keyedWriters goroutines, and kills or freezes one member in each round. After the
// last round, it cancels the workers' context and waits for them. The workers must count their writes in done.
func runWorkersUnderFaults(t *testing.T, c *harness.Cluster, rounds int, done *atomic.Int64, work func(ctx context.Context, worker int)) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	for worker := range keyedWriters {
		wg.Go(func() { work(ctx, worker) })
	}
	awaitWrites := func(n int64) {
		t.Helper()
		from := done.Load()
		harness.EventuallyObserved(t, harness.SettleTime, fmt.Sprintf("%d more writes are completed", n), func() (any, bool) {
			added := done.Load() - from
			return added, added >= n || t.Failed()
		})
	}
	pace := time.NewTicker(killPace)
	defer pace.Stop()
	awaitWrites(2 * keyedWriters)
	for round := 0; round < rounds && !t.Failed(); round++ {
		victim := c.Members[rand.IntN(len(c.Members))]
		if round%3 == 0 {
			victim = c.Leader()
		}
		if round%3 == 1 {
			victim.Signal(syscall.SIGSTOP)
			awaitWrites(4 * keyedWriters)
			victim.Signal(syscall.SIGCONT)
		} else {
			victim.Kill()
			awaitWrites(4 * keyedWriters)
			victim.Start()
		}
		victim.Ready()
		<-pace.C
	}
	awaitWrites(2 * keyedWriters)
}

// pauseBetweenWrites sleeps for a random time. It returns false if ctx is canceled first.
func pauseBetweenWrites(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(rand.N(2 * keyedPause)):
		return true
	}
}

// childrenOf returns the data of a znode's children by name, using a linearizable read.
func childrenOf(t *testing.T, c *harness.Cluster, path string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for child, err := range c.Client(0).AllChildren(t.Context(), path, linearizableWithData) {
		if err != nil {
			t.Fatal(err)
		}
		all[child.Name] = string(child.Data)
	}
	return all
}

// duplicateValues describes the values that occur more than once.
func duplicateValues(all map[string]string) []string {
	seen := map[string]int{}
	for _, data := range all {
		seen[data]++
	}
	var out []string
	for data, n := range seen {
		if n > 1 {
			out = append(out, fmt.Sprintf("%s (%d times)", data, n))
		}
	}
	slices.Sort(out)
	return out
}
