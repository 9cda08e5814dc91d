package httpapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// With RequirePreconditionInTxns, each set or delete in a transaction or pipeline needs a version or an earlier check
// of its path. Otherwise it fails with 428. RequirePrecondition alone does not affect transactions.
func TestRequirePreconditionInTransactions(t *testing.T) {
	both := func(c *apitest.Config) { c.RequirePrecondition, c.RequirePreconditionInTxns = true, true }
	s := start(t, both)
	const set, del, check = `{"op":"set","path":"/a","data":"x"}`, `{"op":"delete","path":"/a"}`, `{"op":"check","path":"/a"}`
	s.do("PUT /v1/znodes/a").fails(428, wire.PreconditionRequired)
	s.do("PUT /v1/znodes/a\nIf-None-Match: *").is(201)
	for at, ops := range [][]string{
		{set}, {`{"op":"check","path":"/"}`, del}, {check, set, `{"op":"delete","path":"/a","version":-1,"recursive":true}`, `{"op":"set","path":"/b","data":""}`},
		{set, check},
	} {
		p := s.do(txn(ops...)).fails(428, wire.PreconditionRequired)
		if want := []int{0, 1, 3, 0}[at]; *p.Failed != want || p.Path != map[bool]string{true: "/a", false: "/b"}[at != 2] {
			t.Errorf("%v was rejected at op %d for %s, want op %d and its path", ops, *p.Failed, p.Path, want)
		}
	}
	s.do("GET /v1/znodes/a").is(200).has("Znode-Version", "0")
	s.do(txn(`{"op":"create","path":"/b"}`, check, set, `{"op":"set","path":"/a","data":"y","version":1}`)).is(200)

	p := s.pipeline("HTTP/1.1")
	p.send(set + "\n" + `{"txn":[` + del + `]}` + "\n" + `{"txn":[` + check + "," + del + `]}` + "\n" + `{"op":"delete","path":"/b","version":0}` + "\n")
	for _, want := range []int{428, 428, 0, 0} {
		if got := p.next(); got.Status != want {
			t.Errorf("line %d returned %s, want status %d", got.Line, got.raw, want)
		}
	}

	s = start(t, func(c *apitest.Config) { c.RequirePrecondition = true }) // This alone does not affect transactions.
	s.do(txn(`{"op":"create","path":"/a"}`, set, del)).is(200)
}

