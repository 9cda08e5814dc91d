package process

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
)

var linearizableWithData = client.ChildrenQuery{WithData: true, Consistency: client.Linearizable}

// goClientTimeout is the timeout of the writers that use the Go client.
const goClientTimeout = 2 * time.Second

// Many writers create sequential znodes with idempotency keys, and retry on any member, while members are killed or
// frozen and connections break. Each job must exist exactly once, under the name that its writer received.
func TestRetriedSequentialCreatesApplyOnceUnderFaults(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SNAPSHOT_BYTES": "262144"}).Start()
	if _, err := c.Client(0).Create(t.Context(), "/queue", nil, client.Persistent); err != nil {
		t.Fatal(err)
	}
	w := newRetryingWriter(t, c)
	var mu sync.Mutex
	acknowledged := map[string]string{} // name → data
	record := func(path, data string) {
		mu.Lock()
		defer mu.Unlock()
		if other, ok := acknowledged[path]; ok {
			t.Errorf("the path %s was returned for both %q and %q", path, other, data)
		}
		acknowledged[path] = data
	}
	begun := time.Now()
	runWorkersUnderFaults(t, c, kills(t), &w.done, func(ctx context.Context, worker int) {
		if worker%2 == 0 {
			queueWithClient(ctx, w, worker, record)
			return
		}
		for n := 0; pauseBetweenWrites(ctx); n++ {
			data := fmt.Sprintf("job %d of %d", n, worker)
			o, ok := w.mustWrite(keyedWrite{method: http.MethodPost, target: "/v1/znodes/queue/job-?mode=persistent_sequential", body: data, key: rand.Text()}, 201)
			var created wire.Written
			if !ok || json.Unmarshal([]byte(o.body), &created) != nil {
				return
			}
			record(created.Path, data)
		}
	})
	w.checkReplays()

	children := childrenOf(t, c, "/queue")
	if len(children) != len(acknowledged) || len(children) < 10*keyedWriters {
		t.Errorf("%d jobs were acknowledged and %d exist, want equal counts of at least %d; duplicates: %v",
			len(acknowledged), len(children), 10*keyedWriters, duplicateValues(children))
	}
	for path, data := range acknowledged {
		if got, ok := children[strings.TrimPrefix(path, "/queue/")]; !ok || got != data {
			t.Errorf("%s holds %q (exists: %v), want the acknowledged %q", path, got, ok, data)
		}
	}
	c.Equal()
	t.Logf("%d jobs, each once, within %v", len(children), time.Since(begun).Round(time.Millisecond))
}

// queueWithClient creates jobs with the Go client. It retries a failed call with the idempotency key from the client's
// error.
func queueWithClient(ctx context.Context, w *retryingWriter, worker int, record func(path, data string)) {
	c, err := client.New(client.Config{Endpoints: w.c.URLs(worker), Timeout: goClientTimeout})
	if err != nil {
		w.t.Errorf("creating the client: %v", err)
		return
	}
	defer c.Close()
	for n := 0; pauseBetweenWrites(ctx); n++ {
		data := fmt.Sprintf("job %d of %d", n, worker)
		timeout, caller := hangUpTime, c
		if n%hangUpOneIn > 0 {
			timeout = harness.SettleTime
		}
		for deadline := time.Now().Add(harness.SettleTime); ; timeout = harness.SettleTime {
			short, cancel := context.WithTimeout(w.t.Context(), timeout)
			created, err := caller.Create(short, "/queue/job-", []byte(data), client.PersistentSequential)
			cancel()
			if err == nil {
				w.done.Add(1)
				if created.Replayed {
					w.replayed.Add(1)
				}
				record(created.Path, data)
				break
			}
			w.lost.Add(1)
			var e *client.Error
			if !errors.As(err, &e) || e.Key == "" || e.Problem.Status != 0 && definite(e.Problem.Status) || time.Now().After(deadline) {
				w.t.Errorf("Create() = %v, want success before the deadline, and only retryable errors with a key until then", err)
				return
			}
			caller = c.Keyed(e.Key)
		}
	}
}

