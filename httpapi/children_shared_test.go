package httpapi_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/internal/service/limits"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// registry is a member without sockets, with a service at /web whose instances belong to one session. It runs in virtual time.
type registry struct {
	*apitest.Node
	t       *testing.T
	api     *httpapi.API
	session znode.SessionKey
	// afterRead, if set, runs between each read of the state and its use.
	afterRead func()
}

func newRegistry(t *testing.T) *registry {
	r := &registry{Node: apitest.NewNode(), t: t, session: znode.SessionKey{1}}
	t.Cleanup(r.Close)
	cfg := r.Config()
	cfg.Reader = r
	api, err := cfg.NewAPI()
	if err != nil {
		t.Fatal(err)
	}
	r.api = api
	propose(t, r.Node, &znode.Txn{Ops: []znode.Op{znode.OpenSessionOp(r.session, 30_000)}})
	r.apply(znode.PutOp(znode.MustPath("/web"), ""))
	return r
}

func (r *registry) State() (*znode.State, error) {
	if r.afterRead != nil {
		defer r.afterRead()
	}
	return r.Node.State()
}

// apply applies an op as the superuser. It may be rejected.
func (r *registry) apply(op znode.Op) {
	super, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
	if _, err := r.Propose(context.Background(), &znode.Txn{Who: super, Session: &r.session, Ops: []znode.Op{op}}); err != nil {
		r.t.Errorf("proposing %v: %v", op.Kind, err)
	}
}

func (r *registry) register(name, data string) {
	r.apply(znode.CreateOp(znode.MustPath("/web/"+name), data, znode.Ephemeral))
}

// readableBy returns an ACL for the given users, or the open one if there are none.
func readableBy(users ...string) acl.List {
	var entries []acl.Entry
	for _, user := range users {
		entries = append(entries, acl.Entry{ID: acl.DigestOf(user, user), Perms: acl.Read})
	}
	l, _ := acl.NewList(entries)
	return l
}

// listingCall is a request for the instances.
type listingCall struct {
	*httptest.ResponseRecorder
	stall  chan struct{}      // if set, delays the writes until it is closed
	buffer weak.Pointer[byte] // the memory from which the member wrote last
	done   chan struct{}
}

func (c *listingCall) Write(b []byte) (int, error) {
	c.buffer = weak.Make(&b[0])
	if c.stall != nil {
		<-c.stall
	}
	return c.ResponseRecorder.Write(b)
}

