package httpapi_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

const claimJob = "POST /v1/claims/jobs?ttl=1m"

func claimTarget(c wire.Claim) string {
	return fmt.Sprintf("%s?fencing_token=%d", c.Path, c.FencingToken)
}

func (s *server) addJobs(n int) {
	for i := range n {
		s.do(fmt.Sprint("POST /v1/queues/jobs\n\n", i)).is(201)
	}
}

func (s *server) claim(rest string) wire.Claim {
	s.t.Helper()
	return read[wire.Claim](s.do(claimJob + rest).is(200))
}

// wantClaim claims an item, which must be the given one.
func (s *server) wantClaim(item string) {
	s.t.Helper()
	if got := s.claim("").Path; got != item {
		s.t.Fatalf("the claim returned %s, want %s", got, item)
	}
}

func (s *server) jobs() wire.Queue { return read[wire.Queue](s.do("GET /v1/queues/jobs").is(200)) }

// lag makes local reads return the current state from now on.
func (s *server) lag() {
	state, _ := s.State()
	s.Fail(apitest.Faults{Old: state})
}

// A worker claims a queue item, keeps it beyond the TTL by renewing, and returns it with a delay and a reason, which is
// truncated. After the delay, the item is claimed as attempt 2. Finishing it deletes it with its descendants.
func TestAnItemIsClaimedRenewedReturnedAndFinished(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.RequirePrecondition = true })
	s.do(claimJob).is(204)
	added := read[wire.Enqueued](s.do("POST /v1/queues/jobs\n\nsweep").is(201).has("Location", "/v1/znodes/jobs/item-0000000000"))
	s.do("POST /v1/znodes" + added.Path + "/input/a?parents=true").is(201)
	first := s.claim("\n\nhost-1")
	if first.Path != added.Path || first.ID != added.ID || first.UID != added.UID || first.Data != "sweep" || first.Attempt != 1 {
		t.Fatalf("claim = %+v, want the first attempt of %+v", first, added)
	}
	s.do(claimJob).is(204)
	for range 2 {
		s.Advance(40 * time.Second)
		s.do("PUT /v1/claims" + claimTarget(first) + "\nIdempotency-Key: same").is(200)
	}
	if q := s.jobs(); q.Running != 1 || q.Items[0].Worker != "host-1" {
		t.Errorf("after renewals, the queue is %+v, want host-1 to run the item", q)
	}
	s.do("DELETE /v1/claims" + claimTarget(first) + "&delay=10s\n\n" + strings.Repeat("€", 100)).is(204)
	if q := s.jobs(); q.Delayed != 1 || q.Items[0].Reason != strings.Repeat("€", 85) || q.Items[0].Attempt != 1 {
		t.Errorf("after the return, the queue is %+v, want a delay with a shortened reason", q)
	}
	s.do("GET /v1/queues/jobs?wait=1ms").wantBody(`{"path":"/jobs","ready":0}` + "\n")
	s.Advance(11 * time.Second)
	second := s.claim("")
	if second.Attempt != 2 {
		t.Errorf("the claim after the delay has attempt %d, want 2", second.Attempt)
	}
	s.do("DELETE /v1/queues" + claimTarget(second)).is(204)
	s.do("GET /v1/znodes" + added.Path).is(404)
}

// After a claim on a queue item has expired, requests with its fencing token get 404 while the item is unclaimed, and
// 412 after another worker has claimed it.
func TestAnExpiredClaimCannotBeRenewedReturnedOrFinished(t *testing.T) {
	s := start(t)
	s.addJobs(1)
	lost := claimTarget(s.claim(""))
	s.Advance(2 * time.Minute)
	requests := []string{"PUT /v1/claims" + lost, "DELETE /v1/claims" + lost, "DELETE /v1/claims" + lost + "&delay=1s", "DELETE /v1/queues" + lost}
	for _, request := range requests {
		s.do(request).fails(404, wire.NoNode)
	}
	s.claim("")
	for _, request := range requests {
		s.do(request).fails(412, wire.BadVersion)
	}
}

func TestInvalidQueueRequestsChangeNothing(t *testing.T) {
	s := start(t)
	s.addJobs(1)
	session := "\nHolt-Session: " + s.open().ID
	deep := strings.Repeat("/a", znode.MaxPathDepth-1)
	proposed := s.Proposed()
	for _, request := range []string{
		"POST /v1/claims/jobs", "POST /v1/claims/jobs" + session, "POST /v1/claims/jobs?ttl=0s", claimJob + "&wait=1s\nIdempotency-Key: k",
		"POST /v1/claims/jobs\nIdempotency-Key: k", "POST /v1/claims" + deep + "?ttl=1m",
		"PUT /v1/claims/jobs/item-0000000000", "DELETE /v1/claims/jobs/item-0000000000", "DELETE /v1/claims/jobs/item-0000000000?fencing_token=1&delay=2000000h",
		"DELETE /v1/queues/jobs/item-0000000000", "DELETE /v1/queues/jobs?fencing_token=1", "GET /v1/queues/jobs?limit=1001",
		"DELETE /v1/claims/jobs/item-0000000000?fencing_token=1&delay=-1s", "POST /v1/queues" + deep, "PUT /v1/claims" + deep + "/item-0?fencing_token=1",
	} {
		s.do(request).fails(400, wire.BadArguments)
	}
	if n := s.Proposed() - proposed; n != 0 {
		t.Errorf("the invalid requests proposed %d transactions, want none", n)
	}
}

