package httpapi_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
	"holt/tests/tier"
)

// patiently polls like eventually, for helpers that report their last observation on a timeout.
var patiently = testutil.Poller{Timeout: time.Minute, Interval: time.Millisecond}

// poll starts a long poll, and returns once the server is waiting for a change.
func (s *server) poll(request string) <-chan testResponse {
	s.t.Helper()
	before, _ := s.Hub.Streams()
	answered := make(chan testResponse, 1)
	go func() {
		defer close(answered)
		answered <- s.do(request)
	}()
	var n int
	if !patiently.Until(func() bool { n, _ = s.Hub.Streams(); return n == before+1 }) {
		select {
		case a := <-answered:
			s.t.Fatalf("the poll %q returned %d %s, want it to wait", request, a.status, a.body)
		default:
			s.t.Fatalf("timed out with %d subscriptions after the poll %q, want %d", n, request, before+1)
		}
	}
	return answered
}

// awaitPoll waits for the response of a poll.
func (s *server) awaitPoll(held <-chan testResponse) testResponse {
	s.t.Helper()
	a, ok := <-held
	if !ok {
		s.t.Fatal("the request in the background ended without a response, want one (see the error above)")
	}
	return a
}

// A long poll of a znode or of its children keeps waiting during unrelated changes. After the awaited creation, update
// or deletion, it returns the new state with that change's zxid and releases its subscription.
func TestPollWaitsForARelevantChange(t *testing.T) {
	tier.Race(t)
	for _, c := range []struct {
		name, request string
		others        []string // changes that must not end the poll
		event         string
		status        int
		body          string
	}{
		{"data", "GET /v1/znodes/a?wait=1m\nIf-None-Match: \"0.1\"", []string{"PUT /v1/znodes/a/x", "PUT /v1/znodes/b"}, "PUT /v1/znodes/a\n\nnew", 200, "new"},
		{"deletion", "GET /v1/znodes/a?wait=1m\nIf-None-Match: \"0.1\"", nil, "DELETE /v1/znodes/a", 404, ""},
		{"any tag", "GET /v1/znodes/a?wait=1m\nIf-None-Match: *", []string{"PUT /v1/znodes/a\n\nnew"}, "DELETE /v1/znodes/a", 404, ""},
		{"the version alone", "GET /v1/znodes/a?wait=1m\nIf-None-Match: 0", []string{"PUT /v1/znodes/a/x"}, "PUT /v1/znodes/a\n\nnew", 200, "new"},
		{"one of many tags", "GET /v1/znodes/a?wait=1m\nIf-None-Match: \"0.1\", \"1.1\"", []string{"PUT /v1/znodes/a"}, "PUT /v1/znodes/a\n\nnew", 200, "new"},
		{"creation", "GET /v1/znodes/n?wait=1m", []string{"PUT /v1/znodes/a", "PUT /v1/znodes/n2"}, "PUT /v1/znodes/n\n\nnew", 200, "new"},
		{"HEAD", "HEAD /v1/znodes/n?wait=1m", nil, "PUT /v1/znodes/n\n\nnew", 200, ""},
		{"Prefer header", "GET /v1/znodes/n\nPrefer: respond-async, Wait = \"60\"; x=1", nil, "PUT /v1/znodes/n\n\nnew", 200, "new"},
		{"children", "GET /v1/children/a?wait=1m\nIf-None-Match: \"c0.1\"", []string{"PUT /v1/znodes/a\n\nnew"}, "PUT /v1/znodes/a/c", 200, `["c"]`},
		{"deletion of the parent", "GET /v1/children/a?wait=1m\nIf-None-Match: \"c0.1\"", nil, "DELETE /v1/znodes/a", 404, ""},
		{"creation of the parent", "GET /v1/children/n?wait=1m", []string{"PUT /v1/znodes/m"}, "PUT /v1/znodes/n", 200, `[]`},
		{"children with data", "GET /v1/children/n?wait=1m&include=data,stat", nil, "PUT /v1/znodes/n", 200, `[]`},
		{"znode recreated", "GET /v1/znodes/a?wait=1m\nIf-None-Match: \"0.1\"", nil,
			"POST /v1/txn\nContent-Type: application/json\n\n" + `{"ops":[{"op":"delete","path":"/a"},{"op":"create","path":"/a","data":"new"}]}`, 200, "new"},
		{"linearizable", "GET /v1/znodes/n?wait=1m&consistency=linearizable\nHolt-Zxid: 1", nil, "PUT /v1/znodes/n\n\nnew", 200, "new"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			s.do("PUT /v1/znodes/a\n\nold").is(201)
			held := s.poll(c.request)
			for _, other := range c.others {
				s.do(other)
				select {
				case a := <-held:
					t.Fatalf("the unrelated change %q ended the poll with %d %s, want it to keep waiting", other, a.status, a.body)
				case <-time.After(10 * time.Millisecond):
				}
			}
			zxid := s.do(c.event).header.Get("Holt-Zxid")
			a := s.awaitPoll(held).is(c.status).has("Holt-Zxid", zxid)
			if !strings.Contains(a.body, c.body) {
				t.Errorf("the body is %s, want it to contain %q", a.body, c.body)
			}
			eventually(t, "the subscription is released", func() bool { n, _ := s.Hub.Streams(); return n == 0 })
			want := ""
			if strings.Contains(c.request, "Prefer") {
				a.has("Preference-Applied", "wait=60")
			} else {
				a.has("Preference-Applied", want)
			}
		})
	}
}