func (c *listingCall) isDone() bool {
	synctest.Wait()
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

func (c *listingCall) tag() string {
	return strings.Join(map[string][]string(c.Header())["ETag"], "")
}

func (c *listingCall) String() string {
	return fmt.Sprintln(c.Code, c.tag(), c.Header()["Holt-Zxid"], c.Header()["Link"], c.Body)
}

// list starts a request, and returns when it has ended or waits. The user and the ETag may be empty.
func (r *registry) list(user, query, tag string) *listingCall {
	req := httptest.NewRequestWithContext(r.t.Context(), "GET", "http://localhost/v1/children/web?include=data"+query, nil)
	req.Header.Set("If-None-Match", tag)
	if user != "" {
		req.SetBasicAuth(user, user)
	}
	c := &listingCall{ResponseRecorder: httptest.NewRecorder(), done: make(chan struct{})}
	go func() {
		defer close(c.done)
		r.api.Handler().ServeHTTP(c, req)
	}()
	synctest.Wait()
	return c
}

// startSharing starts a poll that no change of the page ends, so that later polls of that page are never alone.
func (r *registry) startSharing(query string) {
	if r.list("ann", "&wait=5m"+query, "*").isDone() {
		r.t.Fatalf("the poll of %q with If-None-Match: * returned, want it to wait", query)
	}
}

// changeRandomly makes one change, and reports whether it is of a kind that wakes polls.
func (r *registry) changeRandomly(random *rand.Rand) (wakesPolls bool) {
	parent := znode.MustPath("/web")
	child := parent.Child(fmt.Sprintf("%c%d", 'a'+random.IntN(2), random.IntN(3)))
	target := child
	if random.IntN(5) == 0 {
		target = parent
	}
	data := []string{"", "10.0.0.1:80", `{"é":"<"}`, "\xff"}[random.IntN(4)]
	readers := readableBy([][]string{nil, nil, {"ann"}, {"ann", "bob"}}[random.IntN(4)]...)
	switch kind := random.IntN(40); {
	case kind < 8:
		r.register(child.Name(), data)
	case kind < 15:
		r.apply(znode.PutOp(target, data))
	case kind < 17:
		r.apply(znode.PutOp(child.Child("below"), data))
	case kind < 22:
		r.apply(znode.DeleteTreeOp(child))
	case kind < 30:
		r.apply(znode.SetACLOp(target, readers))
	case kind < 33:
		r.apply(znode.SetPolicyOp(target, readers))
		return false
	case kind < 38:
		r.apply(znode.RemovePolicyOp(target))
		return false
	default:
		r.apply(znode.PutOp(znode.MustPath("/elsewhere"), data))
	}
	return true
}

// During random changes, long polls that share a page of children return the same response as an ordinary listing by
// the same caller. A request without a wait never shares its page, so it is the reference.
func TestSharedPagesEqualUnsharedOnes(t *testing.T) {
	type follower struct {
		user, query, tag string
		poll             *listingCall
		mayBeBehind      bool // whether a policy has changed during the poll
	}
	for _, seed := range tier.Seeds(t, 2) {
		synctest.Test(t, func(t *testing.T) {
			r := newRegistry(t)
			var followers []*follower
			for _, query := range []string{"", "&limit=2", "&limit=2&after=a0", "&limit=1&offset=2", "&prefix=b", "&consistency=linearizable"} {
				r.startSharing(query)
				for _, user := range []string{"ann", "bob", ""} {
					followers = append(followers, &follower{user: user, query: query})
				}
			}
			random := rand.New(rand.NewPCG(seed, 0))
			for step := range 200 {
				wakesPolls := r.changeRandomly(random)
				time.Sleep(time.Second / 10) // A poll pauses after a change that did not end it.
				for _, f := range followers {
					want := r.list(f.user, f.query, "")
					require := func(kind string, got *listingCall) {
						if got.String() != want.String() {
							t.Fatalf("seed %d, step %d: %s of %q by %q returned\n%vwant\n%v", seed, step, kind, f.query, f.user, got, want)
						}
					}
					require("a new poll", r.list(f.user, f.query+"&wait=1m", ""))
					f.mayBeBehind = f.mayBeBehind || !wakesPolls
					switch {
					case f.poll == nil:
					case f.poll.isDone():
						require("a waiting poll", f.poll)
						f.poll = nil
					case f.tag != want.tag() && !f.mayBeBehind:
						t.Fatalf("seed %d, step %d: the poll of %q by %q still waits with the ETag %s, want it to return\n%v", seed, step, f.query, f.user, f.tag, want)
					}
					if f.poll == nil && want.Code == http.StatusOK {
						f.tag = want.tag()
						f.mayBeBehind = false
						f.poll = r.list(f.user, f.query+"&wait=1m", f.tag)
					}
				}
			}
		})
	}
}

// For each query parameter that selects children, a long poll that shares its page returns the same response as an
// ordinary listing. The parameters come from openapi.yaml, so a new one fails this test until it has an example.
func TestSharedPagesRespectEveryParameter(t *testing.T) {
	examples := map[string]string{"limit": "1", "offset": "1", "after": "b", "prefix": "b"}
	selectsNoChildren := []string{"include", "wait", "consistency", "at"}
	doc, err := document()
	if err != nil {
		t.Fatal(err)
	}
	for _, parameter := range doc.Paths.Find("/v1/children/{path}").Get.Parameters {
		name := parameter.Value.Name
		if parameter.Value.In != "query" || slices.Contains(selectsNoChildren, name) {
			continue
		}
		if examples[name] == "" {
			t.Fatalf("parameter %s has no example; if it selects children, add it to pageRange and to this test", name)
		}
		synctest.Test(t, func(t *testing.T) {
			r := newRegistry(t)
			for _, child := range []string{"a", "b", "c"} {
				r.register(child, "10.0.0.1:80")
			}
			query := "&" + name + "=" + examples[name]
			want := r.list("", query, "")
			if want.Code != http.StatusOK || want.String() == r.list("", "", "").String() {
				t.Fatalf("the listing with %q returned %vwant only some of the children", query, want)
			}
			r.startSharing("")
			r.startSharing(query)
			if got := r.list("", query+"&wait=1m", ""); got.String() != want.String() {
				t.Errorf("a shared poll with %q returned\n%vwant\n%v", query, got, want)
			}
		})
	}
}

// Long polls of the same children share one encoded response, even while unrelated writes advance the state. A slow
// reader does not block the others, and the buffer is released afterwards.
func TestPollsOfABusyClusterShareOnePage(t *testing.T) {
	tier.Race(t)
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // A collection may discard a page between two polls.
	for _, consistency := range []string{"local", "linearizable"} {
		synctest.Test(t, func(t *testing.T) {
			r := newRegistry(t)
			r.afterRead = func() { r.apply(znode.PutOp(znode.MustPath("/elsewhere"), "")) }
			r.apply(znode.SetPolicyOp(znode.MustPath("/web"), readableBy("ann", "bob")))
			r.register("a", "10.0.0.1:80")
			query := "&wait=1m&consistency=" + consistency
			slow := r.list("ann", query, r.list("ann", "", "").tag())
			slow.stall = make(chan struct{})
			var polls []*listingCall
			for range 20 {
				polls = append(polls, r.list("bob", query, r.list("bob", "", "").tag()))
			}

			r.register("b", "10.0.0.2:80")
			for _, poll := range polls {
				if !poll.isDone() || !strings.Contains(poll.Body.String(), "10.0.0.2") {
					t.Errorf("beside a slow reader, a %s poll has %v, want the new instance", consistency, poll)
				}
				if poll.buffer != slow.buffer {
					t.Errorf("a %s poll has encoded the page again, want it to share the first poll's buffer", consistency)
				}
				// A local poll needs the state that has confirmed its change.
				if consistency == "linearizable" && poll.Header().Get("Holt-Zxid") != slow.Header().Get("Holt-Zxid") {
					t.Errorf("a linearizable poll has zxid %s, want %s like the first poll", poll.Header().Get("Holt-Zxid"), slow.Header().Get("Holt-Zxid"))
				}
			}
			r.startSharing("")
			close(slow.stall)

			waiting := r.list("bob", query, polls[0].tag())
			runtime.GC()
			if waiting.isDone() || slow.buffer.Value() != nil {
				t.Errorf("the next poll has returned: %t, the old body is still in memory: %t, want neither", waiting.isDone(), slow.buffer.Value() != nil)
			}
		})
	}
}

// An ordinary listing, a single long poll and a poll that shares its response with others all return the same page of
// children, for values of 0 to 17,000 bytes. The sizes lie around the limits of the buffers and of a shared page.
func TestListingsAndPollsReturnTheSamePageAtEverySize(t *testing.T) {
	for _, data := range []string{"", strings.Repeat("x", 1000), strings.Repeat("x", 6000), strings.Repeat("\x01", 2000), strings.Repeat("x", 17_000)} {
		synctest.Test(t, func(t *testing.T) {
			r := newRegistry(t)
			for i := range 50 {
				r.register(fmt.Sprintf("%02d", i), data)
				if i%5 == 1 {
					r.apply(znode.SetACLOp(znode.MustPath(fmt.Sprintf("/web/%02d", i)), readableBy("ann")))
				}
			}
			for _, query := range []string{"", "&limit=37", "&limit=38&offset=1"} {
				compare := func(kind, wait string) {
					for _, user := range []string{"ann", "bob"} {
						streamed := r.list(user, query, `"c01.1"`)
						if got := r.list(user, query+wait, ""); got.Code != http.StatusOK || got.String() != streamed.String() {
							t.Errorf("with values of %d bytes, %s of %q by %s differs from the streamed page: got %d bytes (%.100v), want %d bytes (%.100v)",
								len(data), kind, query, user, got.Body.Len(), got, streamed.Body.Len(), streamed)
						}
					}
				}
				compare("a listing", "")
				compare("a single poll", "&wait=1m")
				r.startSharing(query)
				compare("a shared poll", "&wait=1m")
			}
		})
	}
}

// A long poll that shares its page of children with another poll gets 304 at its timeout, 403 when the caller loses the
// read permission on the parent, and 404 when the parent is deleted.
func TestPollsOfASharedPageEndWithoutANewPage(t *testing.T) {
	parent := znode.MustPath("/web")
	for want, end := range map[int]func(*registry){
		http.StatusNotModified: func(*registry) { time.Sleep(time.Minute) },
		http.StatusForbidden:   func(r *registry) { r.apply(znode.SetACLOp(parent, readableBy("ann"))) },
		http.StatusNotFound:    func(r *registry) { r.apply(znode.DeleteTreeOp(parent)) },
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRegistry(t)
			r.startSharing("")
			poll := r.list("bob", "&wait=1m", r.list("bob", "", "").tag())
			end(r)
			if !poll.isDone() || poll.Code != want {
				t.Errorf("the poll's response is %v, want it to have ended with status %d", poll, want)
			}
		})
	}
}

