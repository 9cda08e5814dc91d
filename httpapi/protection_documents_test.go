package httpapi_test

import (
	"strings"
	"testing"

	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// A document write gives no value more readers than it has, or than the write asks for.

// closeKeys gives ann alone access to the given paths below /app.
func (s *server) closeKeys(keys ...string) {
	s.t.Helper()
	for _, key := range keys {
		s.setACL(strings.TrimSuffix("/app/"+key, "/"), onlyCaller, basic("ann"))
	}
}

func TestANewKeyGetsTheACLOfItsMapping(t *testing.T) {
	for _, c := range []struct {
		name, query string
		closed      []string
		status      int // of bob's reads
	}{
		{"a closed document", "", []string{"", "a", "b"}, 403},
		{"one key shares the ACL", "", []string{"", "a"}, 403},
		{"only open keys", "", []string{""}, 403},
		{"one closed key", "", []string{"a"}, 200},
		{"an explicit open ACL", "?acl=world:anyone:cdrwa", []string{"", "a", "b"}, 200},
	} {
		const added = `{"new":"hush","deep":{"er":"hush"}}`
		for _, request := range []string{
			putApp + c.query + basic("ann") + "\n\n" + added,
			"PATCH /v1/documents/app" + c.query + basic("ann") + withJSON(`{"base":{},"document":`+added+"}"),
		} {
			s := start(t)
			s.do(putApp + "\n\n{a: 1, b: 1}").is(200)
			s.closeKeys(c.closed...)
			s.do(request).inCase("%s", c.name).is(200)
			for _, path := range []string{"/app/new", "/app/deep/er"} {
				s.do("GET /v1/znodes"+path+basic("bob")).inCase("%s", c.name).is(c.status)
				s.do("PUT /v1/znodes"+path+basic("bob")).inCase("%s", c.name).is(c.status)
			}
		}
	}
}

func TestAMappingThatGuardsOnlyItsNamesPassesOnNoACL(t *testing.T) {
	for _, guard := range []modelGrants{{"ann": allRights, anonymousKey: "r"}, {"ann": "cdr"}} {
		for child, status := range map[string]int{"PUT /v1/znodes/app/a": 200, "POST /v1/locks/app/a": 403} {
			s := start(t, withSuperuser)
			s.do("PUT /v1/znodes/app").is(201)
			s.do(child + "\nHolt-Session: " + s.open().ID)
			s.grant("/app", guard)
			s.do(putApp + basic("ann") + "\n\nnew: 1").is(200)
			s.do("PUT /v1/znodes/app/new"+basic("bob")+"\n\n2").inCase("%v after %s", guard, child).is(status)
		}
	}
}

func TestADocumentFillsNoOpenZnodeThatALockHasCreated(t *testing.T) {
	const nested = `{"db":{"main":{"password":"hush"}}}`
	for _, c := range []struct {
		name, before, query, document string
		isOpen, refused               bool
	}{
		{name: "beside a key", before: "POST /v1/locks/app/deploy", document: nested},
		{name: "on a key", before: "POST /v1/locks/app/db", document: `{"db":"hush"}`, refused: true},
		{name: "below a key", before: "POST /v1/locks/app/db/migrate", document: `{"db":"hush"}`, refused: true},
		{name: "on a section", before: "POST /v1/locks/app/db", document: nested, refused: true},
		{name: "in a section", before: "POST /v1/locks/app/db/migrate", document: nested, refused: true},
		{name: "in an inner section", before: "POST /v1/locks/app/db/main/migrate", document: nested, refused: true},
		{name: "on the root", before: "POST /v1/locks/app", query: "?" + forAnn, document: nested, isOpen: true, refused: true},
		{name: "below the root", before: "POST /v1/locks/app/deploy", query: "?" + forAnn, document: nested, isOpen: true, refused: true},
		{name: "an open document", before: "POST /v1/locks/app/db/migrate", document: `{"db":{"a":1}}`, isOpen: true},
		{name: "opened by the write", before: "POST /v1/locks/app/db/migrate", query: "?acl=world:anyone:cdrwa", document: `{"db":{"a":1}}`},
		{name: "a section with an open key", before: "PUT /v1/znodes/app/db/host?parents=true", document: `{"db":{"a":1}}`},
		{name: "a root that was created on purpose", before: "PUT /v1/znodes/app", query: "?" + forAnn, document: nested, isOpen: true},
	} {
		for _, method := range []string{"PUT", "PATCH"} {
			s := start(t)
			if !c.isOpen {
				s.do("PUT /v1/znodes/app?" + forAnn + basic("ann")).is(201)
			}
			s.do(c.before + basic("ann") + "\nHolt-Session: " + s.open().ID)
			request := putApp + c.query + basic("ann") + "\n\n" + c.document
			if method == "PATCH" {
				base := s.do("GET /v1/documents/app" + basic("ann")).is(200).body
				request = "PATCH /v1/documents/app" + c.query + basic("ann") + withJSON(`{"base":`+base+`,"document":`+c.document+"}")
			}
			res := s.do(request).inCase("%s, %s", c.name, method)
			if !c.refused && method == "PUT" {
				res.is(200)
			} else if c.refused && method == "PUT" && !strings.Contains(res.fails(400, wire.BadArguments).Detail, "'holt acl set") {
				t.Errorf("%s: the refusal is %s, want it to name holt acl set", c.name, res.body)
			}
			s.wantHiddenFromBob("/app/db")
			s.wantHiddenFromBob("/app/db/main/password")
		}
	}
}

func TestADocumentNoticesAnACLThatChangesDuringTheWrite(t *testing.T) {
	onlyAnn, _ := acl.NewList([]acl.Entry{{ID: acl.DigestOf("ann", "ann"), Perms: acl.All}})
	for _, c := range []struct {
		name, query, document string
		rival                 znode.Op
		status                int
	}{
		{"its mapping is closed", "", "b: hush", znode.SetACLOp(znode.MustPath("/app"), onlyAnn), 200},
		{"its key is opened", "?" + forAnn, "a: hush", znode.SetACLOp(znode.MustPath("/app/a"), acl.List{}), 400},
	} {
		withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
			s.do(putApp + c.query + basic("ann") + "\n\na: old").is(200)
			who, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
			s.beforeNextWrite(func() { s.Propose(t.Context(), &znode.Txn{Ops: []znode.Op{c.rival}, Who: who}) })
			s.do(putApp+c.query+basic("ann")+"\n\n"+c.document).inCase("%s", c.name).is(c.status)
			s.wantHiddenFromBob("/app/a")
			s.wantHiddenFromBob("/app/b")
		})
	}
}

