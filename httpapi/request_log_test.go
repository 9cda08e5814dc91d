package httpapi_test

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service/audit"
	"holt/internal/service/limits"
	"holt/internal/service/login"
	"holt/raftfsm/acl"
	"holt/raftfsm/command"
	"holt/tests/testutil"
	"holt/tests/tier"
)

// logging starts a server with a JSON log. The returned function waits for n access log lines and returns all of them.
func logging(t *testing.T, level slog.Level, access bool) (*server, func(n int) []map[string]any) {
	log := &testutil.Buffer{}
	s := start(t, func(c *apitest.Config) {
		c.AccessLog = access
		c.Logger = slog.New(slog.NewJSONHandler(log, &slog.HandlerOptions{Level: level}))
	})
	return s, func(n int) []map[string]any {
		t.Helper()
		var lines []map[string]any
		logged := patiently.Until(func() bool {
			lines = nil
			for line := range strings.Lines(log.String()) {
				var l map[string]any
				if err := json.Unmarshal([]byte(line), &l); err != nil {
					t.Fatalf("decoding a log line: %v: %s", err, line)
				}
				if l["msg"] == "request" {
					lines = append(lines, l)
				}
			}
			return len(lines) >= n
		})
		if !logged {
			t.Fatalf("timed out with %d requests in the access log, want %d:\n%s", len(lines), n, log)
		}
		return lines
	}
}

// Each line has a fixed set of fields, such as the method, route, path, status, zxid and duration. A request ID from
// the client is logged and echoed in the response. Other requests get distinct generated IDs, which are not sent back.
func TestAccessLogHasOneLinePerRequest(t *testing.T) {
	s, lines := logging(t, slog.LevelInfo, true)
	s.do("PUT /v1/znodes/a?mode=persistent\nX-Request-Id: deploy-17.b_2\n\nfour").is(201).has("X-Request-Id", "deploy-17.b_2")
	s.do("GET /v1/znodes/a").is(200).has("X-Request-Id", "")
	s.do("GET /v1/znodes/none").is(404)
	s.do("GET /nothing?secret=1").is(404)
	got := lines(4)
	fields := []string{"bytes", "level", "method", "msg", "path", "remote", "request_id", "route", "status", "time", "took_ms", "zxid"}
	if is := slices.Sorted(maps.Keys(got[0])); !slices.Equal(is, fields) {
		t.Errorf("the logged fields are %q, want %q", is, fields)
	}
	for i, want := range []map[string]any{
		{"method": "PUT", "route": "/v1/znodes/*", "path": "/v1/znodes/a", "status": 201.0, "zxid": 1.0, "request_id": "deploy-17.b_2", "level": "INFO"},
		{"method": "GET", "route": "/v1/znodes/*", "path": "/v1/znodes/a", "status": 200.0, "zxid": 1.0, "bytes": 4.0},
		{"method": "GET", "route": "/v1/znodes/*", "status": 404.0},
		{"method": "GET", "route": "", "path": "/nothing", "status": 404.0},
	} {
		for k, v := range want {
			if got[i][k] != v {
				t.Errorf("line %d of the access log: %s is %v, want %v", i, k, got[i][k], v)
			}
		}
	}
	generatedID := regexp.MustCompile(`^[0-9a-f]{16}$`)
	if one, two := got[1]["request_id"].(string), got[2]["request_id"].(string); !generatedID.MatchString(one) || !generatedID.MatchString(two) || one == two {
		t.Errorf("the generated request IDs are %q and %q, want distinct ones of 16 hex digits", one, two)
	}
	if took := got[0]["took_ms"].(float64); took <= 0 || took > 10_000 {
		t.Errorf("took_ms is %v, want a value in (0, 10000]", took)
	}
}

// The log omits session IDs, idempotency keys, data and query strings.
func TestAccessLogContainsNoSecrets(t *testing.T) {
	s, lines := logging(t, slog.LevelInfo, true)
	o := s.open()
	s.do("PUT /v1/znodes/a?mode=ephemeral\nIdempotency-Key: topsecretkey\nX-Request-Id: mine\n\ntopsecretdata" + "").is(400) // no session
	s.do("PUT /v1/znodes/a\nHolt-Session: " + o.ID + "\nIdempotency-Key: topsecretkey\n\ntopsecretdata").is(201)
	s.do("GET /v1/children/?prefix=topsecretprefix&limit=2").is(200)
	s.do("POST /v1/sessions/" + o.ID + "/keepalive").is(200)
	s.do("DELETE /v1/sessions/" + o.ID).is(204)
	for _, l := range lines(6) {
		b, err := json.Marshal(l)
		if err != nil {
			t.Fatal(err)
		}
		if text := strings.ToLower(string(b)); strings.Contains(text, "topsecret") || strings.Contains(text, o.ID) {
			t.Errorf("the access log contains a secret: %s", text)
		}
	}
}