// When a backup is restored, long polls that share one page of children return the restored listing.
func TestARestoreWakesThePollsOfASharedPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry(t)
		r.apply(znode.PutOp(znode.MustPath("/web/a"), "old"))
		backup, _ := r.State()
		r.apply(znode.PutOp(znode.MustPath("/web/a"), "new"))
		tag := r.list("", "", "").tag()
		polls := []*listingCall{r.list("", "&wait=1m", tag), r.list("", "&wait=1m", tag)}
		r.startSharing("")
		r.list("", "&wait=1m", "") // The page now has a body.
		if _, err := r.Restore(t.Context(), backup, true); err != nil {
			t.Fatalf("Restore() with waiting polls = %v, want success", err)
		}
		want := r.list("", "", "")
		for _, poll := range polls {
			if !poll.isDone() || poll.String() != want.String() {
				t.Errorf("after the restore, a poll has %v, want %v", poll, want)
			}
		}
	})
}

// A child is created after each of the poll's reads of the state in turn, while another poll is already subscribed to
// the same parent. The new poll must return in every case.
func TestAChildrenPollNoticesAChangeWhileItStarts(t *testing.T) {
	for changeAfter, reads := 1, 1; changeAfter <= reads; changeAfter++ {
		synctest.Test(t, func(t *testing.T) {
			r := newRegistry(t)
			r.list("", "&wait=1m&prefix=x", r.list("", "&prefix=x", "").tag())
			tag := r.list("", "", "").tag()
			var count atomic.Int64
			r.afterRead = func() {
				if int(count.Add(1)) == changeAfter {
					r.register("a", "10.0.0.1:80")
					time.Sleep(time.Millisecond)
				}
			}
			poll := r.list("", "&wait=1m", tag)
			time.Sleep(time.Second)
			synctest.Wait()
			r.afterRead = nil
			if reads = int(count.Load()); reads >= changeAfter && !poll.isDone() {
				t.Errorf("the poll still waits although a child was created after its read %d of the state, want it to return", changeAfter)
			}
		})
	}
}

