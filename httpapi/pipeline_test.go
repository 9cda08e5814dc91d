package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service/limits"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// A pipeline sends its response headers and the result of each line while the request is still open. It accepts an
// empty line, a line that arrives in two parts, CRLF, and a last line without a line break.
func TestPipelineRespondsBeforeTheRequestEnds(t *testing.T) {
	tier.Race(t)
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) {
			s := start(t)
			p := s.pipeline(protocol)
			if p.res.StatusCode != http.StatusOK || p.res.Header.Get("Holt-Zxid") != "0" {
				t.Fatalf("opening the pipeline returned %s %v, want 200 at zxid 0", p.res.Status, p.res.Header)
			}
			p.send(`{"id":"first","op":"create","path":"/a","data":"1"}` + "\n")
			if l := p.next(); string(l.ID) != `"first"` || l.Line != 1 || l.Zxid != 1 || l.Code != "ok" || l.Result.Path != "/a" {
				t.Errorf("the create returned %s, want ok for /a with ID first, line 1 and zxid 1", l.raw)
			}
			p.send("\n" + `{"op":"get",`)
			p.send(`"path":"/a"}` + "\r\n")
			if l := p.next(); l.ID != nil || l.Line != 3 || *l.Result.Data != "1" || l.Result.Mode != "persistent" {
				t.Errorf("the get returned %s, want line 3 without an ID, and a persistent znode with data 1", l.raw)
			}
			p.send(`{"id":2.5e3,"txn":[{"op":"set","path":"/a","data":"2"},{"op":"create","path":"/a/b"}]}`) // without a line break
			rest := p.all()
			if len(rest) != 1 || string(rest[0].ID) != "2.5e3" || rest[0].Zxid != 2 {
				t.Fatalf("the remaining lines are %+v, want one with ID 2.5e3 and zxid 2", rest)
			}
			var results []wire.TxnResult
			if err := json.Unmarshal(rest[0].Results, &results); err != nil || len(results) != 2 || results[1].Path != "/a/b" {
				t.Errorf("the transaction returned %s (%v), want two results, the second for /a/b", rest[0].raw, err)
			}
		})
	}
}

// Thousands of lines are applied in order, in batches, and their results arrive in the same order.
func TestPipelineKeepsTheOrder(t *testing.T) {
	tier.Race(t)
	const lines = 5000
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) {
			s := start(t)
			s.do("PUT /v1/znodes/q")
			p := s.pipeline(protocol)
			go func() {
				var block strings.Builder
				for i := range lines {
					fmt.Fprintf(&block, `{"id":%d,"op":"create","path":"/q/n-","mode":"persistent_sequential","data":"%d"}`+"\n", i, i)
					if (i+1)%100 == 0 {
						p.send(block.String())
						block.Reset()
					}
				}
				_ = p.in.Close()
			}()
			for i := range lines {
				l := p.next()
				if string(l.ID) != fmt.Sprint(i) || l.Line != uint64(i+1) || l.Code != "ok" || l.Result.Path != fmt.Sprintf("/q/n-%010d", i) {
					t.Fatalf("result %d is %s, want ok with that ID and sequence number", i, l.raw)
				}
			}
			if rest := p.all(); rest != nil {
				t.Errorf("got the extra lines %+v, want none", rest)
			}
			if n := s.Asked(); n > lines/10 {
				t.Errorf("got %d proposals for %d lines, want at most one for every 10", n, lines)
			}
		})
	}
}

