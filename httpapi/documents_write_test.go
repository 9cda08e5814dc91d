package httpapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

func patchApp(options, base, document string) string {
	return "PATCH /v1/documents/app" + options + "\nContent-Type: application/json\n\n" + `{"base":` + base + `,"document":` + document + "}"
}

// The types of a document's values, such as the string "1234", are preserved by an export and import, a read at a past
// zxid, a revert and an undo. An op of a transaction keeps a value's type unless it has a type field. An unknown type,
// or a type on a delete, gets 400.
func TestValueTypesSurviveExportsRevertsAndTransactions(t *testing.T) {
	const document = `{"empty":{},"flags":{"beta":true},"none":null,"pin":"1234","ratio":3.0}` + "\n"
	s := startWithHistory(t)
	first := read[wire.DocumentWritten](s.do(putApp + "?values=typed\n\n" + document))
	export := "\nContent-Type: application/x-ndjson\n\n" + s.do("GET /v1/tree/app?include=data").body
	s.do("PUT /v1/tree/copy" + export).is(200)
	s.do("GET /v1/documents/copy").wantBody(document)
	s.do("GET /v1/znodes/app/pin").wantBody("1234")
	for _, undo := range []string{"POST /v1/revert/app?recursive=true&transaction=LAST", fmt.Sprint("POST /v1/revert/app?recursive=true&to=", first.Zxid),
		"PUT /v1/tree/app?replace=true" + export} {
		last := read[wire.DocumentWritten](s.do(putApp + "?prune=true\n\n{none: {}, pin: 1234, flags: {beta: !!str true}}"))
		s.do(getApp).wantBody(`{"flags":{"beta":"true"},"none":{},"pin":1234}` + "\n")
		s.do(fmt.Sprint(getApp, "?at=", first.Zxid)).wantBody(document)
		s.do(strings.Replace(undo, "LAST", fmt.Sprint(last.Transaction), 1)).is(200)
		s.do(getApp).inCase("after %.60q", undo).wantBody(document)
	}
	if again := read[wire.DocumentWritten](s.do(putApp + "\n\n" + document)); again.Transaction != 0 {
		t.Errorf("a write without changes returned the transaction %d, want 0", again.Transaction)
	}

	const txn = "POST /v1/txn\nContent-Type: application/json\n\n"
	s.do(txn + `{"ops":[{"op":"set","path":"/app/pin","data":"5"},{"op":"set","path":"/app/ratio","data":"3.0","type":"inferred"},` +
		`{"op":"put","path":"/app/none","data":"True","type":"boolean"},{"op":"delete","path":"/app/flags/beta"}]}`).is(200)
	s.do(getApp).wantBody(`{"empty":{},"flags":{},"none":true,"pin":"5","ratio":"3.0"}` + "\n")
	s.do(txn+`{"ops":[{"op":"set","path":"/app/pin","data":"5","type":"int"}]}`).fails(400, wire.BadArguments)
	s.do(txn+`{"ops":[{"op":"delete","path":"/app/pin","type":"null"}]}`).fails(400, wire.BadArguments)
}

// Listings of children and of the history report the type of each document value only with include=type. An erased
// version has no type, and a repeated or unsupported include value gets 400.
func TestChildrenAndHistoryIncludeTypesOnlyOnRequest(t *testing.T) {
	s := startWithHistory(t)
	first := read[wire.DocumentWritten](s.do(putApp + "?values=typed\n\n" + `{"a":"1234","b":1234,"c":null,"d":{},"e":[1],"f":true}`))
	s.do(putApp + "\n\na: 1234").is(200)
	s.do("DELETE /v1/znodes/app/a").is(204)
	s.do(putApp + "?values=typed\n\na: '5'").is(200)
	s.do("PUT /v1/znodes/app/c\n\n7").is(200)
	types := func(request string) string {
		var all []string
		page := read[struct{ Children, Changes []struct{ Type string } }](s.do(request))
		for _, entry := range slices.Concat(page.Children, page.Changes) {
			all = append(all, entry.Type)
		}
		return strings.Join(all, ",")
	}
	for request, want := range map[string]string{
		"GET /v1/children/app?include=type":                                  "string,number,number,mapping,list,boolean",
		fmt.Sprint("GET /v1/children/app?include=type,data&at=", first.Zxid): "string,number,null,mapping,list,boolean",
		"GET /v1/children/app?include=stat,data,acl":                         ",,,,,",
		"GET /v1/history/app/a?include=type":                                 "string,,number,string",
		"GET /v1/history/app/a?include=data,acl":                             ",,,",
	} {
		if got := types(request); got != want {
			t.Errorf("%s has the types %q, want %q", request, got, want)
		}
	}
	s.do("DELETE /v1/history/app/a").is(200)
	if got, want := types("GET /v1/history/app/a?include=type"), "string,string,,,"; got != want {
		t.Errorf("after an erasure, the types are %q, want %q", got, want)
	}
	for _, request := range []string{"children/app?include=type,type", "history/app?include=stat", "tree/app?include=type"} {
		s.do("GET /v1/"+request).fails(400, wire.BadArguments)
	}
}

