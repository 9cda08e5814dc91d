package httpapi_test

import (
	"slices"
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// A put whose ACL or TTL an existing znode cannot honour is refused.

const (
	forAnn       = "acl=auth::cdrwa"
	putForAnn    = `{"op":"put","path":"/a","data":"hush","acl":[` + onlyCaller + `]}`
	closeForAnn  = `{"op":"set_acl","path":"/a","acl":[` + onlyCaller + `]}`
	putWithTTL   = `{"op":"put","path":"/a","data":"hush","mode":"persistent_with_ttl","ttl_ms":60000}`
	allRights    = "cdrwa"
	anonymousKey = "" // the key of world:anyone in modelGrants
)

// grant replaces the ACL of a znode as the superuser.
func (s *server) grant(path string, g modelGrants) {
	s.t.Helper()
	s.do("PUT /v1/acl" + path + basic("root") + aclBody(g)).is(200)
}

// txnAs returns the request for a transaction of a user. login may be followed by more headers.
func txnAs(login string, ops ...string) string {
	return "POST /v1/txn" + login + withJSON(`{"ops":[`+strings.Join(ops, ",")+"]}")
}

// codesOfPipeline sends lines as ann, and returns the code of each.
func (s *server) codesOfPipeline(lines ...string) (codes []string) {
	s.t.Helper()
	_, results := s.run(strings.Join(lines, "\n"), strings.TrimPrefix(basic("ann"), "\n"))
	for _, r := range results[:len(lines)] {
		codes = append(codes, string(r.Code))
	}
	return codes
}

// wantHiddenFromBob checks that bob can read secretMarker neither in a znode nor in its history.
func (s *server) wantHiddenFromBob(path string) {
	s.t.Helper()
	for _, target := range []string{"/v1/znodes" + path + "?consistency=linearizable", "/v1/history" + path + "?include=data"} {
		if got := s.do("GET " + target + basic("bob")).body; strings.Contains(got, secretMarker) {
			s.t.Errorf("GET %s returned %s to bob, want the value hidden", target, got)
		}
	}
}

func TestPutWithAnACLIsRefusedIfTheZnodeHasOtherReaders(t *testing.T) {
	both := modelGrants{"ann": allRights, "bob": "r"}
	for _, c := range []struct {
		name                   string
		created, later, policy modelGrants
		refused                bool
	}{
		{name: "open", refused: true},
		{name: "readable by everybody", created: modelGrants{"ann": allRights, anonymousKey: "r"}, refused: true},
		{name: "created for a team", created: both, refused: true},
		{name: "opened to everybody", created: modelGrants{"ann": allRights}, later: modelGrants{"ann": allRights, anonymousKey: "r"}, refused: true},
		{name: "given to others", later: modelGrants{"ann": "rw", "bob": allRights}, refused: true},
		{name: "under a team's policy", policy: both, refused: true},
		{name: "not readable by the writer", created: modelGrants{"ann": "w", "bob": "r"}, refused: true},
		{name: "the same ACL", created: modelGrants{"ann": allRights}},
		{name: "a narrower ACL", created: modelGrants{"ann": "w"}},
		{name: "only more writers", created: modelGrants{"ann": allRights, anonymousKey: "w"}},
		{name: "a reader was added", created: modelGrants{"ann": allRights}, later: both},
		{name: "under a narrow policy", policy: modelGrants{"ann": allRights}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := start(t, withSuperuser)
			create := `{"op":"create","path":"/a"}`
			if c.created != nil {
				_, body, _ := strings.Cut(aclBody(c.created), "{")
				create = `{"op":"create","path":"/a",` + body
			}
			s.do(txnAs("", create)).is(200)
			if c.later != nil {
				s.grant("/a", c.later)
			}
			if c.policy != nil {
				s.setPolicy("/a", c.policy)
			}
			for _, request := range []string{"PUT /v1/znodes/a?" + forAnn + basic("ann") + "\n\nhush", txnAs(basic("ann"), putForAnn)} {
				if res := s.do(request); !c.refused {
					res.is(200)
				} else if p := res.fails(409, wire.NodeExists); !strings.Contains(p.Detail, "'holt acl set'") {
					t.Errorf("the refusal says %q, want it to name holt acl set", p.Detail)
				}
			}
			codes := s.codesOfPipeline(putForAnn)
			if data := s.state().Tree.Get(znode.MustPath("/a")).Data(); (data == "") != c.refused || (codes[0] == "node_exists") != c.refused {
				t.Errorf("the pipeline returned %q and left the data %q, want a refusal: %t", codes, data, c.refused)
			}
		})
	}
}