// A claim request that is repeated with its idempotency key gets the same item, or the same 204 for an empty queue,
// although the queue has changed. It gets 422 if its body (the worker's label) differs, and 404 after the item was
// returned to the queue.
func TestARepeatedClaimGetsTheSameOutcome(t *testing.T) {
	s := start(t)
	s.do(claimJob + "\nIdempotency-Key: early").is(204)
	s.addJobs(3)
	s.do(claimJob+"\nIdempotency-Key: early").is(204).has("Idempotent-Replayed", "true")
	s.claim("")
	const keyed = "\nIdempotency-Key: k"
	first := s.claim(keyed)
	for _, status := range []int{200, 204} { // Another item is ready during the first repeat, and none during the second.
		again := s.claim(keyed)
		again.ExpiresInMs = first.ExpiresInMs
		if again != first {
			t.Errorf("the repeated claim returned %+v, want %+v", again, first)
		}
		s.do(claimJob).is(status)
	}
	s.do(claimJob+keyed+"\n\nanother label").fails(422, wire.IdempotencyMismatch)
	s.do("DELETE /v1/claims" + claimTarget(first)).is(204)
	s.do(claimJob+keyed).has("Idempotent-Replayed", "true").fails(404, wire.NoNode)
	s.claim("")
}

// A request to claim a queue item is repeated three times with its idempotency key, and each repeat is audited as a
// replay with the result "ok" and the zxid of the first claim. While that claim exists, the record's path is its znode,
// ITEM/taken, whether or not another item is ready. After the worker has returned the item to the queue, the repeat
// gets 404 and its record has no path.
func TestARepeatedClaimIsAuditedWithItsOwnItem(t *testing.T) {
	s := startAudited(t)
	s.addJobs(2)
	const keyed = "\nIdempotency-Key: k"
	first := s.claim(keyed)
	s.claim(keyed) // The second item is ready during this repeat.
	s.claim("")
	s.claim(keyed) // No item is ready during this one.
	s.do("DELETE /v1/claims" + claimTarget(first)).is(204)
	s.do(claimJob + keyed).is(404)
	s.next() // The first two records are those of the items.
	s.next()
	if r := s.next(); r.Replayed || r.Zxid != first.FencingToken || !slices.Contains(r.Paths, first.Path+"/taken") {
		t.Errorf("the third audit record is %+v, want the first claim", r)
	}
	for _, want := range [][]string{{first.Path + "/taken"}, {first.Path + "/taken"}, nil} {
		r := s.next()
		for !r.Replayed {
			r = s.next()
		}
		if r.Result != "ok" || r.Zxid != first.FencingToken || !slices.Equal(r.Paths, want) {
			t.Fatalf("the audit record of the replayed claim is %+v, want ok, zxid %d and the paths %v", r, first.FencingToken, want)
		}
	}
}

func TestARepeatedClaimIsAuditedWithItsRejection(t *testing.T) {
	s := startAudited(t)
	s.addJobs(1)
	s.lag()
	s.claim("")
	const keyed = claimJob + "\nIdempotency-Key: k"
	s.do(keyed).fails(429, wire.Throttled) // The member still sees the item as ready.
	s.Fail(apitest.Faults{})
	s.do(keyed).is(204)
	s.do(keyed).is(204)
	s.do("PUT /v1/znodes/end").is(201)
	replays := 0
	for r := s.next(); !slices.Contains(r.Paths, "/end"); r = s.next() {
		if !r.Replayed {
			continue
		}
		replays++
		if r.Result != string(wire.NodeExists) || len(r.Paths) != 0 {
			t.Fatalf("the audit record of a replay is %+v, want %s and no path", r, wire.NodeExists)
		}
	}
	if replays == 0 {
		t.Error("the audit log has no replay, want those of the lost races")
	}
}

// A lagging member keeps choosing an item that is already claimed, and responds with 429. After it has caught up, the
// same idempotency key claims the next item.
func TestAClaimThatLosesARaceCanBeRetriedWithItsKey(t *testing.T) {
	s := start(t)
	s.addJobs(1)
	s.lag()
	s.claim("")
	s.do(claimJob+"\nIdempotency-Key: k").fails(429, wire.Throttled)
	s.Fail(apitest.Faults{})
	s.addJobs(2)
	for range 2 {
		if c := s.claim("\nIdempotency-Key: k"); c.Path != "/jobs/item-0000000001" {
			t.Errorf("the retried claim returned %+v, want the second item", c)
		}
	}
}

