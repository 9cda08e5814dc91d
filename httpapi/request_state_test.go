package httpapi_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// A listing of children is sorted by name, honours limit, after, offset, prefix and include, and links to its next
// page.
func TestChildrenAreListedPageByPage(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/dir").is(201)
	for _, name := range []string{"c", "a", "b2", "b1", "%C3%A4"} {
		s.do("PUT /v1/znodes/dir/" + name + "\n\nof " + name).is(201)
	}
	all := read[wire.Children](s.do("GET /v1/children/dir").is(200).has("Link", "").has("ETag", `"c5.1"`))
	if fmt.Sprint(all.Children) != "[a b1 b2 c ä]" || all.Next != "" || all.Path != "/dir" || all.Stat.NumChildren != 5 {
		t.Errorf("the listing is %+v, want all five children of /dir in order on one page", all)
	}
	var pages []string
	for next := "/v1/children/dir?limit=2"; next != ""; {
		a := s.do("GET " + next).is(200)
		page := read[wire.Children](a)
		pages = append(pages, strings.Join(page.Children, " ")+" → "+page.Next)
		next, _, _ = strings.Cut(strings.TrimPrefix(a.header.Get("Link"), "<"), ">")
	}
	if got := strings.Join(pages, ", "); got != "a b1 → b1, b2 c → c, ä → " {
		t.Errorf("the pages are %s, want a b1 → b1, b2 c → c, ä →", got)
	}
	for query, want := range map[string]string{
		"prefix=b": "[b1 b2]", "prefix=b&after=b1": "[b2]", "prefix=b&after=a": "[b1 b2]", "prefix=b&after=c": "[]",
		"prefix=b1": "[b1]", "prefix=%C3%A4": "[ä]", "prefix=zz": "[]", "after=b": "[b1 b2 c ä]", "after=zzz&limit=1": "[ä]",
		"limit=5": "[a b1 b2 c ä]", "limit=9999999": "[a b1 b2 c ä]", "prefix=b&limit=1": "[b1]", "prefix=%00": "[]", "prefix=": "[a b1 b2 c ä]",
	} {
		if got := fmt.Sprint(read[wire.Children](s.do("GET /v1/children/dir?" + query).is(200)).Children); got != want {
			t.Errorf("the listing with %q is %s, want %s", query, got, want)
		}
	}
	for query, want := range map[string]string{
		"": "[a b1 b2 c ä] 0 ", "offset=0": "[a b1 b2 c ä] 0 ", "offset=1&limit=2": "[b1 b2] 1 b2", "offset=3": "[c ä] 3 ", "offset=3&limit=2": "[c ä] 3 ",
		"offset=5": "[] 5 ", "offset=6&limit=1": "[] 5 ", "offset=9223372036854775807": "[] 5 ",
		"after=b1": "[b2 c ä] 2 ", "after=b": "[b1 b2 c ä] 1 ", "after=zzz": "[ä] 4 ", "prefix=b": "[b1 b2] 1 ", "prefix=b&after=b1": "[b2] 2 ",
		"prefix=%C3%A4": "[ä] 4 ", "prefix=zz": "[] 4 ", "after=%C3%A4": "[] 5 ",
	} {
		c := read[wire.Children](s.do("GET /v1/children/dir?" + query).is(200))
		if got := fmt.Sprint(c.Children, c.Offset, " ", c.Next); got != want {
			t.Errorf("with %q, the children, offset and next are %q, want %q", query, got, want)
		}
	}
	s.do("GET /v1/children/dir?offset=1&limit=2").is(200).has("Link", `</v1/children/dir?after=b2&limit=2>; rel="next"`)
	if c := read[wire.ChildrenWith](s.do("GET /v1/children/dir?offset=4&include=data").is(200)); c.Offset != 4 || c.Children[0].Name != "ä" {
		t.Errorf("the page with data is %+v, want ä at offset 4", c)
	}
	if c := read[wire.Children](s.do("GET /v1/children?offset=1").is(200)); c.Offset != 1 || len(c.Children) != 0 {
		t.Errorf("the page after the last child of the root is %+v, want an empty one at offset 1", c)
	}
	with := read[wire.ChildrenWith](s.do("GET /v1/children/dir?include=stat,data&limit=1").is(200).has("ETag", ""))
	if c := with.Children[0]; c.Name != "a" || *c.Data != "of a" || c.Encoding != wire.UTF8 || c.Stat.Mzxid != 3 {
		t.Errorf("the child is %+v, want a with its data and mzxid 3", c)
	}
	if c := read[wire.ChildrenWith](s.do("GET /v1/children/dir?include=data&limit=1")).Children[0]; c.Stat != nil || c.Data == nil {
		t.Errorf("with include=data, the child is %+v, want data and no stat", c)
	}
	s.do("GET /v1/children/dir/a").is(200)
	s.do("GET /v1/children/none").fails(404, wire.NoNode)
	s.do("HEAD /v1/children/dir").is(200).wantBody("").has("ETag", `"c5.1"`)
}