// If nothing changes, a long poll returns 304, or 404 for a missing znode, when its wait has passed. It returns
// immediately if the state already differs from what the client knows. Routes without long polls ignore Prefer: wait.
func TestPollReturnsAtItsTimeoutOrWhenNoWaitIsNeeded(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a\n\nx").is(201)
	for request, status := range map[string]int{
		"GET /v1/znodes/a?wait=5ms\nIf-None-Match: \"0.1\"": 304, "GET /v1/znodes/n?wait=5ms": 404, "HEAD /v1/znodes/n?wait=5ms": 404,
		"GET /v1/children/a?wait=5ms\nIf-None-Match: \"c0.1\"": 304, "GET /v1/children/n?wait=5ms": 404,
		"GET /v1/znodes/a?wait=0s\nIf-None-Match: \"0.1\"": 304, "GET /v1/znodes/n\nPrefer: wait=0": 404,
	} {
		s.do(request).is(status).has("Holt-Zxid", "1")
	}
	a := s.do("GET /v1/znodes/a\nPrefer: wait=1\nIf-None-Match: \"0.1\"").is(304)
	a.has("Preference-Applied", "wait=1").has("ETag", `"0.1"`)
	for request, status := range map[string]int{ // These return immediately.
		"GET /v1/znodes/a?wait=5m": 200, "GET /v1/znodes/a?wait=5m\nIf-None-Match: \"9.9\"": 200, "GET /v1/znodes/n?wait=5m\nIf-None-Match: \"0.1\"": 404,
		"GET /v1/children/a?wait=5m": 200, "GET /v1/znodes/a\nPrefer: wait=300": 200, "GET /v1/children/a?wait=5m&include=stat": 200,
		"PUT /v1/znodes/a\nPrefer: wait=5": 200, "GET /v1/cluster\nPrefer: wait=5": 200, // These routes ignore the preference.
	} {
		s.do(request).is(status)
	}
	if n, _ := s.Hub.Streams(); n != 0 {
		t.Errorf("%d subscriptions remain, want 0", n)
	}
}

