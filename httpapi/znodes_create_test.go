package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// POST and transactions support all modes, and PUT those that are not sequential. GET, a get op and a listing of
// children report the mode and TTL. Parents that are created along the way are empty persistent znodes.
func TestEveryModeCanBeCreatedAndReadBack(t *testing.T) {
	for _, c := range []struct {
		mode, query, field string // the mode, and its TTL as a parameter and as a JSON field
		want               string // the mode and TTL that GET reports
		sequential         bool
	}{
		{"persistent", "", "", "persistent 0", false},
		{"ephemeral", "", "", "ephemeral 0", false},
		{"container", "", "", "container 0", false},
		{"persistent_with_ttl", "&ttl=1h30m", `,"ttl_ms":5400000`, "persistent_with_ttl 5400000", false},
		{"persistent_with_ttl", "&ttl=1ms", `,"ttl_ms":1`, "persistent_with_ttl 1", false},
		{"persistent_with_ttl", "&ttl=1099511627775ms", `,"ttl_ms":1099511627775`, "persistent_with_ttl 1099511627775", false},
		{"persistent_sequential", "", "", "persistent 0", true},
		{"ephemeral_sequential", "", "", "ephemeral 0", true},
		{"persistent_sequential_with_ttl", "&ttl=10s", `,"ttl_ms":10000`, "persistent_with_ttl 10000", true},
	} {
		t.Run(c.mode+c.query, func(t *testing.T) {
			s := start(t)
			o := s.open()
			paths := []string{"/post", "/txn", "/deep/er/post"}
			if c.sequential {
				paths = []string{"/post0000000000", "/txn0000000002", "/deep/er/post0000000000"} // /deep has used number 1.
				s.do("PUT /v1/znodes/put?mode="+c.mode+c.query+as(o)).fails(400, wire.BadArguments)
			} else {
				paths = append(paths, "/put", "/only", "/deep/put")
				s.do("PUT /v1/znodes/put?mode=" + c.mode + c.query + as(o)).is(201)
				s.do("PUT /v1/znodes/only?mode=" + c.mode + c.query + as(o) + "\nIf-None-Match: *").is(201)
				s.do("PUT /v1/znodes/deep/put?parents&mode=" + c.mode + c.query + as(o)).is(201)
			}
			s.do("POST /v1/znodes/post?mode="+c.mode+c.query+as(o)).is(201).has("Location", "/v1/znodes"+paths[0])
			s.do("POST /v1/znodes/deep/er/post?parents=true&mode="+c.mode+c.query+as(o)).is(201).has("Location", "/v1/znodes"+paths[2])
			s.do(strings.Replace(txn(`{"op":"create","path":"/txn","mode":"`+c.mode+`"`+c.field+`}`), "\n", as(o)+"\n", 1)).is(200)
			for _, path := range paths {
				z := read[wire.Znode](s.do("GET /v1/znodes" + path + "?format=json").is(200))
				if got := fmt.Sprint(z.Mode, " ", z.TTLMs); got != c.want {
					t.Errorf("the mode and TTL of %s are %s, want %s", path, got, c.want)
				}
				got := read[wire.TxnDone](s.do(txn(`{"op":"get","path":"` + path + `"}`)).is(200)).Results[0]
				if got.Mode != z.Mode || *got.TTLMs != z.TTLMs || *got.Stat != z.Stat {
					t.Errorf("a transaction reads %s as %s, want the mode, TTL and stat of %s", path, marshal(got), marshal(z))
				}
			}
			for _, child := range read[wire.ChildrenWith](s.do("GET /v1/children/deep/er?include=stat").is(200)).Children {
				if got := fmt.Sprint(child.Mode, " ", child.TTLMs); got != c.want {
					t.Errorf("the mode and TTL of the listed child are %s, want %s", got, c.want)
				}
			}
			above := read[wire.Znode](s.do("GET /v1/znodes/deep/er?format=json").is(200))
			if above.Mode != "persistent" || above.Data != "" || above.Stat.NumChildren != 1 {
				t.Errorf("the created parent is %+v, want an empty persistent znode with one child", above)
			}
		})
	}
}

