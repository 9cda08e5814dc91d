package httpapi_test

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

func behindAProxy(c *apitest.Config) {
	c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
}

// listed returns the public names of the matching sessions, which it reads in pages of the given size.
func (s *server) listed(query, limit string) string {
	s.t.Helper()
	var owners []string
	for after := ""; len(owners) < 100; {
		page := read[wire.Sessions](s.do("GET /v1/sessions?limit=" + limit + after + "&" + query).is(200))
		for _, row := range page.Sessions {
			owners = append(owners, row.Owner)
		}
		if page.Next == "" {
			break
		}
		after = "&after=" + url.QueryEscape(page.Next)
	}
	return strings.Join(owners, " ")
}

// A session's name and client address appear in its details, in the list of sessions and in its lock entries. Invalid
// names are rejected.
func TestSessionReportsItsNameAndAddress(t *testing.T) {
	s := start(t)
	o := read[wire.SessionOpened](s.do("POST /v1/sessions?name=b%C3%BCro+%227%22\nX-Forwarded-For: 10.0.0.1").is(201))
	s.do("POST /v1/locks/a" + as(o)).is(200)
	one := read[wire.Session](s.do("GET /v1/sessions/s1").is(200))
	row := read[wire.Sessions](s.do("GET /v1/sessions").is(200)).Sessions[0]
	entry := read[wire.Lock](s.do("GET /v1/locks/a").is(200)).Holders[0]
	for _, got := range [][2]string{{one.Name, one.From}, {row.Name, row.From}, {entry.Name, entry.From}} {
		if got != [2]string{`büro "7"`, "127.0.0.1"} {
			t.Errorf("got the name and address %q, want büro \"7\" and 127.0.0.1 in each of the session %+v, its row %+v and its lock entry %+v",
				got, one, row, entry)
		}
	}
	before := s.bytes()
	for _, name := range []string{"a%0Ab", "%1B", "%FF", strings.Repeat("x", znode.MaxSessionNameBytes+1)} {
		s.do("POST /v1/sessions?name="+name).fails(400, wire.BadArguments)
	}
	if s.bytes() != before {
		t.Error("a rejected name changed the state")
	}
}

// Repeating POST /v1/sessions with its idempotency key from another client address returns the same session. Reusing
// the key with another session name gets 422.
func TestKeyedSessionOpenIsReplayedFromAnotherAddress(t *testing.T) {
	s := start(t, behindAProxy)
	first := s.do("POST /v1/sessions?name=a\nIdempotency-Key: k\nX-Forwarded-For: 10.0.0.1").is(201)
	again := s.do("POST /v1/sessions?name=a\nIdempotency-Key: k\nX-Forwarded-For: 10.0.0.2").is(201)
	if first.body != again.body {
		t.Errorf("the first response is %s and the retry %s, want them equal", first.body, again.body)
	}
	s.do("POST /v1/sessions?name=b\nIdempotency-Key: k").fails(422, wire.IdempotencyMismatch)
}

// GET /v1/sessions sorts and filters correctly at several page sizes, and paging continues even if the last listed
// session has closed. With include=holds, it summarises each session's ephemerals. Ephemerals that the caller may not
// read are ignored, and invalid parameters get 400.
func TestSessionsAreFilteredAndSorted(t *testing.T) {
	s := start(t, behindAProxy)
	var all []wire.SessionOpened
	for _, c := range [][2]string{
		{"name=web.2&timeout=9s", "10.0.0.10"}, {"name=Web.3&timeout=100s", "10.0.0.9"}, {"timeout=10s", "fd00::1"},
		{"name=api&timeout=10s", "10.0.0.9"}, {"name=api&timeout=5s", "9.0.0.1"},
	} {
		all = append(all, read[wire.SessionOpened](s.do("POST /v1/sessions?"+c[0]+"\nX-Forwarded-For: "+c[1]).is(201)))
	}
	for _, name := range []string{"d", "c", "b", "a"} {
		s.do("PUT /v1/znodes/job-" + name + "?mode=ephemeral" + as(all[1])).is(201)
	}
	s.do("PUT /v1/znodes/job-e?mode=ephemeral" + as(all[0])).is(201)
	s.do("PUT /v1/znodes/job-secret?mode=ephemeral&acl=ip:192.0.2.1:r" + as(all[2])).is(201)
	for query, want := range map[string]string{
		"sort=opened": "s1 s2 s3 s4 s5", "sort=-opened": "s5 s4 s3 s2 s1", "sort=name": "s3 s4 s5 s1 s2", "sort=-name": "s2 s1 s5 s4 s3",
		"sort=from": "s5 s2 s4 s1 s3", "sort=timeout": "s5 s1 s3 s4 s2", "sort=-ephemerals": "s2 s1 s5 s4 s3",
		"text=WEB": "s1 s2", "text=0.0.9": "s2 s4", "text=s3": "s3", "text=0x4": "s4", "text=/job&sort=-timeout": "s2 s1", "text=secret": "",
	} {
		for _, limit := range []string{"1", "2", "100"} {
			if got := s.listed(query, limit); got != want {
				t.Errorf("listing the sessions with %s in pages of %s returned %s, want %s", query, limit, got, want)
			}
		}
	}
	rows := read[wire.Sessions](s.do("GET /v1/sessions?include=holds").is(200)).Sessions
	if h := rows[1].Holds; h.Ephemerals != 4 || !slices.Equal(h.First, []string{"/job-a", "/job-b", "/job-c"}) {
		t.Errorf("s2 holds %+v, want 4 ephemerals, starting with /job-a, /job-b and /job-c", h)
	}
	if h := rows[2].Holds; h.Ephemerals != 0 || len(h.First) != 0 {
		t.Errorf("s3 holds %+v, want its unreadable znode omitted", h)
	}

	next := read[wire.Sessions](s.do("GET /v1/sessions?sort=name&limit=2").is(200)).Next
	s.do("DELETE /v1/sessions/" + all[3].ID).is(204)
	if got := s.listed("sort=name&after="+url.QueryEscape(next), "100"); got != "s5 s1 s2" {
		t.Errorf("the page after a closed session is %s, want s5 s1 s2", got)
	}
	for _, query := range []string{"sort=age", "sort=", "sort=--name", "text=", "include=all", "after=s1.x", "sort=name&after=x"} {
		s.do("GET /v1/sessions?"+query).fails(400, wire.BadArguments)
	}
}