func TestANewDocumentGetsNoACLFromItsParent(t *testing.T) {
	s := start(t)
	s.setACL("/", onlyCaller, basic("ann"))
	if got := read[wire.DocumentWritten](s.do(putApp + basic("ann") + "\n\na: 1").is(200)); len(got.Warnings) != 1 {
		t.Errorf("the write returned the warnings %q, want one about the open znodes", got.Warnings)
	}
	s.do(getApp + basic("bob")).is(200)
}

func TestDocumentWritesThatWouldExposeAValueAreRefused(t *testing.T) {
	forBoth := forAnn + "," + acl.DigestOf("bob", "bob").String() + ":r"
	const mixed, section, list = "{host: h, password: hush}", "{host: h, db: {password: hush, ssl: true, user: u}}", "{list: [open, hush]}"
	const users = "{list: [{pw: a}, {pw: hush}, {pw: c}]}"
	secondUser := []string{"list/1", "list/1/pw"}
	wholeSection := []string{"db", "db/password", "db/ssl", "db/user"}
	for _, c := range []struct {
		name, before string
		closed       []string
		query, after string
		remedy       string // "" if the write must succeed
	}{
		{"an ACL for an open key", "{password: x}", nil, forAnn, "{password: hush}", "holt acl set"},
		{"an ACL for an open key beside a new one", "{password: x}", nil, forAnn, "{password: hush, new: 1}", "holt acl set"},
		{"an ACL that protects nothing", "{password: x}", nil, forAnn, "{password: x}", "holt acl set"},
		{"an ACL for a new key beside open ones", "{host: h}", nil, forAnn, mixed, ""},
		{"an ACL for a closed key beside open ones", mixed, []string{"password"}, forAnn, "{host: h, password: hush2}", ""},

		{"a rename", mixed, []string{"password"}, "", "{host: h, secret: hush}", "holt mv"},
		{"a rename with a new value", mixed, []string{"password"}, "", "{host: h, secret: hush2}", "holt mv"},
		{"a rename with a wider ACL", mixed, []string{"password"}, forBoth, "{host: h, secret: hush2}", "holt mv"},
		{"a rename onto an open key", mixed, []string{"password"}, "", "{host: hush}", "holt mv"},
		{"a rename with the same ACL", mixed, []string{"password"}, forAnn, "{host: h, secret: hush}", ""},
		{"a removal", mixed, []string{"password"}, "", "{host: other}", ""},

		{"a move out of a section", section, wholeSection, "", "{host: h, password: hush, db: {ssl: true, user: u}}", "holt mv"},
		{"a rename within a section", section, wholeSection, "", "{host: h, db: {secret: hush, ssl: true, user: u}}", ""},
		{"an equal boolean", section, wholeSection, "", "{host: h, debug: true, db: {password: hush, user: u}}", ""},
		{"an equal value in an existing key", section, wholeSection, "", "{host: u, db: {password: hush, ssl: true}}", ""},

		{"an insertion into a list", list, []string{"list/1"}, "", "{list: [new, open, hush]}", "holt acl set --recursive"},
		{"a removal from a list", list, []string{"list/1"}, "", "{list: [hush]}", "holt mv"},
		{"an item at the end of a list", list, []string{"list/1"}, "", "{list: [open, hush, new]}", ""},

		{"an insertion before a closed key", users, []string{"list/1/pw"}, "", "{list: [{pw: n}, {pw: a}, {pw: hush}, {pw: c}]}", "holt acl set --recursive"},
		{"an insertion before a closed mapping", users, secondUser, "", "{list: [{pw: n}, {pw: a}, {pw: hush}, {pw: c}]}", "holt acl set --recursive"},
		{"a removal before a closed mapping", users, secondUser, "", "{list: [{pw: hush}, {pw: c}]}", "holt acl set --recursive"},
		{"a removal before a closed last mapping", "{list: [{pw: a}, {pw: hush}]}", secondUser, "", "{list: [{pw: hush}]}", "holt mv"},
		{"a new value in a closed mapping", users, secondUser, "", "{list: [{pw: b}, {pw: hush2}, {pw: c}, {pw: d}]}", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := startWithHistory(t)
			s.do(putApp + "?lists=children\n\n" + c.before).is(200)
			s.closeKeys(c.closed...)
			request := putApp + strings.TrimSuffix("?lists=children&prune=true&"+c.query, "&") + basic("ann") + "\n\n" + c.after
			before := s.state().Zxid
			if res := s.do(request); c.remedy == "" {
				res.is(200)
				before = s.state().Zxid
				s.do(request).is(200)
			} else if p := res.fails(400, wire.BadArguments); !strings.Contains(p.Detail, "'"+c.remedy+"'") {
				t.Errorf("the refusal says %q, want it to name %s", p.Detail, c.remedy)
			}
			if s.state().Zxid != before {
				t.Error("a refused or repeated write has changed the tree")
			}
			if got := s.do("GET /v1/tree/app?include=data" + basic("bob")).body; strings.Contains(got, secretMarker) {
				t.Errorf("bob can read %s, want the value hidden", got)
			}
		})
	}
}

