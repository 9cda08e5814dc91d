package httpapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

func TestAPutDeclaresAndRemovesAType(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/limit?type=number\n\nfast").fails(422, wire.WrongType)
	s.do("PUT /v1/znodes/limit?type=mapping\n\n").fails(400, wire.BadArguments)
	s.do("POST /v1/txn\nContent-Type: application/json\n\n"+`{"ops":[{"op":"put","path":"/limit","data":"5","declared":true}]}`).fails(400, wire.BadArguments)
	s.do("PUT /v1/znodes/limit?type=number\n\n5").is(201)
	for _, read := range []string{"znodes/limit?format=json", "children?include=type", "tree/limit?include=data"} {
		if body := s.do("GET /v1/" + read).is(200).body; !strings.Contains(body, `"type":"number","declared":true`) {
			t.Errorf("GET %s = %s, want the declared type", read, body)
		}
	}

	const refused = "PUT /v1/znodes/limit\nIdempotency-Key: once\n\nsecret"
	first := s.do(refused)
	if p := first.fails(422, wire.WrongType); p.Retryable || !strings.Contains(p.Detail, "a number") || strings.Contains(p.Detail, "secret") {
		t.Errorf("the refusal is %+v, want a final one that names the type and not the value", p)
	}
	s.do("PUT /v1/znodes/limit?type=inferred\n\n5").is(200)
	s.do(refused).wantBody(first.body)
	s.do("PUT /v1/znodes/limit\n\nfast").is(200)
}

func TestPermissionsAndVersionsAreJudgedBeforeTheType(t *testing.T) {
	s := start(t, withSuperuser)
	s.do("PUT /v1/znodes/limit?type=number\n\n5").is(201)
	s.do("PUT /v1/znodes/limit\nIf-Match: \"7\"\n\nfast").fails(412, wire.BadVersion)
	s.grant("/limit", modelGrants{"ann": "r"})
	s.do("PUT /v1/znodes/limit"+basic("ann")+"\n\nfast").fails(403, wire.NoAuth)
}

func TestARefusedDocumentListsItsKeys(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/documents/app\n\n{a: 1, b: 1, c: true}").is(200)
	for range 2 {
		p := s.do("PUT /v1/documents/app\nIdempotency-Key: once\n\na: x\nb: 2\nc: y2").fails(422, wire.WrongType)
		if !slices.Equal(p.Paths, []string{"/app/a", "/app/c"}) || !strings.Contains(p.Detail, "line 3: /app/c") {
			t.Errorf("the refusal is %+v, want the keys a and c with their lines", p)
		}
	}
	s.do("GET /v1/documents/app").wantBody(`{"a":1,"b":1,"c":true}` + "\n")
}

func TestImportsUndosAndBackupsCopyAValueWithItsType(t *testing.T) {
	s := startWithHistory(t)
	wantTypes := func(after, top string, typed, plain znode.Type) {
		t.Helper()
		for name, want := range map[string]znode.Type{"/typed": typed, "/plain": plain} {
			if got := s.state().Tree.Get(znode.MustPath(top + name)).Type(); got != want {
				t.Errorf("after %s, %s has the type %d, want %d", after, top+name, got, want)
			}
		}
	}
	number := znode.NumberType.Declared()
	s.do("PUT /v1/documents/app\n\ntyped: 1").is(200)
	s.do("PUT /v1/znodes/app/plain\n\nword").is(201)
	load := "?replace=true\nContent-Type: application/x-ndjson\n\n" + s.do("GET /v1/tree/app?include=data").is(200).body
	swapTypes := func() {
		s.do("POST /v1/txn\nContent-Type: application/json\n\n" + `{"ops":[{"op":"set","path":"/app/typed","data":"1","type":"inferred"},` +
			`{"op":"set","path":"/app/plain","data":"2","type":"number","declared":true}]}`).is(200)
		wantTypes("a transaction", "/app", znode.NoType, number)
	}
	undo := func() { s.do(fmt.Sprint("POST /v1/revert/app?recursive=true&transaction=", s.state().Zxid)).is(200) }

	s.do("PUT /v1/tree/copy" + load).is(200)
	wantTypes("an import", "/copy", number, znode.NoType)
	swapTypes()
	s.do("PUT /v1/tree/app" + load).is(200)
	wantTypes("an import that replaces", "/app", number, znode.NoType)
	swapTypes()
	undo()
	wantTypes("an undo", "/app", number, znode.NoType)
	s.do("DELETE /v1/znodes/app?recursive=true")
	if err := s.Restart(); err != nil {
		t.Fatalf("Restart() = %v, want nil", err)
	}
	undo()
	wantTypes("a restart and the undo of a delete", "/app", number, znode.NoType)
	backup := s.do("GET /v1/snapshot").is(200).body
	swapTypes()
	s.do("PUT /v1/snapshot?replace=true\n\n" + backup).is(200)
	wantTypes("a restore", "/app", number, znode.NoType)
}