func TestPutWithATTLIsRefusedIfTheZnodeNeverExpires(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a\n\nold").is(201)
	for _, request := range []string{"PUT /v1/znodes/a?ttl=1m\n\nnew", "PUT /v1/znodes/?ttl=1m\n\nnew", txnAs("", putWithTTL)} {
		if p := s.do(request).fails(409, wire.NodeExists); !strings.Contains(p.Detail, "has no TTL") || !strings.Contains(p.Detail, "'holt rm'") {
			t.Errorf("the refusal says %q, want it to name the TTL and holt rm", p.Detail)
		}
	}
	if got := s.codesOfPipeline(putWithTTL); got[0] != "node_exists" {
		t.Errorf("the pipeline returned %q, want node_exists", got)
	}
	s.do("GET /v1/znodes/a").wantBody("old")
	s.do(txnAs("", `{"op":"delete","path":"/a"}`, putWithTTL)).is(200)
	s.do("PUT /v1/znodes/a?ttl=1h").is(200)
}

// A caller that may write a znode, but not create it, gets the same outcomes as any other.
func TestGuardedPutNeedsNoCreatePermission(t *testing.T) {
	s := start(t, withSuperuser)
	s.lag()
	s.do("PUT /v1/znodes/a?" + forAnn + basic("ann")).is(201)
	s.do("PUT /v1/znodes/open").is(201)
	s.grant("/", modelGrants{anonymousKey: "r"})
	s.Fail(apitest.Faults{})
	s.lag()
	s.do("PUT /v1/znodes/late?ttl=1m" + basic("root")).is(201)
	s.do("PUT /v1/znodes/late?ttl=1m" + basic("ann")).is(200)
	s.do("PUT /v1/znodes/a?" + forAnn + basic("ann")).is(200)
	s.do("PUT /v1/znodes/open?"+forAnn+basic("ann")).fails(409, wire.NodeExists)
	s.do("PUT /v1/znodes/a?"+forAnn+basic("bob")).fails(403, wire.NoAuth)
}

func TestGuardedPutIsJudgedAfterTheEarlierOpsOfItsTransaction(t *testing.T) {
	const (
		createOpen  = `{"op":"create","path":"/a"}`
		deleteTree  = `{"op":"delete","path":"/a","recursive":true}`
		createChild = `{"op":"create","path":"/a/b-","mode":"persistent_sequential","parents":true`
	)
	for _, c := range []struct {
		ops    []string
		status int
	}{
		{[]string{createOpen, putForAnn}, 409},
		{[]string{createOpen, putWithTTL}, 409},
		{[]string{createChild + "}", putForAnn}, 409},
		{[]string{putForAnn, deleteTree, createOpen, putForAnn}, 409},
		{[]string{createChild + `,"acl":[` + onlyCaller + "]}", putForAnn}, 200},
		{[]string{putForAnn, putForAnn}, 200},
		{[]string{putWithTTL, putWithTTL}, 200},
		{[]string{createOpen, deleteTree, putForAnn}, 200},
		{[]string{createOpen, closeForAnn, putForAnn}, 200},
		{[]string{createOpen, putForAnn, closeForAnn}, 200},
	} {
		start(t).do(txnAs(basic("ann"), c.ops...)).is(c.status)
	}
}

func TestGuardedPutIsJudgedAfterTheEarlierLinesOfItsPipeline(t *testing.T) {
	s := startWithHistory(t, withSuperuser)
	s.do("PUT /v1/znodes/a").is(201)
	s.grant("/a", modelGrants{anonymousKey: "rw"})
	const remove = `{"op":"delete","path":"/a"}`
	got := s.codesOfPipeline(closeForAnn, putForAnn, remove, putForAnn, putForAnn, remove, `{"op":"put","path":"/a","data":""}`, putForAnn)
	if want := []string{"no_auth", "node_exists", "ok", "ok", "ok", "ok", "ok", "node_exists"}; !slices.Equal(got, want) {
		t.Errorf("the pipeline returned %q, want %q", got, want)
	}
	s.wantHiddenFromBob("/a")
}

