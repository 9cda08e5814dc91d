package recipes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/httpapi/wire"
	"holt/internal/base/background"
	"holt/raftfsm/znode"
)

// queueWith returns the queue /jobs with n items.
func queueWith(t *testing.T, n int) (*clienttest.Server, *client.Client, *Queue) {
	s, c := cluster(t)
	q := NewQueue(session(t, c), "/jobs")
	for range n {
		_, err := q.Put(t.Context(), []byte("sweep"))
		must(t, err)
	}
	return s, c, q
}

func exists(s *clienttest.Server, path string) bool {
	return s.State().Tree.Get(znode.MustPath(path)) != nil
}

// poll waits until get returns want. what names the value in the message of a timeout.
func poll[T comparable](t *testing.T, what string, want T, get func() T) {
	t.Helper()
	ctx := testContext(t)
	for got := get(); got != want; got = get() {
		if ctx.Err() != nil {
			t.Fatalf("timed out: %s is %v, want %v", what, got, want)
		}
		time.Sleep(time.Millisecond)
	}
}

// DoneWith deletes a queue item and applies the caller's ops atomically, even if a response is lost. If an op fails, the
// item is delayed with the reason, and the earlier attempt can no longer finish it.
func TestAResultIsRecordedWithItsItemOrNotAtAll(t *testing.T) {
	s, c, q := queueWith(t, 1)
	ctx := testContext(t)
	s.Lose(1)
	item, err := q.Take(ctx, time.Minute)
	succeed(t, "Take() with a lost response", err)
	if err := item.DoneWith(ctx, client.CreateOp("/missing/result", nil, client.Making{})); !errors.Is(err, client.NoNode) {
		t.Fatalf("DoneWith() with a failing op = %v, want the op's own error, no_node", err)
	}
	status, err := c.QueueStatus(ctx, "/jobs", "", client.Local)
	if err != nil || status.Delayed != 1 || !strings.Contains(status.Items[0].Reason, "/missing") {
		t.Fatalf("QueueStatus() = %+v, %v, want one delayed item whose reason names /missing", status, err)
	}
	s.Advance(2 * time.Second)
	next, err := q.Take(ctx, time.Minute)
	must(t, err)
	result := client.CreateOp("/result", nil, client.Making{})
	if err := item.DoneWith(ctx, result); !errors.Is(err, ErrTaken) {
		t.Errorf("DoneWith() of the earlier attempt = %v, want ErrTaken", err)
	}
	s.Lose(1)
	succeed(t, "DoneWith() with a lost response", next.DoneWith(ctx, result))
	if exists(s, item.Path) || !exists(s, "/result") {
		t.Errorf("after DoneWith(), the item exists = %t and /result exists = %t, want false and true", exists(s, item.Path), exists(s, "/result"))
	}
}

// Done, TakeOnce and MoveTo each remove an item that has child znodes, even if it has more than one page of them.
func TestAQueueItemWithChildrenCanStillBeRemoved(t *testing.T) {
	for _, children := range []int{1, itemPageSize + 1} {
		s, _, q := queueWith(t, 3)
		ctx := testContext(t)
		for _, n := range "012" {
			for range children {
				s.Apply(znode.CreateOp(znode.MustPath("/jobs/item-000000000"+string(n)+"/step-"), "", znode.PersistentSequential))
			}
		}
		first, err := q.Take(ctx, time.Minute)
		must(t, err)
		_, err = q.TakeOnce(ctx)
		succeed(t, fmt.Sprintf("TakeOnce() of an item with %d children", children), err)
		succeed(t, fmt.Sprintf("Done() of an item with %d children", children), first.Done(ctx))
		q.RequiredSession = q.session.Owner
		last, err := q.Take(ctx, time.Minute)
		must(t, err)
		moved, err := last.MoveTo(ctx, "/failed")
		if left := s.State().Tree.Get(znode.MustPath("/jobs")).NumChildren(); err != nil || moved != "/failed/item-0000000000" || left != 0 {
			t.Errorf("with %d children, MoveTo() = %q, %v and leaves %d items, want /failed/item-0000000000 and none", children, moved, err, left)
		}
	}
}

