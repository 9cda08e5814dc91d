package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

const withJSONBody = "\nContent-Type: application/json\n\n"

// Quotas can be set, read with their usage, listed and removed. A write beyond a hard quota gets 507 until the quota is
// removed, while a write beyond a soft quota succeeds.
func TestQuotasAreSetReadListedAndRemoved(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/app/a?parents=true\n\nfour").is(201)
	s.do("GET /v1/quotas/app").fails(404, wire.NoQuota)
	s.do("GET /v1/quotas?all=true").is(200).wantBody(`{"quotas":[]}` + "\n")
	hard := `{"path":"/app","count":2,"hard":true,"used_count":2,"used_bytes":4,"exceeded":false}`
	soft := `{"path":"/","bytes":0,"hard":false,"used_count":3,"used_bytes":4,"exceeded":true}`
	s.do("PUT /v1/quotas/app" + withJSONBody + `{"count":2,"hard":true}`).is(200).wantBody(hard + "\n")
	s.do("PUT /v1/quotas" + withJSONBody + `{"bytes":0}`).is(200).wantBody(soft + "\n")
	s.do("GET /v1/quotas/app").is(200).wantBody(hard + "\n")
	s.do("GET /v1/quotas?all=true").is(200).wantBody(`{"quotas":[` + soft + "," + hard + "]}\n")
	s.do("GET /v1/quotas/app?all=true").is(200).wantBody(`{"quotas":[` + hard + "]}\n")

	if p := s.do("PUT /v1/znodes/app/b\n\nx").fails(507, wire.QuotaExceeded); p.Path != "/app" || !strings.Contains(p.Detail, "hard quota of /app") {
		t.Errorf("the rejection is %+v, want it to name the hard quota of /app", p)
	}
	txn := `{"ops":[{"op":"create","path":"/app/b"},{"op":"create","path":"/other"}]}`
	if p := s.do("POST /v1/txn"+withJSONBody+txn).fails(507, wire.QuotaExceeded); p.Failed == nil || *p.Failed != 0 {
		t.Errorf("the transaction was rejected at op %d (-1 if absent), want op 0", or(p.Failed, -1))
	}
	s.do("PUT /v1/znodes/other\n\nbeyond the soft quota").is(201)

	s.do("DELETE /v1/quotas/app\nIdempotency-Key: k").is(204)
	s.do("DELETE /v1/quotas/app\nIdempotency-Key: k").is(204).has("Idempotent-Replayed", "true")
	s.do("DELETE /v1/quotas/app").fails(404, wire.NoQuota)
	s.do("PUT /v1/znodes/app/b\n\nx").is(201)
}

func TestAnInvalidQuotaChangesNothing(t *testing.T) {
	s := start(t)
	before := s.bytes()
	for _, body := range []string{`{}`, `{"hard":true}`, `{"count":-1,"bytes":1}`, `{"bytes":-1}`, `{"count":1.5}`, `{"count":"1"}`, `{"bytes":9007199254740992}`, `{"count":1,"soft":true}`, `[`} {
		s.do("PUT /v1/quotas/app"+withJSONBody+body).fails(400, wire.BadArguments)
	}
	if s.bytes() != before {
		t.Error("the rejected quota requests changed the state")
	}
}

// Once an ACL exists, an ordinary user can neither change quotas nor end other sessions, and sees only the quotas of
// paths that it may read.
func TestQuotasRespectPermissions(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/quotas/vault/" + secretMarker + withJSONBody + `{"count":5}`).is(200)
	s.do("PUT /v1/znodes/vault?acl=auth::cdrwa" + basic("ann")).is(201)
	s.do("PUT /v1/quotas/vault"+basic("ann")+withJSONBody+`{"count":5}`).fails(403, wire.NoAuth)
	s.do("DELETE /v1/quotas/vault/"+secretMarker+basic("ann")).fails(403, wire.NoAuth)
	s.do("DELETE /v1/sessions?name=x"+basic("ann")).fails(403, wire.NoAuth)
	s.do("DELETE /v1/sessions/s1?expire=true"+basic("ann")).fails(403, wire.NoAuth)
	s.do("GET /v1/quotas/vault"+basic("bob")).fails(403, wire.NoAuth)
	for user, want := range map[string]int{"ann": 1, "bob": 0} {
		if got := read[wire.Quotas](s.do("GET /v1/quotas?all=true" + basic(user)).is(200)); len(got.Quotas) != want {
			t.Errorf("%s sees %+v, want %d quotas", user, got, want)
		}
	}
}