func TestAClaimWithoutALeaderFailsInsteadOfReportingAnEmptyQueue(t *testing.T) {
	s := start(t)
	s.Fail(apitest.Faults{Linearizable: command.ErrNoLeader})
	s.do(claimJob).fails(503, wire.NoLeader)
}

// A claim on a queue item that has no TTL belongs to the request's session. Once that session is closed, a repeat of the
// request gets 410 and the item can be claimed again.
func TestAClaimWithoutTTLEndsWithItsSession(t *testing.T) {
	s := start(t)
	s.addJobs(1)
	session := s.open()
	request := "POST /v1/claims/jobs\nIdempotency-Key: k\nHolt-Session: " + session.ID
	s.do(request).is(200)
	if q := s.jobs(); q.Running != 1 || q.Items[0].Owner != session.Owner {
		t.Errorf("queue = %+v, want %s to run the item", q, session.Owner)
	}
	s.do("DELETE /v1/sessions/" + session.ID).is(204)
	s.do(request).fails(410, wire.SessionExpired)
	s.claim("")
}

// A queue at its hard quota rejects a new item with 507, but its existing item can be claimed, renewed, returned and
// finished. The status lists the returned item as "held" instead of "delayed", because the quota leaves no space for
// the claim's data.
func TestItemsOfAQueueAtItsQuotaCanBeClaimedReturnedAndFinished(t *testing.T) {
	s := start(t)
	s.addJobs(1)
	s.do("PUT /v1/quotas/jobs\nContent-Type: application/json\n\n" + `{"count":2,"bytes":1,"hard":true}`)
	s.do("POST /v1/queues/jobs").fails(507, wire.QuotaExceeded)
	s.claim("\nIdempotency-Key: k\n\nhost-1")
	c := s.claim("\nIdempotency-Key: k\n\nhost-1")
	s.do("PUT /v1/claims" + claimTarget(c)).is(200)
	for range 2 {
		s.do("DELETE /v1/claims" + claimTarget(c) + "&delay=1s\nIdempotency-Key: r\n\nreason").is(204)
	}
	if q := s.jobs(); q.Held != 1 {
		t.Errorf("after the delayed return, the queue is %+v, want one held item", q)
	}
	s.Advance(2 * time.Second)
	s.do("DELETE /v1/queues" + claimTarget(s.claim(""))).is(204)
}

func TestAClaimBeyondTheReserveOfAQuotaIsRejected(t *testing.T) {
	withVirtualServer(t, nil, func(_ *testing.T, s *virtualServer) {
		s.createMany(nil, 2*znode.MinQuotaReserveCount, "/jobs/item-%d", znode.Persistent)
		s.do("PUT /v1/quotas/jobs" + withJSON(`{"count":1,"hard":true}`))
		for range znode.MinQuotaReserveCount {
			s.do(claimJob)
		}
		s.do(claimJob).fails(507, wire.QuotaExceeded)
	})
}

func TestAWorkerSkipsUnreadableItemsAndNeedsNoWritePermission(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/jobs").is(201)
	s.do("POST /v1/queues/jobs?acl=world:anyone:cdw\n\nhidden").is(201)
	s.do("POST /v1/queues/jobs?acl=world:anyone:cdr\n\nshown").is(201)
	if q := s.jobs(); q.Ready != 1 || len(q.Items) != 1 {
		t.Errorf("queue = %+v, want only the readable item, which is ready", q)
	}
	for attempt := range int64(3) {
		c := s.claim("")
		if c.Data != "shown" || c.Attempt != attempt+1 {
			t.Errorf("claim = %+v, want attempt %d of the readable item", c, attempt+1)
		}
		s.do("DELETE /v1/claims" + claimTarget(c) + "&delay=1s").is(204)
		s.Advance(2 * time.Second)
	}
}

// Two queue items that one transaction creates have the same ID but different UIDs, both when listed and when claimed.
func TestItemsOfOneTransactionHaveTheirOwnUIDs(t *testing.T) {
	s := start(t)
	const add = `{"op":"create","path":"/jobs/item-","mode":"persistent_sequential","parents":true}`
	s.do("POST /v1/txn" + withJSON(`{"ops":[`+add+","+add+`]}`)).is(200)
	listed := s.jobs().Items
	first, second := s.claim(""), s.claim("")
	if first.ID != second.ID || first.UID == second.UID || first.UID != listed[0].UID || second.UID != listed[1].UID {
		t.Errorf("the claims are %+v and %+v, want equal IDs and the distinct UIDs of the listed items %+v", first, second, listed)
	}
}