func TestTakingAndFinishingAnItemCostsTwoRequestsDespiteDelayedItems(t *testing.T) {
	s, _, q := queueWith(t, itemPageSize+1)
	ctx := testContext(t)
	for range itemPageSize {
		item, err := q.Take(ctx, time.Minute)
		must(t, err)
		must(t, item.ReturnAfter(ctx, time.Hour))
	}
	before := len(s.Requests())
	item, err := q.Take(ctx, time.Minute)
	must(t, err)
	must(t, item.Done(ctx))
	requests := slices.DeleteFunc(s.Requests()[before:], func(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "/keepalive") })
	if len(requests) != 2 {
		t.Errorf("Take() and Done() sent %d requests, want 2", len(requests))
	}
}

// With Try set, five calls of Take on an empty queue return ErrEmpty and cause at most one write in total.
func TestPollingAnEmptyQueueWritesOnlyOnce(t *testing.T) {
	s, _, q := queueWith(t, 0)
	q.Try = true
	before := s.State().Zxid
	for range 5 {
		if _, err := q.Take(testContext(t), time.Minute); !errors.Is(err, ErrEmpty) {
			t.Fatalf("Take() = %v, want ErrEmpty", err)
		}
	}
	if writes := s.State().Zxid - before; writes > 1 {
		t.Errorf("the polls wrote %d times, want at most once", writes)
	}
}

// waysToTake are the ways in which a worker gets an item. Only the first leaves the choice to the member.
var waysToTake = []string{"claim", "required session", "once"}

func takeBy(t *testing.T, way string, q *Queue) (*Item, error) {
	if way == "required session" {
		q.RequiredSession = q.session.Owner
	}
	return take(testContext(t), q, way == "once")
}

// Take skips items whose ACL lacks the create or the delete permission.
func TestTakeSkipsItemsThatItCannotFinish(t *testing.T) {
	for _, way := range waysToTake[:2] {
		_, c, q := queueWith(t, 1)
		first, err := q.TakeOnce(t.Context())
		must(t, err)
		var last wire.Enqueued
		for _, perms := range []string{"r", "cr", "dr", "cdr"} {
			last, err = Enqueue(t.Context(), c, "/jobs", nil, "world:anyone:"+perms)
			must(t, err)
		}
		item, err := takeBy(t, way, q)
		if err != nil || item.UID != last.UID || item.UID == first.UID || first.UID == "" {
			t.Fatalf("%s: taking an item returned %+v, %v, want %+v with a UID other than the first item's nonempty %q", way, item, err, last, first.UID)
		}
	}
}

func TestTakeClaimsNothingFromAQueueThatDeniesDeletes(t *testing.T) {
	for _, way := range waysToTake {
		s, c, q := queueWith(t, 1)
		_, err := c.SetACL(t.Context(), "/jobs", []wire.ACLEntry{{Scheme: "world", ID: "anyone", Perms: "crw"}}, client.Exists())
		must(t, err)
		if item, err := takeBy(t, way, q); !errors.Is(err, client.NoAuth) || exists(s, "/jobs/item-0000000000/taken") {
			t.Errorf("%s: taking an item returned %+v, %v with a claim = %t, want no_auth and no claim", way, item, err, exists(s, "/jobs/item-0000000000/taken"))
		}
	}
}

// An item becomes readable while TakeOnce waits. TakeOnce returns it, although its ACL permits no claim and the member
// reports no ready item.
func TestAWaitingTakeOnceGetsAnItemThatItCouldNotClaim(t *testing.T) {
	t.Parallel()
	s, c, q := queueWith(t, 0)
	_, err := c.CreateAs(t.Context(), "/jobs", nil, client.Making{})
	must(t, err)
	item, err := PutWithACL(t.Context(), c, "/jobs", nil, "world:anyone:a")
	must(t, err)
	var opened sync.Once
	s.Before(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/queues/jobs" {
			opened.Do(func() { // The item is older than every zxid that the client sends with the next wait.
				readable := wire.Op{Op: "set_acl", Path: item, ACL: []byte(`[{"scheme":"world","id":"anyone","perms":"r"}]`)}
				_, _ = c.Txn(t.Context(), []wire.Op{readable}) // TakeOnce times out if this fails.
				w.Header().Set("Holt-Zxid", "1")
				_, _ = io.WriteString(w, `{"path":"/jobs","ready":0}`)
			})
		}
	})
	_, err = q.TakeOnce(testContext(t))
	succeed(t, "TakeOnce() of an item that became readable", err)
}