// Two patches start from the same base: one replaces a mapping with a scalar, and the other adds a key to that mapping.
// In either order, the second gets 412 and changes nothing.
func TestPatchDoesNotMixAValueAndAMapping(t *testing.T) {
	const base, value, extended = `{"tls":{"cert":"a"}}`, `{"tls":false}`, `{"tls":{"cert":"a","key":"b"}}`
	for _, edits := range [][2]string{{value, extended}, {extended, value}} {
		s := start(t)
		s.do(putApp + "\n\n" + base).is(200)
		s.do("PUT /v1/znodes/app/tls/worker?mode=ephemeral\nHolt-Session: " + s.open().ID).is(201) // An ephemeral is not a key.
		s.do(patchApp("", base, edits[0])).is(200)
		s.do(patchApp("", base, edits[1])).fails(412, wire.BadVersion)
		s.do(getApp).wantBody(edits[0] + "\n")
	}
}

// A write that pruned an empty mapping can still be undone after a plain PUT has created that znode again.
func TestUndoAcceptsAMappingThatTheApplicationHasRecreated(t *testing.T) {
	s := startWithHistory(t)
	s.do(putApp + "\n\n{a: 1, locks: {}}").is(200)
	pruned := read[wire.DocumentWritten](s.do(putApp + "?prune=true\n\na: 2"))
	s.do("PUT /v1/znodes/app/locks").is(201)
	s.do(fmt.Sprint("POST /v1/revert/app?recursive=true&transaction=", pruned.Transaction)).is(200)
}

// PUT /v1/documents/?prune=true gets 400 if it would delete a key, because the empty name after the slash may come from
// an unset shell variable. The same write is accepted without the trailing slash, with an idempotency key, or with a
// YAML content type.
func TestAnEmptyNameDoesNotPruneTheTree(t *testing.T) {
	s := start(t)
	const slash = "PUT /v1/documents/?prune=true"
	for _, meant := range []string{"PUT /v1/documents?prune=true", slash + "\nIdempotency-Key: k", slash + "\nContent-Type: application/yaml"} {
		s.do(slash + "\n\n{a: 1, b: 1}").is(200)
		s.do(slash+"\n\na: 1").fails(400, wire.BadArguments)
		s.do("GET /v1/znodes/b").is(200)
		s.do(meant + "\n\na: 1").is(200)
		s.do("GET /v1/znodes/b").inCase("after %q", meant).is(404)
	}
}

// A dry run of a pruning document write warns if it deletes a key that an ACL or a policy protects and creates an
// unprotected one.
func TestARenameWarnsOfLostProtection(t *testing.T) {
	s := start(t)
	const protected = "&acl=world:anyone:cdrw"
	s.do(putApp + "\n\n{policy: {a: x}, open: x}").is(200)
	s.do(putApp + "?lists=json" + protected + "\n\nacl: x").is(200)
	root, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
	policy, _ := acl.NewList([]acl.Entry{{ID: acl.DigestOf("ann", "ann"), Perms: acl.All}})
	s.Propose(t.Context(), &znode.Txn{Who: root, Ops: []znode.Op{znode.SetPolicyOp(znode.MustPath("/app/policy"), policy)}})
	for _, tt := range []struct {
		query, document string
		want            bool
	}{
		{"", "{policy: {a: x}, open: x, new: x}", true},
		{protected, "{policy: {a: x}, open: x, new: x}", false},
		{"", "{new: {a: x}, open: x, acl: x}", true},
		{"", "{policy: {b: x}, open: x, acl: x}", false},
		{"", "{policy: {a: x}, new: x, acl: x}", false},
		{"", "{open: x}", false},
	} {
		got := s.do(putApp + "?prune=true&dry_run=true" + tt.query + basic("ann") + "\n\n" + tt.document).is(200).body
		if strings.Contains(got, "loses that protection") != tt.want {
			t.Errorf("the dry run of %s%s returned %s, want a warning: %t", tt.document, tt.query, got, tt.want)
		}
	}
}