// A listing of 20,000 children arrives complete, in one response without a Content-Length.
func TestManyChildrenAreStreamed(t *testing.T) {
	tier.Race(t)
	s := start(t)
	const children = 20_000
	txn := &znode.Txn{Ops: []znode.Op{znode.PutOp(znode.MustPath("/dir"), "")}}
	for i := range children {
		if txn.Ops = append(txn.Ops, znode.CreateOp(znode.MustPath(fmt.Sprintf("/dir/child-%07d", i)), "x", znode.Persistent)); len(txn.Ops) == znode.BatchOps {
			propose(t, s.Node, txn)
			txn.Ops = nil
		}
	}
	propose(t, s.Node, txn)
	a := s.do("GET /v1/children/dir").is(200).has("Content-Length", "")
	if got := read[wire.Children](a); len(got.Children) != children || got.Stat.NumChildren != children {
		t.Errorf("the listing has %d children and num_children %d, want %d for both", len(got.Children), got.Stat.NumChildren, children)
	}
	s.do("HEAD /v1/children/dir").is(200).wantBody("")
}

func propose(t *testing.T, n *apitest.Node, txn *znode.Txn) {
	t.Helper()
	if res, err := n.Propose(t.Context(), txn); err != nil || res.Code != znode.OK {
		t.Fatalf("Propose() = %v, %v, want success", res, err)
	}
}

// If the member does not reach the zxid in a request's Holt-Zxid header within ZxidWait, reads, syncs and writes get a
// retryable 503, and the writes are not proposed. A malformed Holt-Zxid gets 400.
func TestRequestsFailIfTheMemberDoesNotReachHoltZxid(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.ZxidWait = 20 * time.Millisecond })
	s.do("PUT /v1/znodes/a").is(201).has("Holt-Zxid", "1")
	s.do("GET /v1/znodes/a\nHolt-Zxid: 1").is(200)
	p := s.do("GET /v1/znodes/a\nHolt-Zxid: 2").fails(503, wire.Behind)
	if !p.Retryable || p.Zxid != 1 {
		t.Errorf("the problem has zxid %d and retryable = %v, want 1 and true", p.Zxid, p.Retryable)
	}
	s.do("GET /v1/children/a\nHolt-Zxid: 2").fails(503, wire.Behind)
	s.do("GET /v1/znodes/a?consistency=linearizable\nHolt-Zxid: 2").fails(503, wire.Behind)
	s.do("POST /v1/sync\nHolt-Zxid: 2").fails(503, wire.Behind)
	s.do("GET /v1/snapshot\nHolt-Zxid: 2").fails(503, wire.Behind)
	s.do("PUT /v1/znodes/a\nHolt-Zxid: 2").fails(503, wire.Behind)
	s.do("DELETE /v1/znodes/a\nHolt-Zxid: 2").fails(503, wire.Behind)
	if s.Proposed() != 1 {
		t.Errorf("got %d proposals, want 1: a write must not be proposed before the member reaches its Holt-Zxid", s.Proposed())
	}
	s.do("PUT /v1/znodes/a\nHolt-Zxid: 1").is(200).has("Holt-Zxid", "2")
	for _, bad := range []string{"x", "-1", "1.0", "", "99999999999999999999", "1\nHolt-Zxid: 1"} {
		for _, request := range []string{"GET /v1/znodes/a", "PUT /v1/znodes/a", "GET /v1/children", "POST /v1/sync"} {
			s.do(request+"\nHolt-Zxid: "+bad).fails(400, wire.BadArguments)
		}
	}
}

// A read whose Holt-Zxid header is ahead of the member blocks until the member has applied that zxid, and then returns
// the new data.
func TestReadWaitsUntilTheMemberReachesHoltZxid(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		c.do(operator, "PUT /v1/znodes/a\n\nold").is(201).has("Holt-Zxid", "1")
		early := c.begin(modest, "GET /v1/znodes/a\nHolt-Zxid: 2", nil)
		time.Sleep(time.Second) // This is virtual time, so the read has finished or is blocked afterwards.
		if early.finished() {
			a := early.wait()
			c.t.Fatalf("a read for zxid 2 returned %d %q at zxid 1, want it to wait", a.status, a.body)
		}
		c.do(operator, "PUT /v1/znodes/a\n\nnew").is(200)
		early.wait().is(200).wantBody("new").has("Holt-Zxid", "2")
	})
}

