package httpapi_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// These tests check over HTTP the behaviour that ZooKeeper's MultiOperationTest and MultiAsyncTransactionTest require.

// Of four pipelined transactions, only the first succeeds. All four create the same znode. The three that fail also
// roll back the sequence numbers that they had taken.
func TestOneOfFourPipelinedTransactionsSucceeds(t *testing.T) {
	tier.Race(t)
	const four = `{"txn":[{"op":"create","path":"/node-","mode":"persistent_sequential"},{"op":"create","path":"/dup"}]}` + "\n"
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) {
			s := start(t)
			s.Fail(apitest.Faults{Hold: true}) // until all four are sent
			p := s.pipeline(protocol)
			p.send(strings.Repeat(four, 4))
			eventually(t, "the first proposal is in flight", func() bool { return s.Asked() == 1 })
			s.Fail(apitest.Faults{})
			lines := p.all()
			if len(lines) != 4 {
				t.Fatalf("got the lines %+v, want 4", lines)
			}
			var created []wire.TxnResult
			if err := json.Unmarshal(lines[0].Results, &created); err != nil || lines[0].Code != "ok" || created[0].Path != "/node-0000000000" || created[1].Path != "/dup" {
				t.Errorf("the first transaction returned %s (%v), want /node-0000000000 and /dup to be created", lines[0].raw, err)
			}
			for _, l := range lines[1:] {
				if l.Code != wire.NodeExists || l.Status != 409 || l.Path != "/dup" || or(l.Failed, -1) != 1 || l.Zxid != 1 ||
					string(l.Results) != `[{"code":"ok"},{"code":"node_exists"}]` {
					t.Errorf("a later transaction returned %s, want 409 with op 0 ok and node_exists for op 1 at /dup, at zxid 1", l.raw)
				}
			}
			got := read[wire.Children](s.do("GET /v1/children").is(200))
			if fmt.Sprint(got.Children) != "[dup node-0000000000]" || got.Stat.Cversion != 2 {
				t.Errorf("the root is %+v, want the children dup and node-0000000000 at cversion 2", got)
			}
			s.do("POST /v1/znodes/node-?mode=persistent_sequential").is(201).has("Location", "/v1/znodes/node-0000000002") // /dup has used number 1.
		})
	}
}

// Each op sees the effects of earlier ones, and a failure rolls back all. Every case runs as a request and as a pipeline
// line, on a tree of /a and /a/b.
func TestTransactionsOfSeveralOps(t *testing.T) {
	for name, c := range map[string]struct {
		ops    string
		code   wire.Code
		failed int
		path   string
		codes  string
		paths  string // all znodes afterwards, as path@version
	}{
		"nested creates":                      {`create /p, create /p/q, delete /p/q, delete /p`, "ok", -1, "", "", "/a@0 /a/b@0"},
		"nested creates that stay":            {`create /p, create /p/q, set /p/q 0, set /p/q 1`, "ok", -1, "", "", "/a@0 /a/b@0 /p@0 /p/q@2"},
		"a stale version":                     {`set /a 0, set /a 0`, wire.BadVersion, 1, "/a", "ok bad_version", "/a@0 /a/b@0"},
		"the version of an earlier op":        {`set /a 0, set /a 1, check /a 2`, "ok", -1, "", "", "/a@2 /a/b@0"},
		"a set after a delete":                {`delete /a/b 0, set /a/b 0`, wire.NoNode, 1, "/a/b", "ok no_node", "/a@0 /a/b@0"},
		"a recreated znode loses its version": {`set /a/b 0, delete /a/b 1, create /a/b, set /a/b 1`, wire.BadVersion, 3, "/a/b", "ok ok ok bad_version", "/a@0 /a/b@0"},
		"a recreated znode has version 0":     {`set /a/b 0, delete /a/b 1, create /a/b, set /a/b 0`, "ok", -1, "", "", "/a@0 /a/b@1"},
		"the last fails": {`create /p, create /p/q, set /a 0, delete /a/b, delete /none`, wire.NoNode, 4, "/none",
			"ok ok ok ok no_node", "/a@0 /a/b@0"},
		"the first fails":         {`delete /a, set /a 0, create /p`, wire.NotEmpty, 0, "/a", "not_empty rolled_back rolled_back", "/a@0 /a/b@0"},
		"one in the middle fails": {`create /p, check /a 1, create /q`, wire.BadVersion, 1, "/a", "ok bad_version rolled_back", "/a@0 /a/b@0"},
		"a check alone":           {`check /a 0`, "ok", -1, "", "", "/a@0 /a/b@0"},
		"a check alone fails":     {`check /a 3`, wire.BadVersion, 0, "/a", "bad_version", "/a@0 /a/b@0"},
		"child deleted first":     {`delete /a/b, delete /a`, "ok", -1, "", "", ""},
		"parent deleted first":    {`delete /a, delete /a/b`, wire.NotEmpty, 0, "/a", "not_empty rolled_back", "/a@0 /a/b@0"},
		"reads between writes":    {`get /a, set /a 0, get /a, children /none`, wire.NoNode, 3, "/none", "ok ok ok no_node", "/a@0 /a/b@0"},
	} {
		t.Run(name, func(t *testing.T) {
			ops := opsOf(c.ops)
			for _, pipelined := range []bool{false, true} {
				s := start(t)
				s.do("PUT /v1/znodes/a").is(201)
				s.do("PUT /v1/znodes/a/b").is(201)
				before, y := s.bytes(), modelTxn{many: true}
				var v txnOutcome
				if pipelined {
					_, lines := s.run(`{"txn":[` + strings.Join(ops, ",") + `]}`)
					v = y.outcomeOf(&lines[0])
				} else if err := json.Unmarshal([]byte("["+strings.Join(ops, ",")+"]"), &y.ops); err == nil {
					v = y.post(s, "")
				}
				if v.Code != c.code || v.Failed != c.failed || v.Path != c.path || len(v.Results) != len(ops) {
					t.Errorf("pipelined = %v: got %+v, want %s, failed = %d, path %q and a result for each op", pipelined, v, c.code, c.failed, c.path)
				}
				if want := `{"code":"` + strings.ReplaceAll(c.codes, " ", `"} {"code":"`) + `"}`; c.code != "ok" && strings.Join(v.Results, " ") != want {
					t.Errorf("pipelined = %v: the results are %v, want %s", pipelined, v.Results, want)
				}
				if c.code != "ok" && s.bytes() != before {
					t.Errorf("pipelined = %v: the rejected transaction changed the state", pipelined)
				}
				var paths []string
				for l := range strings.Lines(s.do("GET /v1/tree").is(200).body) {
					var z wire.TreeLine
					if err := json.Unmarshal([]byte(l), &z); err != nil {
						t.Fatalf("pipelined = %v: decoding the line %q of the export: %v", pipelined, l, err)
					}
					if z.Path != "/" {
						paths = append(paths, fmt.Sprint(z.Path, "@", z.Stat.Version))
					}
				}
				if strings.Join(paths, " ") != c.paths {
					t.Errorf("pipelined = %v: the tree is %v, want %s", pipelined, paths, c.paths)
				}
			}
		})
	}
}