// The ETag of a fixed page of children equals a recorded value for each caller. A poll can move to a member of another
// release, so the way to compute an ETag must not change.
func TestETagsOfPagesAreStable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry(t)
		for _, name := range []string{"a", "b", "c", "d"} {
			r.register(name, "10.0.0.1:80")
		}
		r.apply(znode.SetACLOp(znode.MustPath("/web/b"), readableBy("ann")))
		r.startSharing("&limit=2")
		for user, want := range map[string]string{"ann": `"c02.1964142285478721441"`, "bob": `"c02.6437759299677936971"`} {
			if got := r.list(user, "&limit=2&wait=1m", "").tag(); got != want {
				t.Errorf("the ETag for %s is %s, want %s", user, got, want)
			}
		}
	})
}

// While all compute slots are taken, a poll that must encode a large page waits. Another poll of the same page still
// gets its 304.
func TestAPollThatWaitsForACPUDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry(t)
		r.register("a", strings.Repeat("x", 100_000))
		tag := r.list("", "", "").tag()
		r.startSharing("")
		defer takeComputeSlots(t, r.api)()
		if r.list("ann", "&wait=1m", "").isDone() {
			t.Error("a poll of a large page returned while all compute slots were taken, want it to wait")
		}
		if other := r.list("bob", "&wait=0s", tag); other.Code != http.StatusNotModified {
			t.Errorf("another poll of the page has %v, want 304", other)
		}
	})
}

// slowLink is a client that reads 1,000 bytes a second. It checks each write against its deadline.
type slowLink struct {
	*httptest.ResponseRecorder
	t        *testing.T
	deadline time.Time
}

func (l *slowLink) SetReadDeadline(time.Time) error { return nil }

func (l *slowLink) SetWriteDeadline(deadline time.Time) error {
	l.deadline = deadline
	return nil
}

func (l *slowLink) Write(b []byte) (int, error) {
	needed := time.Duration(len(b)) * time.Millisecond
	if left := time.Until(l.deadline); left < needed || left > httpapi.DefaultAnswerTimeout {
		l.t.Errorf("a write of %d bytes has its deadline in %v, want between %v and %v", len(b), left, needed, httpapi.DefaultAnswerTimeout)
	}
	time.Sleep(needed)
	return l.ResponseRecorder.Write(b)
}