func TestPutKeepsTheModeOfAnExistingZnode(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a?mode=container").is(201)
	s.do("PUT /v1/znodes/a?mode=persistent&parents=true\n\nx").is(200)
	s.do("PUT /v1/znodes/a?mode=persistent_with_ttl&ttl=5s&parents=true\n\ny").fails(409, wire.NodeExists)
	if z := read[wire.Znode](s.do("GET /v1/znodes/a?format=json").is(200)); z.Mode != "container" || z.Data != "x" {
		t.Errorf("the znode is %+v, want a container with data x", z)
	}
}

// Invalid mode, ttl, parents and recursive parameters get 400, as do creation parameters together with If-Match.
// Creating parents under an ephemeral znode gets 409. None of these requests changes the state.
func TestInvalidCreateAndDeleteParametersAreRejected(t *testing.T) {
	s := start(t)
	o := s.open()
	s.do("PUT /v1/znodes/a").is(201)
	s.do("POST /v1/znodes/e?mode=ephemeral" + as(o)).is(201)
	before := s.bytes()
	for _, query := range []string{
		"mode=persistent&ttl=5s", "mode=container&ttl=5s", "mode=persistent&ttl=0", "mode=persistent_with_ttl",
		"mode=persistent_with_ttl&ttl=", "mode=persistent_with_ttl&ttl=5", "mode=persistent_with_ttl&ttl=0s", "mode=persistent_with_ttl&ttl=-5s",
		"mode=persistent_with_ttl&ttl=1us", "mode=persistent_with_ttl&ttl=1.5ms", "mode=persistent_with_ttl&ttl=1099511627776ms",
		"mode=persistent_with_ttl&ttl=1000000h", "mode=persistent_with_ttl&ttl=9999999999h", "mode=persistent_with_ttl&ttl_ms=5",
		"mode=Container", "mode=", "mode=ephemeral", "mode=ttl", "parents=yes", "parents=2", "parents=true&parents=true", "recursive=true",
	} {
		s.do("POST /v1/znodes/new?"+query).fails(400, wire.BadArguments)
		s.do("PUT /v1/znodes/new?"+query).fails(400, wire.BadArguments)
		s.do("PUT /v1/znodes/a?"+query).fails(400, wire.BadArguments)
	}
	for _, query := range []string{"parents=true", "mode=container", "mode=persistent_with_ttl&ttl=5s"} {
		s.do("PUT /v1/znodes/a?"+query+"\nIf-Match: *").fails(400, wire.BadArguments)
	}
	for _, query := range []string{"recursive=yes", "recursive=2", "recursive&recursive", "parents=true"} {
		s.do("DELETE /v1/znodes/a?"+query).fails(400, wire.BadArguments)
	}
	if p := s.do("PUT /v1/znodes/e/x/y?parents=true").fails(409, wire.NoChildrenEphemerals); p.Path != "/e" {
		t.Errorf("the problem's path is %s, want /e", p.Path)
	}
	s.do("POST /v1/znodes/e/x/y?parents=true").fails(409, wire.NoChildrenEphemerals)
	if s.bytes() != before {
		t.Error("a rejected request changed the state")
	}
}

// A recursive delete is subject to preconditions and is rejected for the root. In a transaction, it reports the number of
// deleted znodes.
func TestRecursiveDeleteRemovesTheSubtree(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.RequirePrecondition = true })
	for _, path := range []string{"/a/b/c", "/a/b/d", "/a/e", "/ab", "/b"} {
		s.do("PUT /v1/znodes" + path + "?parents=true\nIf-None-Match: *").is(201)
	}
	s.do("DELETE /v1/znodes/a?recursive=true").fails(428, wire.PreconditionRequired)
	s.do("DELETE /v1/znodes/a?recursive=true\nIf-Match: 7").fails(412, wire.BadVersion)
	s.do("DELETE /v1/znodes/none?recursive=true\nIf-Match: *").fails(412, wire.NoNode)
	s.do("DELETE /v1/znodes/a?recursive=false\nIf-Match: *").fails(409, wire.NotEmpty)
	s.do("DELETE /v1/znodes?recursive=true\nIf-Match: *").fails(400, wire.BadArguments)
	s.do("DELETE /v1/znodes/a?recursive\nIf-Match: \"0.1\"").is(204).has("Holt-Zxid", "6").wantBody("")
	if got := fmt.Sprint(read[wire.Children](s.do("GET /v1/children").is(200)).Children); got != "[ab b]" {
		t.Errorf("the remaining children are %s, want [ab b]", got)
	}
	done := read[wire.TxnDone](s.do(txn(`{"op":"create","path":"/b/c","parents":true}`, `{"op":"delete","path":"/b","recursive":true,"version":0}`)).is(200))
	if *done.Results[1].Deleted != 2 || done.Results[1].Stat != nil {
		t.Errorf("the delete returned %s, want 2 deleted znodes and no stat", marshal(done.Results[1]))
	}
}