// A wait parameter that is malformed, repeated, negative or above five minutes, or that the request does not support,
// gets 400. So does a malformed Prefer: wait, unless an earlier preference or the parameter takes precedence.
func TestInvalidWaitsAreRejected(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a").is(201)
	for _, path := range []string{"/v1/znodes/a", "/v1/znodes/n", "/v1/children/a", "/v1/children/n"} {
		for _, bad := range []string{"", "x", "30", "-1s", "5m1ns", "301s", "1h", "99999999h"} {
			s.do("GET "+path+"?wait="+bad).fails(400, wire.BadArguments)
		}
		for _, bad := range []string{"", "x", "-1", "99999999999999999999"} {
			s.do("GET "+path+"\nPrefer: wait="+bad).fails(400, wire.BadArguments)
		}
		s.do("GET "+path+"?wait=1s&wait=1s").fails(400, wire.BadArguments)
	}
	s.do("GET /v1/znodes/a\nPrefer: wait=0, wait=x").is(200).has("Preference-Applied", "wait=0") // the first counts
	s.do("GET /v1/znodes/a?wait=0s\nPrefer: wait=x").is(200).has("Preference-Applied", "")
	s.do("GET /v1/znodes/a?wait=5m\nIf-None-Match: \"").fails(400, wire.BadArguments)
	for _, request := range []string{"GET /v1/children/a?wait=5m&include=stat\nIf-None-Match: \"c0.1\"", "PUT /v1/znodes/a?wait=1s", "GET /v1/snapshot?wait=1s"} {
		s.do(request).fails(400, wire.BadArguments)
	}
}

// A waiting long poll counts against MaxStreams, which it shares with watches, and not against MaxRequests.
func TestPollsCountAsStreamsNotAsRequests(t *testing.T) {
	tier.Race(t)
	s := start(t, func(c *apitest.Config) { c.Limits.MaxRequests, c.Limits.MaxStreams = 1, 2 })
	first, second := s.poll("GET /v1/znodes/n?wait=1m"), s.poll("GET /v1/znodes/n?wait=1m")
	s.do("GET /v1/cluster").is(200)
	if p := s.do("GET /v1/znodes/n?wait=1m").fails(429, wire.Throttled); !p.Retryable || !strings.Contains(p.Detail, "2 concurrent streams") {
		t.Errorf("a third poll returned %+v, want a retryable problem that names the limit of 2 streams", p)
	}
	s.do("GET /v1/watch/n").fails(429, wire.Throttled)
	s.do("PUT /v1/znodes/n").is(201)
	s.awaitPoll(first).is(200)
	s.awaitPoll(second).is(200)
	third := s.poll("GET /v1/znodes/m?wait=1m")
	s.do("PUT /v1/znodes/m").is(201)
	s.awaitPoll(third).is(200)
}

// When the client of a long poll disconnects, the server releases the poll's subscription and does not renew the
// client's session again.
func TestPollEndsWhenItsClientDisconnects(t *testing.T) {
	tier.Race(t)
	s := start(t)
	o := s.open()
	ctx, cancel := context.WithCancel(t.Context())
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.addr+"/v1/znodes/n?wait=5m", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Holt-Session", o.ID)
	done := make(chan error, 1)
	go func() {
		res, err := http.DefaultTransport.RoundTrip(r)
		if err == nil {
			_ = res.Body.Close()
		}
		done <- err
	}()
	eventually(t, "the poll is waiting", func() bool { n, _ := s.Hub.Streams(); return n == 1 })
	cancel()
	if <-done == nil {
		t.Error("the cancelled poll got a response, want an error")
	}
	eventually(t, "the subscription is released", func() bool { n, _ := s.Hub.Streams(); return n == 0 })
	if s.Renewed() != 1 {
		t.Errorf("the session was renewed %d times, want only once, at the start of the poll", s.Renewed())
	}
}

// After EndStreams, or after the watch hub has closed, waiting and new long polls get 503 shutting_down. An ordinary
// read still works after EndStreams.
func TestPollEndsAtShutdown(t *testing.T) {
	tier.Race(t)
	s := start(t)
	held := s.poll("GET /v1/znodes/n?wait=5m")
	s.api.EndStreams()
	s.api.EndStreams()
	if p := s.awaitPoll(held).fails(503, wire.ShuttingDown); !p.Retryable {
		t.Errorf("the poll returned %+v, want a retryable problem", p)
	}
	s.do("GET /v1/znodes/n?wait=5m").fails(503, wire.ShuttingDown)
	s.do("GET /v1/znodes/n").fails(404, wire.NoNode)

	s = start(t)
	held = s.poll("GET /v1/children/n?wait=5m")
	s.Hub.Close()
	s.awaitPoll(held).fails(503, wire.ShuttingDown)
	s.do("GET /v1/children/n?wait=5m").fails(503, wire.ShuttingDown)
}