// Creates, sets, deletes, transactions and session requests are retried with idempotency keys while members are killed or
// frozen. A write that was applied twice would return another status, or show in a znode's version or the session count.
func TestEveryKindOfRetriedWriteAppliesOnceUnderFaults(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SNAPSHOT_BYTES": "262144"}).Start()
	for _, p := range []string{"/count", "/live"} {
		if _, err := c.Client(0).Create(t.Context(), p, nil, client.Persistent); err != nil {
			t.Fatal(err)
		}
	}
	w := newRetryingWriter(t, c)
	var counted, open atomic.Int64
	runWorkersUnderFaults(t, c, kills(t), &w.done, func(ctx context.Context, worker int) {
		for n := 0; pauseBetweenWrites(ctx); n++ {
			if !w.writeEveryKind(fmt.Sprintf("/live/%d", worker), n%2 == 0, &counted, &open) {
				return
			}
		}
	})
	w.checkReplays()
	cl := c.Client(0)
	count, err := cl.Get(t.Context(), "/count", client.Linearizable)
	if err != nil || count.Stat.Version != counted.Load() {
		t.Errorf("after %d sets, Get(/count) = %+v, %v, want one version per set", counted.Load(), count, err)
	}
	if left := childrenOf(t, c, "/live"); len(left) > 0 {
		t.Errorf("deleted znodes still exist: %v", left)
	}
	c.Equal()
	if n := c.Members[0].Metric("holt_sessions"); n != float64(open.Load()) {
		t.Errorf("holt_sessions = %v, want the %d sessions that were left open", n, open.Load())
	}
	t.Logf("%d sets of one znode, %d sessions left open", counted.Load(), open.Load())
}

// writeEveryKind opens a session, builds and deletes a subtree, and closes the session if closes is set. It reports
// whether every write had the expected status.
func (rw *retryingWriter) writeEveryKind(at string, closes bool, counted, open *atomic.Int64) bool {
	do := func(status int, method, target, session, body string) bool {
		_, ok := rw.mustWrite(keyedWrite{method, target, session, body, rand.Text()}, status)
		return ok
	}
	o, ok := rw.mustWrite(keyedWrite{method: http.MethodPost, target: "/v1/sessions?timeout=5m", key: rand.Text()}, 201)
	var session wire.SessionOpened
	if !ok || json.Unmarshal([]byte(o.body), &session) != nil {
		return false
	}
	open.Add(1)
	txn := func(ops ...string) string {
		return `{"ops":[` + strings.ReplaceAll(strings.Join(ops, ","), "AT", at) + `]}`
	}
	ok = do(201, http.MethodPut, "/v1/znodes"+at, "", "born") &&
		do(200, http.MethodPut, "/v1/znodes/count", "", at) &&
		do(201, http.MethodPost, "/v1/znodes"+at+"/deep/down?parents=true", "", "") &&
		do(200, http.MethodPost, "/v1/txn", session.ID, txn(`{"op":"create","path":"AT/here","mode":"ephemeral"}`, `{"op":"check_session"}`, `{"op":"create","path":"AT/a"}`)) &&
		do(200, http.MethodPost, "/v1/txn", "", txn(`{"op":"delete","path":"AT/a"}`, `{"op":"create","path":"AT/b"}`, `{"op":"children","path":"AT"}`)) &&
		do(204, http.MethodDelete, "/v1/znodes"+at+"/b", "", "") &&
		do(404, http.MethodDelete, "/v1/znodes"+at+"/b", "", "") &&
		do(409, http.MethodDelete, "/v1/znodes"+at, "", "") &&
		do(204, http.MethodDelete, "/v1/znodes"+at+"?recursive=true", "", "")
	if !ok {
		return false
	}
	counted.Add(1)
	if !closes {
		return true
	}
	open.Add(-1)
	return do(204, http.MethodDelete, "/v1/sessions/"+session.ID, "", "")
}

