package httpapi_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// inCase adds the description of a test case to failure messages, for cases that the request does not identify.
func (a testResponse) inCase(format string, args ...any) testResponse {
	a.request += " (" + fmt.Sprintf(format, args...) + ")"
	return a
}

// An unknown route gets 404, an unsupported method 405, and an invalid parameter, header or body 400.
func TestInvalidRequestsReturnAProblemAndProposeNothing(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a\n\nx").is(201)
	for _, c := range []struct {
		request string
		status  int
		code    wire.Code
	}{
		{"GET /", 404, wire.NoRoute},
		{"GET /v1", 404, wire.NoRoute},
		{"GET /v1/", 404, wire.NoRoute},
		{"GET /v2/znodes/a", 404, wire.NoRoute},
		{"GET /v1/znodesa", 404, wire.NoRoute},
		{"GET /v1/znodes%2Fa", 404, wire.NoRoute},
		{"GET /v1/%7Anodes/a", 404, wire.NoRoute},
		{"GET /V1/znodes/a", 404, wire.NoRoute},
		{"GET /v1/txn/", 404, wire.NoRoute},
		{"GET /readyz/", 404, wire.NoRoute},
		{"PATCH /v1/znodes/a", 405, wire.MethodNotAllowed},
		{"FROB /v1/znodes/a", 405, wire.MethodNotAllowed},
		{"OPTIONS /v1/znodes/a", 405, wire.MethodNotAllowed},
		{"PUT /v1/children/a", 405, wire.MethodNotAllowed},
		{"GET /v1/txn", 405, wire.MethodNotAllowed},
		{"GET /v1/sync", 405, wire.MethodNotAllowed},
		{"DELETE /v1/cluster", 405, wire.MethodNotAllowed},
		{"POST /livez", 405, wire.MethodNotAllowed},

		{"GET /v1/znodes/a?x=1", 400, wire.BadArguments},
		{"GET /v1/znodes/a?format=json&format=json", 400, wire.BadArguments},
		{"GET /v1/znodes/a?format=xml", 400, wire.BadArguments},
		{"GET /v1/znodes/a?format", 400, wire.BadArguments},
		{"GET /v1/znodes/a?Format=json", 400, wire.BadArguments},
		{"GET /v1/znodes/a?format=json;x=1", 400, wire.BadArguments},
		{"GET /v1/znodes/a?%zz=1", 400, wire.BadArguments},
		{"GET /v1/znodes/a?format=%zz", 400, wire.BadArguments},
		{"GET /v1/znodes/a?version=1", 400, wire.BadArguments},
		{"GET /v1/znodes/a?=", 400, wire.BadArguments},
		{"PUT /v1/znodes/a?consistency=local", 400, wire.BadArguments},
		{"PUT /v1/znodes/a?version=0", 400, wire.BadArguments},
		{"POST /v1/znodes/b?mode=persist", 400, wire.BadArguments},
		{"POST /v1/znodes/b?mode=", 400, wire.BadArguments},
		{"POST /v1/znodes/b?mode=persistent&mode=persistent", 400, wire.BadArguments},
		{"DELETE /v1/znodes/a?version=0", 400, wire.BadArguments},
		{"GET /v1/children/a?limit=0", 400, wire.BadArguments},
		{"GET /v1/children/a?limit=-1", 400, wire.BadArguments},
		{"GET /v1/children/a?limit=x", 400, wire.BadArguments},
		{"GET /v1/children/a?limit=99999999999999999999", 400, wire.BadArguments},
		{"GET /v1/children/a?offset=-1", 400, wire.BadArguments},
		{"GET /v1/children/a?offset=", 400, wire.BadArguments},
		{"GET /v1/children/a?offset=99999999999999999999", 400, wire.BadArguments},
		{"GET /v1/children/a?offset=1&after=b", 400, wire.BadArguments},
		{"GET /v1/children/a?offset=0&prefix=", 400, wire.BadArguments},
		{"GET /v1/children/a?prefix=a/b", 400, wire.BadArguments},
		{"GET /v1/children/a?after=%2F", 400, wire.BadArguments},
		{"GET /v1/children/a?prefix=%ff", 400, wire.BadArguments},
		{"GET /v1/children/a?include=", 400, wire.BadArguments},
		{"GET /v1/children/a?include=acls", 400, wire.BadArguments},
		{"GET /v1/children/a?include=stat,stat", 400, wire.BadArguments},
		{"GET /v1/children/a\nIf-None-Match: \"", 400, wire.BadArguments},
		{"GET /v1/tree/a\nIf-Match: 0", 400, wire.BadArguments},
		{"POST /v1/znodes/b\nIf-None-Match: *", 400, wire.BadArguments},
		{"DELETE /v1/znodes/a\nIf-None-Match: *", 400, wire.BadArguments},
		{"POST /v1/txn\nIf-Match: *\n\n{}", 400, wire.BadArguments},
		{"POST /v1/sessions\nIf-Match: *", 400, wire.BadArguments},
		{"DELETE /v1/sessions/s1\nIf-Match: \"0.1\"", 400, wire.BadArguments},
		{"GET /v1/watch/a\nIf-None-Match: \"0.1\"", 400, wire.BadArguments},
		{"GET /v1/cluster\nIf-None-Match: *", 400, wire.BadArguments},
		{"GET /v1/znodes/a\nHolt-Session: x", 400, wire.BadArguments},
		{"POST /v1/txn?x=1\n\n{}", 400, wire.BadArguments},
		{"POST /v1/txn\n\n\"" + strings.Repeat("x", 3000), 400, wire.BadArguments},
		{"POST /v1/znodes/a//b?mode=persistent_sequential", 400, wire.BadArguments},
		{"GET /v1/documents/a?format=xml", 400, wire.BadArguments},
		{"GET /v1/streams?limit=0", 400, wire.BadArguments},
		{"GET /v1/cluster?verbose=yes", 400, wire.BadArguments},
		{"GET /readyz?verbose=yes", 400, wire.BadArguments},
		{"GET /openapi.yaml?x", 400, wire.BadArguments},
		{"GET /v1/znodes/a\n\nbody", 400, wire.BadArguments},
		{"DELETE /v1/znodes/a\n\nbody", 400, wire.BadArguments},
		{"POST /v1/sync\n\nbody", 400, wire.BadArguments},
		{"PUT /v1/znodes/a\nContent-Encoding: gzip\n\nbody", 400, wire.BadArguments},
		{"PUT /v1/znodes/a\nContent-Range: bytes 0-3/9\n\nbody", 400, wire.BadArguments},
	} {
		a := s.do(c.request)
		p := a.fails(c.status, c.code)
		if c.status == 405 && a.header.Get("Allow") == "" {
			t.Errorf("%s returned 405 without an Allow header", c.request)
		}
		if p.Title == "" || p.Detail == "" || p.Type != "urn:holt:problem:"+string(c.code) || p.Zxid != 1 || p.Retryable {
			t.Errorf("%s returned %s, want a title, a detail, the code's type, zxid 1 and no retry", c.request, a.body)
		}
	}
	s.do("PUT /v1/cluster").is(405).has("Allow", "GET, HEAD")
	s.do("PUT /v1/znodes/a\nContent-Encoding: identity\n\ny").is(200)
	s.do("GET /v1/znodes/a?&").is(200).wantBody("y")
	if s.Proposed() != 2 {
		t.Errorf("got %d proposals, want 2, for the two valid PUTs", s.Proposed())
	}
}

