package httpapi_test

import (
	"encoding/base64"
	"sync/atomic"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service/login"
	"holt/raftfsm/acl"
)

// fakeUsers is a users file whose hashes are the plaintext passwords. It counts the password checks.
type fakeUsers struct {
	of     map[string]string
	hashed atomic.Int64
}

func (g *fakeUsers) Hash(user string) string { return g.of[user] }
func (g *fakeUsers) Fits(hash, password string) bool {
	g.hashed.Add(1)
	return hash != "" && hash == password
}

func basicAuth(user, password string) string {
	return "\nAuthorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

// Listed users and the superuser can log in, other credentials get 401, and anonymous requests still succeed. A correct
// password is hashed only once, and a changed password takes effect immediately.
func TestOnlyListedUsersCanLogIn(t *testing.T) {
	all := &fakeUsers{of: map[string]string{"ann": "ann", "bob": "b"}}
	s := start(t, func(c *apitest.Config) { c.Login.Users, c.Login.Super = all, acl.DigestOf("root", "root").Name })
	for range 3 {
		s.do("GET /v1/whoami" + basic("ann")).is(200)
		s.do("GET /v1/whoami" + basic("root")).is(200)
	}
	if n := all.hashed.Load(); n != 1 {
		t.Errorf("ann's password was hashed %d times, want 1", n)
	}
	for _, wrong := range []string{basic("bob"), basic("cid"), basicAuth("root", "toor"), basicAuth("ann", "")} {
		s.do("GET /v1/whoami"+wrong).fails(401, wire.AuthFailed)
	}
	s.do("GET /v1/whoami").is(200)
	all.of = map[string]string{"ann": "new"}
	s.do("GET /v1/whoami"+basic("ann")).fails(401, wire.AuthFailed)
	s.do("GET /v1/whoami" + basicAuth("ann", "new")).is(200)
}

// With RequireLogin, anonymous requests for the API, the metrics and the OpenAPI spec get 401, but those for the health
// checks and the web UI do not. A listed user and a cluster member can log in. Without a users file, an ordinary user's
// password gets 401.
func TestRequireLoginExemptsOnlyHealthChecksAndTheWebUI(t *testing.T) {
	all := &fakeUsers{of: map[string]string{"ann": "ann"}}
	s := start(t, func(c *apitest.Config) {
		c.Login.Users, c.Login.RequireLogin, c.Login.MemberPassword = all, true, "secret"
	})
	for _, open := range []string{"/livez", "/readyz", "/ui/", "/"} {
		if a := s.do("GET " + open); a.status == 401 {
			t.Errorf("an anonymous GET %s returned 401, want no login to be required", open)
		}
	}
	for _, closed := range []string{"/v1/znodes", "/v1/cluster", "/metrics", "/openapi.yaml", "/v1/limits"} {
		if a := s.do("GET " + closed); a.fails(401, wire.AuthFailed).Detail == "" || a.header.Get("WWW-Authenticate") == "" {
			t.Errorf("an anonymous GET %s returned the headers %v and %s, want a challenge and a problem with a detail", closed, a.header, a.body)
		}
		if a := s.do("GET " + closed + basic("ann")); a.status == 401 {
			t.Errorf("GET %s returned 401 for ann's correct password", closed)
		}
	}
	s.do("GET /v1/cluster" + basicAuth(login.MemberUser, "secret")).is(200)
	s = start(t, func(c *apitest.Config) { c.Login.RequireLogin = true }) // Without a users file, a password proves nothing.
	s.do("GET /v1/cluster"+basic("ann")).fails(401, wire.AuthFailed)
}

// Members log in to each other with a shared password. It permits adding a member, which anonymous and ordinary users
// may not do, but not removing one, downloading a snapshot or killing a session.
func TestMembersMayJoinAProtectedCluster(t *testing.T) {
	s := start(t, func(c *apitest.Config) {
		c.Login.Super, c.Login.MemberPassword = acl.DigestOf("root", "root").Name, "secret"
	})
	add := func(who string) testResponse {
		return s.do("POST /v1/cluster/members" + who + "\nContent-Type: application/json\n\n" + `{"id":"n2","raft_addr":"127.0.0.1:1","url":"http://127.0.0.1:2"}`)
	}
	add("").fails(403, wire.NoAuth)
	add(basic("ann")).fails(403, wire.NoAuth)
	add(basicAuth(login.MemberUser, "guess")).fails(401, wire.AuthFailed)
	if a := add(basicAuth(login.MemberUser, "secret")); a.status >= 400 {
		t.Errorf("joining with the members' password returned %d %s, want success", a.status, a.body)
	}
	for _, other := range []string{"DELETE /v1/cluster/members/n2", "GET /v1/snapshot", "DELETE /v1/sessions/s99"} {
		s.do(other+basicAuth(login.MemberUser, "secret")).fails(403, wire.NoAuth)
	}
}
