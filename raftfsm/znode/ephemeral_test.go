package znode

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Killing a session deletes its ephemerals in one transaction, emits an event for each, and updates the parent's stat.
// The persistent znodes that it created and the ephemerals of another session remain.
func TestEphemeralsAreDeletedWithTheirSession(t *testing.T) {
	r := newRig(t)
	r.do(create("/p"), create("/q"))
	ann, bob := r.open("ann"), r.open("bob")
	r.doInSession("ann", createEphemeral("/q/z"), createEphemeral("/p/b"), create("/p/stays"))
	r.doInSession("ann", createEphemeral("/p/a"), createEphemeralSequential("/p/n-"))
	r.doInSession("bob", createEphemeral("/p/bob"))
	if got := r.stat("/p/b").EphemeralOwner; got != ann.String() {
		t.Errorf("/p/b belongs to %q, want %s", got, ann)
	}
	if r.stat("/p/stays").EphemeralOwner != "" || r.stat("/p/b").Pzxid != r.stat("/p/b").Czxid {
		t.Errorf("/p/stays has the stat %+v, want no owner; /p/b has %+v, want equal pzxid and czxid", r.stat("/p/stays"), r.stat("/p/b"))
	}
	if got, want := pathsOf(r.State().Sessions, ann), []string{"/p/a", "/p/b", "/p/n-0000000003", "/q/z"}; !slices.Equal(got, want) {
		t.Errorf("the ephemerals are %q, want %q", got, want)
	}
	r.wantCounts()

	r.at(9000).do(KillSessionOp(ann))
	r.wantEvents(
		"NodeDeleted /p/a killed", "NodeDeleted /p/b killed", "NodeDeleted /p/n-0000000003 killed", "NodeChildrenChanged /p",
		"NodeDeleted /q/z killed", "NodeChildrenChanged /q", "SessionEnded killed",
	)
	if r.has("/p/a") || r.has("/q/z") || !r.has("/p/stays") || !r.has("/p/bob") || r.sessions.NumEphemerals() != 1 {
		t.Errorf("after the kill, /p contains %q, /q/z exists = %t and %d ephemerals remain, want bob and stays, false and 1",
			names(r.tree.Children(path("/p"), "")), r.has("/q/z"), r.sessions.NumEphemerals())
	}
	if s := r.stat("/p"); s.Pzxid != r.Zxid() || s.NumChildren != 2 || s.Cversion != 5+3 {
		t.Errorf("the parent's stat is %+v, want pzxid %d (the kill), 2 children and cversion 8", s, r.Zxid())
	}
	if got := pathsOf(r.sessions, bob); !slices.Equal(got, []string{"/p/bob"}) {
		t.Errorf("the other session has %q, want /p/bob", got)
	}
	r.wantCounts()
	r.wantNext("/p/n-", "/p/n-0000000005")
}

// Any caller may set, delete or recreate an ephemeral. Only the session that last created it owns it.
func TestEphemeralOwnershipAfterChangesByOtherCallers(t *testing.T) {
	r := newRig(t)
	ann := r.open("ann")
	r.open("bob")
	r.doInSession("ann", createEphemeral("/a"), createEphemeral("/b"), createEphemeral("/c"))

	t.Log("a set by any caller keeps the owner")
	for _, set := range []func(){func() { r.do(put("/a", "nobody")) }, func() { r.doInSession("bob", set("/a", "bob")) }, func() { r.doInSession("ann", set("/a", "ann")) }} {
		set()
		if s := r.stat("/a"); s.EphemeralOwner != ann.String() {
			t.Errorf("after a set to %q, /a belongs to %q, want %s", r.tree.Get(path("/a")).Data(), s.EphemeralOwner, ann)
		}
	}
	t.Log("a delete by another session removes the znode from its owner")
	r.doInSession("bob", remove("/b"))
	r.wantEvents("NodeDeleted /b", "NodeChildrenChanged /")
	t.Log("a recreated znode belongs to its new creator, or has no owner")
	r.doInSession("bob", createEphemeral("/b"))
	r.doInSession("bob", remove("/c"), put("/c", ""))
	if got := pathsOf(r.sessions, ann); !slices.Equal(got, []string{"/a"}) {
		t.Errorf("ann owns %q, want only /a", got)
	}
	r.wantCounts()
	r.do(CloseSessionOp(key("ann")))
	if r.has("/a") || !r.has("/b") || !r.has("/c") {
		t.Errorf("after closing ann's session, the root's children are %q, want b and c", names(r.tree.Children(Root, "")))
	}
	r.do(CloseSessionOp(key("bob")))
	if r.has("/b") || !r.has("/c") || r.sessions.NumEphemerals() != 0 {
		t.Errorf("after closing bob's session, the root's children are %q with %d ephemerals, want only c and 0", names(r.tree.Children(Root, "")), r.sessions.NumEphemerals())
	}
}