// A claim and a wait skip an item that the worker lacks the permissions to claim or delete. If the queue itself denies
// those permissions, the claim gets 403, and the wait reports any readable item.
func TestAWorkerClaimsAndAwaitsOnlyItemsThatItCanFinish(t *testing.T) {
	const item = "/jobs/item-0000000000"
	const claimed, skipped, denied = 200, 204, 403
	for _, c := range []struct {
		name              string
		queueACL, itemACL string
		policies          map[string]string
		want              int
	}{
		{"the least permissions", "dr", "cdr", map[string]string{"/jobs": "r", item: "dr", item + "/taken": "cd"}, claimed},
		{"an item without create", "dr", "dr", nil, skipped},
		{"an item without delete", "dr", "cr", nil, skipped},
		{"an item's policy without delete", "dr", "cdr", map[string]string{item: "cr", item + "/taken": "cd"}, skipped},
		{"a claim's policy without create", "dr", "cdr", map[string]string{item + "/taken": "dr"}, skipped},
		{"a claim's policy without delete", "dr", "cdr", map[string]string{item + "/taken": "cr"}, skipped},
		{"a queue without delete", "crw", "cdr", nil, denied},
		{"a policy without delete", "dr", "cdr", map[string]string{"/": "crw"}, denied},
		{"a policy without create", "dr", "cdr", map[string]string{"/jobs": "drw"}, denied},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := start(t, withSuperuser)
			s.do("POST /v1/znodes/jobs?acl=world:anyone:" + c.queueACL + basic("root")).is(201)
			s.do("POST /v1/queues/jobs?acl=world:anyone:" + c.itemACL + basic("root")).is(201)
			for path, perms := range c.policies {
				s.setPolicy(path, modelGrants{"": perms})
			}
			// A caller that is denied is a monitor, which waits for any readable item.
			if q := read[wire.Queue](s.do("GET /v1/queues/jobs?wait=1ms").is(200)); (q.Ready == 0) != (c.want == skipped) {
				t.Errorf("the wait found %d ready items, want none = %t", q.Ready, c.want == skipped)
			}
			response := s.do(claimJob).is(c.want)
			switch c.want {
			case denied:
				s.do("GET /v1/znodes" + item + "/taken").is(404)
			case skipped:
				s.do("POST /v1/queues/jobs" + basic("root")).is(201)
				response = s.do(claimJob).is(200)
				fallthrough
			default:
				s.do("DELETE /v1/queues" + claimTarget(read[wire.Claim](response))).is(204)
			}
		})
	}
}

// The status of a queue counts an item as "held" if its claim has neither a TTL nor a session, even if the claim's data
// says that it is running or delayed.
func TestAClaimThatNeverEndsIsHeld(t *testing.T) {
	s := start(t)
	s.addJobs(2)
	s.do("PUT /v1/znodes/jobs/item-0000000000/taken\n\nrunning: host-1").is(201)
	s.do("PUT /v1/znodes/jobs/item-0000000001/taken\n\ndelayed: no broom").is(201)
	if q := s.jobs(); q.Held != 2 {
		t.Errorf("queue = %+v, want two held items", q)
	}
}

// While items and claims are created and deleted at random through /v1/znodes, a claim gets the first item that the
// queue's status lists as ready, or 204 if there is none.
func TestAClaimGetsTheFirstReadyItem(t *testing.T) {
	s := start(t)
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		item := fmt.Sprintf(" /v1/znodes/jobs/item-%02d", random.IntN(30))
		writes := []string{"PUT" + item + "?parents=true", "PUT" + item + "/taken", "PUT" + item + "/progress", "DELETE" + item + "/taken", "DELETE" + item + "?recursive=true"}
		s.do(writes[random.IntN(len(writes))])
		if random.IntN(2) == 0 {
			continue
		}
		items := s.jobs().Items
		first := slices.IndexFunc(items, func(i wire.QueueItem) bool { return i.State == "ready" })
		if first < 0 {
			s.do(claimJob).is(204)
		} else if got := s.claim("").Path; got != items[first].Path {
			t.Fatalf("the claim returned %s, want the first ready item %s", got, items[first].Path)
		}
	}
}

// The status stops counting at 20,000 items and marks its counts as lower bounds. Later items can still be listed in
// pages.
func TestTheStatusOfALongQueueHasLowerBoundsAndPages(t *testing.T) {
	s := start(t)
	for batch := range 41 {
		var txn znode.Txn
		for i := range 500 {
			path := znode.MustPath(fmt.Sprintf("/jobs/item-%02d%03d/taken", batch, i))
			txn.Ops = append(txn.Ops, znode.Op{Kind: znode.Create, Path: path, Parents: true})
		}
		if res, err := s.Propose(t.Context(), &txn); err != nil || res.Code != znode.OK {
			t.Fatalf("Propose() = %v, %v, want success", res, err)
		}
	}
	for i := range 10 { // These ready items come first, and together they count as much as a held one.
		s.do(fmt.Sprint("PUT /v1/znodes/jobs/item-0-", i)).is(201)
	}
	q := read[wire.Queue](s.do("GET /v1/queues/jobs?limit=2&after=item-40000").is(200))
	if !q.LowerBounds || q.Ready != 10 || q.Held != 19_999 || len(q.Items) != 2 || q.Next != "item-40002" {
		t.Errorf("queue = %+v, want at least 10 ready and 19,999 held items, and a page of two", q)
	}
}

