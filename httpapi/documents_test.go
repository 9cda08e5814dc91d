package httpapi_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/raftfsm/acl"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

const (
	getApp = "GET /v1/documents/app"
	putApp = "PUT /v1/documents/app"
)

func (s *server) documentTag() string { return s.do(getApp).is(200).header.Get("ETag") }

// GET returns a subtree as one JSON or YAML document, also at a past zxid. Ephemerals affect neither the document nor
// its ETag. If a znode's data is not UTF-8, a read as JSON gets 400 with the advice to use YAML.
func TestDocumentIsReadWhole(t *testing.T) {
	s := startWithHistory(t)
	s.do(getApp).fails(404, wire.NoNode)
	first := read[wire.DocumentWritten](s.do(putApp+"\n\ndb: {port: 1}\nl: [a]").is(200).has("ETag", ""))
	tag := s.documentTag()
	s.do("PUT /v1/znodes/app/l/worker?mode=ephemeral\nHolt-Session: " + s.open().ID).is(201)
	s.do(getApp + "\nIf-None-Match: W/" + tag).is(304)
	s.do(getApp + "?format=yaml").wantBody("db:\n  port: 1\nl: [\"a\"]\n")
	s.do(getApp + "/db/port?values=text").wantBody(`{".":"1"}` + "\n")
	s.do("PUT /v1/znodes/app/db\n\n\xff").is(200)
	if p := s.do(getApp).fails(400, wire.BadArguments); p.Path != "/app/db" || !strings.Contains(p.Detail, "YAML") {
		t.Errorf("reading the document returned %+v, want the znode and the advice to use YAML", p)
	}
	s.do(fmt.Sprint(getApp, "?at=", first.Zxid)).has("ETag", tag).wantBody(`{"db":{"port":1},"l":["a"]}` + "\n")
}

func TestRejectedDocumentWritesExplainTheErrorAndChangeNothing(t *testing.T) {
	s := start(t)
	s.do(putApp + "\n\na: 1").is(200)
	s.do("PUT /v1/znodes/app/worker?mode=ephemeral\nHolt-Session: " + s.open().ID).is(201)
	bomb := "a0: &a0 [x]\n"
	for i := range 40 {
		bomb += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	const form = "\nContent-Type: application/x-www-form-urlencoded\n\n"
	before := s.bytes()
	for _, tt := range []struct {
		request string
		status  int
		detail  string
	}{
		{"", 400, "-T"},
		{form + "app.yaml", 400, "-T"},
		{form + "# commenta: 2", 400, "-T"},
		{form + "a: 2 # commentb: 3", 400, "-T"},
		{form + "a: 2b: 3", 400, "-T"},
		{"\n\na: 1\na: 2", 400, "line 2"},
		{"?prune=true\n\n{}", 400, "delete everything"},
		{"\n\n" + `{"path":"/a","mode":"persistent","ttl_ms":0,"stat":{"czxid":1},"data":"x"}`, 400, "holt import"},
		{"?prune=true\n\n" + s.do(getApp+"/missing").body, 400, "error responses"},
		{form + `{"a": }`, 400, "no value"},
		{"\n\n{db: {host:h2}}", 400, "no value"},
		{"\n\n/fonts: x", 400, `"/fonts"`},
		{"?slashes=escape\n\na%2Fb: x", 400, "a%2Fb"},
		{"?include=data\n\na: 2", 400, "dry_run"},
		{"\n\nworker: x", 400, "ephemeral"},
		{"\nIf-Match: \"0.1\"\n\na: 2", 400, "ETag of a document"},
		{"\nIf-None-Match: *\n\na: 2", 412, "exists"},
		{"/missing\nIf-Match: *\n\na: 2", 412, "does not exist"},
		{"\n\n" + bomb, 413, "holt apply"},
		{"\n\na: " + strings.Repeat("x", 1<<20), 413, "holt apply"},
		{"\n\n" + flatDocument(znode.MaxDocumentZnodes, 0), 413, "holt apply"},
	} {
		if p := read[wire.Problem](s.do(putApp + tt.request).is(tt.status)); !strings.Contains(p.Detail, tt.detail) {
			t.Errorf("the document write %.60q returned the detail %q, want it to mention %q", tt.request, p.Detail, tt.detail)
		}
	}
	if s.bytes() != before {
		t.Error("the rejected document writes changed the state")
	}
}

// If no compute slot becomes free in time, a document write gets 429 and is not applied. A retry with the same
// idempotency key succeeds.
func TestDocumentWaitsOnlyBrieflyToBeParsed(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		release := takeComputeSlots(t, c.api)
		const request = putApp + "\nIdempotency-Key: k\n\na: 1"
		waiting := c.begin(hog, request, nil)
		time.Sleep(2 * limits.MaxQueueWait)
		release()
		waiting.wait().is(429)
		c.do(hog, getApp).is(404)
		c.do(hog, request).is(200)
	})
}