// The leader is killed after it has committed a write, but before the client reads the response. Every member replays
// that response to a retry with the same idempotency key.
func TestAKilledLeadersResponseIsReplayedByEveryMember(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	if _, err := c.Client(0).Create(t.Context(), "/queue", nil, client.Persistent); err != nil {
		t.Fatal(err)
	}
	leader, others := c.Leader(), c.Followers()
	conn, err := net.DialTimeout("tcp", leader.HTTPAddr, endTime)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	write := keyedWrite{method: http.MethodPost, target: "/v1/znodes/queue/job-?mode=persistent_sequential", body: "once", key: "the-first"}
	if _, err := fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: localhost\r\nIdempotency-Key: %s\r\nContent-Length: %d\r\n\r\n%s",
		write.method, write.target, write.key, len(write.body), write.body); err != nil {
		t.Fatal(err)
	}
	for _, m := range others {
		harness.Eventually(t, endTime, "the follower has applied the write", func() bool { return m.Status("/v1/znodes/queue/job-0000000000") == http.StatusOK })
	}
	leader.Kill() // The response has not been read.

	w := newRetryingWriter(t, c)
	first, ok := w.do(write)
	if !ok || first.status != http.StatusCreated || !first.replayed || !strings.Contains(first.body, `"path":"/queue/job-0000000000"`) {
		t.Errorf("the retry returned %+v, want a replayed 201 for /queue/job-0000000000", first)
	}
	leader.Start().Ready()
	for _, m := range c.Members {
		if o, err := w.attempt(m, write, harness.SettleTime); err != nil || !o.replayed || !o.same(first) {
			t.Errorf("the retry on %s returned %+v, %v, want a replay of %+v", m.Name, o, err, first)
		}
	}
	if children := childrenOf(t, c, "/queue"); len(children) != 1 {
		t.Errorf("the write created %d znodes, want 1", len(children))
	}
}

// Concurrent requests with one idempotency key are sent to all members. All get the same response, and all but one are
// marked as replayed.
func TestConcurrentWritesWithOneKeyApplyOnce(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	w := newRetryingWriter(t, c)
	for round := range 10 {
		write := keyedWrite{method: http.MethodPost, target: "/v1/znodes/job-?mode=persistent_sequential", key: fmt.Sprintf("round %d", round)}
		write.key = strings.ReplaceAll(write.key, " ", "-")
		responses := make([]outcome, 8*len(c.Members))
		var wg sync.WaitGroup
		for n := range responses {
			wg.Go(func() {
				var err error
				if responses[n], err = w.attempt(c.Members[n%len(c.Members)], write, harness.SettleTime); err != nil {
					t.Errorf("round %d: request %d failed: %v", round, n, err)
				}
			})
		}
		wg.Wait()
		original := 0
		for _, a := range responses {
			if !a.replayed {
				original++
			}
			if a.status != http.StatusCreated || !a.same(responses[0]) {
				t.Errorf("round %d: a request returned %+v, want status 201 and the same response as %+v", round, a, responses[0])
			}
		}
		if original != 1 {
			t.Errorf("round %d: %d responses are not marked as replayed, want 1", round, original)
		}
	}
	if children := childrenOf(t, c, "/"); len(children) != 10 {
		t.Errorf("10 distinct writes created %d znodes, want 10", len(children))
	}
}