// waitForItems sends n requests, one after the other, and counts those that get 200.
func (w *streamServer) waitForItems(ctx context.Context, n int, method, target string, user ...string) *atomic.Int64 {
	var answered atomic.Int64
	for range n {
		r, err := http.NewRequestWithContext(ctx, method, "http://localhost"+target, nil)
		if err != nil {
			w.t.Fatal(err)
		}
		for _, name := range user {
			r.SetBasicAuth(name, name)
		}
		go func() {
			if res, err := w.clients.Do(r); err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK {
				answered.Add(1)
			}
		}()
		synctest.Wait()
	}
	return &answered
}

// Each ready item wakes one waiting worker, and four more if it is still unclaimed a second later. A claimed item wakes
// none, and idle workers propose no writes.
func TestAnItemWakesFewOfAThousandWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		w.do("create /jobs")
		proposed := w.Proposed()
		doomed, kill := context.WithCancel(t.Context())
		w.waitForItems(doomed, 1, "GET", "/v1/queues/jobs?wait=5m")
		woken := w.waitForItems(t.Context(), 1000, "GET", "/v1/queues/jobs?wait=5m")
		kill()
		time.Sleep(time.Minute + time.Second/3)
		if n := w.Proposed() - proposed; n != 0 {
			t.Errorf("idle workers proposed %d transactions, want none", n)
		}
		expect := func(after time.Duration, want int64, why string) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if got := woken.Swap(0); got != want {
				t.Errorf("%s: %d workers were woken, want %d", why, got, want)
			}
		}
		w.do("create /jobs/item-0")
		expect(0, 1, "an item was added after the first worker disconnected")
		expect(time.Second, 4, "the woken worker has not claimed the item for a second")
		w.do("create /jobs/item-0/taken")
		expect(time.Minute, 0, "the item is claimed")
		w.do("delete /jobs/item-0/taken", "create /jobs/item-1", "create /jobs/other")
		expect(0, 2, "one item was returned and one added")
	})
}

// When two items are added while ten claim requests wait, exactly two of the requests succeed, with one write each.
func TestWaitingClaimsGetOneItemEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		claimed := w.waitForItems(t.Context(), 10, "POST", "/v1/claims/jobs?wait=30s&ttl=1m")
		proposed := w.Proposed()
		w.do("create /jobs", "create /jobs/item-0", "create /jobs/item-1")
		synctest.Wait()
		if writes := w.Proposed() - proposed - 3; claimed.Load() != 2 || writes != 2 {
			t.Errorf("%d claims took %d writes, want 2 and 2", claimed.Load(), writes)
		}
	})
}

// The creation of a read-only item ends a wait that is already in progress. A wait that starts later ends only when the
// item's ACL is opened.
func TestAnItemWakesAWorkerOnceItCanBeFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		w.do("create /jobs")
		earlier := w.waitForItems(t.Context(), 1, "GET", "/v1/queues/jobs?wait=5m")
		time.Sleep(time.Minute)
		readOnly, err := acl.NewList([]acl.Entry{{Scheme: acl.World, Name: acl.Anyone, Perms: acl.Read | acl.Admin}})
		if err != nil {
			t.Fatal(err)
		}
		add := znode.CreateOp(znode.MustPath("/jobs/item-0"), "", znode.Persistent)
		add.ACL = readOnly
		w.run(nil, add)
		woken := w.waitForItems(t.Context(), 1, "GET", "/v1/queues/jobs?wait=5m")
		time.Sleep(time.Minute)
		if earlier.Load() != 1 || woken.Load() != 0 {
			t.Fatalf("a read-only item ended %d earlier and %d later waits, want only the earlier one", earlier.Load(), woken.Load())
		}
		w.run(nil, znode.Op{Kind: znode.SetACL, Path: add.Path})
		time.Sleep(2 * time.Second)
		if woken.Load() != 1 {
			t.Error("the worker's wait did not return 200 after the item's ACL was opened")
		}
	})
}

// A new item wakes the worker that may claim it within half a second, although ten callers that may only read it have
// waited longer. Only one of those callers is woken in that time.
func TestWaitersThatCannotClaimAnItemDoNotDelayIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		w.do("create /jobs")
		others := w.waitForItems(t.Context(), 10, "GET", "/v1/queues/jobs?wait=5m")
		worker := w.waitForItems(t.Context(), 1, "GET", "/v1/queues/jobs?wait=5m", "ann")
		w.waitForItems(t.Context(), 1, "POST", "/v1/queues/jobs?acl=world:anyone:r,auth::cdr", "ann")
		time.Sleep(time.Second / 2)
		if worker.Load() != 1 || others.Load() != 1 {
			t.Errorf("the item woke %d workers and %d other waiters, want one of each", worker.Load(), others.Load())
		}
	})
}