func TestDisabledFeaturesReturn501WithTheirName(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a").is(201)
	for request, name := range map[string]string{
		"GET /ui/":     "web UI",
		"GET /metrics": "metrics",
	} {
		a := s.do(request).is(501)
		if name != "" && !strings.Contains(a.fails(501, wire.NotImplemented).Detail, name) {
			t.Errorf("%s returned %s, want a detail that names %q", request, a.body, name)
		}
	}
	s.do("GET /v1/znodes/a\nPrefer: return=minimal").is(200)
	if s.Proposed() != 1 {
		t.Errorf("got %d proposals, want 1, for the initial PUT", s.Proposed())
	}
}

// A write that was certainly not applied gets a retryable 503 or 429 with Retry-After, or a non-retryable 507 for a
// full disk. A write whose outcome is unknown, for example after a timeout, gets a non-retryable 504.
func TestWriteErrorsDistinguishNotAppliedFromUnknown(t *testing.T) {
	writes := []string{
		"PUT /v1/znodes/a\n\nx", "POST /v1/znodes/b", "DELETE /v1/znodes/a",
		"POST /v1/txn\nContent-Type: application/json\n\n{\"ops\":[{\"op\":\"set\",\"path\":\"/a\",\"data\":\"\"}]}",
	}
	for _, c := range []struct {
		faults    apitest.Faults
		status    int
		code      wire.Code
		retryable bool
	}{
		{apitest.Faults{Propose: command.ErrNoLeader}, 503, wire.NoLeader, true},
		{apitest.Faults{Propose: command.ErrBehind}, 503, wire.Behind, true},
		{apitest.Faults{Propose: command.ErrShuttingDown}, 503, wire.ShuttingDown, true},
		{apitest.Faults{Propose: command.ErrThrottled}, 429, wire.Throttled, true},
		{apitest.Faults{Propose: command.ErrDiskFull}, 507, wire.DiskFull, false},
		{apitest.Faults{Swallow: command.ErrUnknown}, 504, wire.OutcomeUnknown, false},
		{apitest.Faults{Hold: true}, 504, wire.OutcomeUnknown, false},
	} {
		for _, w := range writes {
			s := start(t, func(c *apitest.Config) { c.WriteWait = 5 * time.Millisecond })
			s.do("PUT /v1/znodes/a").is(201)
			s.Fail(c.faults)
			a := s.do(w).inCase("with the faults %+v", c.faults)
			p := a.fails(c.status, c.code)
			after := a.header.Get("Retry-After")
			if p.Retryable != c.retryable || (after != "") != c.retryable || c.retryable && !strings.Contains("1 2 3", after) {
				t.Errorf("%s failed with %s, retryable = %v and Retry-After %q, want retryable = %v and 1 to 3 seconds only if so", w, c.code, p.Retryable, after, c.retryable)
			}
		}
	}
}