// With three items whose ACLs deny a claim, Take asks for a long poll of more than one and at most three times
// waitPerDeniedItem.
func TestTheWaitOfAConsumerGrowsWithItsDeniedItems(t *testing.T) {
	t.Parallel()
	const denied = 3
	s, c, q := queueWith(t, 0)
	_, err := c.CreateAs(t.Context(), "/jobs", nil, client.Making{})
	must(t, err)
	for range denied {
		_, err = PutWithACL(t.Context(), c, "/jobs", nil, "world:anyone:r")
		must(t, err)
	}
	ctx, cancel := context.WithCancel(testContext(t))
	var wait atomic.Int64
	s.Before(func(_ http.ResponseWriter, r *http.Request) {
		if d, err := time.ParseDuration(r.URL.Query().Get("wait")); err == nil && r.URL.Path == "/v1/queues/jobs" {
			wait.Store(int64(d))
			cancel()
		}
	})
	q.RequiredSession = q.session.Owner
	_, err = q.Take(ctx, time.Minute)
	if got := time.Duration(wait.Load()); got <= waitPerDeniedItem || got > denied*waitPerDeniedItem {
		t.Errorf("Take() = %v after asking for a long poll of %v, want one of more than %v and at most %v", err, got, waitPerDeniedItem, denied*waitPerDeniedItem)
	}
}

func TestAClaimThatSucceedsAfterTakeWasCanceledIsReleased(t *testing.T) {
	t.Parallel()
	s, _, q := queueWith(t, 1)
	ctx, cancel := context.WithCancel(testContext(t))
	returned := make(chan struct{})
	s.Before(func(http.ResponseWriter, *http.Request) {
		cancel()
		<-returned
	})
	if _, err := q.Take(ctx, time.Hour); !errors.Is(err, context.Canceled) {
		t.Errorf("Take() = %v, want it to be canceled", err)
	}
	close(returned)
	poll(t, "the item's Cversion, which counts the creation and the release of the claim,", 2, func() int64 {
		return int64(s.State().Tree.Get(znode.MustPath("/jobs/item-0000000000")).Cversion())
	})
}

// Backoff doubles the initial delay with each attempt, up to maxBackoff. An initial delay of zero or above maxBackoff
// is returned unchanged.
func TestBackoffDoublesUpToItsLimit(t *testing.T) {
	for _, c := range []struct {
		attempt       int
		initial, want time.Duration
	}{{1, time.Second, time.Second}, {4, time.Second, 8 * time.Second}, {1e9, time.Second, maxBackoff}, {1e9, 0, 0}, {3, time.Hour, time.Hour}} {
		if got := (&Item{Attempt: c.attempt}).Backoff(c.initial); got != c.want {
			t.Errorf("Backoff(%v) after attempt %d = %v, want %v", c.initial, c.attempt, got, c.want)
		}
	}
}

// If the response to a claim is late, Take renews the claim, with or without the write permission, or replaces one that has
// expired. The worker then has the whole time.
func TestTakeAfterALateResponseHasTheWholeTimeOfItsClaim(t *testing.T) {
	const within = time.Second
	for _, tt := range []struct {
		name, acl, way string
		outage         time.Duration
		attempt        int
	}{
		{"renewed", "", "claim", within * 3 / 4, 1},
		{"without the write permission", "world:anyone:cdr", "claim", within * 3 / 4, 1},
		{"with a required session", "", "required session", within * 3 / 4, 1},
		{"expired", "", "claim", 2 * within, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s, c, q := queueWith(t, 1)
			ctx := testContext(t)
			q.ACL = tt.acl
			if tt.way == "required session" {
				q.RequiredSession = q.session.Owner
			}
			s.Node.SetTime(time.Now().UnixMilli())
			var delayed atomic.Bool
			s.Before(func(w http.ResponseWriter, r *http.Request) {
				isClaim := strings.HasPrefix(r.URL.Path, "/v1/claims") || r.URL.Path == "/v1/txn"
				if isClaim && !delayed.Swap(true) {
					s.ServeHTTP(w, r) // The response stays in its buffer until this handler returns.
					time.Sleep(within / 5)
					s.Advance(tt.outage)
				}
			})
			item, err := q.Take(ctx, within)
			if err != nil || item.Attempt != tt.attempt {
				t.Fatalf("Take() = %+v, %v, want attempt %d", item, err, tt.attempt)
			}
			s.Advance(within * 3 / 4)
			other := NewQueue(session(t, c), "/jobs")
			other.Try = true
			if second, err := other.Take(ctx, within); !errors.Is(err, ErrEmpty) {
				t.Errorf("within the time of the first claim, another Take() = %+v, %v, want %v", second, err, ErrEmpty)
			}
			must(t, item.Done(ctx))
		})
	}
}