// A patch gets 412 only if another write changed a key that the patch changes. A retry with an idempotency key is
// replayed, and an invalid document gets 400.
func TestPatchConflictsOnlyInItsKeys(t *testing.T) {
	s, rivals := startWithRivals(t)
	rivals <- znode.PutOp(znode.MustPath("/app/b"), "9")
	patch := patchApp("\nIdempotency-Key: lost", `{"a":1,"b":1}`, `"a: 2\nb: 1\nC: null"`)
	s.do(patch).is(200)
	s.do(patch).is(200).has("Idempotent-Replayed", "true")
	s.do(getApp).wantBody(`{"C":null,"a":2,"b":9}` + "\n")

	rivals <- znode.PutOp(znode.MustPath("/app/a"), "3")
	for _, key := range []string{"", "\nIdempotency-Key: k", "\nIdempotency-Key: k"} {
		if p := s.do(patchApp(key, `{"a":2}`, `{"a":3,"d":1}`)).fails(412, wire.BadVersion); !slices.Equal(p.Paths, []string{"/app/a"}) {
			t.Errorf("the conflicting patch with the header %q reports the paths %q, want /app/a", key, p.Paths)
		}
	}
	s.Fail(apitest.Faults{Swallow: command.ErrUnknown})
	patch = patchApp("\nIdempotency-Key: unknown", `{"C":null}`, `{}`)
	s.do(patch).fails(504, wire.OutcomeUnknown)
	s.Fail(apitest.Faults{})
	if got := read[wire.DocumentWritten](s.do(patch).is(200)); got.Transaction == 0 {
		t.Errorf("the replayed patch returned %+v, want a nonzero transaction", got)
	}
	for _, document := range []string{`""`, "null", "[1]", "1", `{},"prune":true`, "{a:1}", s.do(getApp + "/missing").body} {
		s.do(patchApp("", `{"a":3}`, document)).fails(400, wire.BadArguments)
	}
	s.do(getApp).wantBody(`{"a":3,"b":9}` + "\n")
}

// A dry run of a PATCH or PUT that would change an unreadable key gets 403, whether or not the caller guesses its
// value. A dry run for another key reports only that key, and a patch that leaves the unreadable key unchanged succeeds
// even with a wrong guess.
func TestPatchAndDryRunRevealNoUnreadableValue(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.RequirePrecondition = true })
	s.do(patchApp("", "{}", `{"a":1,"b":1}`)).is(200)
	s.do(patchApp("?acl=auth::cdrwa"+basic("ann"), "{}", `{"secret":"x"}`)).is(200)
	for _, guess := range []string{`{"secret":"x"}`, `{"secret":"y"}`, "{}"} {
		s.do(patchApp("?dry_run=true", guess, `{"secret":"z"}`)).fails(403, wire.NoAuth)
	}
	const plan = putApp + "?dry_run=true&include=data\n\n"
	s.do(plan+"secret: z").fails(403, wire.NoAuth)
	s.do(plan + "a: 'Order' #1").wantBody(`{"zxid":2,"changes":[{"action":"change","path":"/app/a","old":"1","old_type":"number",` +
		`"new":"Order","new_type":"string"}],"base":{"a":1}}` + "\n")
	s.do(patchApp("", `{"a":1,"secret":"y"}`, `{"a":2,"secret":"y"}`)).is(200)
}

func TestTheAuditRecordOfADocumentNamesOnlyItsChanges(t *testing.T) {
	s := startAudited(t)
	document := flatDocument(100, 0)
	s.do(putApp + "\n\n" + document).is(200)
	s.next()
	s.do(putApp + "\n\n" + strings.Replace(document, "value-0", "new", 1)).is(200)
	if r := s.next(); !slices.Equal(r.Paths, []string{"/app/key-0"}) || !slices.Equal(r.Ops, []string{"set"}) {
		t.Errorf("the record has the ops %q on %q, want one set of /app/key-0", r.Ops, r.Paths)
	}
}

// After a policy is deleted, undoing a write that was made under it is still denied to an anonymous caller and allowed
// for the user that the policy named.
func TestAnOutsiderCannotUndoAWriteUnderAFormerPolicy(t *testing.T) {
	s := startWithHistory(t, withSuperuser)
	s.setPolicy("/app", modelGrants{"ann": "cdrwa"})
	s.do(putApp + basic("ann") + "\n\npassword: secret").is(200)
	cleared := read[wire.DocumentWritten](s.do(putApp + basic("ann") + "\n\npassword: none"))
	s.do("DELETE /v1/policies/app" + basic("root")).is(204)
	undo := fmt.Sprint("POST /v1/revert/app?recursive=true&transaction=", cleared.Transaction)
	s.do(undo).fails(403, wire.NoAuth)
	s.do(undo + basic("ann")).is(200)
}