func TestPollFailsIfItsSessionExpiredDuringTheWait(t *testing.T) {
	tier.Race(t)
	s := start(t)
	o := s.open()
	held := s.poll("GET /v1/znodes/n?wait=5m" + as(o))
	s.Expire(ownerOf(t, o))
	s.do("PUT /v1/znodes/n").is(201)
	if p := s.awaitPoll(held).fails(410, wire.SessionExpired); p.Reason != "expired" {
		t.Errorf("the poll returned %+v, want the reason expired", p)
	}
}

// A long poll with the default (local) consistency returns a change even while the member knows no leader.
func TestLocalPollNeedsNoLeader(t *testing.T) {
	tier.Race(t)
	s := start(t)
	held := s.poll("GET /v1/znodes/n?wait=5m")
	s.Fail(apitest.Faults{Sessions: command.ErrNoLeader, NoLeader: true, Linearizable: command.ErrNoLeader})
	propose(t, s.Node, &znode.Txn{Ops: []znode.Op{znode.PutOp(znode.MustPath("/n"), "x")}})
	s.awaitPoll(held).is(200).wantBody("x")
	s.do("GET /v1/documents/n?wait=5m").is(200)
}

func TestPollOutlastsTheResponseTimeoutOverHTTP1AndHTTP2(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	s := start(t, func(c *apitest.Config) { c.AnswerTimeout = time.Second })
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	transport := &http.Transport{Protocols: protocols}
	defer transport.CloseIdleConnections()
	for _, client := range []*http.Client{s.client, {Transport: newSpecValidator(t, transport), Timeout: s.client.Timeout}} {
		s.client = client
		held := s.poll("GET /v1/znodes/n?wait=1m")
		later := time.NewTimer(2 * time.Second) // longer than AnswerTimeout
		<-later.C
		s.do("PUT /v1/znodes/n\n\nx").is(201)
		s.awaitPoll(held).is(200).wantBody("x")
		s.do("DELETE /v1/znodes/n").is(204)
	}
}

// If the ETag of a poll is newer than the member's state, the member responds from a linearizable read, or with 503 if
// there is no leader.
func TestPollOnALaggingMemberReportsNoOlderState(t *testing.T) {
	s := start(t)
	for _, path := range []string{"/changed", "/recreated", "/deleted"} {
		s.do("PUT /v1/znodes" + path).is(201)
	}
	s.do("PUT /v1/znodes/recreated").is(200)
	old, err := s.State()
	if err != nil {
		t.Fatal(err)
	}
	s.do("PUT /v1/znodes/changed").is(200)
	s.do("PUT /v1/znodes/changed/child").is(201)
	s.do("PUT /v1/acl/changed" + aclBody(modelGrants{"": "cdrw"})).is(200)
	s.do("DELETE /v1/znodes/recreated").is(204)
	s.do("PUT /v1/znodes/recreated").is(201)
	s.do("PUT /v1/znodes/created").is(201)
	polls := []string{"znodes/created?wait=0s\nIf-None-Match: *", "znodes/recreated?wait=0s\nIf-None-Match: 0"}
	for _, target := range []string{"znodes/changed", "children/changed", "locks/changed", "acl/changed", "znodes/recreated", "znodes/created"} {
		polls = append(polls, target+"?wait=0s\nIf-None-Match: "+s.do("GET /v1/"+target).is(200).header.Get("ETag"))
	}
	deleted := s.do("PUT /v1/znodes/deleted").header.Get("ETag")
	s.do("DELETE /v1/znodes/deleted").is(204)

	s.Fail(apitest.Faults{Old: old})
	for _, poll := range polls {
		s.do("GET /v1/" + poll).is(304)
	}
	s.do("GET /v1/znodes/deleted?wait=1m\nIf-None-Match: " + deleted).is(404)
	s.do("GET /v1/znodes/changed?wait=1m\nIf-None-Match: \"7.999\"").is(200).has("ETag", `"1.1"`) // as after a restore

	s.Fail(apitest.Faults{Old: old, Linearizable: command.ErrNoLeader})
	for _, poll := range polls {
		s.do("GET /v1/"+poll).fails(503, wire.NoLeader)
	}
	s.do("GET /v1/znodes/recreated?wait=1m\nIf-None-Match: \"0.2\"").is(200) // A newer version needs no quorum.
}