// After a session has ended, repeating a write with an idempotency key returns 410 if the write only created or changed
// ephemeral znodes of that session, because a replayed 201 would suggest that a lock is still held. Repeating the
// request that opened an ended session also returns 410. A write with a lasting effect, such as a delete or a change to
// a persistent znode, is replayed unchanged.
func TestReplayOfAnEphemeralWriteFailsAfterItsSessionEnds(t *testing.T) {
	tier.Race(t)
	s := start(t)
	s.do("PUT /v1/znodes/p").is(201)
	o := s.open()
	as := "\nHolt-Session: " + o.ID
	opening := keyed("POST /v1/sessions?timeout=10s", "opening")
	opened := read[wire.SessionOpened](s.do(opening).is(201))
	const acl = `"acl":[{"scheme":"world","id":"anyone","perms":"cdrwa"}]}`
	gone := []string{
		"PUT /v1/znodes/lock?mode=ephemeral" + as + "\n\nmine", "POST /v1/znodes/q/n-?mode=ephemeral_sequential&parents=true" + as, "PUT /v1/znodes/lock" + as + "\n\nstill mine",
		strings.Replace(txn(`{"op":"check","path":"/p"}`, `{"op":"delete","path":"/lock"}`, `{"op":"create","path":"/lock","mode":"ephemeral"}`), "\n", as+"\n", 1),
		strings.Replace(txn(`{"op":"create","path":"/guarded","mode":"ephemeral"}`, `{"op":"set_acl","path":"/guarded",`+acl), "\n", as+"\n", 1),
	}
	left := []string{
		strings.Replace(txn(`{"op":"create","path":"/f","mode":"ephemeral"}`, `{"op":"set_acl","path":"/p",`+acl), "\n", as+"\n", 1),
		"PUT /v1/znodes/p" + as + "\n\nstays", "DELETE /v1/znodes/lock" + as,
		strings.Replace(txn(`{"op":"create","path":"/e","mode":"ephemeral"}`, `{"op":"set","path":"/p","data":"stays"}`), "\n", as+"\n", 1),
	}
	first := map[string]testResponse{}
	for i, request := range append(gone, left...) {
		request = keyed(request, fmt.Sprint("key-", i))
		first[request] = s.do(request)
		s.checkReplay(request, first[request])
	}
	text := `{"idempotency_key":"piped","op":"create","path":"/piped","mode":"ephemeral"}` + "\n"
	piped := func() line {
		p := s.pipeline("HTTP/1.1", "Holt-Session: "+o.ID)
		defer p.drop()
		p.send(text)
		return p.next()
	}
	began := piped()
	s.do("DELETE /v1/sessions/" + o.ID).is(204)
	s.do("DELETE /v1/sessions/" + opened.Owner).is(204)
	for i, request := range append(gone, left...) {
		request = keyed(request, fmt.Sprint("key-", i))
		if i >= len(gone) {
			s.checkReplay(request, first[request])
			continue
		}
		a := s.do(request).has("Holt-Zxid", first[request].header.Get("Holt-Zxid")).has("Idempotent-Replayed", "true")
		if p := a.fails(410, wire.SessionExpired); !p.Done || p.Reason != "closed" || first[request].status > 201 {
			t.Errorf("%s returned %d and then %+v, want success and then done with the reason closed", request, first[request].status, p)
		}
	}
	if p := s.do(opening).fails(410, wire.SessionExpired); !p.Done || p.Reason != "killed" {
		t.Errorf("the repeated open returned %+v, want done with the reason killed", p)
	}
	if l := piped(); began.Code != "ok" || l.Status != 410 || !l.Done || !l.Replayed || l.Zxid != began.Zxid {
		t.Errorf("the line returned %s and then %s, want ok and then a replayed 410 with done and the same zxid", began.raw, l.raw)
	}
	s.do(keyed("PUT /v1/znodes/lock?mode=ephemeral"+as, "another")).fails(410, wire.SessionExpired)
}

// A PUT with mode=ephemeral creates a znode or updates one that the session owns. If the znode is persistent or belongs
// to another session, the PUT fails with 409, reports the owner, if any, and advises deleting and creating the znode in
// one transaction, which succeeds.
func TestEphemeralPutUpdatesOnlyTheSessionsOwnZnode(t *testing.T) {
	s := start(t)
	ann, bob := s.open(), s.open()
	put := func(path string, o wire.SessionOpened) string {
		return "PUT /v1/znodes" + path + "?mode=ephemeral\nHolt-Session: " + o.ID + "\n\nmine"
	}
	s.do("PUT /v1/znodes/lasting\n\nx").is(201)
	s.do(put("/lock", ann)).is(201).has("Znode-Ephemeral-Owner", ann.Owner)
	s.do(put("/lock", ann)).is(200).has("Znode-Ephemeral-Owner", ann.Owner).has("Znode-Version", "1")
	before := s.bytes()
	for path, owner := range map[string]string{"/lock": ann.Owner, "/lasting": ""} {
		p := s.do(put(path, bob)).fails(409, wire.NodeExists)
		if p.EphemeralOwner == nil || *p.EphemeralOwner != owner || !strings.Contains(p.Detail, "in one transaction") || !strings.Contains(p.Detail, owner) || p.Path != path {
			t.Errorf("PUT %s returned %s, want that path, the owner %q and the advice to use one transaction", path, marshal(p), owner)
		}
		if strings.Contains(p.Detail, "wait until that session ends") != (owner != "") {
			t.Errorf("the detail for %s is %q, want the advice to wait only for another session", path, p.Detail)
		}
	}
	if p := s.do(strings.Replace(put("/lock", bob), "\n", "\nIf-None-Match: *\n", 1)).fails(412, wire.NodeExists); p.EphemeralOwner != nil {
		t.Errorf("a create-only PUT returned %s, want no ephemeral owner", marshal(p))
	}
	if s.bytes() != before {
		t.Error("a rejected request changed the state")
	}
	replace := txn(`{"op":"delete","path":"/lock"}`, `{"op":"create","path":"/lock","mode":"ephemeral"}`)
	s.do(strings.Replace(replace, "\n", "\nHolt-Session: "+bob.ID+"\n", 1)).is(200)
	s.do(put("/lock", bob)).is(200).has("Znode-Ephemeral-Owner", bob.Owner)
}

