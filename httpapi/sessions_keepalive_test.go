package httpapi_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
)

// In both JSON and NDJSON, a live session is renewed, and a closed or unknown one gets session_expired with its reason.
func TestBulkKeepaliveReturnsAResultForEachSession(t *testing.T) {
	s := start(t)
	alive, closed := s.open(), s.open()
	s.do("DELETE /v1/sessions/" + closed.ID).is(204)
	check := func(results []wire.KeepaliveResult) {
		t.Helper()
		if len(results) != 4 {
			t.Fatalf("got %d results, want 4", len(results))
		}
		for _, i := range []int{0, 3} {
			if r := results[i]; r.ID != alive.ID || r.Kept == nil || r.TimeoutMs != 10_000 || r.ExpiresInMs != 10_000 || r.Code != "" {
				t.Errorf("result %d, for the live session, is %+v with the lease %+v, want a renewal for 10s", i, r, r.Kept)
			}
		}
		for i, reason := range map[int]string{1: "closed", 2: "unknown"} {
			if r := results[i]; r.Kept != nil || r.Code != wire.SessionExpired || r.Reason != reason {
				t.Errorf("the %s session has the result %+v, want session_expired with that reason", reason, r)
			}
		}
	}
	ids := []string{alive.ID, closed.ID, unknownSessionID, alive.ID}
	list := `["` + strings.Join(ids, `", "`) + `"]`
	check(read[[]wire.KeepaliveResult](s.do("POST /v1/keepalive\nContent-Type: application/json\n\n"+list).is(200).has("Content-Type", "application/json")))
	lines := `"` + strings.Join(ids, "\"\n\n  \"") + "\"\r\n"
	a := s.do("POST /v1/keepalive\nContent-Type: application/x-ndjson\n\n"+lines).is(200).has("Content-Type", "application/x-ndjson; charset=utf-8")
	var results []wire.KeepaliveResult
	for line := range strings.Lines(a.body) {
		var r wire.KeepaliveResult
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatalf("decoding the line %q of the NDJSON response: %v", line, err)
		}
		results = append(results, r)
	}
	check(results)
	if s.Renewed() != 4 {
		t.Errorf("two bulk keepalives that each list the live session twice caused %d renewals, want 4", s.Renewed())
	}
	s.do("POST /v1/keepalive\nContent-Type: application/json\n\n[]").is(200).wantBody("[]\n")
	s.do("POST /v1/keepalive\nContent-Type: application/x-ndjson\n\n\n").is(200).wantBody("")
}

// A bulk keepalive with a malformed body or session ID gets 400 and renews nothing. The error names the invalid entry
// without revealing a valid ID. MaxKeepalives IDs are accepted, but one more, or an oversized body, gets 413.
func TestInvalidBulkKeepalivesAreRejected(t *testing.T) {
	s := start(t)
	o := s.open()
	id := `"` + o.ID + `"`
	for _, c := range []struct{ media, body string }{
		{"application/json", ""}, {"application/json", "{}"}, {"application/json", "[" + id + ",]"},
		{"application/json", "[null]"}, {"application/json", "[7]"}, {"application/json", "[" + id + "] x"}, {"application/json", `["` + o.Owner + `"]`},
		{"application/json", "[" + id + `,"x"]`}, {"application/json", "null"},
		{"application/x-ndjson", id + " " + id}, {"application/x-ndjson", o.Owner}, {"application/x-ndjson", id + "\n{}"},
		{"application/x-www-form-urlencoded", ""},
	} {
		s.do("POST /v1/keepalive\nContent-Type: "+c.media+"\n\n"+c.body).inCase("body %q", c.body).fails(400, wire.BadArguments)
	}
	if p := s.do("POST /v1/keepalive\n\n["+id+`,"s1"]`).fails(400, wire.BadArguments); !strings.Contains(p.Detail, "entry 1") || strings.Contains(p.Detail, o.ID) {
		t.Errorf("the detail is %q, want it to name entry 1 and no session ID", p.Detail)
	}
	if s.Renewed() != 0 {
		t.Errorf("the rejected requests caused %d renewals, want 0", s.Renewed())
	}
	full := "[" + id + strings.Repeat(","+id, httpapi.MaxKeepalives-1) + "]"
	if got := read[[]wire.KeepaliveResult](s.do("POST /v1/keepalive\nContent-Type: application/json\n\n" + full).is(200)); len(got) != httpapi.MaxKeepalives {
		t.Errorf("a keepalive with MaxKeepalives IDs returned %d results, want %d", len(got), httpapi.MaxKeepalives)
	}
	more := fmt.Sprintf("[%s,%s", id, full[1:])
	if p := s.do("POST /v1/keepalive\nContent-Type: application/json\n\n"+more).fails(413, wire.TooLarge); *p.Limit != httpapi.MaxKeepalives {
		t.Errorf("the problem's limit is %d, want %d", *p.Limit, httpapi.MaxKeepalives)
	}
	s.do("POST /v1/keepalive\nContent-Type: application/json\n\n"+strings.Repeat(" ", httpapi.MaxKeepaliveBodyBytes+1)).fails(413, wire.TooLarge)
}

// Holt-Restored tells a standby that a restore, and not an operator, has ended its session. That also holds after a second
// restore and on a lagging member. A member that cannot find out does not report the session as killed.
func TestKeepalivesTellARestoreFromAKill(t *testing.T) {
	withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
		restore := "PUT /v1/snapshot?replace=true\n\n" + s.do("GET /v1/snapshot").is(200).body
		wantHeader := func(o wire.SessionOpened, value string) {
			t.Helper()
			s.do("POST /v1/sessions/"+o.ID+"/keepalive").is(410).has("Holt-Restored", value)
			s.do("POST /v1/keepalive\n\n"+o.ID).is(200).has("Holt-Restored", value)
		}
		killed, restored := s.open(), s.open()
		stale := s.current()
		s.do("DELETE /v1/sessions/" + killed.Owner).is(204)
		for range 2 {
			s.do(restore).is(200)
			wantHeader(killed, "")
			wantHeader(restored, "true")
		}
		later := s.open()
		s.do("DELETE /v1/sessions/" + later.Owner).is(204)
		wantHeader(later, "")

		s.Fail(apitest.Faults{Old: stale})
		wantHeader(restored, "true")
		s.Fail(apitest.Faults{Old: stale, Linearizable: command.ErrNoLeader})
		if p := s.do("POST /v1/sessions/"+restored.ID+"/keepalive").fails(410, wire.SessionExpired); p.Reason != "unknown" {
			t.Errorf("a member that cannot catch up gave the reason %q, want unknown", p.Reason)
		}
	})
}

// The list may begin with a byte order mark.
func TestABulkKeepaliveInLinesRenewsTheLargestNumberOfSessions(t *testing.T) {
	withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
		s.do("POST /v1/keepalive\n\n\ufeff" + strings.Repeat(s.open().ID+"\n", httpapi.MaxKeepalives)).is(200)
		if n := s.Renewed(); n != httpapi.MaxKeepalives {
			t.Errorf("the request caused %d renewals, want %d", n, httpapi.MaxKeepalives)
		}
	})
}