func TestRetryAfterIsJittered(t *testing.T) {
	s := start(t)
	s.Fail(apitest.Faults{State: command.ErrShuttingDown})
	seen := map[string]bool{}
	for i := 0; len(seen) < 3 && i < 1000; i++ {
		seen[s.do("GET /v1/znodes").is(503).header.Get("Retry-After")] = true
	}
	if len(seen) != 3 {
		t.Errorf("Retry-After had the values %v, want three different ones", seen)
	}
}

// /livez fails only if a liveness check fails, and /readyz if any check does. With ?verbose, both list their checks.
// GET /v1/cluster reports the leader, if there is one. It works without a leader, as do /v1/limits and /openapi.yaml.
func TestHealthAndStatusRoutes(t *testing.T) {
	s := start(t)
	s.do("GET /livez").is(200).wantBody("{\"ok\":true,\"checks\":[]}\n")
	s.do("GET /readyz?verbose=false").is(200).wantBody("{\"ok\":true,\"checks\":[]}\n")
	for _, query := range []string{"?verbose", "?verbose=", "?verbose=true"} {
		if got := read[wire.Health](s.do("GET /readyz" + query).is(200)); len(got.Checks) != 2 || got.Checks[0].Name != "log" {
			t.Errorf("/readyz%s has the checks %v, want 2, starting with log", query, got.Checks)
		}
		if got := read[wire.Health](s.do("GET /livez" + query).is(200)); len(got.Checks) != 1 {
			t.Errorf("/livez%s has the checks %v, want 1", query, got.Checks)
		}
	}
	s.Fail(apitest.Faults{NoLeader: true, Checks: []httpapi.Check{{Name: "log", OK: true, Live: true}, {Name: "leader", Detail: "there is none"}}})
	s.do("GET /livez").is(200)
	if p := s.do("GET /readyz").fails(503, wire.NoLeader); len(p.Checks) != 2 || !strings.Contains(p.Detail, "leader (there is none)") {
		t.Errorf("/readyz returned %+v, want 2 checks and a detail that names the failed one", p)
	}
	s.Fail(apitest.Faults{Checks: []httpapi.Check{{Name: "log", Live: true, Detail: "stuck"}}})
	s.do("GET /livez").fails(500, wire.Internal)
	s.do("GET /readyz").fails(503, wire.Behind)
	s.do("HEAD /readyz").is(503)
	if c := read[wire.Cluster](s.do("GET /v1/cluster").is(200)); len(c.Members) != 1 || !c.Members[0].Leader || c.Leader != "n1" {
		t.Errorf("the cluster is %+v, want n1 as the only member and leader", c)
	}
	s.Fail(apitest.Faults{NoLeader: true})
	if c := read[wire.Cluster](s.do("GET /v1/cluster?verbose=false").is(200)); c.Leader != "" || c.Members[0].Leader {
		t.Errorf("the cluster is %+v, want no leader", c)
	}
	if l := read[wire.Limits](s.do("GET /v1/limits").is(200)); l.DataBytes != 1<<20 || l.WriteWaitMs != 10_000 || l.Requests != 4096 {
		t.Errorf("the limits are %+v, want the defaults of 1 MiB of data, a write wait of 10s and 4096 requests", l)
	}
	if spec := s.do("GET /openapi.yaml").is(200).has("Content-Type", "application/yaml").body; !strings.HasPrefix(spec, "openapi: 3.1") {
		t.Errorf("the spec begins with %.40q, want openapi: 3.1", spec)
	}
}