func flatDocument(keys, value int) string {
	fields := make([]string, keys)
	for i := range fields {
		fields[i] = fmt.Sprintf(`"key-%d":"value-%d"`, i, value)
	}
	return "{" + strings.Join(fields, ",") + "}"
}

// Once a subtree has more than MaxDocumentZnodes znodes, reading it as a document, writing to it and checking its
// document ETag in a transaction all get 413.
func TestSubtreeAboveTheDocumentLimitIsRejected(t *testing.T) {
	tier.Slow(t)
	s := startWithHistory(t)
	s.do(putApp + "\n\n" + flatDocument(znode.MaxDocumentZnodes-1, 0)).is(200)
	tag := s.documentTag()
	zxid := s.do("PUT /v1/znodes/app/last").is(201).header.Get("Holt-Zxid")
	for _, request := range []string{getApp, getApp + "?at=" + zxid, putApp + "\n\na: 1", checkApp(tag)} {
		s.do(request).fails(413, wire.TooLarge)
	}
}

func checkApp(tag string) string {
	return "POST /v1/txn\nContent-Type: application/json\n\n" + `{"ops":[{"op":"check","path":"/app","document":` + tag + `}]}`
}

// rivalProposer applies the next of its rival ops just before each proposal.
type rivalProposer struct {
	*apitest.Node
	rivals chan znode.Op
}

func (p rivalProposer) ProposeAllUntil(ctx context.Context, txns []znode.Txn, timeUp <-chan struct{}) ([]*znode.Result, error) {
	select {
	case op := <-p.rivals:
		p.Propose(ctx, &znode.Txn{Ops: []znode.Op{op}})
	default:
	}
	return p.Node.ProposeAllUntil(ctx, txns, timeUp)
}

func startWithRivals(t *testing.T) (*server, chan<- znode.Op) {
	rivals := make(chan znode.Op, 2)
	s := start(t, func(c *apitest.Config) { c.Proposer = rivalProposer{c.Proposer.(*apitest.Node), rivals} })
	s.do(putApp + "\n\n{a: 1, b: 1}").is(200)
	return s, rivals
}

// A write or check with a document's ETag gets 412 if any key was changed, added or deleted since, even a key that the
// write does not mention, and even just before the write is proposed.
func TestDocumentCompareAndSwapCoversEveryKey(t *testing.T) {
	s, rivals := startWithRivals(t)
	b, c := znode.MustPath("/app/b"), znode.MustPath("/app/c")
	for _, rival := range []znode.Op{znode.PutOp(b, "2"), znode.PutOp(c, "1"), znode.DeleteOp(b)} {
		tag := s.documentTag()
		s.do(putApp+"?dry_run=true\n\na: 2").has("ETag", tag)
		s.do(checkApp(tag)).is(200)
		rivals <- rival
		for _, request := range []string{putApp + "\nIf-Match: " + tag + "\n\na: 2", putApp + "\nIf-Match: " + tag + "\n\na: 1", checkApp(tag)} {
			s.do(request).inCase("after a rival %v of %s", rival.Kind, rival.Path).fails(412, wire.BadVersion)
		}
	}
	s.do(putApp+"?prune=true\nIf-Match: "+s.documentTag()+"\n\na: 1").is(200).has("ETag", s.documentTag())
	s.do(getApp).wantBody(`{"a":1}` + "\n")
}

