package httpapi_test

import (
	"encoding/base64"
	"sync/atomic"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/sessions/login"
)

// guests are Users whose hashes are their passwords. They count how often one was hashed.
type guests struct {
	of     map[string]string
	hashed atomic.Int64
}

func (g *guests) Hash(user string) string { return g.of[user] }
func (g *guests) Fits(hash, password string) bool {
	g.hashed.Add(1)
	return hash != "" && hash == password
}

func says(user, password string) string {
	return "\nAuthorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

// Who is on the list and has the password is let in, and hashed once. Another password counts as soon as the list has it.
func TestOnlyWhoIsOnTheListLogsIn(t *testing.T) {
	all := &guests{of: map[string]string{"ann": "ann", "bob": "b"}}
	s := start(t, func(c *apitest.Config) { c.Login.Users, c.Login.Super = all, acl.DigestOf("root", "root").Name })
	for range 3 {
		s.do("GET /v1/whoami" + basic("ann")).is(200)
		s.do("GET /v1/whoami" + basic("root")).is(200)
	}
	if n := all.hashed.Load(); n != 1 {
		t.Errorf("ann was hashed %d times", n)
	}
	for _, wrong := range []string{basic("bob"), basic("cid"), says("root", "toor"), says("ann", "")} {
		s.do("GET /v1/whoami"+wrong).fails(401, wire.AuthFailed)
	}
	s.do("GET /v1/whoami").is(200)
	all.of = map[string]string{"ann": "new"}
	s.do("GET /v1/whoami"+basic("ann")).fails(401, wire.AuthFailed)
	s.do("GET /v1/whoami" + says("ann", "new")).is(200)
}

// Where a login is required nobody is told anything without one but how the member is, and the page.
func TestALoginMayBeRequired(t *testing.T) {
	all := &guests{of: map[string]string{"ann": "ann"}}
	s := start(t, func(c *apitest.Config) {
		c.Login.Users, c.Login.RequireLogin, c.Login.MemberPassword = all, true, "secret"
	})
	for _, open := range []string{"/livez", "/readyz", "/ui/", "/"} {
		if a := s.do("GET " + open); a.status == 401 {
			t.Errorf("%s wants a login", open)
		}
	}
	for _, closed := range []string{"/v1/znodes", "/v1/cluster", "/metrics", "/openapi.yaml", "/v1/limits"} {
		if a := s.do("GET " + closed); a.fails(401, wire.AuthFailed).Detail == "" || a.header.Get("WWW-Authenticate") == "" {
			t.Errorf("%s: %v", closed, a.header)
		}
		if a := s.do("GET " + closed + basic("ann")); a.status == 401 {
			t.Errorf("%s does not let ann in", closed)
		}
	}
	s.do("GET /v1/cluster" + says(login.MemberUser, "secret")).is(200)
	s = start(t, func(c *apitest.Config) { c.Login.RequireLogin = true }) // of clients with certificates: anybody can make up a user
	s.do("GET /v1/cluster"+basic("ann")).fails(401, wire.AuthFailed)
}

// A member may say that it is one, also where all else about the cluster is for super alone.
func TestMembersMayJoinAProtectedCluster(t *testing.T) {
	s := start(t, func(c *apitest.Config) {
		c.Login.Super, c.Login.MemberPassword = acl.DigestOf("root", "root").Name, "secret"
	})
	add := func(who string) answer {
		return s.do("POST /v1/cluster/members" + who + "\nContent-Type: application/json\n\n" + `{"id":"n2","raft_addr":"127.0.0.1:1","url":"http://127.0.0.1:2"}`)
	}
	add("").fails(403, wire.NoAuth)
	add(basic("ann")).fails(403, wire.NoAuth)
	add(says(login.MemberUser, "guess")).fails(401, wire.AuthFailed)
	if a := add(says(login.MemberUser, "secret")); a.status >= 400 {
		t.Errorf("a member is refused: %s", a.body)
	}
	for _, other := range []string{"DELETE /v1/cluster/members/n2", "GET /v1/snapshot", "DELETE /v1/sessions/s99"} {
		s.do(other+says(login.MemberUser, "secret")).fails(403, wire.NoAuth)
	}
}