// An X-Request-Id that is too long, is repeated or has unusual characters is not echoed, and the log has another ID for
// the request. A valid ID of up to 64 bytes is echoed, even in an error response. Without AccessLog, requests are
// logged at the debug level.
func TestInvalidRequestIDsAreIgnored(t *testing.T) {
	s, lines := logging(t, slog.LevelDebug, false)
	for i, id := range []string{strings.Repeat("x", 65), "a b", "a\tb", "é", `"`, "a\nX-Request-Id: b"} {
		s.do("GET /v1/limits\nX-Request-Id: "+id).is(200).has("X-Request-Id", "")
		l := lines(i + 1)[i]
		if l["request_id"] == id || l["level"] != "DEBUG" {
			t.Errorf("the request with ID %q was logged as %v, want another ID at level DEBUG", id, l)
		}
	}
	s.do("GET /v1/limits\nX-Request-Id: "+strings.Repeat("x", 64)).has("X-Request-Id", strings.Repeat("x", 64))
	s.do("GET /v1/nothing\nX-Request-Id: az-AZ-09").is(404).has("X-Request-Id", "az-AZ-09")
}

func TestAccessLogIsOffByDefault(t *testing.T) {
	s, lines := logging(t, slog.LevelInfo, false)
	s.do("GET /v1/limits\nX-Request-Id: heard").is(200).has("X-Request-Id", "heard")
	if got := lines(0); len(got) != 0 {
		t.Errorf("logged %v, want no requests", got)
	}
}

// A stream gets one line in the access log when it ends, with its route, size and duration. The access log wraps the
// ResponseWriter, which must not break flushing or write deadlines.
func TestStreamsAreLoggedWhenTheyEnd(t *testing.T) {
	tier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		log := &testutil.Buffer{}
		w := newStreamServer(t, newPipes(), func(c *apitest.Config) {
			c.AccessLog = true
			c.Logger = slog.New(slog.NewJSONHandler(log, nil))
		})
		w.do("create /a")
		good, stuck := w.watch("/v1/watch/a"), w.rawWatch("/v1/watch/a")
		good.wantEvents(mark("open", 1))
		readUntil(t, stuck, "event: open")
		good.wantEvents(message(w.do("set /a x"), "NodeDataChanged /a"))
		time.Sleep(httpapi.DefaultStreamWriteTimeout + time.Second)
		synctest.Wait()
		if n, _ := w.Hub.Streams(); n != 1 {
			t.Errorf("%d streams remain, want only the one that is read", n)
		}
		good.leave()
		synctest.Wait()
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		var last struct {
			Route string
			Bytes int
			Took  float64 `json:"took_ms"`
		}
		if err := json.Unmarshal([]byte(lines[len(lines)-1]), &last); err != nil {
			t.Fatalf("decoding the last line of the access log %q: %v, want a JSON line for each stream", lines, err)
		}
		if len(lines) != 2 || last.Route != "/v1/watch/*" || last.Bytes < 100 || last.Took != 11_000 {
			t.Errorf("the log has %d lines and ends with %+v, want 2, the last for a watch of 11 seconds and at least 100 bytes", len(lines), last)
		}
		_ = stuck.Close()
	})
}

func TestAccessLogRecordsAPipeline(t *testing.T) {
	tier.Race(t)
	s, lines := logging(t, slog.LevelInfo, true)
	s.do("POST /v1/pipeline\nContent-Type: application/x-ndjson\n\n" + `{"op":"put","path":"/a","data":"x"}` + "\n" + `{"op":"get","path":"/a"}` + "\n").is(200)
	if got := lines(1)[0]; got["route"] != "/v1/pipeline" || got["bytes"].(float64) < 20 {
		t.Errorf("the log line is %v, want the route /v1/pipeline and at least 20 bytes", got)
	}
}