// A document write that is repeated with its idempotency key returns the first outcome, even a rejection, and changes
// nothing. The same key with another body or other options gets 422.
func TestRepeatedDocumentWriteIsReplayed(t *testing.T) {
	s, rivals := startWithRivals(t)
	wantReplay := func(request, zxid string, wrote bool) {
		t.Helper()
		if wrote {
			zxid += `,"transaction":` + zxid
		}
		s.do(putApp + "?prune=true\n\n{a: 99, x: 1, y: 1}").is(200)
		before := s.bytes()
		s.do(request).is(200).has("Idempotent-Replayed", "true").wantBody(`{"zxid":` + zxid + "}\n")
		s.do(request+"\nmore: 1").fails(422, wire.IdempotencyMismatch)
		if s.bytes() != before {
			t.Errorf("repeating %q changed the state, want no change", request)
		}
	}
	swap := putApp + "\nIdempotency-Key: lost\nIf-Match: " + s.documentTag() + "\n\na: 2"
	s.Fail(apitest.Faults{Swallow: command.ErrUnknown})
	s.do(swap).fails(504, wire.OutcomeUnknown)
	s.Fail(apitest.Faults{})
	wantReplay(swap, "2", true)

	rivals <- znode.PutOp(znode.MustPath("/app/c"), "")
	rivals <- znode.PutOp(znode.MustPath("/app/d"), "")
	replanned := putApp + "?prune=true\nIdempotency-Key: replanned\n\na: 3"
	zxid := s.do(replanned).is(200).header.Get("Holt-Zxid")
	s.do(getApp).wantBody(`{"a":3}` + "\n")
	wantReplay(replanned, zxid, true)

	s.do(putApp + "\n\na: 4").is(200)
	unchanged := putApp + "\nIdempotency-Key: unchanged\n\na: 4"
	wantReplay(unchanged, s.do(unchanged).is(200).header.Get("Holt-Zxid"), false)
	single := putApp + "\nIdempotency-Key: single\n\na: 5"
	wantReplay(single, s.do(single).is(200).header.Get("Holt-Zxid"), true)
	for _, option := range []string{"prune=true", "values=typed", "slashes=escape", "lists=children"} {
		s.do(strings.Replace(single, "\n", "?"+option+"\n", 1)).fails(422, wire.IdempotencyMismatch)
	}

	// A refusal is final too, even if the ETag returns.
	refused := putApp + "\nIdempotency-Key: refused\nIf-Match: " + s.documentTag() + "\n\na: 5"
	s.do("PUT /v1/znodes/app/brief").is(201)
	s.do(refused).fails(412, wire.BadVersion)
	s.do("DELETE /v1/znodes/app/brief").is(204)
	s.do(refused).has("Idempotent-Replayed", "true").fails(412, wire.BadVersion)
}

// If an ACL hides one key of a document, requests that depend on that key get 403, but other keys can still be written.
// A new znode below the hidden key is hidden too.
func TestDocumentWithAnUnreadableKey(t *testing.T) {
	s := start(t)
	s.do(putApp + "\n\na: 1").is(200)
	s.do(putApp + "?acl=auth::cdrwa" + basic("ann") + "\n\nsecret: x").is(200)
	tag := s.do(getApp + basic("ann")).is(200).header.Get("ETag")
	for _, request := range []string{
		getApp, getApp + "\nIf-None-Match: " + tag, checkApp(tag), putApp + "\n\nsecret: x", putApp + "\n\nsecret: {deep: x}",
		putApp + "?prune=true\n\na: 2", putApp + "\nIf-Match: " + tag + "\n\na: 2",
	} {
		s.do(request).fails(403, wire.NoAuth)
	}
	s.do(putApp+"?dry_run=true\n\na: 2").is(200).has("ETag", "")
	s.do(putApp + "\n\na: 2").is(200)
	s.do(putApp + basic("ann") + "\n\nsecret: {.: x, deep: x}").is(200)
	s.do("GET /v1/znodes/app/secret/deep").fails(403, wire.NoAuth)
}

