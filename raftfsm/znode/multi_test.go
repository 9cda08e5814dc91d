package znode

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
)

// These tests follow ZooKeeper's MultiOperationTest and MultiAsyncTransactionTest, and also cover holt's extensions.

// Each set in a transaction sees the version that the previous one left. A conflict rolls back both.
func TestUpdateConflict(t *testing.T) {
	r := newRig(t)
	r.do(createWith("/multi", "old"))
	res := r.wantRejected(BadVersion, "/multi", set("/multi", "a", version(0)), set("/multi", "b", version(0)))
	if got := res.Ops[1].Znode.Version(); got != 1 {
		t.Errorf("the second set saw version %d, want 1", got)
	}
	if n := r.tree.Get(path("/multi")); n.Data() != "old" || n.Version() != 0 {
		t.Errorf("the znode is %q at version %d, want \"old\" at version 0", n.Data(), n.Version())
	}
	r.do(set("/multi", "a", version(0)), set("/multi", "b", version(1)))
	if n := r.tree.Get(path("/multi")); n.Data() != "b" || n.Version() != 2 {
		t.Errorf("the znode is %q at version %d, want \"b\" at version 2", n.Data(), n.Version())
	}
}

// A set after a delete of the same znode fails, and rolls back the delete.
func TestDeleteUpdateConflict(t *testing.T) {
	r := newRig(t)
	r.do(createWith("/multi", "old"))
	r.wantRejected(NoNode, "/multi", remove("/multi", version(0)), set("/multi", "x", version(0)))
	if n := r.tree.Get(path("/multi")); n == nil || n.Data() != "old" {
		t.Errorf("the znode is %+v, want the data \"old\"", n)
	}
}

// A transaction fires its watches together, at one zxid. A rejected transaction neither fires nor consumes a watch.
func TestWatchesAndTransactions(t *testing.T) {
	r := newRig(t)
	ann := r.open("ann")
	r.do(create("/a"))
	r.doInSession("ann", watch("/a", DataWatch))
	r.doInSession("ann", watch("/new", ExistsWatch))
	r.doInSession("ann", watch("/", ChildrenWatch))

	r.wantRejected(NoNode, "/missing", set("/a", "x"), create("/new"), remove("/a"), DeleteTreeOp(path("/new")), remove("/missing"))
	r.wantWatches("ann", "children /", "data /a", "exists /new")

	r.do(create("/new"), set("/a", "x"), remove("/a"), GetOp(path("/new")))
	r.wantEvents("NodeCreated /new", "NodeDataChanged /a", "NodeDeleted /a", "NodeChildrenChanged /")
	r.wantNotified(ann, "NodeCreated /new", "NodeDataChanged /a", "NodeChildrenChanged /")
	r.wantWatches("ann")
}

// Of four identical transactions, the first succeeds. The others fail at the duplicate znode, and use no sequence number.
func TestSequentialNodesInPipelinedTransactions(t *testing.T) {
	r := newRig(t)
	r.do(create("/queue"))
	ops := []Op{createSequential("/queue/n-"), create("/dup")}
	r.do(ops...)
	for range 3 {
		r.wantRejected(NodeExists, "/dup", ops...)
	}
	r.wantNext("/queue/n-", "/queue/n-0000000001")
	if got := names(r.tree.Children(path("/queue"), "")); len(got) != 2 {
		t.Errorf("the queue holds %q, want 2 entries", got)
	}
}