// A client that reads 1,000 bytes a second receives at least 200 KB of children, from a listing or a long poll. Each
// write has a deadline that the client can meet and that is at most DefaultAnswerTimeout away.
func TestALargePageOfChildrenIsDeliveredOverASlowLink(t *testing.T) {
	for _, query := range []string{"", "&limit=200", "&limit=200&wait=5m"} {
		synctest.Test(t, func(t *testing.T) {
			r := newRegistry(t)
			for i := range 300 {
				r.register(fmt.Sprint(i), strings.Repeat("x", 1000))
			}
			r.startSharing("&limit=200")
			link := &slowLink{ResponseRecorder: httptest.NewRecorder(), t: t}
			r.api.Handler().ServeHTTP(link, httptest.NewRequest("GET", "http://localhost/v1/children/web?include=data"+query, nil))
			if link.Body.Len() < 200_000 {
				t.Errorf("the response to %q has %d bytes, want at least 200000", query, link.Body.Len())
			}
		})
	}
}

// When a client has used up its memory budget, its poll for a large page of children gets 429. A poll for a small page
// and a HEAD request still succeed.
func TestOnlyAPollWithALargeBodyNeedsMemory(t *testing.T) {
	withClients(t, smallBudget, func(c *testClients) {
		for i := range 5 {
			c.do(hog, fmt.Sprintf("PUT /v1/znodes/web/%d?parents\n\n%s", i, strings.Repeat("x", 10_000))).is(201)
		}
		const poll = " /v1/children/web?include=data&wait=1m"
		for _, page := range []string{"&limit=2", "&limit=3"} {
			c.flood(operator, 1, "GET"+poll+page+"\nIf-None-Match: *") // The page is now shared.
		}
		c.flood(hog, testBudget/50_000, "GET"+poll+"\nUnread: true")
		time.Sleep(2 * limits.MaxQueueWait)
		c.do(hog, "GET"+poll).is(429)
		c.do(hog, "GET"+poll+"&limit=2").is(200)
		c.do(hog, "HEAD"+poll+"&limit=3").is(200)
	})
}

// The parent is deleted or closed after each of a poll's reads of the state in turn. The poll returns the earlier page or the
// error, and never a child that was added afterwards.
func TestASharedPollNeverListsAParentThatWasJustClosed(t *testing.T) {
	parent := znode.MustPath("/web")
	for status, op := range map[int]znode.Op{404: znode.DeleteOp(parent), 403: znode.SetACLOp(parent, readableBy("ann"))} {
		for changeAfter := range int64(5) {
			synctest.Test(t, func(t *testing.T) {
				r := newRegistry(t)
				r.startSharing("")
				r.apply(znode.PutOp(znode.MustPath("/elsewhere"), "")) // This outdates the shared page.
				var reads atomic.Int64
				r.afterRead = func() {
					if reads.Add(1) == changeAfter+1 {
						r.apply(op)
						r.register("secret", "")
					}
				}
				if got := r.list("bob", "&wait=0s", ""); got.Code != 200 && got.Code != status || strings.Contains(got.Body.String(), "secret") {
					t.Errorf("with a %v after read %d, the poll returned %vwant the empty page or %d", op.Kind, changeAfter+1, got, status)
				}
			})
		}
	}
}

// A poll that shares its page still checks If-Match, links to the next page, and has the ETag in a 304.
func TestASharedPollHasTheHeadersOfAListing(t *testing.T) {
	s := startService(t)
	const page = listInstances + "&limit=1"
	other := s.poll(page + "&wait=5m\nIf-None-Match: *")
	const next = `</v1/children/web?after=a&include=data&limit=1>; rel="next"`
	plain := s.do(page).has("Link", next)
	tag := plain.header.Get("ETag")
	s.do(page+"&wait=0s").has("Link", next).wantBody(plain.body)
	s.do(page+"&wait=0s\nIf-None-Match: "+tag).is(304).has("ETag", tag).has("Cache-Control", "no-store, no-transform")
	s.do(page + "&wait=0s\nIf-Match: \"c03.1\"").is(412)
	s.do(page + "&wait=0s&at=2").is(400)
	s.do("DELETE /v1/znodes/web?recursive" + basic("ann")).is(204)
	s.awaitPoll(other)
}
