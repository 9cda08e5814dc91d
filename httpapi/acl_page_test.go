package httpapi_test

import (
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
)

// GET /v1/acl reports the caller's own permissions, and a listing of children counts those that the caller may not
// read. A failed login with an X-Requested-With header, as the web UI sends it, gets 401 without a Basic challenge.
func TestResponsesReportTheCallersPermissions(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.Login.Super = acl.DigestOf("root", "root").Name })
	s.do("PUT /v1/znodes/a?acl=world:anyone:r&acl=auth::cdrwa" + basic("ann") + "\n\nx").is(201)
	for _, name := range []string{"b", "c", "d"} {
		s.do("PUT /v1/znodes/a/" + name + "?acl=auth::cdrwa" + basic("ann") + "\n\nx").is(201)
	}
	s.do("PUT /v1/znodes/a/e" + basic("ann") + "\n\nx").is(201)
	for who, want := range map[string]struct {
		may     string
		leftOut int64
	}{"": {"r", 3}, basic("bob"): {"r", 3}, basic("ann"): {"cdrwa", 0}, basic("root"): {"cdrwa", 0}} {
		if got := read[wire.ACL](s.do("GET /v1/acl/a" + who).is(200)); got.May != want.may {
			t.Errorf("caller %q has the permissions %s, want %s", who, got.May, want.may)
		}
		if got := read[wire.ChildrenWith](s.do("GET /v1/children/a?include=stat&limit=10" + who).is(200)); got.LeftOut != want.leftOut || int64(len(got.Children)) != 4-want.leftOut {
			t.Errorf("caller %q sees %+v, want %d of the 4 children omitted", who, got, want.leftOut)
		}
	}
	s.do("GET /v1/acl").is(200).has("Holt-Zxid", "5")
	wrong := "\nAuthorization: Basic cm9vdDp3cm9uZw==" // root:wrong
	if a := s.do("GET /v1/whoami" + wrong + "\nX-Requested-With: holt"); a.fails(401, wire.AuthFailed).Code == "" || strings.Contains(a.header.Get("WWW-Authenticate"), "Basic") {
		t.Errorf("a script got the challenge %q, want none that opens the browser's login dialog", a.header.Get("WWW-Authenticate"))
	}
}