// Each line gets the same result as its op does from POST /v1/txn.
func TestPipelineResultsMatchTransactionResults(t *testing.T) {
	tier.Race(t)
	a, b := start(t), start(t)
	ops := []string{
		`{"op":"create","path":"/a","data":"x"}`, `{"op":"create","path":"/a/b/c","parents":true,"data":"/w==","encoding":"base64"}`,
		`{"op":"create","path":"/a/t","mode":"persistent_with_ttl","ttl_ms":1000}`, `{"op":"create","path":"/a/n-","mode":"persistent_sequential"}`,
		`{"op":"set","path":"/a","data":"\"\\\n\u0001é😀"}`, `{"op":"set","path":"/a","data":"y","version":1,"czxid":1}`, `{"op":"get","path":"/a"}`,
		`{"op":"get","path":"/a/b/c"}`, `{"op":"children","path":"/a"}`, `{"op":"exists","path":"/a/t"}`, `{"op":"exists","path":"/none"}`,
		`{"op":"check","path":"/a","version":2}`, `{"op":"check","path":"/none","absent":true}`, `{"op":"delete","path":"/a/t"}`,
		`{"op":"create","path":"/a"}`, `{"op":"set","path":"/a","data":"z","version":7}`, `{"op":"delete","path":"/a"}`, `{"op":"get","path":"/none"}`,
		`{"op":"check","path":"/a","absent":true}`, `{"op":"create","path":"/x/y"}`, `{"op":"check_session","owner":"s9"}`,
		`{"op":"set","path":"/a"}`, `{"op":"move","path":"/a"}`, `{"op":"set_acl","path":"/a"}`, `{"op":"create","path":"a"}`,
		`{"op":"create","path":"/e","mode":"ephemeral"}`, `{"op":"delete","path":"/a","recursive":true}`, `{"op":"delete","path":"/"}`,
	}
	p := b.pipeline("HTTP/1.1")
	for i, op := range ops {
		p.send(op + "\n")
		want, got := a.do("POST /v1/txn\nContent-Type: application/json\n\n"+`{"ops":[`+op+`]}`), p.next()
		if want.status == http.StatusOK {
			var done struct {
				Zxid    uint64
				Results []json.RawMessage
			}
			if err := json.Unmarshal([]byte(want.body), &done); err != nil {
				t.Fatalf("decoding the transaction's result for %s: %v: %s", op, err, want.body)
			}
			if all := fmt.Sprintf(`{"line":%d,"zxid":%d,"code":"ok","result":%s}`, i+1, done.Zxid, done.Results[0]); got.raw != all {
				t.Errorf("the pipeline's result for %s:\n got %s\nwant %s", op, got.raw, all)
			}
			continue
		}
		var refused wire.Problem
		if err := json.Unmarshal([]byte(want.body), &refused); err != nil {
			t.Fatalf("decoding the transaction's error for %s: %v: %s", op, err, want.body)
		}
		refused.Detail = strings.TrimPrefix(refused.Detail, "op 0: ")
		if got.Code != refused.Code || got.Status != refused.Status || got.Zxid != refused.Zxid || got.Detail != refused.Detail || got.Path != refused.Path ||
			or(got.Limit, -1) != or(refused.Limit, -1) || or(got.CurrentVersion, -1) != or(refused.CurrentVersion, -1) {
			t.Errorf("the pipeline's error for %s:\n got %s\nwant %s", op, got.raw, want.body)
		}
		if got.Failed != nil || got.Results != nil {
			t.Errorf("the single op %s returned %s, want neither failed nor results", op, got.raw)
		}
	}
}

// If a transaction in a pipeline line fails, it is rolled back, and its result has the index of the failed op and a
// code for each op.
func TestPipelineTransactionRefused(t *testing.T) {
	tier.Race(t)
	s := start(t)
	_, lines := s.run(`{"id":true,"txn":[{"op":"create","path":"/a"},{"op":"set","path":"/b","data":""},{"op":"create","path":"/c"}]}` + "\n" +
		`{"op":"exists","path":"/a"}`)
	if l := lines[0]; l.Code != wire.NoNode || l.Status != 404 || l.Path != "/b" || l.Failed == nil || *l.Failed != 1 || string(l.ID) != "true" ||
		string(l.Results) != `[{"code":"ok"},{"code":"no_node"},{"code":"rolled_back"}]` {
		t.Errorf("the transaction returned %s, want no_node for op 1 at /b, and the codes ok, no_node and rolled_back", l.raw)
	}
	if l := lines[1]; *l.Result.Exists {
		t.Errorf("/a exists although its transaction failed: %s", l.raw)
	}
}