// A Host header that is neither local nor allowed gets 421, except on /readyz. The entry "*" allows every host.
func TestARequestForAnotherHostIsRefused(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.AllowedHosts = []string{"holt-1.Example:7070", "[fd00::1]", "10.1.1.1"} })
	for host, status := range map[string]int{
		"localhost": 200, "LOCALHOST:1": 200, "localhost.": 200, "127.0.0.1:9": 200, "127.9.9.9": 200, "[::1]:7070": 200, "[::1]": 200,
		"holt-1.example": 200, "HOLT-1.example:80": 200, "10.1.1.1:7070": 200, "[fd00::1]:7070": 200,
		"evil.example": 421, "evil.example:7070": 421, "localhost.evil.example": 421, "10.1.1.2.example": 421,
		"xlocalhost": 421, "holt-1.example.evil": 421,
	} {
		a := s.do("GET /v1/cluster\nHost: " + host).is(status)
		if status == 421 {
			a.fails(421, wire.WrongHost)
			s.do("PUT /v1/znodes/a\nHost: "+host).fails(421, wire.WrongHost)
			s.do("GET /metrics\nHost: "+host).fails(421, wire.WrongHost)
			s.do("GET /readyz\nHost: " + host).is(200) // A load balancer may use any name.
		}
	}
	any := start(t, func(c *apitest.Config) { c.AllowedHosts = []string{"*"} })
	any.do("GET /v1/cluster\nHost: evil.example").is(200)
}

// A write gets 403 if its Sec-Fetch-Site or Origin header shows that it comes from another origin. Same-origin writes,
// writes without these headers and cross-site reads succeed.
func TestCrossOriginWritesAreRejected(t *testing.T) {
	s := start(t)
	for header, status := range map[string]int{
		"Sec-Fetch-Site: cross-site": 403, "Sec-Fetch-Site: same-site": 403, "Sec-Fetch-Site: same-origin": 201, "Sec-Fetch-Site: none": 201,
		"Origin: http://evil.example": 403, "Origin: http://" + s.addr: 201, "Origin: null": 403, "User-Agent: curl": 201,
	} {
		a := s.do("PUT /v1/znodes/a\n" + header)
		if status == 403 {
			a.fails(403, wire.CrossOrigin)
			s.do("POST /v1/txn\n"+header+"\n\n{}").fails(403, wire.CrossOrigin)
			s.do("POST /v1/znodes/a\n"+header).fails(403, wire.CrossOrigin)
			s.do("DELETE /v1/znodes/a\n"+header).fails(403, wire.CrossOrigin)
		} else {
			a.is(status)
			s.do("DELETE /v1/znodes/a\n" + header).is(204)
		}
	}
	s.do("GET /v1/znodes\nSec-Fetch-Site: cross-site").is(200)
}

// If an unexpected error occurs after a write was committed, the response is a non-retryable 500 which says that the
// write may or may not have been applied.
func TestAnInternalErrorLeavesTheOutcomeUnknown(t *testing.T) {
	s := start(t)
	s.Fail(apitest.Faults{Swallow: errors.New("a fault after the commit")})
	if p := s.do("PUT /v1/znodes/a").fails(500, wire.Internal); p.Retryable || !strings.Contains(p.Detail, "may or may not") {
		t.Errorf("the problem is %+v, want it not to be retryable and to say that the write may or may not have been applied", p)
	}
	s.do("GET /v1/znodes/a").is(200)
}

