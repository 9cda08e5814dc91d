package httpapi_test

import (
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// An ACL is shown, changed at the version that was seen, and waited for. Its hashes are for those who may change it.
func TestACLsOverHTTP(t *testing.T) {
	s := start(t)
	ann, body := acl.DigestOf("ann", "ann").Name, func(entries string) string {
		return "\nContent-Type: application/json\n\n" + `{"acl":[` + entries + `]}`
	}
	s.do("PUT /v1/znodes/a?acl=auth::cdrwa,world:anyone:r&acl=ip:10.0.0.0/8:c" + basic("ann") + "\n\nx").is(201)
	mine := s.do("GET /v1/acl/a"+basic("ann")).is(200).has("ETag", `"a0.1"`)
	want := []wire.ACLEntry{{Scheme: "digest", ID: ann, Perms: "cdrwa"}, {Scheme: "world", ID: "anyone", Perms: "r"}, {Scheme: "ip", ID: "10.0.0.0/8", Perms: "c"}}
	if got := read[wire.ACL](mine); len(got.ACL) != 3 || got.ACL[0] != want[0] || got.ACL[1] != want[1] || got.ACL[2] != want[2] || got.Stat.ACLTag() != `"a0.1"` {
		t.Errorf("the ACL is %+v", got)
	}
	if got := read[wire.ACL](s.do("GET /v1/acl/a").is(200)); got.ACL[0].ID != "ann:x" {
		t.Errorf("others see %+v", got.ACL)
	}
	s.do("GET /v1/acl/a\nIf-None-Match: \"a0.1\"").is(304)
	held := s.poll("GET /v1/acl/a?wait=1m\nIf-None-Match: \"a0.1\"")
	s.do("PUT /v1/acl/a"+body(`{"scheme":"world","id":"anyone","perms":"cdrwa"}`)).fails(403, wire.NoAuth)
	if p := s.do("PUT /v1/acl/a"+basic("ann")+"\nIf-Match: \"a7.1\""+body(`{"scheme":"auth","id":"","perms":"a"}`)).fails(412, wire.BadVersion); *p.CurrentVersion != 0 {
		t.Errorf("the refusal says %+v", p)
	}
	s.do("PUT /v1/acl/a"+basic("ann")+"\nIf-Match: \"0.1\""+body(`{"scheme":"auth","id":"","perms":"a"}`)).fails(412, wire.BadVersion) // the data's
	s.do("PUT /v1/acl/a"+basic("ann")+"\nIf-Match: \"a0.1\""+body(`{"scheme":"auth","id":"","perms":"a"}`)).is(200).has("ETag", `"a1.1"`)
	s.got(held).fails(403, wire.NoAuth)
	s.do("GET /v1/acl/a" + basic("ann")).is(200)
	s.do("GET /v1/znodes/a"+basic("ann")).fails(403, wire.NoAuth)
}

func TestACLsThatCannotBe(t *testing.T) {
	s := start(t)
	for _, query := range []string{"auth::cdrwa", "world:bob:r", "digest:bob:secret:r", "world:anyone:x", "", "kerberos:bob:r"} {
		s.do("PUT /v1/znodes/a?acl="+query+"\n\nx").fails(400, wire.InvalidACL)
	}
	s.do("PUT /v1/znodes/a\n\nx").is(201)
	s.do("PUT /v1/znodes/a?acl=world:anyone:r\nIf-Match: *\n\nx").fails(400, wire.BadArguments)
	s.do("PUT /v1/acl/a\n\n"+`{"acl":[]}`).fails(400, wire.InvalidACL)
	for _, header := range []string{"Bearer abc", "Basic ???", "Basic OnNlY3JldA==", "Basic Ym9i"} {
		if a := s.do("GET /v1/znodes/a\nAuthorization: " + header); a.fails(401, wire.AuthFailed).Detail == "" || !strings.HasPrefix(a.header.Get("WWW-Authenticate"), "Basic ") {
			t.Errorf("%s: %v", header, a.header)
		}
	}
	old := *s.state()
	old.Rules = znode.ThirdRules
	s.Fail(apitest.Faults{Old: &old})
	s.do("PUT /v1/znodes/b?acl=world:anyone:r\n\nx").fails(503, wire.Behind)
	if s.Proposed() != 1 {
		t.Errorf("%d proposals, want that of the first good PUT", s.Proposed())
	}
}

// Who asks is told as ACLs name them, and can be put into one.
func TestWhoAmI(t *testing.T) {
	s := start(t)
	if got := read[wire.WhoAmI](s.do("GET /v1/whoami").is(200)); len(got.Identities) != 2 || got.Identities[0] != (wire.Identity{Scheme: "ip", ID: "127.0.0.1"}) || got.Identities[1].Scheme != "world" {
		t.Errorf("nobody is %+v", got)
	}
	got := read[wire.WhoAmI](s.do("GET /v1/whoami" + basic("ann") + "\nX-Forwarded-For: 10.1.2.3").is(200))
	if len(got.Identities) != 3 || got.Identities[0] != (wire.Identity{Scheme: "digest", ID: acl.DigestOf("ann", "ann").Name}) || got.Identities[1].ID != "127.0.0.1" {
		t.Errorf("ann is %+v", got)
	}
}

// The first ACL of a tree may come while a write is on its way, from a member that does not know of it: it is asked again, with who asks.
func TestAWriteThatMeetsTheFirstACL(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a\n\nx").is(201)
	before := s.state()
	s.do("PUT /v1/acl/a" + basic("ann") + "\nContent-Type: application/json\n\n" + `{"acl":[{"scheme":"auth","id":"","perms":"cdrwa"}]}`).is(200)
	s.Fail(apitest.Faults{Old: before})
	s.do("PUT /v1/znodes/a" + basic("ann") + "\nIdempotency-Key: k\n\ny").is(200)
	s.do("PUT /v1/znodes/a"+basic("bob")+"\n\nz").fails(403, wire.NoAuth)
	// The key is ann's: to bob it is another.
	s.do("PUT /v1/znodes/a"+basic("bob")+"\nIdempotency-Key: k\n\ny").fails(403, wire.NoAuth)
	s.do("PUT /v1/znodes/a"+basic("ann")+"\nIdempotency-Key: k\n\ny").is(200).has("Idempotent-Replayed", "true")
}

// A tree is told with its ACLs, and has them where it is loaded. Who may not change one does not see the hashes in it, and is told so.
func TestATreeBringsItsACLs(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.Login.Super = acl.DigestOf("root", "root").Name })
	s.do("PUT /v1/znodes/a?acl=auth::cdrwa,world:anyone:r" + basic("ann") + "\n\nx").is(201)
	s.do("PUT /v1/znodes/a/b?acl=auth::cdrwa" + basic("ann") + "\n\ny").is(201)
	s.do("PUT /v1/znodes/a/c" + basic("ann") + "\n\nz").is(201)
	load := func(query, lines, who string) answer {
		return s.do("PUT /v1/tree/copy" + query + who + "\nContent-Type: application/x-ndjson\n\n" + lines)
	}
	told := s.do("GET /v1/tree/a?include=data,acl" + basic("ann")).is(200).body
	load("", told, basic("root")).loads("3 0 0 0 0 3")
	for _, below := range []string{"", "/b", "/c"} {
		if was, is := s.state().Tree.Get(znode.MustPath("/a"+below)), s.state().Tree.Get(znode.MustPath("/copy"+below)); was.ACL() != is.ACL() {
			t.Errorf("the ACL of %s is another", is.Path())
		}
	}
	load("", told, basic("root")).loads("0 0 3 0 0 3")
	s.do("PUT /v1/acl/copy/b" + basic("ann") + "\nContent-Type: application/json\n\n" + `{"acl":[{"scheme":"world","id":"anyone","perms":"cdrwa"}]}`).is(200)
	load("", told, basic("root")).loads("0 0 2 1 0 3")
	load("?replace=true", told, basic("root")).loads("0 1 2 0 0 3")

	masked := s.do("GET /v1/tree/a?include=data,acl").is(200)
	if strings.Count(masked.body, "\n") != 2 || !strings.Contains(masked.body, `"ann:x"`) || strings.Contains(masked.body, acl.DigestOf("ann", "ann").Name) {
		t.Errorf("nobody is told %s", masked.body)
	}
	load("", masked.body, basic("root")).fails(400, wire.InvalidACL)
	children := s.do("GET /v1/children/a?include=acl" + basic("ann")).is(200)
	if got := read[wire.ChildrenWith](children).Children; len(got) != 2 || (*got[0].ACL)[0].ID != acl.DigestOf("ann", "ann").Name || (*got[1].ACL)[0].Perms != "cdrwa" {
		t.Errorf("the children are %s", children.body)
	}

	old := *s.state()
	old.Rules = znode.FourthRules
	s.Fail(apitest.Faults{Old: &old})
	load("", told, basic("root")).fails(503, wire.Behind)
}