// A policy on a part of a document denies only the requests that need a permission there.
func TestDocumentUnderAPolicy(t *testing.T) {
	s, ann := start(t), basic("ann")
	s.do(putApp + "\n\n{a: 1, secret: {key: x}}").is(200)
	tag := s.documentTag()
	root, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
	policy, _ := acl.NewList([]acl.Entry{{ID: acl.DigestOf("ann", "ann"), Perms: acl.Read}})
	txn := &znode.Txn{Who: root, Ops: []znode.Op{znode.SetPolicyOp(znode.MustPath("/app/secret"), policy)}}
	if res, err := s.Propose(t.Context(), txn); err != nil || res.Code != znode.OK {
		t.Fatalf("setting the policy returned %+v, %v, want success", res, err)
	}
	for _, request := range []string{
		getApp, getApp + "/secret/missing", getApp + "\nIf-None-Match: " + tag, checkApp(tag),
		putApp + "?dry_run=true\n\nsecret: {key: x}", putApp + "\nIdempotency-Key: k\n\nsecret: {key: x}",
		putApp + ann + "\n\n{a: 2, secret: {key: y}}", putApp + "?prune=true" + ann + "\n\na: 2",
	} {
		s.do(request).fails(403, wire.NoAuth)
	}
	s.do(getApp+ann).is(200).has("ETag", tag)
	s.do(putApp + "\n\na: 2").is(200)
	s.do(putApp + ann + "\n\n{a: 3, secret: {key: x}}").is(200)
}

// A YAML value that consists only of an anchor, as an unquoted password may, causes a warning with its line number, in
// both a dry run and a real write.
func TestDocumentWriteReturnsWarnings(t *testing.T) {
	s := start(t)
	for _, query := range []string{"?dry_run=true", ""} {
		got := read[wire.DocumentWritten](s.do(putApp + query + "\n\na: 1\npassword: &x7").is(200)).Warnings
		if len(got) != 1 || !strings.HasPrefix(got[0], "line 2: ") {
			t.Errorf("%q: got the warnings %q, want one about line 2", query, got)
		}
	}
}

// With RequirePrecondition, an unconditional document write gets 428. A dry run is allowed, and returns an ETag with
// which the write succeeds.
func TestDocumentObeysRequirePrecondition(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.RequirePrecondition = true })
	s.do(putApp+"\n\na: 1").fails(428, wire.PreconditionRequired)
	tag := s.do(putApp + "?dry_run=true\n\na: 1").is(200).header.Get("ETag")
	s.do(putApp + "\nIf-Match: " + tag + "\n\na: 1").is(200)
}

// On a member whose local state is stale, a poll with the latest ETag gets 304, and a write computes its changes from
// the latest document.
func TestDocumentOnALaggingMember(t *testing.T) {
	s := start(t)
	s.do(putApp + "\n\na: 1").is(200)
	old, _ := s.State()
	s.do(putApp + "\n\na: 2").is(200)
	tag := s.documentTag()
	s.Fail(apitest.Faults{Old: old})
	s.do(getApp + "?wait=0s\nIf-None-Match: " + tag).is(304)
	if got := read[wire.DocumentWritten](s.do(putApp + "\n\na: 1")); len(got.Changes) != 1 {
		t.Errorf("writing the stale value again returned the changes %v, want one", got.Changes)
	}
}

// countingReader counts the reads of the state.
type countingReader struct {
	service.Reader
	reads *atomic.Int64
}

func (r countingReader) State() (*znode.State, error) {
	r.reads.Add(1)
	return r.Reader.State()
}