// If a client closes its sending side while a request waits for the cluster, the 5xx response names that as the cause
// and does not claim that there is no leader.
func TestAHalfClosedConnectionGetsNoFalseNoLeaderError(t *testing.T) {
	s := start(t)
	s.Fail(apitest.Faults{Hold: true})
	for _, request := range []string{"GET /v1/znodes?consistency=linearizable", "PUT /v1/znodes/a", "POST /v1/sessions", "POST /v1/sync"} {
		conn := s.raw(request)
		if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		response, err := io.ReadAll(conn)
		text := string(response)
		if err != nil || !strings.HasPrefix(text, "HTTP/1.1 50") || !strings.Contains(text, "closed the sending side") || strings.Contains(text, "is no leader") {
			t.Errorf("%s got %q and the error %v, want a 503 or 504 that names the closed connection and not a missing leader", request, text, err)
		}
	}
}

// The detail of a 412 says if the znode was recreated or if the ETag does not belong to the route. It names neither
// cause for a plain version mismatch, or to a caller that may not read the znode.
func TestAFailedPreconditionGivesItsCause(t *testing.T) {
	const recreated, foreign = "deleted and created again", "is not an ETag of this route"
	s := start(t)
	s.client = s.unvalidatedClient()
	for _, path := range []string{"/a", "/secret"} {
		s.do("PUT /v1/znodes" + path).is(201)
		s.do("DELETE /v1/znodes" + path).is(204)
		s.do("PUT /v1/znodes" + path).is(201)
	}
	s.do("PUT /v1/acl/secret" + aclBody(modelGrants{"": "w"})).is(200)
	txn := func(path string) string {
		return "POST /v1/txn" + withJSON(`{"ops":[{"op":"set","path":"`+path+`","data":"","czxid":1}]}`)
	}
	for request, want := range map[string]string{
		"PUT /v1/znodes/a\nIf-Match: \"0.1\"":                               recreated,
		"DELETE /v1/znodes/a\nIf-Match: \"0.1\"":                            recreated,
		"GET /v1/znodes/a\nIf-Match: \"0.1\"":                               recreated,
		"GET /v1/children/a\nIf-Match: \"c0.1\"":                            recreated,
		"PUT /v1/acl/a\nIf-Match: \"a0.1\"" + aclBody(modelGrants{"": "r"}): recreated,
		txn("/a"): recreated,
		"PUT /v1/znodes/a\nIf-Match: \"5d41402abc\"":                       foreign,
		"PUT /v1/znodes/a\nIf-Match: \"a0.3\"":                             foreign,
		"DELETE /v1/znodes/a\nIf-Match: \"d1.77\"":                         foreign,
		"GET /v1/znodes/a\nIf-Match: \"null\"":                             foreign,
		"PUT /v1/acl/a\nIf-Match: \"0.3\"" + aclBody(modelGrants{"": "r"}): foreign,
		"PUT /v1/znodes/a\nIf-Match: \"7.3\"":                              "",
		"PUT /v1/znodes/a\nIf-Match: 7":                                    "",
		"PUT /v1/znodes/a\nIf-Match: \"0.1\", \"7.3\", \"x\"":              "",
		"PUT /v1/znodes/secret\nIf-Match: \"0.4\"":                         "",
		"PUT /v1/znodes/secret\nIf-Match: \"5d41402abc\"":                  "",
		txn("/secret"): "",
	} {
		detail := s.do(request).fails(412, wire.BadVersion).Detail
		for _, cause := range []string{recreated, foreign} {
			if strings.Contains(detail, cause) != (cause == want) {
				t.Errorf("%q has the detail %q, want the cause %q", request, detail, want)
			}
		}
	}
}

// A problem has limit and size exactly if a limit was exceeded.
func TestOnlyAnExceededLimitIsReported(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.MaxDataBytes = 10 })
	for _, tt := range []struct {
		op          string
		status      int
		limit, size int64 // -1 if absent
	}{
		{`{"op":"set","path":"/","data":"eleven long"}`, 413, 10, 11},
		{`{"op":"delete","path":"/none"}`, 404, -1, -1},
		{`{"op":"set_acl","path":"/none","acl":[{"scheme":"world","id":"anyone","perms":"r"}]}`, 404, -1, -1},
		{`{"op":"check_session","owner":"s9"}`, 410, -1, -1},
	} {
		a := s.do("POST /v1/txn" + withJSON(`{"ops":[`+tt.op+"]}")).is(tt.status)
		if p := read[wire.Problem](a); or(p.Limit, -1) != tt.limit || or(p.Size, -1) != tt.size {
			t.Errorf("%s returned %s, want the limit %d and the size %d", tt.op, a.body, tt.limit, tt.size)
		}
	}
}