// A long poll of a queue's status ignores an unreadable item, and returns once an ACL change makes that item readable.
func TestAnItemThatBecomesReadableEndsAWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		w.do("create /jobs")
		w.waitForItems(t.Context(), 1, "POST", "/v1/queues/jobs?acl=world:anyone:a")
		woken := w.waitForItems(t.Context(), 1, "GET", "/v1/queues/jobs?wait=5m")
		time.Sleep(time.Minute)
		before := woken.Load()
		readOnly, err := acl.NewList([]acl.Entry{{Scheme: acl.World, Name: acl.Anyone, Perms: acl.Read}})
		if err != nil {
			t.Fatal(err)
		}
		w.run(nil, znode.Op{Kind: znode.SetACL, Path: znode.MustPath("/jobs/item-0000000000"), ACL: readOnly})
		time.Sleep(2 * time.Second)
		if before != 0 || woken.Load() != 1 {
			t.Errorf("%d waits had ended before the item became readable and %d after, want 0 and 1", before, woken.Load())
		}
	})
}

// A new read-only item ends the long polls of a queue's status, although an earlier claim request cannot take the item
// and keeps waiting.
func TestAWaitingClaimDoesNotHideAnItemFromLaterWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		w.do("create /jobs")
		claims := w.waitForItems(t.Context(), 1, "POST", "/v1/claims/jobs?ttl=1m&wait=5m")
		for range 2 {
			readers := w.waitForItems(t.Context(), 2, "GET", "/v1/queues/jobs?wait=5m")
			w.waitForItems(t.Context(), 1, "POST", "/v1/queues/jobs?acl=world:anyone:r")
			time.Sleep(time.Minute)
			if claims.Load() != 0 || readers.Load() != 2 {
				t.Fatalf("a read-only item ended %d claims and %d other waits, want 0 and 2", claims.Load(), readers.Load())
			}
		}
	})
}

// Polling 20 queues after a large unrelated transaction allocates at most three times as much as before it.
func TestALargeTransactionIsNotDecodedForEachQueue(t *testing.T) {
	const queues, delayed, unrelated = 20, 40, 10_000
	s := start(t)
	propose := func(format string, outer, inner int) {
		var txn znode.Txn
		for i := range outer * inner {
			txn.Ops = append(txn.Ops, znode.Op{Kind: znode.Create, Path: znode.MustPath(fmt.Sprintf(format, i/inner, i%inner)), Parents: true})
		}
		if res, err := s.Propose(t.Context(), &txn); err != nil || res.Code != znode.OK {
			t.Fatalf("Propose() = %v, %v, want success", res, err)
		}
	}
	lookAtAll := func() uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := range queues {
			s.do(fmt.Sprintf("GET /v1/queues/%d?wait=0s", i)).is(200)
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	propose("/%d/item-%d/taken", queues, delayed)
	usual := lookAtAll()
	propose("/unrelated-%d/%d", 1, unrelated)
	for range 2 {
		if got := lookAtAll(); got > 3*usual {
			t.Errorf("the queues allocated %d bytes after a large transaction, want at most three times the earlier %d", got, usual)
		}
	}
}

// Every claim counts as an attempt, even if the item is returned without a delay. Counting keeps the item's null data.
func TestEveryClaimCountsAsAnAttempt(t *testing.T) {
	withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
		item := znode.MustPath("/jobs/item-0")
		s.apply(znode.Op{Kind: znode.Create, Path: item, Parents: true, Null: true})
		for want := int64(1); want <= 6; want++ {
			c := s.claim("")
			if listed := s.jobs().Items[0].Attempt; c.Attempt != want || listed != want {
				t.Errorf("the claim has attempt %d and the status %d, want %d", c.Attempt, listed, want)
			}
			s.do("DELETE /v1/claims" + claimTarget(c) + "&delay=0s").is(204)
		}
		if !s.current().Tree.Get(item).Null() {
			t.Error("the item's data is no longer null")
		}
	})
}

func TestAnItemAboveALoweredDataLimitCanBeClaimedAgain(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.MaxDataBytes = 100 })
	s.apply(znode.Op{Kind: znode.Create, Path: znode.MustPath("/jobs/item-0"), Parents: true, Data: strings.Repeat("x", 101)})
	for range 2 {
		s.do("DELETE /v1/claims" + claimTarget(s.claim(""))).is(204)
	}
}

// A claim lasts for its TTL even in a session with a longer timeout. Without a TTL, it lasts as long as the session.
func TestAClaimAndItsReplayReportHowLongItLasts(t *testing.T) {
	for query, want := range map[string]int64{"?ttl=3s": 3000, "": 10_000} {
		withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
			s.addJobs(1)
			request := "POST /v1/claims/jobs" + query + "\nIdempotency-Key: k" + as(s.open())
			for range 2 {
				if c := read[wire.Claim](s.do(request).is(200)); c.ExpiresInMs != want {
					t.Errorf("the claim with %q lasts for %d ms, want %d", query, c.ExpiresInMs, want)
				}
			}
		})
	}
}