// The stored responses of keyed writes, including refusals, are replayed by a member that caught up from a snapshot, and
// by all members after a full restart. A different write with a used key is still refused.
func TestIdempotencyKeysSurviveSnapshotsAndRestarts(t *testing.T) {
	t.Parallel()
	const writes = 100
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SNAPSHOT_BYTES": "65536"}).Start()
	w := newRetryingWriter(t, c)
	lagging := c.Followers()[0]
	lagging.Kill()
	var requests [writes]keyedWrite
	var responses [writes]outcome
	for n := range requests {
		requests[n] = keyedWrite{method: http.MethodPost, target: "/v1/znodes/job-?mode=persistent_sequential", body: fmt.Sprint(n), key: fmt.Sprintf("key-%d", n)}
		if n%10 == 9 { // This write is refused, and the refusal is stored too.
			requests[n].target = "/v1/znodes/no/such/parent"
		}
		var ok bool
		if responses[n], ok = w.do(requests[n]); !ok {
			return
		}
	}
	leader := c.Leader()
	cl, index := leader.Client(), leader.Metric("holt_raft_last_index")
	data := make([]byte, 16<<10)
	for n := 0; n%50 > 0 || leader.Metric("holt_raft_last_index") < index+400; n++ {
		if _, err := cl.Put(t.Context(), "/big", data, client.Any()); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := cl.Create(t.Context(), "/no", nil, client.Persistent); err != nil {
		t.Fatal(err)
	}
	if _, err := cl.Create(t.Context(), "/no/such", nil, client.Persistent); err != nil {
		t.Fatal(err)
	}
	lagging.Start().Ready()
	awaitSnapshotRestored(t, lagging)
	checkReplayed := func(members ...*harness.Member) {
		t.Helper()
		for _, m := range members {
			for n, write := range requests {
				if o, err := w.attempt(m, write, harness.SettleTime); err != nil || !o.replayed || !o.same(responses[n]) {
					t.Errorf("retrying %v on %s returned %+v, %v, want a replay of %+v", write, m.Name, o, err, responses[n])
				}
			}
		}
	}
	checkReplayed(lagging)
	for _, m := range c.Members {
		m.Kill()
	}
	c.Start()
	checkReplayed(c.Members...)

	before := c.Zxid()
	other := requests[0]
	other.body = "something else"
	for _, m := range c.Members {
		if o, err := w.attempt(m, other, harness.SettleTime); err != nil || o.status != http.StatusUnprocessableEntity || problemCode(o.body) != string(wire.IdempotencyMismatch) {
			t.Errorf("a different write with the same key on %s returned %+v, %v, want 422 idempotency_mismatch", m.Name, o, err)
		}
	}
	c.Equal()
	if now := c.Zxid(); now != before {
		t.Errorf("refused writes moved the zxid from %d to %d, want it unchanged", before, now)
	}
}

// Opening a session again with the same idempotency key returns the same usable session, even after the leader is killed.
// Once that session is closed, the retry fails with session_expired.
func TestARetriedOpenSessionReturnsTheSameSession(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	leader := c.Leader()
	const key = "a-secret-as-good-as-the-session"
	conn, err := net.DialTimeout("tcp", leader.HTTPAddr, endTime)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := fmt.Fprintf(conn, "POST /v1/sessions?timeout=1m HTTP/1.1\r\nHost: localhost\r\nIdempotency-Key: %s\r\n\r\n", key); err != nil {
		t.Fatal(err)
	}
	res, err := http.ReadResponse(bufio.NewReader(conn), nil) // Read the response only to compare the retry with it.
	if err != nil {
		t.Fatal(err)
	}
	var first wire.SessionOpened
	if err := json.NewDecoder(res.Body).Decode(&first); err != nil || first.ID == "" {
		t.Fatalf("opening a session returned status %d without an ID (decoding error: %v)", res.StatusCode, err)
	}
	leader.Kill()
	again, err := c.Client(0).Keyed(key).OpenSession(t.Context(), time.Minute)
	if err != nil {
		t.Fatalf("retrying OpenSession() after the leader was killed failed: %v, want the same session", err)
	}
	defer again.Leave()
	if string(again.ID) != first.ID {
		t.Errorf("the retry returned session %s with the ID %s, want %s with the ID %s", again.Owner, string(again.ID), first.Owner, first.ID)
	}
	if _, err := again.Client().Create(t.Context(), "/alive", nil, client.Ephemeral); err != nil {
		t.Errorf("creating an ephemeral znode in the session failed: %v", err)
	}
	leader.Start().Ready()
	if err := again.Close(t.Context()); err != nil {
		t.Errorf("closing the session failed: %v", err)
	}
	if _, err := c.Client(0).Keyed(key).OpenSession(t.Context(), time.Minute); !errors.Is(err, client.SessionExpired) {
		t.Errorf("OpenSession() with the key of a closed session = %v, want session_expired", err)
	}
}