// opsOf converts a comma-separated list of "kind path version" to JSON ops.
func opsOf(text string) (ops []string) {
	for one := range strings.SplitSeq(text, ", ") {
		word := strings.Fields(one)
		op := `{"op":"` + word[0] + `","path":"` + word[1] + `"`
		if word[0] == "set" {
			op += `,"data":"x"`
		}
		if len(word) > 2 {
			op += `,"version":` + word[2]
		}
		ops = append(ops, op+"}")
	}
	return ops
}

// A transaction's events arrive in one message with one zxid. A rejected transaction triggers no watch.
func TestATransactionFiresItsWatchesInOneMessage(t *testing.T) {
	w := newStreamServer(t, nil)
	w.do("create /a 1", "create /b 1")
	id, key, owner := w.openSession(1)
	for path, mode := range map[string]znode.WatchMode{"/a": znode.DataWatch, "/b": znode.DataWatch, "/c": znode.ExistsWatch, "/": znode.ChildrenWatch} {
		w.run(&key, znode.AddWatchOp(znode.MustPath(path), mode))
	}
	post := func(text string, status int) {
		t.Helper()
		res, err := w.clients.Post("http://localhost/v1/txn", "application/json", strings.NewReader(`{"ops":[`+strings.Join(opsOf(text), ",")+`]}`))
		if err != nil {
			t.Fatalf("posting the transaction %q failed: %v, want status %d", text, err, status)
		}
		_ = res.Body.Close()
		if res.StatusCode != status {
			t.Errorf("the transaction %q returned %s, want %d", text, res.Status, status)
		}
	}
	c := w.watch(events(id))
	c.wantEvents(mark("open", znode.Zxid(owner)))
	post("set /a, create /c, delete /b, delete /none", 404)
	post("set /a, create /c, delete /b 7", 412)
	if s, _ := w.State(); s.Sessions.NumWatches() != 4 {
		t.Errorf("%d watches remain after the rejected transactions, want 4", s.Sessions.NumWatches())
	}
	post("set /a, create /c, delete /b, set /a", 200)
	now, _ := w.State()
	c.wantEvents(message(now.Zxid, "NodeDataChanged /a", "NodeCreated /c", "NodeDeleted /b", "NodeChildrenChanged /"))
	if n := now.Sessions.NumWatches(); n != 0 {
		t.Errorf("%d watches remain after firing, want 0", n)
	}
}

// A failed read in a pipeline does not affect the other lines, as in ZooKeeper's multi-read. In a transaction, the same
// read rolls back all ops.
func TestPipelinedReadsFailIndependently(t *testing.T) {
	tier.Race(t)
	s := start(t)
	s.do("PUT /v1/znodes/a\n\nx").is(201)
	s.do("PUT /v1/znodes/a/b").is(201)
	reads := []string{`{"op":"children","path":"/a"}`, `{"op":"children","path":"/none"}`, `{"op":"get","path":"/none"}`, `{"op":"get","path":"/a"}`,
		`{"op":"exists","path":"/none"}`, `{"op":"exists","path":"/a/b"}`}
	_, lines := s.run(strings.Join(reads, "\n"))
	var got []string
	for _, l := range lines {
		text := fmt.Sprint(l.Code)
		switch r := l.Result; {
		case r == nil:
			text += " " + l.Path
		case r.Children != nil:
			text += fmt.Sprint(" ", *r.Children)
		case r.Data != nil:
			text += " " + *r.Data
		case r.Exists != nil:
			text += fmt.Sprint(" ", *r.Exists)
		}
		got = append(got, text)
	}
	if want := "ok [b], no_node /none, no_node /none, ok x, ok false, ok true"; strings.Join(got, ", ") != want {
		t.Errorf("the reads returned %v, want %s", got, want)
	}
	p := s.do(txn(append([]string{`{"op":"set","path":"/a","data":"y"}`}, reads...)...)).fails(404, wire.NoNode)
	if *p.Failed != 2 || p.Path != "/none" {
		t.Errorf("the transaction failed at op %d for %q, want op 2 for /none", or(p.Failed, -1), p.Path)
	}
	s.do("GET /v1/znodes/a").wantBody("x")
}