// The status has the times of items and claims, but reveals nothing of a claim that the caller may not read.
func TestTheStatusOfAQueueDescribesItsReadableClaims(t *testing.T) {
	withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
		added := time.Now().UnixMilli()
		o := s.open()
		s.addJobs(4)
		time.Sleep(time.Second)
		s.claim("\n\nhost-1")
		s.claim("&acl=world:anyone:d\n\n" + secretMarker)
		s.do("PUT /v1/znodes/jobs/item-0000000002/taken?mode=ephemeral" + as(o)).is(201)
		time.Sleep(2 * time.Second)
		q := s.jobs()
		if q.OldestReadyAgeMs != 3000 {
			t.Errorf("the oldest ready item is %d ms old, want 3000", q.OldestReadyAgeMs)
		}
		for i, want := range []wire.QueueItem{
			{State: "running", Attempt: 1, Since: added + 1000, Worker: "host-1", ExpiresInMs: 58_000},
			{State: "held", Attempt: 1, Since: added},
			{State: "running", Attempt: 1, Since: added + 1000, Owner: o.Owner},
			{State: "ready", Since: added},
		} {
			got := q.Items[i]
			want.Path = got.Path
			want.ID = got.ID
			want.UID = got.UID
			if got != want {
				t.Errorf("item %d is %+v, want %+v", i, got, want)
			}
		}
		s.do("GET /v1/queues/jobs?limit=1").has("Link", `</v1/queues/jobs?after=item-0000000000&limit=1>; rel="next"`)
	})
}

func TestAnUnreadableQueueDoesNotRevealItsReadableItems(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/jobs?acl=world:anyone:cdw").is(201)
	s.addJobs(1)
	for _, request := range []string{"GET /v1/queues/jobs", "GET /v1/queues/jobs?wait=1ms", claimJob} {
		s.do(request).fails(403, wire.NoAuth)
	}
}

// Items are claimed in order while others are added. Ephemerals, children of items and other names are not items.
func TestOnlyItemsAreClaimedAndCounted(t *testing.T) {
	withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
		o := s.open()
		s.createMany(nil, 5, "/jobs/item-%d/taken", znode.Persistent)
		s.createMany(nil, 2, "/jobs/item-5%d", znode.Persistent)
		s.wantClaim("/jobs/item-50")
		for _, name := range []string{"item-6", "item-00?mode=ephemeral", "item-0/item-0", "settings"} {
			s.do("PUT /v1/znodes/jobs/" + name + as(o)).is(201)
		}
		if q := s.jobs(); q.Ready != 2 {
			t.Errorf("queue = %+v, want two ready items", q)
		}
		s.wantClaim("/jobs/item-51")
		s.wantClaim("/jobs/item-6")
		s.do(claimJob).is(204)
	})
}

func TestARestoreMakesAFinishedItemReadyAgain(t *testing.T) {
	s := start(t)
	s.addJobs(2)
	backup := s.do("GET /v1/snapshot").is(200).body
	first := s.claim("")
	s.do("DELETE /v1/queues" + claimTarget(first)).is(204)
	s.claim("")
	s.do("PUT /v1/snapshot?replace=true\n\n" + backup).is(200)
	s.wantClaim(first.Path)
}

func TestAClaimTriesAgainIfItsItemIsDeletedOrChanged(t *testing.T) {
	item := znode.MustPath("/jobs/item-0000000000")
	for _, change := range []znode.Op{znode.DeleteOp(item), znode.SetOp(item, "new")} {
		withVirtualServer(t, nil, func(_ *testing.T, s *virtualServer) {
			s.addJobs(2)
			s.beforeNextWrite(func() { s.apply(change) })
			s.claim("")
		})
	}
}

// A claim avoids an item for which another claim is in flight. It takes that item if there is no other, because the first
// claim may fail.
func TestAClaimCompetesOnlyForTheLastReadyItem(t *testing.T) {
	withVirtualServer(t, nil, func(_ *testing.T, s *virtualServer) {
		s.addJobs(2)
		s.beforeNextWrite(func() {
			s.wantClaim("/jobs/item-0000000001")
			s.wantClaim("/jobs/item-0000000000")
		})
		s.do(claimJob).is(204)
	})
}

func TestAWaitingClaimReportsARejectionAtOnce(t *testing.T) {
	withVirtualServer(t, nil, func(_ *testing.T, s *virtualServer) {
		s.addJobs(1)
		s.beforeNextWrite(func() { s.setACL("/jobs/item-0000000000", onlyCaller, basic("ann")) })
		s.do(claimJob+"&wait=1m").fails(403, wire.NoAuth)
	})
}

// A returned item wakes a waiting worker at once, however often a running job has written its progress.
func TestAReturnedItemWakesAWorkerAfterManyOtherEvents(t *testing.T) {
	withVirtualServer(t, nil, func(_ *testing.T, s *virtualServer) {
		s.addJobs(1)
		running := s.claim("")
		waiting := s.park(claimJob + "&wait=1m")
		progress := znode.MustPath(running.Path + "/progress")
		s.apply(znode.CreateOp(progress, "", znode.Persistent))
		for range 300 {
			s.apply(znode.SetOp(progress, ""))
			synctest.Wait()
		}
		s.do("DELETE /v1/claims" + claimTarget(running)).is(204)
		s.promptly(waiting).is(200)
	})
}