// A long poll waits even with an empty, weak or proxy-altered ETag, or an unusual Prefer value. With an ETag that can
// never match, it gets 400, because an immediate 200 would make the client loop.
func TestPollBlocksOrFailsInsteadOfSpinning(t *testing.T) {
	for _, c := range []struct{ poll, change string }{
		{"znodes/missing?wait=1m\nIf-None-Match: \"\"", "/missing"},
		{"children/missing?wait=1m\nIf-None-Match: ", "/missing"},
		{"znodes/a?wait=1m\nIf-None-Match: W/\"0.1\"", "/a"},
		{"znodes/a?wait=1m\nIf-None-Match: \"0.1-gzip\"", "/a"},
		{"children/a?wait=1m\nIf-None-Match: W/\"c0.1;br\"", "/a/child"},
		{"znodes/a\nPrefer: wait=600\nIf-None-Match: \"0.1\"", "/a"},
		{"znodes/a\nPrefer: wait=60.0\nIf-None-Match: \"0.1\"", "/a"},
		{"znodes/a\nPrefer: wait=60s\nIf-None-Match: \"0.1\"", "/a"},
	} {
		s := start(t)
		s.do("PUT /v1/znodes/a").is(201)
		held := s.poll("GET /v1/" + c.poll)
		zxid := s.do("PUT /v1/znodes" + c.change).header.Get("Holt-Zxid")
		s.awaitPoll(held).is(200).has("Holt-Zxid", zxid)
	}
	s := start(t)
	for _, c := range []struct{ route, tag string }{
		{"znodes", `W/"5-qvTGHdzF"`}, {"znodes", "null"}, {"znodes", `"c0.0"`}, {"children", `"0.0"`}, {"acl", "0"},
	} {
		s.do("GET /v1/"+c.route+"?wait=1m\nIf-None-Match: "+c.tag).fails(400, wire.BadArguments)
		s.do("GET /v1/" + c.route + "\nIf-None-Match: " + c.tag).is(200)
	}
}

// A long poll or a wait on a queue renews its session when it starts, and not again when a change or the timeout ends
// it.
func TestOnlyTheStartOfAWaitRenewsTheSession(t *testing.T) {
	for _, c := range []struct {
		request, change string
		status          int
	}{
		{"GET /v1/znodes/a?wait=8s", "create /other", http.StatusNotFound},
		{"GET /v1/znodes/a?wait=8s", "create /a", http.StatusOK},
		{"GET /v1/znodes/a?wait=8s&consistency=linearizable", "create /a", http.StatusOK},
		{"GET /v1/children/a?wait=8s", "create /a", http.StatusOK},
		{"GET /v1/documents/a?wait=8s", "create /a", http.StatusOK},
		{"GET /v1/queues/jobs?wait=8s", "create /other", http.StatusOK},
		{"GET /v1/queues/jobs?wait=8s", "create /jobs/item-0000000000", http.StatusOK},
		{"POST /v1/claims/jobs?wait=8s&ttl=1m", "create /other", http.StatusNoContent},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newStreamServer(t, newPipes())
			w.do("create /jobs")
			session, _, _ := w.openSession(1)
			duringWait := make(chan int, 1)
			time.AfterFunc(4*time.Second, func() {
				duringWait <- w.Renewed()
				w.do(c.change)
			})
			res := w.sendRequest(t.Context(), c.request, "Holt-Session: "+session)
			defer res.Body.Close()
			if early := <-duringWait; res.StatusCode != c.status || early == 0 || w.Renewed() != early {
				t.Errorf("%s with the change %q returned %d, with %d renewals before the wait and %d after it; want %d, and renewals only before it",
					c.request, c.change, res.StatusCode, early, w.Renewed()-early, c.status)
			}
		})
	}
}