// With Prefer: timeout-ms, a member that is behind or has no leader responds with 503 instead of waiting for its own,
// longer timeout. A keepalive still waits for a leader that is only slow.
func TestRefusalArrivesBeforeTheClientsTimeout(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.ZxidWait, c.LinearWait = time.Hour, time.Hour })
	const hurried = "\nPrefer: timeout-ms=200"
	id := read[struct{ ID string }](s.do("POST /v1/sessions").is(201)).ID
	keepalive := "POST /v1/sessions/" + id + "/keepalive" + hurried
	for _, method := range []string{"GET", "PUT"} {
		s.do(method+" /v1/znodes/a\nHolt-Zxid: 9"+hurried).has("Retry-After", "0").fails(503, wire.Behind)
	}
	s.Fail(apitest.Faults{Hold: true, NoLeader: true})
	for _, request := range []string{keepalive, "POST /v1/keepalive" + hurried + "\n\n" + id, "POST /v1/sync" + hurried} {
		s.do(request).has("Retry-After", "0").fails(503, wire.NoLeader)
	}

	// A slow leader is no reason for a refusal.
	s.Fail(apitest.Faults{Hold: true})
	time.AfterFunc(300*time.Millisecond, func() { s.Fail(apitest.Faults{}) })
	s.do(keepalive).is(200)
}

// With Prefer: timeout-ms, a write gets 503 without waiting for WriteWait if there is no leader. A write that was
// proposed before the leader was lost keeps waiting and succeeds.
func TestAWriteWithoutALeaderIsRefusedBeforeTheClientsTimeout(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.WriteWait, c.LinearWait = time.Hour, time.Hour })
	const hurried = "\nPrefer: timeout-ms=200"
	s.Fail(apitest.Faults{Hold: true, NoLeader: true, Propose: command.ErrNoLeader})
	// A write that keeps waiting succeeds after this recovery, which fails the test.
	defer time.AfterFunc(10*time.Second, func() { s.Fail(apitest.Faults{}) }).Stop()
	for _, request := range []string{"PUT /v1/znodes/a", "POST /v1/sessions"} {
		s.do(request+hurried).has("Retry-After", "0").fails(503, wire.NoLeader)
	}
	s.do("PUT /v1/documents/a"+hurried+"\n\nb: 1").fails(503, wire.NoLeader)

	// A write that is already in flight outlasts an election.
	s.Fail(apitest.Faults{Hold: true})
	before := s.Asked()
	response := make(chan testResponse)
	go func() { response <- s.do("PUT /v1/znodes/a" + hurried) }()
	for s.Asked() == before {
		time.Sleep(time.Millisecond)
	}
	s.Fail(apitest.Faults{Hold: true, NoLeader: true})
	time.AfterFunc(300*time.Millisecond, func() { s.Fail(apitest.Faults{}) })
	(<-response).is(201)
}

// Without a leader, linearizable reads and syncs get 503 while local reads succeed. A local read gets 503 if the member
// has no state yet, and an unknown consistency level gets 400.
func TestLinearizableReadsAndSyncsNeedALeaderButLocalReadsDoNot(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.LinearWait = 20 * time.Millisecond })
	s.do("PUT /v1/znodes/a").is(201)
	for _, path := range []string{"/v1/znodes/a", "/v1/children/a", "/v1/snapshot"} {
		s.do("GET " + path + "?consistency=local").is(200)
		s.do("GET " + path + "?consistency=linearizable").is(200)
		s.do("GET "+path+"?consistency=eventual").fails(400, wire.BadArguments)
	}
	if got := read[wire.Sync](s.do("POST /v1/sync").is(200)); got.Zxid != 1 {
		t.Errorf("the sync returned zxid %d, want 1", got.Zxid)
	}
	s.Fail(apitest.Faults{Hold: true, NoLeader: true})
	s.do("GET /v1/znodes/a").is(200)
	s.do("GET /v1/cluster").is(200)
	s.do("GET /v1/znodes/a?consistency=linearizable").fails(503, wire.NoLeader)
	s.do("GET /v1/znodes/a?consistency=linearizable\nHolt-Zxid: 1").fails(503, wire.NoLeader) // Having reached the zxid does not replace a quorum.
	s.do("POST /v1/sync").fails(503, wire.NoLeader)
	s.do("POST /v1/sync\nHolt-Zxid: 1").fails(503, wire.NoLeader)
	s.Fail(apitest.Faults{State: command.ErrBehind})
	s.do("GET /v1/znodes/a").fails(503, wire.Behind)
}