func TestTakeAfterATimelyResponseWritesOnce(t *testing.T) {
	s, _, q := queueWith(t, 1)
	before := s.State().Zxid
	_, err := q.Take(testContext(t), time.Hour)
	if writes := s.State().Zxid - before; err != nil || writes != 1 {
		t.Errorf("Take() = %v after %d writes, want an item after 1", err, writes)
	}
}

// slowQueue returns a queue whose member gives every claim the same item. Each response is late by delay, and the renewals
// have the given status. It must be called in a synctest bubble. writes lists the requests about the claim.
func slowQueue(t *testing.T, delay time.Duration, renewal int) (q *Queue, writes *[]string) {
	writes = new([]string)
	var mu sync.Mutex
	member := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Holt-Zxid", "1")
		if strings.HasPrefix(r.URL.Path, "/v1/claims") || r.URL.Path == "/v1/txn" {
			mu.Lock()
			*writes = append(*writes, r.Method+" "+strings.Split(r.URL.Path, "/")[2])
			mu.Unlock()
			background.Sleep(r.Context(), delay)
		}
		switch {
		case strings.HasPrefix(r.URL.Path, "/v1/sessions"):
			_, _ = io.WriteString(w, `{"id":"0123","owner":"s1","timeout_ms":60000,"expires_in_ms":60000,"next_keepalive_ms":20000}`)
		case r.Method == http.MethodPut && renewal != http.StatusOK:
			w.WriteHeader(renewal)
			fmt.Fprintf(w, `{"code":%q}`, map[int]wire.Code{http.StatusForbidden: wire.NoAuth, http.StatusNotFound: wire.NoNode}[renewal])
		case r.URL.Path == "/v1/txn":
			_, _ = io.WriteString(w, `{"zxid":2,"results":[{},{}]}`)
		default:
			_, _ = io.WriteString(w, `{"path":"/jobs/item-0000000000","attempt":1,"fencing_token":1,"encoding":"utf8"}`)
		}
	}
	c, err := client.New(client.Config{Endpoints: []string{"member"}, HTTP: &http.Client{Transport: handlerTransport(member)}})
	must(t, err)
	t.Cleanup(func() { c.Close() })
	s, err := c.OpenSession(t.Context(), time.Minute)
	must(t, err)
	t.Cleanup(s.Leave)
	return NewQueue(s, "/jobs"), writes
}

// handlerTransport serves requests without a network.
type handlerTransport http.HandlerFunc

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	res := w.Result()
	res.Request = r
	return res, nil
}

// On a link that is always slow, Take neither gives up a valid claim nor repeats a request that cannot help.
func TestTakeOnASlowLink(t *testing.T) {
	const claim, renew, replace = "POST claims", "PUT claims", "POST txn"
	for _, tt := range []struct {
		name                 string
		delay, within, limit time.Duration
		renewal              int
		want                 []string
		wantErr              error
	}{
		{"steady", time.Second, 5 * time.Second, time.Minute, http.StatusOK, []string{claim, renew}, nil},
		{"without the write permission", time.Second, 5 * time.Second, time.Minute, http.StatusForbidden, []string{claim, renew, replace}, nil},
		{"the context ends during the renewal", time.Second, 5 * time.Second, 1500 * time.Millisecond, http.StatusOK, []string{claim, renew}, nil},
		// After so long a silence, the client sends a copy of each request.
		{"the renewal is cut off", 3 * time.Second, 20 * time.Second, 3500 * time.Millisecond, http.StatusOK, []string{claim, claim, renew, renew}, nil},
		{"slower than the claim", time.Second, time.Second / 2, time.Minute, http.StatusNotFound, []string{claim, renew, claim, renew}, ErrTaken},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, writes := slowQueue(t, tt.delay, tt.renewal)
				ctx, cancel := context.WithTimeout(t.Context(), tt.limit)
				defer cancel()
				if _, err := q.Take(ctx, tt.within); !errors.Is(err, tt.wantErr) || !slices.Equal(*writes, tt.want) {
					t.Errorf("Take() = %v after %q, want %v after %q", err, *writes, tt.wantErr, tt.want)
				}
			})
		})
	}
}