// After writes outside the document, waiting polls neither read the state nor keep the old tree in memory. A write
// within the document ends them all.
func TestWaitingDocumentPollsIgnoreUnrelatedWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := apitest.NewNode()
		defer node.Close()
		var reads atomic.Int64
		cfg := node.Config()
		cfg.Reader = countingReader{cfg.Reader, &reads}
		api, err := cfg.NewAPI()
		if err != nil {
			t.Fatal(err)
		}
		write := func(path string) {
			node.Propose(t.Context(), &znode.Txn{Ops: []znode.Op{znode.PutOp(znode.MustPath(path), "")}})
			synctest.Wait()
		}
		write("/app")
		var polls sync.WaitGroup
		for range 1000 {
			polls.Go(func() {
				w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "http://localhost/v1/documents/app?wait=1m", nil)
				r.Header.Set("If-None-Match", `"d1.1"`)
				api.Handler().ServeHTTP(w, r)
				if w.Body.String() != `{"key":""}`+"\n" {
					t.Errorf("the poll returned %d %s, want the document with the new key", w.Code, w.Body)
				}
			})
		}
		synctest.Wait()
		state, _ := node.State()
		oldTree, before := weak.Make(state.Tree), reads.Load()
		write("/application")
		write("/other")
		runtime.GC()
		if oldTree.Value() != nil || reads.Load() != before {
			t.Errorf("the polls keep the old tree: %t, and have read the state %d times, want false and 0", oldTree.Value() != nil, reads.Load()-before)
		}
		write("/app/key")
		polls.Wait()
	})
}

// BenchmarkDocument compares a document with the export and the transaction that have the same effect. It leaves out the
// costs that they share, which are those of the log.
func BenchmarkDocument(b *testing.B) {
	for _, keys := range []int{1000, 10_000} {
		node := apitest.NewNode()
		defer node.Close()
		api, _ := node.Config().NewAPI()
		server := httptest.NewServer(api.Handler())
		defer server.Close()
		sent := 0
		run := func(name, method, target string, bodies ...string) {
			b.Run(fmt.Sprint(name, "/", keys), func(b *testing.B) {
				for b.Loop() {
					sent++
					r, _ := http.NewRequest(method, server.URL+target, strings.NewReader(bodies[sent%len(bodies)]))
					res, err := server.Client().Do(r)
					if err != nil || res.StatusCode != http.StatusOK {
						b.Fatalf("the request returned %v, %v, want 200", res, err)
					}
					io.Copy(io.Discard, res.Body)
					res.Body.Close()
				}
			})
		}
		ops := make([]string, keys)
		for i := range ops {
			path := fmt.Sprint("/app/key-", i)
			node.Propose(b.Context(), &znode.Txn{Ops: []znode.Op{{Kind: znode.Put, Path: znode.MustPath(path), Data: "value-2", Parents: true}}})
			ops[i] = `{"op":"set","path":"` + path + `","data":"value-2"}`
		}
		run("read", "GET", "/v1/documents/app", "")
		run("export", "GET", "/v1/tree/app?include=data", "")
		run("write", "PUT", "/v1/documents/app?prune=true", flatDocument(keys, 0), flatDocument(keys, 1))
		run("txn", "POST", "/v1/txn", `{"ops":[`+strings.Join(ops, ",")+`]}`)
	}
}

// The acl parameter of a document write applies only to new keys. The response has a warning if the write changes an
// existing key with an open ACL, and none if it creates a key.
func TestADocumentWriteWarnsThatExistingKeysKeepTheirOpenACL(t *testing.T) {
	s := start(t)
	s.do(putApp + "\n\nold: x").is(200)
	for key, want := range map[string]bool{"old": true, "new": false} {
		got := s.do(putApp + "?acl=world:anyone:rw\n\n" + key + ": secret").is(200).body
		if strings.Contains(got, "keep their open ACL") != want {
			t.Errorf("writing the key %s returned %s, want a warning: %t", key, got, want)
		}
	}
}