// The member's own state may show a znode as protected, or as missing, although it is open by now.
func TestGuardedPutAtALaggingMember(t *testing.T) {
	for name, later := range map[string][]string{
		"opened":    {`{"op":"set_acl","path":"/a","acl":[` + everyone + `]}`},
		"recreated": {`{"op":"delete","path":"/a"}`, `{"op":"create","path":"/a"}`},
	} {
		s := startWithHistory(t)
		s.do("PUT /v1/znodes/a?" + forAnn + basic("ann")).is(201)
		s.lag()
		s.do(txnAs(basic("ann"), later...)).is(200)
		s.do(txnAs(basic("ann"), putForAnn)).inCase("%s", name).fails(409, wire.NodeExists)
		s.wantHiddenFromBob("/a")
	}
	s := start(t)
	login := basic("ann") + "\nHolt-Session: " + s.open().ID
	s.lag()
	s.do("PUT /v1/znodes/a").is(201)
	s.do(txnAs(basic("ann"), `{"op":"create","path":"/a/b","parents":true,"acl":[`+onlyCaller+"]}", putForAnn)).fails(409, wire.NodeExists)
	s.do("PUT /v1/znodes/e?mode=ephemeral" + login).is(201)
	s.do("PUT /v1/znodes/e?mode=ephemeral&"+forAnn+login).fails(409, wire.NodeExists)
}

// A lagging member knows neither the znode nor its parent, in which the caller may not create.
func TestGuardedPutAtALaggingMemberNeedsNoCreatePermission(t *testing.T) {
	for _, options := range []string{"acl=auth::rw", "acl=auth::rw&ttl=1m"} {
		s := start(t)
		s.do("PUT /v1/znodes/other?" + forAnn + basic("ann")).is(201)
		s.lag()
		s.do("PUT /v1/znodes/dir/a?parents=true&" + options + basic("ann")).is(201)
		request := "PUT /v1/znodes/dir/a?" + options + basic("ann") + "\nIdempotency-Key: k\n\nnew"
		first := s.do(request).inCase("%s", options).is(200)
		s.do(request).inCase("%s, repeated", options).is(200).has("ETag", first.header.Get("ETag"))
		s.do("PUT /v1/znodes/dir/b?"+options+basic("ann")).fails(403, wire.NoAuth)
	}
}

// Another client creates or replaces the znode between the member's judgement and its proposal.
func TestGuardedPutLosesNoRace(t *testing.T) {
	a := znode.MustPath("/a")
	onlyAnn, _ := acl.NewList([]acl.Entry{{ID: acl.DigestOf("ann", "ann"), Perms: acl.All}})
	placeholder := znode.CreateOp(a, "", znode.Persistent)
	for _, c := range []struct {
		name   string
		exists bool
		rival  []znode.Op
		status int
		line   string
	}{
		{"an open znode appears", false, []znode.Op{placeholder}, 409, "node_exists"},
		{"a replica is first", false, []znode.Op{{Kind: znode.Create, Path: a, ACL: onlyAnn}}, 200, "ok"},
		{"the znode is replaced", true, []znode.Op{znode.DeleteOp(a), placeholder}, 409, "node_exists"},
		{"the znode expires", true, []znode.Op{znode.DeleteOp(a)}, 201, "ok"},
	} {
		for _, way := range []string{"", "\nIdempotency-Key: k", "pipeline"} {
			withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
				if c.exists {
					s.do("PUT /v1/znodes/a?" + forAnn + basic("ann")).is(201)
				}
				s.beforeNextWrite(func() { s.Propose(t.Context(), &znode.Txn{Ops: c.rival}) })
				if way == "pipeline" {
					if got := s.codesOfPipeline(putForAnn); got[0] != c.line {
						t.Errorf("%s: the pipeline returned %q, want %s", c.name, got, c.line)
					}
				} else {
					request := "PUT /v1/znodes/a?" + forAnn + basic("ann") + way + "\n\nhush"
					first := s.do(request).inCase("%s", c.name).is(c.status)
					if way != "" {
						s.do(request).inCase("%s, repeated", c.name).is(c.status).has("ETag", first.header.Get("ETag"))
					}
				}
				s.wantHiddenFromBob("/a")
			})
		}
	}
}