// A poll ends as soon as its outcome is known, also if that is a denial. TAG stands for the ETag of an earlier read.
func TestAPollEndsAsSoonAsItsOutcomeIsKnown(t *testing.T) {
	const tagged = "\nIf-None-Match: TAG"
	for _, tt := range []struct {
		poll, change string
		status       int
	}{
		{"documents/a?wait=1m", "", 200},
		{"documents/a?wait=1m" + tagged, "DELETE /v1/znodes/a?recursive", 404},
		{"documents/a?wait=1m" + tagged, "PUT /v1/acl/a/x" + aclBody(modelGrants{"ann": "r"}), 403},
		{"children/a?wait=1m&include=data" + tagged, "PUT /v1/znodes/a/x\n\nnew", 200},
		{"znodes/a?wait=1m" + tagged + `, "foreign"`, "PUT /v1/znodes/a", 200},
		{"znodes/secret?wait=1m", "", 403},
	} {
		withClients(t, nil, func(c *testClients) {
			c.do(modest, "PUT /v1/znodes/a/x?parents").is(201)
			c.do(modest, "PUT /v1/znodes/secret?acl=world:anyone:a").is(201)
			target, _, _ := strings.Cut(tt.poll, "\n")
			header := map[string][]string(c.do(modest, "GET /v1/"+target).header)
			request := "GET /v1/" + strings.Replace(tt.poll, "TAG", strings.Join(header["ETag"], ""), 1)
			if tt.change != "" { // Without a change, the poll times out, for which it needs no leader.
				c.Fail(apitest.Faults{Linearizable: command.ErrNoLeader})
				c.do(modest, request).is(304)
				c.Fail(apitest.Faults{})
			}
			poll := c.flood(modest, 1, request)[0]
			if tt.change != "" {
				c.flood(modest, 1, tt.change)
			}
			if !poll.finished() {
				c.t.Errorf("%q still waits after the change %q, want a response", request, tt.change)
			}
			poll.wait().is(tt.status)
		})
	}
}

// A poll reveals nothing after its password has changed, whether it was waiting for a write or for the leader.
func TestAPollChecksItsLoginAfterEveryWait(t *testing.T) {
	for _, request := range []string{"GET /v1/znodes/a?wait=1m", "GET /v1/znodes?wait=1m\nIf-None-Match: \"9.9\""} {
		file := &editableUsers{}
		file.hashes.Store("fay", "salt:fay")
		withClients(t, func(c *apitest.Config) { c.Login.Users = file }, func(c *testClients) {
			c.do(modest, "GET /v1/znodes"+basic("fay")).is(200)
			c.Fail(apitest.Faults{Hold: true})
			poll := c.flood(modest, 1, request+basic("fay"))[0]
			file.hashes.Store("fay", "salt:changed")
			c.Fail(apitest.Faults{})
			c.apply(znode.PutOp(znode.MustPath("/a"), ""))
			poll.wait().fails(401, wire.AuthFailed)
		})
	}
}

func TestAPollNoticesABarrierThatIsLiftedBrieflyAfterAWrite(t *testing.T) {
	withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
		barrier := znode.MustPath("/barrier")
		s.apply(znode.PutOp(barrier, ""))
		call := s.park("GET /v1/znodes/barrier?wait=10s\nIf-None-Match: *")
		for _, op := range []znode.Op{znode.PutOp(barrier, "done"), znode.DeleteOp(barrier), znode.PutOp(barrier, "")} {
			s.apply(op)
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Second)
		if got := call.received(); !strings.Contains(got, "no_node") {
			t.Errorf("the poll has received %q, want no_node", got)
		}
	})
}
