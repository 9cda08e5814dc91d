package znode

import (
	"bytes"
	"slices"
	"testing"
)

// One transaction can create or delete a chain of nested znodes, which share its zxid and time.
func TestNestedCreate(t *testing.T) {
	r := newRig(t)
	r.at(7).do(create("/a"), create("/a/b"), create("/a/b/c"))
	for _, p := range []string{"/a", "/a/b", "/a/b/c"} {
		if s := r.stat(p); s.Czxid != 1 || s.Mzxid != 1 || s.Pzxid != 1 || s.Ctime != 7 {
			t.Errorf("the stat of %s is %+v, want the transaction's zxid 1 and time 7", p, s)
		}
	}
	r.do(remove("/a/b/c"), remove("/a/b"), remove("/a"))
	if r.tree.Len() != 1 {
		t.Errorf("%d znodes are left, want only the root", r.tree.Len())
	}
	r.wantStat("/", Stat{Pzxid: 2, Cversion: 2})
}

func TestLaterOpsSeeEarlierOnes(t *testing.T) {
	r := newRig(t)
	r.do(
		absent("/a"), createWith("/a", "0"), check("/a", version(0)), set("/a", "1", version(0)), set("/a", "2", version(1)),
		check("/a", exactly(2, 1)), create("/a/b"), remove("/a/b"), absent("/a/b"),
	)
	r.wantStat("/a", Stat{Version: 2, Czxid: 1, Mzxid: 1, Pzxid: 1, Cversion: 2, DataLength: 1})

	r.wantRejected(BadVersion, "/a", set("/a", "3", version(2)), set("/a", "4", version(2)))
	r.wantRejected(NoNode, "/a", remove("/a"), set("/a", "3"))
	r.wantRejected(NodeExists, "/b", create("/b"), create("/b"))
	r.wantRejected(NotEmpty, "/a", create("/a/c"), remove("/a"))
	r.wantRejected(NodeExists, "/d", put("/d", ""), absent("/d"))
	r.wantRejected(NoNode, "/e", create("/e"), remove("/e"), create("/e/f"))
}

func TestZnodeRecreatedWithinATransactionHasAFreshStat(t *testing.T) {
	r := newRig(t)
	r.do(createWith("/a", "old"))
	r.do(set("/a", "older"))
	r.do(remove("/a"), createWith("/a", "new"))
	r.wantStat("/a", Stat{Czxid: 3, Mzxid: 3, Pzxid: 3, DataLength: 3})
	r.wantStat("/", Stat{Pzxid: 3, Cversion: 3, NumChildren: 1})
	r.wantRejected(BadVersion, "/a", set("/a", "x", exactly(0, 1)))
}

// Ops before the failed one report ok, and those after it report rolled_back.
func TestCodesOfARejectedTransaction(t *testing.T) {
	ops := []Op{create("/a"), check("/a"), create("/a"), create("/b"), remove("/")}
	r := newRig(t)
	r.do(create("/x"))
	res := r.try(ops...)
	if want := []Code{OK, OK, NodeExists, RolledBack, RolledBack}; !slices.Equal(codesOf(res), want) {
		t.Errorf("the codes are %v, want %v", codesOf(res), want)
	}
	if res.Code != NodeExists || res.Failed != 2 || res.Ops[2].Path.String() != "/a" || res.Zxid != 1 {
		t.Errorf("Apply() = %s at op %d, path %s, zxid %d, want NodeExists at op 2, path /a, zxid 1", res.Code, res.Failed, res.Ops[2].Path, res.Zxid)
	}
	if r.has("/a") || r.has("/b") {
		t.Error("a part of the rejected transaction was applied")
	}

	res = r.try(remove("/"), create("/b"))
	if want := []Code{BadArguments, RolledBack}; !slices.Equal(codesOf(res), want) || res.Failed != 0 {
		t.Errorf("with an invalid first op, the codes are %v and Failed = %d, want %v and 0", codesOf(res), res.Failed, want)
	}
	res = r.do(create("/a"), set("/a", "x"))
	if want := []Code{OK, OK}; !slices.Equal(codesOf(res), want) {
		t.Errorf("the codes are %v, want %v", codesOf(res), want)
	}
}

// A failing last op rolls back all earlier ones. The state is identical afterwards, and so is the effect of the next write.
func TestRollBack(t *testing.T) {
	steps := []Op{
		create("/new"), createWith("/new/child", "x"), set("/p", "other"), set("/p", "again"), remove("/q"), createWith("/q", "made again"),
		remove("/p/c"), createSequential("/p/"), put("/put", "x"), set("/", "root"), remove("/put"), remove("/q"),
	}
	var txns [][]Op
	for i := range steps {
		txns = append(txns, steps[:i+1])
	}
	for _, op := range []Op{set("/p", "x"), remove("/q"), remove("/p/c"), createSequential("/p/"), put("/p", "x")} {
		txns = append(txns, []Op{op})
	}
	for _, ops := range txns {
		r, control := newSampleRig(t), newSampleRig(t)
		bytesBefore, lenBefore := r.tree.Bytes(), r.tree.Len()
		r.wantRejected(NodeExists, "/", append(slices.Clone(ops), absent("/"))...)
		if r.tree.Bytes() != bytesBefore || r.tree.Len() != lenBefore {
			t.Errorf("after rolling back %d ops, starting with %s of %s, there are %d znodes with %d bytes, want %d with %d",
				len(ops), ops[0].Kind, ops[0].Path, r.tree.Len(), r.tree.Bytes(), lenBefore, bytesBefore)
		}
		r.do(createSequential("/p/"))
		control.do(createSequential("/p/"))
		if !bytes.Equal(r.encoded(), control.encoded()) {
			t.Errorf("rolling back %d ops, starting with %s of %s, changed the effect of the next write", len(ops), ops[0].Kind, ops[0].Path)
		}
	}
}

func TestUndoLogReleasesItsZnodes(t *testing.T) {
	r := newSampleRig(t)
	r.try(set("/p", "x"), set("/p", "y"), create("/p"))
	r.do(set("/p", "z"))
	for _, c := range r.undo[:cap(r.undo)] {
		if c.new != nil || c.old != nil {
			t.Error("the undo log still references a znode after its transaction")
		}
	}
}

func TestEmptyTransactionUsesNoZxid(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"))
	if res := r.do(); res.Zxid != 1 || r.Zxid() != 1 {
		t.Errorf("an empty transaction returned zxid %d and left the state at %d, want 1 for both", res.Zxid, r.Zxid())
	}
}