// A restore that exceeds HOLT_QUOTA_BYTES gets 507 and changes nothing. An import gets 507 when it reaches the quota,
// and keeps the znode that it has already created. GET /v1/cluster reports the quota and the size of the state.
func TestImportsAndRestoresRespectTheStateSizeQuota(t *testing.T) {
	large := start(t)
	for i := range 3 {
		large.do(fmt.Sprintf("PUT /v1/znodes/%d\n\n%s", i, strings.Repeat("x", 1<<20))).is(201)
	}
	s := start(t)
	s.SetSettings(znode.Settings{QuotaBytes: 1_500_000})
	before := s.bytes()
	s.do("PUT /v1/snapshot\nContent-Type: application/octet-stream\n\n"+large.bytes()).fails(507, wire.QuotaExceeded)
	if s.bytes() != before {
		t.Error("the rejected restore changed the state")
	}
	export := large.do("GET /v1/tree?include=data").is(200).body
	p := s.do("PUT /v1/tree\nContent-Type: application/x-ndjson\n\n"+export).fails(507, wire.QuotaExceeded)
	if !strings.Contains(p.Detail, "HOLT_QUOTA_BYTES") || p.Loaded == nil || p.Loaded.Made != 1 {
		t.Errorf("the import was rejected with %q after %+v, want it to name HOLT_QUOTA_BYTES after one created znode", p.Detail, p.Loaded)
	}
	if size := read[wire.Cluster](s.do("GET /v1/cluster").is(200)).StateSize; size.QuotaBytes != 1_500_000 || size.StateBytes < 1<<20 {
		t.Errorf("the size is %+v, want a quota of 1500000 and at least 1 MiB in use", size)
	}
}

// DELETE /v1/sessions ends the sessions that match an exact name, a client address or network, or both. A missing or
// invalid filter gets 400.
func TestSessionsAreKilledByAddressAndName(t *testing.T) {
	s := start(t)
	for name, n := range map[string]int{"leak": 300, "leak-2": 1, "other": 2} {
		for range n {
			s.do("POST /v1/sessions?name=" + name).is(201)
		}
	}
	for _, query := range []string{"", "?name=", "?from=", "?from=host.example", "?from=127.0.0.1/33"} {
		s.do("DELETE /v1/sessions"+query).fails(400, wire.BadArguments)
	}
	for _, c := range []struct {
		query  string
		killed int
	}{{"from=10.0.0.0/8", 0}, {"from=10.0.0.1&name=leak", 0}, {"name=leak", 300}, {"from=127.0.0.1&name=leak-2", 1}, {"from=127.0.0.0/8", 2}} {
		killed := 0
		for done := (wire.SessionsKilled{Remaining: 1}); done.Remaining > 0; killed += done.Killed {
			done = read[wire.SessionsKilled](s.do("DELETE /v1/sessions?" + c.query).is(200))
		}
		if killed != c.killed {
			t.Errorf("%s killed %d sessions, want %d", c.query, killed, c.killed)
		}
	}
	s.do("GET /v1/sessions").wantBody(`{"sessions":[],"next":""}` + "\n")
}

func TestAQuotaCanBeReadBeforeItsZnodeExists(t *testing.T) {
	s := start(t)
	set := s.do("PUT /v1/quotas/app" + withJSONBody + `{"count":2}`).is(200)
	s.do("GET /v1/quotas/app").is(200).wantBody(set.body)
}