// A waiter that has ignored an older read-only item is still woken by a new one.
func TestANewItemWakesAWaiterThatHasIgnoredAnOlderOne(t *testing.T) {
	withVirtualServer(t, nil, func(_ *testing.T, s *virtualServer) {
		const wait, add = "GET /v1/queues/jobs?wait=1m", "POST /v1/queues/jobs?acl=world:anyone:r"
		s.do("PUT /v1/znodes/jobs").is(201)
		first := s.park(wait)
		s.park(claimJob + "&wait=1m")
		s.do(add).is(201)
		s.promptly(first).is(200)
		second := s.park(wait)
		time.Sleep(2500 * time.Millisecond)
		s.do(add).is(201)
		s.promptly(second).is(200)
	})
}

// An item is finished although its children keep changing, and a repeat with the same key reports that success.
func TestAnItemIsFinishedWhileItsChildrenChange(t *testing.T) {
	child := func(n int) znode.Path { return znode.MustPath(fmt.Sprint("/jobs/item-0/", n)) }
	for name, change := range map[string]func(n int) znode.Op{
		"created": func(n int) znode.Op { return znode.CreateOp(child(100+n), "", znode.Persistent) },
		"deleted": func(n int) znode.Op { return znode.DeleteOp(child(n)) },
	} {
		t.Run(name, func(t *testing.T) {
			withVirtualServer(t, nil, func(_ *testing.T, s *virtualServer) {
				s.createMany(nil, 10, "/jobs/item-0/%d", znode.Persistent)
				finish := "DELETE /v1/queues" + claimTarget(s.claim("")) + "\nIdempotency-Key: "
				writes := 0
				s.beforeWrites(func([]znode.Op) error {
					writes++
					s.apply(change(writes))
					return nil
				})
				s.do(finish + "k").is(204)
				s.writeHook.Store(nil)
				s.do("GET /v1/znodes/jobs/item-0").is(404)
				s.do(finish+"k").is(204).has("Idempotent-Replayed", "true")
				for range 5 {
					s.do(finish+"another").fails(404, wire.NoNode)
				}
			})
		})
	}
}

// Finishing an item costs one write. The history counts an item as consumed only if its delete is not recursive, so that
// is reserved for items with very many children.
func TestAnItemWithChildrenIsFinishedInOneWrite(t *testing.T) {
	for children, want := range map[int]bool{2: false, 1500: true} {
		withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
			s.createMany(nil, children, "/jobs/item-0/%d", znode.Persistent)
			c := s.claim("")
			var recursive []bool
			s.beforeWrites(func(ops []znode.Op) error {
				recursive = append(recursive, ops[len(ops)-1].Recursive)
				return nil
			})
			s.do("DELETE /v1/queues" + claimTarget(c)).is(204)
			if !slices.Equal(recursive, []bool{want}) {
				t.Errorf("with %d children, the deletes were recursive: %v, want [%t]", children, recursive, want)
			}
		})
	}
}

// A member that has not seen a claim cannot know its label or ACL, so it must not renew or replace it.
func TestAClaimIsNotWrittenByAMemberThatCannotCatchUp(t *testing.T) {
	withVirtualServer(t, nil, func(_ *testing.T, s *virtualServer) {
		s.Fail(apitest.Faults{Linearizable: command.ErrNoLeader})
		s.do("PUT /v1/claims/jobs/item-0?fencing_token=9").fails(503, wire.NoLeader)
	})
}

// agreedClock is a member that knows the cluster's time, as raftfsm.Node does.
type agreedClock struct {
	*apitest.Node
	now *atomic.Int64 // in milliseconds since the Unix epoch
}

func (c agreedClock) Now() time.Time { return time.UnixMilli(c.now.Load()) }

// A replayed claim and the status of a queue report the rest of a claim in the cluster's time, even if the member's clock is behind.
func TestRestOfAClaimIsMeasuredByTheClustersClock(t *testing.T) {
	var now atomic.Int64
	now.Store(time.Now().Add(time.Hour).UnixMilli())
	var node *apitest.Node
	s := start(t, func(c *apitest.Config) {
		node = c.Reader.(*apitest.Node)
		c.Reader = agreedClock{node, &now}
	})
	node.SetTime(now.Load())
	s.addJobs(1)
	const request = claimJob + "\nIdempotency-Key: k"
	s.do(request).is(200)
	now.Add(50_000)
	if left := read[wire.Claim](s.do(request).is(200)).ExpiresInMs; left != 10_000 {
		t.Errorf("after 50 s of one minute, the replay promised %d ms, want 10000", left)
	}
	if status := s.do("GET /v1/queues/jobs?limit=1").is(200); !strings.Contains(string(status.body), `"expires_in_ms":10000`) {
		t.Errorf("after 50 s of one minute, the status is %s, want an item that expires in 10000 ms", status.body)
	}
}