// When a pipeline is sent twice, lines with an idempotency key return their first results, marked as replayed, and a
// line without a key is applied again. The keys are shared with other routes, and a different op with a used key gets
// 422.
func TestPipelineReplaysLinesWithIdempotencyKeys(t *testing.T) {
	tier.Race(t)
	s := start(t)
	s.do("PUT /v1/znodes/q")
	body := `{"id":1,"idempotency_key":"k-1","op":"create","path":"/q/n-","mode":"persistent_sequential"}
{"id":2,"idempotency_key":"k-2","op":"create","path":"/q"}
{"id":3,"idempotency_key":"k-3","txn":[{"op":"set","path":"/q","data":"x"},{"op":"get","path":"/q"}]}
{"id":4,"op":"create","path":"/q/n-","mode":"persistent_sequential"}
`
	_, first := s.run(body)
	_, again := s.run(body)
	for i := range 3 {
		want := strings.Replace(first[i].raw, `"code":"`+string(first[i].Code)+`"`, `"code":"`+string(first[i].Code)+`","replayed":true`, 1)
		if first[i].Replayed || again[i].raw != want {
			t.Errorf("got %s\nthen %s\nwant the same result, marked as replayed only the second time", first[i].raw, again[i].raw)
		}
	}
	if again[3].Result.Path != "/q/n-0000000002" {
		t.Errorf("the repeated line without a key returned %s, want the new znode /q/n-0000000002", again[3].raw)
	}
	// Keys are shared with the other routes, and a different op with the same key is rejected.
	if a := s.do("POST /v1/znodes/q/n-?mode=persistent_sequential\nIdempotency-Key: k-1"); a.status != http.StatusCreated || a.header.Get("Idempotent-Replayed") != "true" {
		t.Errorf("a POST with the key of a line returned %d %s with Idempotent-Replayed %q, want a replayed 201", a.status, a.body, a.header.Get("Idempotent-Replayed"))
	}
	_, lines := s.run(`{"idempotency_key":"\"k-1\"","op":"delete","path":"/q/n-0000000000"}` + "\n" + `{"op":"exists","path":"/q/n-0000000000"}`)
	if lines[0].Code != wire.IdempotencyMismatch || lines[0].Status != 422 || !*lines[1].Result.Exists {
		t.Errorf("a delete with a used key returned %s and then %s, want 422 and the znode to remain", lines[0].raw, lines[1].raw)
	}
}

// An ephemeral that a line creates is owned by the session in Holt-Session. After the session is closed, each line is
// rejected, but the pipeline continues.
func TestPipelineLinesBelongToTheRequestsSession(t *testing.T) {
	tier.Race(t)
	s := start(t)
	o := s.open()
	p := s.pipeline("HTTP/1.1", "Holt-Session: "+o.ID)
	p.send(`{"op":"create","path":"/e","mode":"ephemeral"}` + "\n")
	if l := p.next(); l.Code != "ok" || l.Result.Stat.EphemeralOwner != o.Owner {
		t.Fatalf("the create returned %s, want an ephemeral znode owned by %s", l.raw, o.Owner)
	}
	if a := s.do("DELETE /v1/sessions/" + o.ID); a.status != http.StatusNoContent {
		t.Fatalf("closing the session returned %d %s, want 204", a.status, a.body)
	}
	p.send(`{"id":1,"op":"set","path":"/e","data":"x"}` + "\n" + `{"id":2,"txn":[{"op":"check_session"},{"op":"create","path":"/a"}]}` + "\n{}\n")
	lines := p.all()
	if len(lines) != 3 || lines[2].Code != wire.BadArguments {
		t.Fatalf("after the session was closed, the pipeline returned the lines %+v, want 3, the last with bad_arguments", lines)
	}
	for _, l := range lines[:2] {
		if l.Code != wire.SessionExpired || l.Status != 410 || l.Reason != "closed" {
			t.Errorf("after the session was closed, the pipeline returned %s, want 410 session_expired with the reason closed", l.raw)
		}
	}
	if st, _ := s.State(); st.Tree.Get(znode.MustPath("/a")) != nil {
		t.Error("a line was applied after its session was closed")
	}
}