// Creating a child of an ephemeral fails with NoChildrenForEphemerals, also in the transaction that creates the ephemeral.
// As in ZooKeeper, a missing parent gives NoNode and an existing znode NodeExists.
func TestNoChildrenForEphemerals(t *testing.T) {
	r := newRig(t)
	r.open("ann")
	r.doInSession("ann", createEphemeral("/e"))
	for _, tt := range []struct {
		op   Op
		code Code
		at   string
	}{
		{create("/e/c"), NoChildrenForEphemerals, "/e"},
		{put("/e/c", ""), NoChildrenForEphemerals, "/e"},
		{createEphemeral("/e/c"), NoChildrenForEphemerals, "/e"},
		{createSequential("/e/"), NoChildrenForEphemerals, "/e"},
		{createEphemeralSequential("/e/c-"), NoChildrenForEphemerals, "/e"},
		{create("/e/c/d"), NoNode, "/e/c"},
		{createEphemeral("/no/c"), NoNode, "/no"},
		{set("/e/c", ""), NoNode, "/e/c"},
		{createEphemeral("/e"), NodeExists, "/e"},
		{createEphemeral("/"), NodeExists, "/"},
	} {
		res := r.wantTxnRejected(tt.code, 0, sessionTxn("ann", tt.op))
		if got := res.Ops[0].Path.String(); got != tt.at {
			t.Errorf("%s of %s: %s arose at %s, want %s", tt.op.Kind, tt.op.Path, tt.code, got, tt.at)
		}
		if n := res.Ops[0].Znode; n != nil && n != r.tree.Get(path(tt.at)) {
			t.Errorf("%s of %s returned the znode %s, want %s", tt.op.Kind, tt.op.Path, n.Path(), tt.at)
		}
	}
	r.wantTxnRejected(NoChildrenForEphemerals, 1, sessionTxn("ann", createEphemeral("/f"), create("/f/c"), create("/g")))
}

// At a session's limit, creating an ephemeral fails with QuotaExceeded, unless another error applies. Persistent znodes
// and other sessions are unaffected, and a delete frees a slot unless it is rolled back.
func TestEphemeralsOfASessionAreBounded(t *testing.T) {
	r := newRig(t)
	ann := r.open("ann")
	r.open("bob")
	r.doInSession("ann", createEphemeral("/a"), createEphemeral("/b"))
	c := r.usageOf(ann)
	c.ephemerals = LegacySessionEphemerals - 1
	r.doInSession("ann", createEphemeral("/c"))

	// The faked count no longer matches the table, so wantTxnRejected cannot be used.
	for _, tt := range []struct {
		op   Op
		code Code
	}{
		{createEphemeral("/d"), QuotaExceeded}, {createEphemeralSequential("/d"), QuotaExceeded}, {createEphemeral("/c"), NodeExists}, {createEphemeral("/no/d"), NoNode},
		{createEphemeral("/c/d"), NoChildrenForEphemerals},
	} {
		if res := r.Apply(r.validated(sessionTxn("ann", tt.op))); res.Code != tt.code {
			t.Errorf("at the limit, %s of %s = %s, want %s", tt.op.Kind, tt.op.Path, res.Code, tt.code)
		}
	}
	if res := r.Apply(sessionTxn("ann", remove("/a"), createEphemeral("/d"), createEphemeral("/e"))); res.Code != QuotaExceeded || res.Failed != 2 {
		t.Errorf("one delete and two creates = %s at op %d, want QuotaExceeded at op 2", res.Code, res.Failed)
	}
	if c.ephemerals != LegacySessionEphemerals || !r.has("/a") || r.has("/d") {
		t.Errorf("after the rollback, the count is %d, /a exists = %t and /d exists = %t, want %d, true and false", c.ephemerals, r.has("/a"), r.has("/d"), LegacySessionEphemerals)
	}
	r.doInSession("ann", create("/stays"))
	r.doInSession("bob", createEphemeral("/bob"))
	r.doInSession("ann", remove("/a"), createEphemeral("/d"))
	r.do(remove("/b"))
	r.doInSession("ann", createEphemeral("/e"))
	if c.ephemerals != LegacySessionEphemerals {
		t.Errorf("the session has %d ephemerals, want %d", c.ephemerals, LegacySessionEphemerals)
	}
}