// The problem for an oversized recursive delete has the size of the subtree, unless that could count unreadable znodes.
func TestAnOversizedDeleteDoesNotCountHiddenZnodes(t *testing.T) {
	s := start(t)
	createChildren(s, znode.MaxTreeDelete+1, 0)
	request := "POST /v1/txn" + withJSON(`{"ops":[{"op":"delete","path":"/app","recursive":true}]}`)
	if p := s.do(request).fails(413, wire.TooLarge); or(p.Size, -1) != znode.MaxTreeDelete+2 {
		t.Errorf("the size is %d, want %d", or(p.Size, -1), znode.MaxTreeDelete+2)
	}
	s.do("PUT /v1/znodes/app/secret?acl=world:anyone:cd").is(201)
	if p := s.do(request).fails(413, wire.TooLarge); p.Size != nil {
		t.Errorf("with an unreadable znode, the size is %d, want none", *p.Size)
	}
}

func TestATransactionWithAWrongVersionReportsTheCurrentOne(t *testing.T) {
	a := start(t).do("POST /v1/txn" + withJSON(`{"ops":[{"op":"check","path":"/","version":7}]}`))
	if p := a.fails(412, wire.BadVersion); or(p.CurrentVersion, -1) != 0 {
		t.Errorf("the problem is %s, want the current version 0", a.body)
	}
}

// rejectionHook is a proposer that passes each rejection to a function before it returns.
type rejectionHook struct {
	*apitest.Node
	rejected func(*znode.Result)
}

func (p rejectionHook) ProposeAllUntil(ctx context.Context, txns []znode.Txn, timeUp <-chan struct{}) ([]*znode.Result, error) {
	results, err := p.Node.ProposeAllUntil(ctx, txns, timeUp)
	if err == nil && results[0].Code != znode.OK {
		p.rejected(results[0])
	}
	return results, err
}

func afterRejections(f func(*znode.Result)) func(*apitest.Config) {
	return func(c *apitest.Config) { c.Proposer = rejectionHook{c.Reader.(*apitest.Node), f} }
}

func TestADeniedWriteReportsTheZxidAtWhichItWasDenied(t *testing.T) {
	var deniedAt znode.Zxid
	withClients(t, afterRejections(func(res *znode.Result) {
		deniedAt = res.Zxid
		time.Sleep(time.Second)
	}), func(c *testClients) {
		c.do(operator, "PUT /v1/znodes/a?acl=world:anyone:ra").is(201)
		denied := c.flood(modest, 1, "PUT /v1/znodes/a")[0]
		c.apply(znode.PutOp(znode.MustPath("/later"), ""))
		denied.wait().is(403).has("Holt-Zxid", fmt.Sprint(deniedAt))
	})
}

func TestCheckingTooManyDocumentsReportsTheLimit(t *testing.T) {
	s := start(t)
	createChildren(s, 200, 0)
	check := `{"op":"check","path":"/app","document":` + s.documentTag() + "}"
	a := s.do("POST /v1/txn" + withJSON(`{"ops":[`+strings.Repeat(check+",", 100)+check+"]}"))
	if p := a.fails(413, wire.TooLarge); or(p.Limit, -1) != 20_000 {
		t.Errorf("the limit is %d, want 20,000 znodes", or(p.Limit, -1))
	}
}

func TestSettingTheACLsOfTooMuchDataReportsTheLimit(t *testing.T) {
	s := start(t, afterRejections(func(res *znode.Result) { // A real case would need a gigabyte of data.
		res.Code = znode.TooLarge
		res.Ops[res.Failed].Code = znode.TooLarge
	}))
	a := s.do("POST /v1/txn" + withJSON(`{"ops":[{"op":"set_acl","path":"/none","acl":[{"scheme":"world","id":"anyone","perms":"r"}]}]}`))
	if p := a.fails(413, wire.TooLarge); or(p.Limit, -1) != 1<<30 || !strings.Contains(p.Detail, "ACLs") {
		t.Errorf("the problem is %s, want the limit of 1 GiB on changes of ACLs", a.body)
	}
}

func TestATransactionWithTooManyJSONValuesIsTooLarge(t *testing.T) {
	a := start(t).do("POST /v1/txn" + withJSON(`{"ops":[{"op":"set_acl","path":"/","acl":[`+strings.Repeat("{},", 300_000)+"{}]}]}"))
	if p := a.fails(413, wire.TooLarge); or(p.Limit, -1) != 278_528 {
		t.Errorf("the problem is %s, want the limit of 278,528 values", a.body)
	}
}