// A czxid without a version requires that the znode has not been recreated, and allows its data to have changed.
func TestAnOpMayNameTheCzxidAlone(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a").is(201).has("Holt-Zxid", "1")
	s.do("PUT /v1/znodes/a\n\nchanged").is(200)
	for _, rest := range []string{`"czxid":1`, `"version":-1,"czxid":1`} {
		s.do(txn(`{"op":"check","path":"/a",`+rest+`}`, `{"op":"set","path":"/a","data":"x",`+rest+`}`)).is(200)
	}
	for _, op := range []string{`"check"`, `"set","data":""`, `"delete"`} {
		s.do(txn(`{"op":`+op+`,"path":"/a","czxid":2}`)).fails(412, wire.BadVersion)
		s.do(txn(`{"op":`+op+`,"path":"/a","czxid":0}`)).fails(412, wire.BadVersion)
	}
	s.do(txn(`{"op":"check","path":"/","czxid":0}`)).is(200)
	s.do(txn(`{"op":"delete","path":"/a","czxid":1}`)).is(200)
	s.do(txn(`{"op":"check","path":"/a","absent":true,"czxid":1}`)).fails(400, wire.BadArguments)
}

// A session stream that resumes from before the start of the event buffer gets a reset event that lists the one-shot
// watches that have fired. They are kept until the session resumes from a later position.
func TestSessionResetListsTheOneShotWatchesThatFired(t *testing.T) {
	w := newStreamServer(t, nil)
	w.do("create /a", "create /b")
	id, key, owner := w.openSession(1)
	for path, mode := range map[string]znode.WatchMode{"/a": znode.DataWatch, "/b": znode.ChildrenWatch, "/c": znode.ExistsWatch, "/quiet": znode.ExistsWatch, "/": znode.PersistentWatch} {
		w.run(&key, znode.AddWatchOp(znode.MustPath(path), mode))
	}
	firstFired := w.do("set /a 1")
	w.do("create /b/x", "set /a 2")
	w.evictEventBuffer()
	late := w.do("create /c")
	first := w.watch(events(id), fmt.Sprint("Last-Event-ID: ", firstFired-1))
	const a, b, c = `{"type":"NodeDataChanged","path":"/a","watch":"data"}`, `{"type":"NodeChildrenChanged","path":"/b","watch":"children"}`, `{"type":"NodeCreated","path":"/c","watch":"exists"}`
	reset := func(z znode.Zxid, events ...string) string {
		return fmt.Sprintf(`reset %d {"zxid":%d,"reason":"history","events":[%s]}`, z, z, strings.Join(events, ","))
	}
	first.wantEvents(reset(late, a, b, c), mark("open", late))
	w.watch(events(id), fmt.Sprint("Last-Event-ID: ", firstFired)).wantEvents(reset(late, b, c), mark("open", late)) // This acknowledges the event for /a.
	for _, header := range []string{"Accept: */*", "Last-Event-ID: none"} {
		w.watch(events(id), header).wantEvents(reset(late+1, b, c), mark("open", late+1))
	}
	w.watch(events(id), fmt.Sprint("Last-Event-ID: ", late)).wantEvents(mark("open", late))
	if now, _ := w.State(); len(slices.Collect(now.Sessions.Spent(owner))) != 0 {
		t.Errorf("after the acknowledgement, the state keeps the fired watches %v, want none", slices.Collect(now.Sessions.Spent(owner)))
	}
}