// A pipeline accepts the content types application/x-ndjson and application/jsonl. The whole request gets 400 if a
// header is invalid or unsupported, and 503 if the member does not reach Holt-Zxid in time.
func TestPipelineHeaders(t *testing.T) {
	tier.Race(t)
	s := start(t, func(c *apitest.Config) { c.ZxidWait = 1 })
	for _, tt := range []struct {
		headers string
		status  int
	}{
		{"Content-Type: application/x-ndjson; charset=utf-8", 200},
		{"Content-Type: application/x-www-form-urlencoded", 400},
		{"Content-Type: application/json", 400},
		{"Content-Encoding: gzip", 400},
		{"Idempotency-Key: k", 400},
		{"Holt-Zxid: 7", 503},
		{"Holt-Zxid: seven", 400},
		{"Holt-Session: s1", 400},
		{"If-Match: 1", 400},
	} {
		if a := s.do("POST /v1/pipeline\n" + tt.headers + "\n\n" + `{"op":"exists","path":"/a"}`); a.status != tt.status {
			t.Errorf("a pipeline with %s returned %d %s, want %d", tt.headers, a.status, a.body, tt.status)
		}
	}
	if p := s.pipeline("h2c", "Content-Type: application/jsonl"); p.res.StatusCode != http.StatusOK {
		t.Errorf("a pipeline of type application/jsonl returned %s, want 200", p.res.Status)
	}
}

// feedPipeline opens a pipeline. send writes text to it, and waits until the server has reacted.
func (c *testClients) feedPipeline(headers string) (call *pendingCall, send func(text string)) {
	body, in := io.Pipe()
	context.AfterFunc(c.ctx, func() { _ = in.Close() })
	call = c.begin(hog, "POST /v1/pipeline"+headers, body)
	synctest.Wait()
	return call, func(text string) {
		_, _ = io.WriteString(in, text) // A failed write shows up as a missing result.
		synctest.Wait()
	}
}

func TestOpeningAPipelineRenewsItsSession(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		c.feedPipeline(as(c.session(hog)))
		if n := c.Renewed(); n != 1 {
			c.t.Errorf("the session was renewed %d times, want 1", n)
		}
	})
}

func TestAPipelineReportsThatAPutKeptTheMode(t *testing.T) {
	const put = `{"op":"put","path":"/a","data":"","mode":"container"}`
	s := start(t)
	s.do("PUT /v1/znodes/a").is(201)
	if a, _ := s.run(put + "\n" + `{"txn":[` + put + "]}"); strings.Count(a.body, `"mode_applied":false`) != 2 {
		t.Errorf("the results are %s, want mode_applied to be false in both", a.body)
	}
}

// Each line counts against the memory budget until its result has been sent, and no longer.
func TestAPipelineHoldsMemoryOnlyForUnfinishedLines(t *testing.T) {
	const exists = `{"op":"exists","path":"/none"}`
	data := strings.Repeat("x", 300<<10)
	lines := []string{
		`{"op":"put","path":"/a","data":"` + data + `"}`,
		exists + strings.Repeat(" ", 60<<10),
		exists + strings.Repeat(" ", 60<<10),
		`{"op":"get","path":"/a"}`,
		`{"txn":[` + strings.Repeat(exists+",", 1100) + exists + "]}",
	}
	withClients(t, nil, func(c *testClients) {
		call, send := c.feedPipeline("")
		c.Fail(apitest.Faults{Hold: true})
		var sent int64
		for _, text := range lines {
			send(text + "\n")
			sent += int64(len(text))
			if used := c.usage(limits.Bytes).InUse; used < sent {
				c.t.Errorf("waiting lines of %d bytes hold only %d", sent, used)
			}
		}
		c.Fail(apitest.Faults{})
		send(strings.Repeat(" ", len(data)) + "\n")
		if used, turns := c.usage(limits.Bytes).InUse, c.usage(limits.Compute).InUse; used > 64<<10 || turns > 0 {
			c.t.Errorf("the idle pipeline holds %d bytes and %d CPUs, want at most 64 KiB and none", used, turns)
		}
		if n := c.api.PipelineLines(); n != uint64(len(lines)) || !strings.Contains(call.received(), data) {
			c.t.Errorf("%d lines were counted, with %d bytes of results, want %d lines and the whole value", n, len(call.received()), len(lines))
		}
	})
}

// A pipeline whose client does not read encodes no more results than it has reserved memory for.
func TestUnreadPipelineResultsCountAsMemory(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		c.apply(znode.PutOp(znode.MustPath("/a"), strings.Repeat("x", 100<<10)))
		_, send := c.feedPipeline("\nUnread: true")
		send(strings.Repeat(`{"op":"get","path":"/a"}`+"\n", 10))
		if used, encoded := int(c.usage(limits.Bytes).InUse), c.bytesCountedFor(hog); used < encoded {
			c.t.Errorf("unread results of %d bytes hold only %d", encoded, used)
		}
	})
}