func TestAValueMovesOnlyToAMappingWithoutFurtherReaders(t *testing.T) {
	const inTeam, inPrivate = "{a: 1, key: hush, private: {b: 2}}", "{a: 1, private: {b: 2, key: hush}}"
	team, private := modelGrants{"ann": allRights, "bob": "r"}, modelGrants{"ann": allRights}
	for name, protect := range map[string]func(*server){
		"policies": func(s *server) {
			s.setPolicy("/app", team)
			s.setPolicy("/app/private", private)
		},
		"ACLs": func(s *server) {
			for _, path := range []string{"/app", "/app/a", "/app/key"} {
				s.grant(path, team)
			}
			s.closeKeys("private", "private/b")
		},
	} {
		s := start(t, withSuperuser)
		s.do(putApp + "\n\n" + inTeam).is(200)
		protect(s)
		s.do(putApp+"?prune=true"+basic("ann")+"\n\n"+inPrivate).inCase("%s", name).is(200)
		s.do(putApp+"?prune=true"+basic("ann")+"\n\n"+inTeam).inCase("%s", name).fails(400, wire.BadArguments)
	}
}

func TestAMergeDoesNotCopyAnOmittedValueToFurtherReaders(t *testing.T) {
	const before = `{"region":"eu","db":{"password":"hush","port":5432,"region":"eu","ssl":true}}`
	for _, c := range []struct {
		name, user, source string
		base               string // the unchanged part of the source, for a patch
		status             int
	}{
		{"a renamed key", "ann", `{"secret":"hush","db":{"port":5432}}`, `{"db":{"port":5432}}`, 400},
		{"a renamed mapping", "ann", `{"database":{"password":"hush","port":5432,"region":"eu","ssl":true}}`, `{}`, 400},
		{"an element of a list", "ann", `{"all":[{"password":"hush"}],"db":{"port":5432}}`, `{"db":{"port":5432}}`, 400},
		{"an equal value in a source about other keys", "ann", `{"cache":{"name":"hush"}}`, `{}`, 200},
		{"a value that an unchanged open key has too", "ann", `{"region":"eu","zone":"eu","db":{"port":5432}}`, `{"region":"eu","db":{"port":5432}}`, 200},
		{"a rename within the closed mapping", "ann", `{"db":{"secret":"hush"}}`, `{}`, 200},
		{"an equal number and boolean", "ann", `{"port":5432,"debug":true,"db":{"region":"eu"}}`, `{"db":{"region":"eu"}}`, 200},
		{"a value that an open key has too", "ann", `{"zone":"eu","db":{"port":5432}}`, `{"db":{"port":5432}}`, 200},
		{"a guess by a caller who may not read the key", "bob", `{"guess":"hush"}`, `{}`, 200},
		{"a guess of the whole mapping", "bob", `{"guess":{"password":"hush","port":5432,"region":"eu","ssl":true}}`, `{}`, 200},
	} {
		for _, request := range []string{
			putApp + basic(c.user) + "\n\n" + c.source,
			"PATCH /v1/documents/app" + basic(c.user) + withJSON(`{"base":`+c.base+`,"document":`+c.source+"}"),
		} {
			s := start(t)
			s.do(putApp + "\n\n" + before).is(200)
			s.closeKeys("db", "db/password", "db/port", "db/region", "db/ssl")
			s.do(request).inCase("%s", c.name).is(c.status)
		}
	}
}

func TestAClosedItemIsNotWrittenIntoTheJSONOfItsList(t *testing.T) {
	for _, list := range []string{"{list: [open, hush]}", "{list: [open, {pw: hush}]}"} {
		for _, query := range []string{"", "?prune=true"} {
			s := start(t)
			s.do(putApp + "?lists=children\n\n" + list).is(200)
			s.closeKeys("list/1")
			if strings.Contains(list, "pw") {
				s.closeKeys("list/1/pw")
			}
			p := s.do(putApp+query+basic("ann")+"\n\n"+list).inCase("%s%s", list, query).fails(400, wire.BadArguments)
			if !strings.Contains(p.Detail, "lists=children") {
				t.Errorf("the refusal says %q, want it to name lists=children", p.Detail)
			}
		}
	}
}