// A request that would delete more than MaxTreeDelete znodes fails with 413 and changes nothing. The error reports the
// size of the subtree, except in a replay.
func TestATreeThatIsTooLargeIsNotDeleted(t *testing.T) {
	s := start(t)
	created := 0
	for created < znode.MaxTreeDelete {
		var ops []znode.Op
		for ; len(ops) < znode.BatchOps && created < znode.MaxTreeDelete; created++ {
			path := "/top"
			if created > 0 {
				path = fmt.Sprintf("/top/%d", created)
			}
			ops = append(ops, znode.CreateOp(znode.MustPath(path), "", znode.Persistent))
		}
		if res, err := s.Propose(t.Context(), &znode.Txn{Ops: ops}); err != nil || res.Code != znode.OK {
			t.Fatalf("Propose() = %v, %v, want success", res, err)
		}
	}
	s.do("PUT /v1/znodes/top/1/more").is(201)
	first := s.do(keyed("DELETE /v1/znodes/top?recursive=true", "k"))
	before := s.bytes()
	p := first.fails(413, wire.TooLarge)
	if *p.Limit != znode.MaxTreeDelete || *p.Size != znode.MaxTreeDelete+1 || p.Path != "/top" || !strings.Contains(p.Detail, "10001") {
		t.Errorf("the problem is %s, want /top with the limit 10000 and the size 10001", first.body)
	}
	p = s.do(txn(`{"op":"delete","path":"/top/1","recursive":true}`, `{"op":"delete","path":"/top","recursive":true}`)).fails(413, wire.TooLarge)
	if *p.Failed != 1 || *p.Limit != znode.MaxTreeDelete || p.Path != "/top" {
		t.Errorf("the problem is %s, want op 1 to fail for /top with the limit %d", marshal(p), znode.MaxTreeDelete)
	}
	if s.bytes() != before {
		t.Error("a rejected request changed the state")
	}
	s.do("DELETE /v1/znodes/top/1/more").is(204)
	// The replay omits the size, because the original one is not stored and the current one may differ.
	p = s.do(keyed("DELETE /v1/znodes/top?recursive=true", "k")).has("Idempotent-Replayed", "true").fails(413, wire.TooLarge)
	if p.Size != nil || *p.Limit != znode.MaxTreeDelete {
		t.Errorf("the replayed problem is %s, want the limit %d but no size", marshal(p), znode.MaxTreeDelete)
	}
	s.do("DELETE /v1/znodes/top?recursive=true").is(204)
	s.do("GET /v1/znodes").is(200).has("Znode-Num-Children", "0")
}

// A transaction that would create more than MaxParents missing parents fails with 413 and changes nothing. Parents need
// a limit of their own, because they hardly add to the size of the request.
func TestTransactionCreatesALimitedNumberOfParents(t *testing.T) {
	s := start(t)
	const each = 100
	deep := strings.Repeat("/p", each)
	var ops []string
	for i := range znode.MaxParents/each + 1 {
		ops = append(ops, fmt.Sprintf(`{"op":"create","path":"/%d%s/x","parents":true}`, i, deep))
	}
	before := s.bytes()
	p := s.do(txn(ops...)).fails(413, wire.TooLarge)
	if *p.Limit != znode.MaxParents || !strings.Contains(p.Detail, "parents") || *p.Failed >= len(ops) || s.bytes() != before {
		t.Errorf("got the problem %s and state changed = %t, want one op to exceed the limit of %d parents, and no change", marshal(p), s.bytes() != before, znode.MaxParents)
	}
	s.do(txn(ops[:len(ops)/2]...)).is(200)
}