// A read in a transaction sees the effects of earlier ops, but not those of later ones. Get and Children fail the
// transaction if the znode is missing, but Exists does not. Reads alone do not advance the zxid.
func TestReadsSeeTheOpsBefore(t *testing.T) {
	r := newRig(t)
	r.do(createWith("/a", "old"), create("/a/x"))
	res := r.do(
		GetOp(path("/a")), set("/a", "new"), GetOp(path("/a")), ChildrenOp(path("/a")), createSequential("/a/n"), remove("/a/x"),
		ChildrenOp(path("/a")), ExistsOp(path("/a/x")), create("/a/x"), ExistsOp(path("/a/x")), ChildrenOp(path("/a")),
	)
	if old, now := res.Ops[0].Data(), res.Ops[2].Data(); old != "old" || now != "new" {
		t.Errorf("read %q before the set and %q after it, want \"old\" and \"new\"", old, now)
	}
	for i, want := range map[int][]string{3: {"x"}, 6: {"n0000000001"}, 10: {"n0000000001", "x"}} {
		if got := slices.Collect(res.Ops[i].Names()); !slices.Equal(got, want) {
			t.Errorf("op %d finds the children %q, want %q", i, got, want)
		}
	}
	if res.Ops[7].Found() || !res.Ops[9].Found() || res.Ops[9].Stat().Czxid != 2 {
		t.Errorf("Exists(/a/x) found %+v and then %+v, want no znode and then one with czxid 2", res.Ops[7].Znode, res.Ops[9].Znode)
	}

	t.Log("reading a missing znode fails the transaction, except with Exists")
	r.wantRejected(NoNode, "/b", create("/c"), GetOp(path("/b")))
	r.wantRejected(NoNode, "/b", remove("/a/x"), ChildrenOp(path("/b")))
	before, zxid := r.encoded(), r.Zxid()
	r.do(ExistsOp(path("/b")), GetOp(path("/a")), ChildrenOp(Root), CheckSessionOp(r.open("ann")))
	if r.Zxid() != zxid+1 || bytes.Equal(before, r.encoded()) {
		t.Errorf("after opening a session and reading, zxid = %d and state changed = %t, want %d and true", r.Zxid(), !bytes.Equal(before, r.encoded()), zxid+1)
	}
	zxid = r.Zxid()
	if res := r.do(GetOp(path("/a"))); r.Zxid() != zxid || res.Zxid != zxid {
		t.Errorf("after a read, the machine's zxid is %d and the result's %d, want both to remain %d", r.Zxid(), res.Zxid, zxid)
	}
}

// Later changes to the tree do not affect the children that an op returned. Iteration over them can stop early, also in a
// replayed result.
func TestReadChildrenDoNotChange(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"), create("/a/1"), create("/a/2"))
	res := r.do(ChildrenOp(path("/a")))
	for i := range 200 {
		r.do(create(fmt.Sprint("/a/later", i)))
	}
	r.do(DeleteTreeOp(path("/a")))
	if got := slices.Collect(res.Ops[0].Names()); !slices.Equal(got, []string{"1", "2"}) {
		t.Errorf("the children were %q, want 1 and 2", got)
	}
	again := r.once("k", create("/a"), create("/a/1"), create("/a/2"), ChildrenOp(path("/a")))
	for _, res := range []*Result{again, r.once("k", create("/a"), create("/a/1"), create("/a/2"), ChildrenOp(path("/a")))} {
		for name := range res.Ops[3].Names() {
			if name != "1" {
				t.Errorf("with Replayed = %t, the first child is %q, want \"1\"", res.Replayed, name)
			}
			break // The iterator must support stopping early.
		}
	}
}

// A CheckSession op succeeds for a live session, which may be the transaction's own. For an unknown or closed session,
// it fails the whole transaction with SessionExpired.
func TestCheckSessionRequiresALiveSession(t *testing.T) {
	r := newRig(t)
	ann := r.open("ann")
	r.open("bob")
	r.do(CheckSessionOp(ann), create("/a"))
	r.doInSession("bob", CheckSessionOp(ann), CheckSessionOp(0), create("/b"))
	r.wantRejected(SessionExpired, "/", create("/c"), CheckSessionOp(ann+100))
	r.do(CloseSessionOp(key("ann")))
	r.wantTxnRejected(SessionExpired, 1, transaction([]Op{create("/c"), CheckSessionOp(ann)}))
	r.wantTxnRejected(SessionExpired, 1, sessionTxn("bob", create("/c"), CheckSessionOp(ann), create("/d")))
	r.wantTxnRejected(SessionExpired, 0, sessionTxn("ann", CheckSessionOp(0)))
	if got := names(r.tree.Children(Root, "")); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("the root's children are %q, want a and b", got)
	}
}

// parents makes op create its missing ancestors.
func parents(op Op) Op {
	op.Parents = true
	return op
}