func TestSnapshotDecodesToTheCurrentState(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a\n\n" + strings.Repeat("x", 300_000)).is(201)
	a := s.do("GET /v1/snapshot").is(200).has("Holt-Zxid", "1").has("Content-Disposition", `attachment; filename="holt-1.snapshot"`)
	state, err := znode.DecodeState(strings.NewReader(a.body))
	if err != nil {
		t.Fatalf("decoding the downloaded snapshot failed: %v, want a valid state", err)
	}
	want, _ := s.State()
	var got, wanted bytes.Buffer
	if state.Encode(&got) != nil || want.Encode(&wanted) != nil || !bytes.Equal(got.Bytes(), wanted.Bytes()) {
		t.Errorf("the snapshot encodes to %d bytes and the server's state to %d, want identical bytes", got.Len(), wanted.Len())
	}
	s.do("HEAD /v1/snapshot").is(200).wantBody("")
}

// If the member's state is unavailable because of ErrOtherCluster, a read with Holt-Zxid and a watch get a 503 that
// mentions another cluster.
func TestAMemberOfAnotherClusterSaysSoInIts503(t *testing.T) {
	s := start(t)
	s.Fail(apitest.Faults{State: command.ErrOtherCluster})
	for _, request := range []string{"GET /v1/znodes/a\nHolt-Zxid: 9", "GET /v1/watch/a"} {
		if got := s.do(request).is(503).body; !strings.Contains(got, "another cluster") {
			t.Errorf("%q returned %s, want it to mention another cluster", request, got)
		}
	}
}

// A lagging member catches up before it refuses a client with a very short timeout, and a linearizable read without a
// stated timeout outlasts an election.
func TestReadsWithoutAUsableTimeoutAreNotRefusedEarly(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		c.Fail(apitest.Faults{Hold: true, NoLeader: true})
		hurried := c.begin(modest, "GET /v1/znodes/\nHolt-Zxid: 1\nPrefer: timeout-ms=1", nil)
		linearizable := c.begin(modest, "POST /v1/sync", nil)
		time.Sleep(time.Second)
		c.Fail(apitest.Faults{})
		c.do(operator, "PUT /v1/znodes/a").is(201)
		hurried.wait().is(200)
		linearizable.wait().is(200)
	})
}

// A response that has been read keeps no old state, so its connection is never closed as that of a slow reader.
func TestFinishedResponsesDoNotCountAsSlowReaders(t *testing.T) {
	tier.Slow(t)
	s := start(t)
	createChildren(s, 3, 0)
	overwrite := znode.PutOp(znode.MustPath("/big"), strings.Repeat("x", 8<<20))
	for range 20 {
		s.apply(overwrite)
		s.do("GET /v1/tree/app?include=data").is(200)
		s.run(strings.Repeat(`{"op":"children","path":"/app"}`+"\n", 3))
	}
	if log := s.log.String(); strings.Contains(log, "slow reader") {
		t.Errorf("the log is %s, want no slow reader", log)
	}
}

// Stalled backups, and pipelines that stall after their first results, count against the limit on old states.
func TestStalledBackupsAndPipelinesAreDisconnectedAsSlowReaders(t *testing.T) {
	tier.Slow(t)
	const list = `{"op":"children","path":"/"}` + "\n"
	data := strings.Repeat("x", 12<<20)
	for _, route := range []string{"/v1/snapshot", "/v1/pipeline"} {
		withConnections(t, func(c *testClients, dial func() *wireConn) {
			c.t.Cleanup(func() { time.Sleep(time.Second) }) // net/http lingers before it closes a connection with an unread body.
			for range limits.MaxBackups {
				c.apply(znode.PutOp(znode.MustPath("/a"), data))
				c.apply(znode.PutOp(znode.MustPath("/b"), data))
				conn := dial()
				if route == "/v1/snapshot" {
					conn.sendLines("GET /v1/snapshot HTTP/1.1", "Host: localhost", "")
				} else {
					conn.send("POST /v1/pipeline HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000000\r\n\r\n" + list)
					readUntil(c.t, conn.in, `"ok"`)
					conn.send(`{"op":"get","path":"/a"}` + "\n")
				}
				synctest.Wait()
			}
			if log := c.log.String(); !strings.Contains(log, "disconnected a slow reader") {
				t.Errorf("with stalled clients of %s, the log is %q, want a disconnected slow reader", route, log)
			}
		})
	}
}

// hourAheadReader belongs to a cluster whose time is an hour ahead of this member's clock.
type hourAheadReader struct{ service.Reader }

func (hourAheadReader) Now() time.Time { return time.Now().Add(time.Hour) }

func TestTheClustersTimeDecidesWhatIsInTheFuture(t *testing.T) {
	s := startWithHistory(t, func(c *apitest.Config) { c.Reader = hourAheadReader{c.Reader} })
	s.do("PUT /v1/znodes/a").is(201)
	s.do("GET /v1/znodes/a?at=" + time.Now().Add(time.Hour).UTC().Format(time.RFC3339)).is(200)
}