// auditedServer is a server with an audit log, the superuser root, and the users ann and bob.
type auditedServer struct {
	*server
	output  testutil.Buffer
	checked int // the number of lines that next has returned
}

func startAudited(t *testing.T, change ...func(*apitest.Config)) *auditedServer {
	s := &auditedServer{}
	log := audit.New(audit.Config{Destination: &s.output, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(log.Close)
	s.server = start(t, func(c *apitest.Config) {
		c.Audit, c.Login.Super = log, acl.DigestOf("root", "root").Name
		c.Login.Users = &fakeUsers{of: map[string]string{"ann": "ann", "bob": "bob", "cid": "topsecret-password"}}
		for _, f := range change {
			f(c)
		}
	})
	return s
}

// next waits for the next line of the audit log.
func (s *auditedServer) next() (r audit.Record) {
	s.t.Helper()
	if !patiently.Until(func() bool { return strings.Count(s.output.String(), "\n") > s.checked }) {
		s.t.Fatalf("timed out waiting for line %d of the audit log, which contains:\n%s", s.checked+1, s.output.String())
	}
	if err := json.Unmarshal([]byte(strings.Split(s.output.String(), "\n")[s.checked]), &r); err != nil {
		s.t.Fatalf("decoding line %d of the audit log: %v\n%s", s.checked+1, err, s.output.String())
	}
	s.checked++
	return r
}

// expect checks the next line, so a missing line and an extra line both fail. It compares the zxid only if want has one,
// and never the details of a change.
func (s *auditedServer) expect(want audit.Record) {
	s.t.Helper()
	got := s.next()
	want.Time, want.Protocol, want.Address = got.Time, "http", netip.MustParseAddr("127.0.0.1")
	want.Change = got.Change
	if want.Zxid == 0 {
		want.Zxid = got.Zxid
	}
	if !reflect.DeepEqual(got, want) || time.Since(got.Time).Abs() > time.Hour {
		s.t.Fatalf("line %d of the audit log:\n got %+v\nwant %+v, with a time within an hour of now", s.checked, got, want)
	}
}

const jsonBody = "\nContent-Type: application/json\n\n"

// Each write, whether a single request, a transaction or a pipeline line, gets one audit record with its user, paths
// and result. This includes replays, rejections and unknown outcomes. Reads get no record.
func TestAuditLogRecordsWrites(t *testing.T) {
	s := startAudited(t)
	s.do("PUT /v1/znodes/a" + basic("ann") + "\nIdempotency-Key: k\n\nx").is(201)
	s.expect(audit.Record{User: "ann", Op: "put", Paths: []string{"/a"}, Result: "ok", Zxid: 1})
	s.do("PUT /v1/znodes/a" + basic("ann") + "\nIdempotency-Key: k\n\nx").is(201)
	s.expect(audit.Record{User: "ann", Op: "put", Paths: []string{"/a"}, Result: "ok", Zxid: 1, Replayed: true})

	s.do("GET /v1/znodes/a").is(200)
	s.do("GET /v1/znodes/missing").is(404)
	s.do("POST /v1/txn" + jsonBody + `{"ops":[{"op":"get","path":"/a"}]}`).is(200)
	s.do("POST /v1/txn" + jsonBody + `{"ops":[{"op":"create","path":"/a/n-","mode":"persistent_sequential"},{"op":"set","path":"/a","data":"y"}]}`).is(200)
	s.expect(audit.Record{Op: "txn", Ops: []string{"create", "set"}, Paths: []string{"/a/n-0000000000", "/a"}, Result: "ok", Zxid: 2})

	s.run(`{"op":"create","path":"/b"}`+"\n"+`{"op":"create","path":"/c/d"}`+"\n", basic("bob")[1:])
	s.expect(audit.Record{User: "bob", Op: "create", Paths: []string{"/b"}, Result: "ok", Zxid: 3})
	s.expect(audit.Record{User: "bob", Op: "create", Paths: []string{"/c/d"}, Result: "no_node", FailedPath: "/c"})

	s.do("DELETE /v1/znodes/a?recursive=true" + basic("bob"))
	s.expect(audit.Record{User: "bob", Op: "delete_recursive", Paths: []string{"/a"}, Result: "ok", Zxid: 4, Deleted: 2})

	s.Fail(apitest.Faults{Swallow: command.ErrUnknown})
	s.do("PUT /v1/znodes/u").is(504)
	s.expect(audit.Record{Op: "put", Paths: []string{"/u"}, Result: "outcome_unknown"})
	s.run(`{"op":"create","path":"/v"}` + "\n")
	s.expect(audit.Record{Op: "create", Paths: []string{"/v"}, Result: "outcome_unknown"})
}

// Each read, write or administrative request that gets 403 produces exactly one audit record. An export that merely
// omits an unreadable znode produces none.
func TestAuditLogRecordsEachDenialOnce(t *testing.T) {
	s := startAudited(t)
	s.do("PUT /v1/znodes/a?acl=auth::cdrwa" + basic("ann")).is(201)
	s.next()
	s.do("GET /v1/tree/" + basic("bob")).is(200) // It omits /a, which is not a denial.
	for _, route := range []string{"znodes", "children", "acl", "tree"} {
		s.do("GET /v1/" + route + "/a" + basic("bob")).is(403)
		s.expect(audit.Record{User: "bob", Op: "read", Paths: []string{"/a"}, Request: "GET /v1/" + route + "/*", Result: "no_auth"})
	}
	s.do("PUT /v1/znodes/a/b" + basic("bob")).is(403)
	s.expect(audit.Record{User: "bob", Op: "put", Paths: []string{"/a/b"}, Result: "no_auth", FailedPath: "/a"})
	s.do("POST /v1/txn" + jsonBody + `{"ops":[{"op":"get","path":"/a"}]}`).is(403)
	s.expect(audit.Record{Op: "get", Paths: []string{"/a"}, Result: "no_auth", FailedPath: "/a"})
	s.do("DELETE /v1/sessions/s1" + basic("bob")).is(403)
	s.expect(audit.Record{User: "bob", Op: "write", Request: "DELETE /v1/sessions/{id}", Result: "no_auth"})
	s.do("GET /v1/snapshot" + basic("bob")).is(403)
	s.expect(audit.Record{User: "bob", Op: "save_snapshot", Result: "no_auth"})
	s.do("PUT /v1/znodes/end").is(201) // A duplicate of the last denial would precede this record.
	s.expect(audit.Record{Op: "put", Paths: []string{"/end"}, Result: "ok"})
}

// Each failed login gets an audit record, including one that is rate-limited. The record has the user name only if that
// user exists, because an unknown name may be a password in the wrong field.
func TestAuditLogRecordsFailedLogins(t *testing.T) {
	s := startAudited(t)
	failed := audit.Record{Op: "login", Request: "GET /v1/whoami", Result: "auth_failed"}
	s.do("GET /v1/whoami" + basicAuth("a password in the wrong field", "")).is(401)
	s.expect(failed)
	s.do("GET /v1/whoami\nAuthorization: Nonsense").is(401)
	s.expect(failed)
	failed.UnverifiedUser = "ann"
	for n := range 10 * login.MaxFailedLogins {
		if s.do("GET /v1/whoami"+basicAuth("ann", strings.Repeat("x", n+1))).status == 429 {
			break
		}
		s.expect(failed)
	}
	failed.Result = "throttled"
	s.expect(failed)
}

// The audit log records membership changes, a leadership transfer, the opening and killing of a session, a backup and a
// restore, each with its caller and result.
func TestAuditLogRecordsAdministrativeActions(t *testing.T) {
	s := startAudited(t)
	root := basic("root")
	s.do("POST /v1/cluster/members" + root + jsonBody + `{"id":"n4","raft_addr":"n4:7071","url":"http://n4:7070"}`).is(201)
	s.expect(audit.Record{User: "root", Op: "add_member", Target: "n4", Result: "ok"})
	s.do("POST /v1/cluster/leader" + root + jsonBody + `{"id":"n4"}`).is(200)
	s.expect(audit.Record{User: "root", Op: "transfer_leadership", Target: "n4", Result: "ok"})
	s.Fail(apitest.Faults{Change: command.ErrUnknown})
	s.do("DELETE /v1/cluster/members/n4" + root).is(504)
	s.expect(audit.Record{User: "root", Op: "remove_member", Target: "n4", Result: "outcome_unknown"})
	s.Fail(apitest.Faults{})

	owner := s.open().Owner
	s.expect(audit.Record{Op: "open_session", Session: owner, Result: "ok"})
	s.do("DELETE /v1/sessions/" + owner + root).is(204)
	s.expect(audit.Record{User: "root", Op: "kill_session", Target: owner, Result: "ok"})

	backup := s.do("GET /v1/snapshot" + root).is(200).body
	s.expect(audit.Record{User: "root", Op: "save_snapshot", Result: "ok", Zxid: 2})
	s.do("PUT /v1/snapshot" + root + "\nContent-Type: application/octet-stream\n\n" + backup).is(200)
	s.expect(audit.Record{User: "root", Op: "restore_snapshot", Result: "ok"})
}

// The audit log contains no password, password hash, session ID, idempotency key or znode data. It identifies a session
// by its public name.
func TestAuditLogContainsNoSecrets(t *testing.T) {
	s := startAudited(t)
	cid := basicAuth("cid", "topsecret-password")
	session := s.open()
	s.next()
	s.do("PUT /v1/znodes/a?acl=auth::cdrwa" + cid + "\nHolt-Session: " + session.ID + "\nIdempotency-Key: topsecret-key\n\ntopsecret-data").is(201)
	s.expect(audit.Record{User: "cid", Session: session.Owner, Op: "put", Paths: []string{"/a"}, Result: "ok"})
	s.do("POST /v1/sessions/" + session.ID + "/keepalive" + basicAuth("cid", "topsecret-typo")).is(401)
	s.next()
	s.do("DELETE /v1/sessions/" + session.ID).is(204)
	s.expect(audit.Record{Session: session.Owner, Op: "close_session", Result: "ok"})
	for _, secret := range []string{"topsecret", session.ID, acl.DigestOf("cid", "topsecret-password").Name[len("cid:"):]} {
		if strings.Contains(s.output.String(), secret) {
			t.Errorf("the audit log contains %q:\n%s", secret, s.output.String())
		}
	}
}

// The access log has a verified name in the field "user", and a name that was not checked in "unverified_user".
func TestAccessLogNamesTheUser(t *testing.T) {
	s, lines := logging(t, slog.LevelInfo, true)
	s.do("GET /v1/whoami" + basic("ann")).is(200)
	if l := lines(1)[0]; l["unverified_user"] != "ann" || l["user"] != nil {
		t.Errorf("a name that was not checked is logged as %v, want unverified_user ann and no user", l)
	}
	verified := start(t, func(c *apitest.Config) { c.AccessLog, c.Login.Super = true, acl.DigestOf("root", "root").Name })
	verified.do("GET /v1/whoami" + basic("root")).is(200)
	eventually(t, "the access log names the user", func() bool { return strings.Contains(verified.log.String(), " user=root") })
}

// The audit log records the creation of a user, a token and a policy. A denied request with the token is recorded under
// its user's name, without the token.
func TestAuditLogRecordsAccountsAndPolicies(t *testing.T) {
	s := startAudited(t)
	root := basic("root") + jsonBody
	s.do("PUT /v1/users/dan" + root + `{"groups":["pay"]}`).is(201)
	s.expect(audit.Record{User: "root", Op: "set_user", Target: "dan", Result: "ok"})
	token := read[struct{ Token string }](s.do("POST /v1/users/dan/tokens" + root + `{}`).is(201)).Token
	s.expect(audit.Record{User: "root", Op: "create_token", Target: "dan", Result: "ok"})
	s.do("PUT /v1/policies/pay" + root + `{"acl":[{"scheme":"group","id":"pay","perms":"r"}]}`)
	s.expect(audit.Record{User: "root", Op: "set_policy", Paths: []string{"/pay"}, Result: "ok"})
	s.do("PUT /v1/znodes/pay\nAuthorization: Bearer " + token).is(403)
	if r := s.next(); r.User != "dan" || r.Result != "no_auth" || strings.Contains(s.output.String(), token) {
		t.Errorf("the denial is recorded as %+v, want no_auth for dan and no token in the log:\n%s", r, s.output.String())
	}
}

// Each request gets one line with the fields that apply to it, or none if it is neither a write nor a denial.
func TestAuditLinesDescribeEachKindOfRequest(t *testing.T) {
	s := startAudited(t, withAccounts, func(c *apitest.Config) { c.Login.Users = nil })
	root := basic("root")
	s.do("PUT /v1/znodes/app" + basic("eve")).is(201)
	s.expect(audit.Record{UnverifiedUser: "eve", Op: "put", Paths: []string{"/app"}, Result: "ok"})
	s.do("GET /v1/znodes/none").is(404)
	s.do("PUT /v1/znodes/app\nIf-Match: *").is(200)
	s.expect(audit.Record{Op: "txn", Ops: []string{"check", "set"}, Paths: []string{"/", "/app"}, Result: "ok"})
	checks := strings.Repeat(`{"op":"check","path":"/app","document":`+s.documentTag()+`},`, 9)
	s.do(txn(checks + `{"op":"create","path":"/b"}`)).is(200)
	s.expect(audit.Record{Op: "txn", Ops: []string{"create"}, Paths: []string{"/b"}, Result: "ok"})
	s.do("POST /v1/znodes/none/n-?mode=persistent_sequential").is(404)
	if r := s.next(); r.Result != "no_node" {
		t.Errorf("a sequential znode without a parent is recorded as %+v, want no_node", r)
	}

	s.putUser("ann", root+"\nIf-Match: *", `{"groups":["pay"]}`).is(404)
	if r := s.next(); r.FailedPath != "" || r.Change.GroupsAdded != nil {
		t.Errorf("a rejected change is recorded as %+v with %+v, want no path and no added groups", r, r.Change)
	}
	s.addUser("ann")
	s.next()
	token := read[wire.IssuedToken](s.do("POST /v1/users/ann/tokens" + root + jsonBody + `{"ttl":"1h"}`).is(201))
	if got := s.next().Change.TokenExpires; !got.Equal(token.Expires) {
		t.Errorf("the recorded expiry is %s, want %s", got, token.Expires)
	}
	s.Fail(apitest.Faults{State: command.ErrBehind, Linearizable: command.ErrNoLeader})
	s.do("GET /v1/snapshot" + basic("ann")).is(503) // The login has not failed.
	s.Fail(apitest.Faults{Propose: command.ErrNoLeader})
	s.do("POST /v1/sessions").is(503)
	s.expect(audit.Record{Op: "open_session", Result: "no_leader"})
	s.Fail(apitest.Faults{})

	first := s.open()
	s.next()
	second := read[wire.SessionOpened](s.do("POST /v1/sessions" + as(first)).is(201))
	s.expect(audit.Record{Op: "open_session", Session: second.Owner, Result: "ok"})
	s.do(txn(`{"op":"check_session","owner":"`+first.Owner+`"}`, `{"op":"create","path":"/d"}`)).is(200)
	s.expect(audit.Record{Op: "txn", Ops: []string{"check_session", "create"}, Paths: []string{"", "/d"}, Result: "ok"})
	s.do("PUT /v1/znodes/closed?acl=world:anyone:w").is(201)
	s.next()
	s.do(setWatch(first, "/closed", "data")).is(403)
	if r := s.next(); !slices.Equal(r.Paths, []string{"/closed"}) {
		t.Errorf("a denied watch is recorded as %+v, want the path /closed", r)
	}
	s.Expire(ownerOf(t, first))
	s.do("PUT /v1/znodes/e" + as(first)).is(410)
	s.expect(audit.Record{Op: "put", Paths: []string{"/e"}, Session: first.Owner, Result: "session_expired"})
}

// The client of a download that was cut off may have a part of the data.
func TestAnInterruptedBackupIsAuditedAsAnUnknownOutcome(t *testing.T) {
	s := startAudited(t)
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	c := &testClients{server: s.server, ctx: ctx}
	call := c.begin("127.0.0.1", "GET /v1/snapshot\nUnread: true"+basic("root"), nil)
	eventually(t, "the download has begun", func() bool { return c.usage(limits.Backups).InUse == 1 })
	disconnect()
	call.wait()
	s.expect(audit.Record{User: "root", Op: "save_snapshot", Result: "outcome_unknown"})
}

func TestALoginThatIsRevokedDuringAnImportIsAudited(t *testing.T) {
	s := startAudited(t, withAccounts)
	s.addUser("dan")
	s.next()
	c := &testClients{server: s.server, ctx: t.Context()}
	body, upload := io.Pipe()
	defer upload.Close()
	call := c.begin("127.0.0.1", "PUT /v1/tree/a"+basic("dan"), body)
	_, _ = io.WriteString(upload, leaf("/a", "")) // The line ends with the body.
	s.do("DELETE /v1/users/dan" + basic("root")).is(204)
	upload.Close()
	call.wait().is(401)
	if ops := []string{s.next().Op, s.next().Op}; !slices.Contains(ops, "login") {
		t.Errorf("the audit log has the ops %q, want a failed login", ops)
	}
}