func TestARefusedPutStaysRefusedUnderItsKey(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a\n\nold").is(201)
	request := "PUT /v1/znodes/a?" + forAnn + basic("ann") + "\nIdempotency-Key: k\n\nlate"
	s.do(request).fails(409, wire.NodeExists)
	s.setACL("/a", onlyCaller, basic("ann"))
	s.do(request).fails(409, wire.NodeExists)
	s.do("GET /v1/znodes/a" + basic("ann")).wantBody("old")
}

func TestAPutChangesTheTTLOfItsZnode(t *testing.T) {
	s := startWithHistory(t)
	wantTTL := func(when string, want int64) {
		t.Helper()
		if got := s.state().Tree.Get(znode.MustPath("/a")); got.TTL() != want || got.Czxid() != 1 {
			t.Errorf("%s, /a has the TTL %d and the czxid %d, want %d and 1", when, got.TTL(), got.Czxid(), want)
		}
	}
	s.do("PUT /v1/znodes/a?ttl=1h").is(201)
	if got := read[wire.Written](s.do("PUT /v1/znodes/a?ttl=2h").is(200)); !*got.ModeApplied {
		t.Error("the put reports that its TTL was not applied")
	}
	s.do("PUT /v1/znodes/a").is(200)
	wantTTL("after a put with a TTL and one without", 7_200_000)
	s.do("POST /v1/revert/a?transaction=2").is(200)
	wantTTL("after an undo", 3_600_000)
	s.do("POST /v1/revert/a?to=2").is(200)
	wantTTL("after a revert", 7_200_000)
	for _, request := range []string{"PUT /v1/znodes/a?mode=persistent", txnAs("", `{"op":"put","path":"/a","data":"","mode":"persistent"}`)} {
		if p := s.do(request).fails(409, wire.NodeExists); !strings.Contains(p.Detail, "has a TTL") {
			t.Errorf("the refusal says %q, want it to name the TTL", p.Detail)
		}
	}
}

func TestAPutOrAnItemNeedsNeitherALinearizableReadNorASecondProposal(t *testing.T) {
	s := start(t)
	s.lag()
	s.do("PUT /v1/znodes/jobs?" + forAnn + basic("ann")).is(201)
	s.Fail(apitest.Faults{})
	stale := s.state()
	s.do("PUT /v1/znodes/a?" + forAnn + basic("ann")).is(201)
	s.do("PUT /v1/znodes/open").is(201)
	s.Fail(apitest.Faults{Old: stale, Linearizable: command.ErrNoLeader})
	for request, status := range map[string]int{
		"PUT /v1/znodes/a?" + forAnn:    200,
		"PUT /v1/znodes/new?" + forAnn:  201,
		"PUT /v1/znodes/open?" + forAnn: 409,
		"PUT /v1/znodes/open?ttl=1m":    409,
		"POST /v1/queues/jobs":          201,
	} {
		before := s.Proposed()
		s.do(request + basic("ann") + "\nIdempotency-Key: " + strings.ReplaceAll(request, " ", "")).is(status)
		if got := s.Proposed() - before; got != 1 {
			t.Errorf("%s made %d proposals, want 1", request, got)
		}
	}
}

func TestDeleteAndCheckRequireTheirAversion(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a").is(201)
	s.lag()
	s.setACL("/a", everyone, "")
	for _, op := range []string{"check", "delete"} {
		p := s.do(txnAs("", `{"op":"`+op+`","path":"/a","aversion":0}`)).fails(412, wire.BadVersion)
		if op == "check" && s.state().Rules >= znode.AversionRules && !strings.Contains(p.Detail, "ACL is at version 1") {
			t.Errorf("the refusal says %q, want it to name the version of the ACL", p.Detail)
		}
		s.do(txnAs("", `{"op":"`+op+`","path":"/a","aversion":-1}`)).fails(400, wire.BadArguments)
		s.do(txnAs("", `{"op":"`+op+`","path":"/a","aversion":1}`)).is(200)
	}
}