// With the Parents option, a create or put also creates the missing ancestors as persistent znodes at the same zxid. A
// rejected transaction leaves none behind, and an ephemeral cannot be an ancestor.
func TestParentsAreCreatedInTheSameTransaction(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"))
	r.at(7).do(parents(CreateOp(path("/a/b/c/d"), "x", Container)))
	r.wantEvents("NodeCreated /a/b", "NodeChildrenChanged /a", "NodeCreated /a/b/c", "NodeChildrenChanged /a/b", "NodeCreated /a/b/c/d",
		"NodeChildrenChanged /a/b/c")
	for p, mode := range map[string]Mode{"/a/b": Persistent, "/a/b/c": Persistent, "/a/b/c/d": Container} {
		if n := r.tree.Get(path(p)); n.Mode() != mode || n.Czxid() != 2 || n.Stat().Ctime != 7 {
			t.Errorf("%s is %s with czxid %d and ctime %d, want %s with czxid 2 and ctime 7", p, n.Mode(), n.Czxid(), n.Stat().Ctime, mode)
		}
	}
	r.wantStat("/a/b", Stat{Czxid: 2, Mzxid: 2, Pzxid: 2, Ctime: 7, Mtime: 7, Cversion: 1, NumChildren: 1})

	t.Log("the option also works with existing parents, sequential creates and puts")
	r.do(parents(create("/a/b/e")))
	if got := r.do(parents(createSequential("/q/w/"))).Ops[0].Where(); got != path("/q/w/0000000000") {
		t.Errorf("created %s, want /q/w/0000000000", got)
	}
	if got := r.do(parents(createSequential("/q/w/"))).Ops[0].Where(); got != path("/q/w/0000000001") {
		t.Errorf("created %s, want /q/w/0000000001", got)
	}
	r.do(parents(put("/r/s", "x")))
	r.do(parents(put("/r/s", "y")))
	if n := r.tree.Get(path("/r/s")); n.Version() != 1 {
		t.Errorf("/r/s is at version %d, want 1", n.Version())
	}

	t.Log("a rejected transaction leaves no parents")
	r.wantRejected(NodeExists, "/a/b", parents(create("/x/y/z")), parents(create("/a/b")))
	r.wantRejected(NodeExists, "/", parents(create("/")))
	r.open("ann")
	r.doInSession("ann", createEphemeral("/e"))
	r.wantRejected(NoChildrenForEphemerals, "/e", create("/x"), parents(create("/e/a")))
	r.wantRejected(NoChildrenForEphemerals, "/e", create("/x"), parents(create("/e/a/b/c")))
	if r.has("/x") {
		t.Error("/x exists after its transaction was rejected")
	}
}

// A recursive delete is atomic, and equals deleting each znode of the subtree, children first. It fails for the root, a
// missing znode or a wrong version, and is rolled back if a later op fails.
func TestDeleteTree(t *testing.T) {
	setUp := func() *rig {
		r := newRig(t)
		r.open("ann")
		r.do(create("/a"), create("/a/b"), create("/a/b/c"), create("/a/b/d"), create("/a/e"), create("/a!"), create("/a!/b"))
		r.doInSession("ann", createEphemeral("/a/b/f"))
		return r
	}
	r, control := setUp(), setUp()
	res := r.do(DeleteTreeOp(path("/a"), version(0)))
	if op := res.Ops[0]; op.Deleted != 6 || op.Where() != path("/a") || op.Stat().NumChildren != 2 {
		t.Errorf("deleted %d znodes at %s, which had %d children, want 6, /a and 2", op.Deleted, op.Where(), op.Stat().NumChildren)
	}
	r.wantEvents("NodeDeleted /a/e", "NodeDeleted /a/b/f", "NodeDeleted /a/b/d", "NodeDeleted /a/b/c", "NodeChildrenChanged /a/b",
		"NodeDeleted /a/b", "NodeChildrenChanged /a", "NodeDeleted /a", "NodeChildrenChanged /")
	r.wantCounts()
	control.do(remove("/a/e"), remove("/a/b/f"), remove("/a/b/d"), remove("/a/b/c"), remove("/a/b"), remove("/a"))
	if !bytes.Equal(r.encoded(), control.encoded()) {
		t.Error("the recursive delete and the individual deletes left different states")
	}

	r = setUp()
	r.wantRejected(BadVersion, "/a", DeleteTreeOp(path("/a"), version(1)))
	r.wantRejected(BadArguments, "/", DeleteTreeOp(Root))
	r.wantRejected(NoNode, "/b", DeleteTreeOp(path("/a")), DeleteTreeOp(path("/b")))
	r.wantRejected(NoNode, "/a/b", create("/x"), DeleteTreeOp(path("/a")), set("/a/b", ""))
	r.wantCounts()
	r.do(DeleteTreeOp(path("/a/b")), DeleteTreeOp(path("/a")), create("/a"), create("/a/b"))
	r.wantStat("/a", Stat{Czxid: 4, Mzxid: 4, Pzxid: 4, Cversion: 1, NumChildren: 1})
}