// A session with LegacySessionEphemerals ephemerals cannot create another, even after a reload. Closing it deletes them
// all at one zxid, with an event for each.
func TestSessionAtTheEphemeralLimitClosesInOneTransaction(t *testing.T) {
	r := newRig(t)
	ann := r.open("ann")
	txn := sessionTxn("ann")
	for len(txn.Ops) < BatchOps {
		txn.Ops = append(txn.Ops, createEphemeralSequential("/"))
	}
	created := 0
	for created < LegacySessionEphemerals {
		txn.Ops = txn.Ops[:min(BatchOps, LegacySessionEphemerals-created)]
		if res := r.Apply(txn); res.Code != OK {
			t.Fatalf("after %d ephemerals, Apply() = %s, want ok", created, res.Code)
		}
		created += len(txn.Ops)
	}
	if res := r.Apply(sessionTxn("ann", createEphemeral("/more"))); res.Code != QuotaExceeded {
		t.Errorf("a create beyond the limit = %s, want QuotaExceeded", res.Code)
	}
	r.Machine = FromState(decode(t, r.encoded())) // This recounts the ephemerals.
	if res := r.Apply(sessionTxn("ann", createEphemeral("/more"))); res.Code != QuotaExceeded {
		t.Errorf("a create beyond the limit after a reload = %s, want QuotaExceeded", res.Code)
	}
	z := r.Zxid()
	r.do(CloseSessionOp(key("ann")))
	rec := r.last()
	if r.Zxid() != z+1 || r.tree.Len() != 1 || rec == nil {
		t.Fatalf("closing took %d transactions, left %d znodes and was recorded = %t, want 1, 1 and true", r.Zxid()-z, r.tree.Len(), rec != nil)
	}
	if len(rec.Events) != LegacySessionEphemerals+2 {
		t.Fatalf("closing recorded %d events, want %d: one for each ephemeral, the parent and the session", len(rec.Events), LegacySessionEphemerals+2)
	}
	for i, e := range rec.Events[:LegacySessionEphemerals] {
		if want := fmt.Sprintf("NodeDeleted /%010d closed", i); e.text() != want {
			t.Fatalf("event %d is %s, want %s", i, e.text(), want)
		}
	}
	r.wantNotified(ann, "SessionEnded closed")
	r.wantStat("/", Stat{Pzxid: z + 1, Cversion: 2 * LegacySessionEphemerals})
}

// A rejected transaction leaves the ephemerals, their index and their counts unchanged. The same ops keep the counts
// correct when they are committed.
func TestRollBackOfEphemerals(t *testing.T) {
	steps := []Op{
		createEphemeral("/e"), set("/e", "x"), createEphemeralSequential("/p/"), remove("/mine"), createEphemeral("/mine"), remove("/hers"), create("/hers"),
		remove("/hers"), createEphemeral("/hers"), set("/hers", "y"), remove("/e"), create("/p/c"), remove("/hers"), remove("/mine"),
	}
	setUp := func() *rig {
		r := newRig(t)
		r.do(create("/p"))
		r.open("ann", "bob")
		r.doInSession("ann", createEphemeral("/mine"))
		r.doInSession("bob", createEphemeral("/hers"))
		return r
	}
	for n := range steps {
		r, control := setUp(), setUp()
		r.wantTxnRejected(NodeExists, n+1, sessionTxn("ann", append(slices.Clone(steps[:n+1]), absent("/"))...))
		for _, r := range []*rig{r, control} {
			r.doInSession("bob", createEphemeralSequential("/p/"))
			r.wantCounts()
			r.do(CloseSessionOp(key("ann")))
			if r.sessions.NumEphemerals() != 2 {
				t.Errorf("after rolling back %d steps, %d ephemerals remain, want 2", n+1, r.sessions.NumEphemerals())
			}
		}
		if !bytes.Equal(r.encoded(), control.encoded()) {
			t.Errorf("rolling back %d steps changed the state", n+1)
		}
	}
	r := setUp()
	r.doInSession("ann", steps...)
	r.wantCounts()
	if r.sessions.NumEphemerals() != 1 { // the sequential znode
		t.Errorf("after all steps, %d ephemerals remain, want 1", r.sessions.NumEphemerals())
	}
}

// The session table stores its own copy of the path of an ephemeral and of a watch, so that it keeps neither the znode's
// data nor the request in memory. This also holds after a delete of the ephemeral is rolled back, and after a reload.
func TestTheTableCopiesPaths(t *testing.T) {
	r := newRig(t)
	request := strings.Repeat("/a", 2)
	ann := r.open("ann")
	p := path(request[:2])
	wantCopies := func(when string) {
		t.Helper()
		stored := map[string][]Path{"Ephemerals": slices.Collect(r.sessions.Ephemerals(ann)), "Watches": nil, "WatchesAt": nil}
		for w := range r.sessions.Watches(ann) {
			stored["Watches"] = append(stored["Watches"], w.Path)
		}
		for w := range r.sessions.WatchesAt(p) {
			stored["WatchesAt"] = append(stored["WatchesAt"], w.Path)
		}
		for method, paths := range stored {
			if !slices.Equal(paths, []Path{p}) {
				t.Fatalf("%s, %s() yields the paths %v, want only %s", when, method, paths, p)
			}
			for source, text := range map[string]string{"znode": r.tree.Get(p).text, "request": request} {
				if sameBytes(paths[0].s, text) {
					t.Errorf("%s, the path from %s() shares memory with the %s, want a copy", when, method, source)
				}
			}
		}
	}
	r.doInSession("ann", CreateOp(p, strings.Repeat("x", 100), Ephemeral))
	r.doInSession("ann", AddWatchOp(p, DataWatch))
	wantCopies("after the create and the watch")
	r.wantRejected(NodeExists, "/", DeleteOp(p), absent("/"))
	wantCopies("after a rolled-back delete")
	r.Machine = FromState(decode(t, r.encoded()))
	wantCopies("after a reload")
}
