package znode

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func load(p, data string, m Mode, ttl int64, replace bool) Op {
	return LoadOp(path(p), data, m, ttl, replace)
}

// A load creates, replaces, keeps or skips a znode, depending on its parent, the existing znode and the replace flag.
func TestLoad(t *testing.T) {
	r := newRig(t)
	r.open("ann")
	r.doInSession("ann", create("/p"), createWith("/p/data", "x"), container("/c"), createWithTTL("/t", 7), createEphemeral("/e"))
	for _, tt := range []struct {
		op   Op
		want Loaded
	}{
		{load("/new", "x", Persistent, 0, false), LoadedNew},
		{load("/new/c", "", Container, 0, true), LoadedNew},
		{load("/new/c/t", "y", PersistentWithTTL, 9, false), LoadedNew},
		{load("/no/way", "x", Persistent, 0, true), LoadedNot},
		{load("/e/below", "x", Persistent, 0, true), LoadedNot},

		{load("/p/data", "x", Persistent, 0, false), LoadedSame},
		{load("/p/data", "x", Persistent, 0, true), LoadedSame},
		{load("/p/data", "y", Persistent, 0, false), LoadedKept},
		{load("/p/data", "y", Persistent, 0, true), LoadedOver},
		{load("/p/data", "y", Container, 0, true), LoadedKept},
		{load("/c", "", Container, 0, true), LoadedSame},
		{load("/c", "", Persistent, 0, true), LoadedKept},
		{load("/c", "x", Container, 0, true), LoadedOver},
		{load("/t", "", PersistentWithTTL, 7, true), LoadedSame},
		{load("/t", "", PersistentWithTTL, 8, true), LoadedKept},
		{load("/t", "x", PersistentWithTTL, 7, true), LoadedOver},
		{load("/e", "", Persistent, 0, true), LoadedKept},

		{load("/", "", Container, 0, true), LoadedSame}, // The mode is ignored for the root.
		{load("/", "x", Persistent, 0, false), LoadedKept},
		{load("/", "x", Persistent, 0, true), LoadedOver},
	} {
		before, was := r.Zxid(), r.tree.Get(tt.op.Path)
		op := r.do(tt.op).Ops[0]
		n := r.tree.Get(tt.op.Path)
		if op.Loaded != tt.want || op.Znode != n || op.Created != (tt.want == LoadedNew) {
			t.Errorf("load of %s %s %q, replace %t: effect %d, Created = %t, znode %p; want %d, %t and %p", tt.op.Path, tt.op.Mode, tt.op.Data, tt.op.Replace, op.Loaded, op.Created, op.Znode, tt.want, tt.want == LoadedNew, n)
		}
		switch tt.want {
		case LoadedNew, LoadedOver:
			if r.Zxid() != before+1 || n.Data() != tt.op.Data || !n.Path().IsRoot() && (n.Mode() != tt.op.Mode || n.TTL() != tt.op.TTL) {
				t.Errorf("after the load, %s is %s %q with a TTL of %d ms at zxid %d, want %s %q, %d ms and zxid %d",
					tt.op.Path, n.Mode(), n.Data(), n.TTL(), r.Zxid(), tt.op.Mode, tt.op.Data, tt.op.TTL, before+1)
			}
		default:
			if r.Zxid() != before || n != was {
				t.Errorf("load of %s %s %q, replace %t: zxid %d, znode replaced = %t; want %d and false", tt.op.Path, tt.op.Mode, tt.op.Data, tt.op.Replace, r.Zxid(), n != was, before)
			}
		}
	}
	r.wantCounts()
}

// A Load op that keeps an existing znode or lacks a parent reports that in its result, and the transaction's other ops are
// still applied.
func TestSkippedLoadsDoNotFailTheTransaction(t *testing.T) {
	r := newRig(t)
	r.do(createWith("/a", "old"))
	res := r.do(
		load("/a", "new", Persistent, 0, false), load("/x/y", "", Persistent, 0, false), load("/b", "1", Persistent, 0, false),
		load("/b/c", "2", Persistent, 0, false), RaiseOp(path("/b"), 9), RaiseOp(path("/x"), 9), load("/b/c", "3", Persistent, 0, true),
	)
	var effects []Loaded
	for _, op := range res.Ops {
		effects = append(effects, op.Loaded)
	}
	if want := []Loaded{LoadedKept, LoadedNot, LoadedNew, LoadedNew, 0, 0, LoadedOver}; !slices.Equal(effects, want) {
		t.Errorf("effects = %v, want %v", effects, want)
	}
	if op := res.Ops[1]; op.Found() || op.Path != path("/x/y") {
		t.Errorf("the load without a parent returned %v at %s, want no znode at /x/y", op.Znode, op.Path)
	}
	r.wantNext("/b/n-", "/b/n-0000000009")
}

// A Raise that takes effect also updates the cversion and pzxid and emits NodeChildrenChanged. It ignores missing and
// ephemeral znodes.
func TestRaiseIncreasesTheSequenceCounterButNeverLowersIt(t *testing.T) {
	r := newRig(t)
	r.do(create("/q"), create("/q/a"), create("/q/b"), remove("/q/a"))
	r.do(RaiseOp(path("/q"), 10))
	r.wantEvents("NodeChildrenChanged /q")
	if s := r.stat("/q"); s.Cversion != 19 || s.NumChildren != 1 || s.Pzxid != 2 || s.Mzxid != 1 || s.Version != 0 {
		t.Errorf("stat after the raise = %+v, want cversion 19, 1 child, pzxid 2, mzxid 1 and version 0", s)
	}
	zxid := r.Zxid()
	for _, created := range []uint64{0, 9, 10} {
		if res := r.do(RaiseOp(path("/q"), created)); !res.Ops[0].Found() || r.Zxid() != zxid {
			t.Errorf("raising to %d: found = %t at zxid %d, want true and the unchanged zxid %d", created, res.Ops[0].Found(), r.Zxid(), zxid)
		}
	}
	r.wantNext("/q/n-", "/q/n-0000000010")
	r.do(RaiseOp(path("/q"), MaxCreated))
	r.wantNext("/q/n-", fmt.Sprintf("/q/n-%d", uint64(MaxCreated)))
	r.Machine = FromState(decode(t, r.encoded()))
	r.wantNext("/q/n-", fmt.Sprintf("/q/n-%d", uint64(MaxCreated)+1))

	t.Log("a raise ignores missing and ephemeral znodes")
	r.open("ann")
	r.doInSession("ann", createEphemeral("/e"))
	zxid = r.Zxid()
	r.do(RaiseOp(path("/e"), 7), RaiseOp(path("/missing"), 7))
	if r.Zxid() != zxid || r.tree.Get(path("/e")).Created() != 0 {
		t.Errorf("after raising a missing and an ephemeral znode, the zxid is %d and the ephemeral's counter %d, want %d and 0", r.Zxid(), r.tree.Get(path("/e")).Created(), zxid)
	}
	r.do(RaiseOp(Root, 100))
	r.wantNext("/n", "/n0000000100")
}

// The following limits depend on the state, so only Apply can enforce them.

// The recursive deletes of one transaction may remove MaxTreeDelete znodes in total. More fail with TooLarge.
func TestTreeDeleteIsBounded(t *testing.T) {
	r := newRig(t)
	for i, most := range []int{MaxTreeDelete - 1, MaxTreeDelete, 6000} {
		top := fmt.Sprint("/", i)
		ops := []Op{create(top)}
		for j := range most {
			if ops = append(ops, create(fmt.Sprintf("%s/%d", top, j))); len(ops) == BatchOps || j == most-1 {
				r.do(ops...)
				ops = nil
			}
		}
	}
	res := r.wantRejected(TooLarge, "/1", DeleteTreeOp(path("/1")))
	if res.Ops[0].Stat().NumChildren != MaxTreeDelete {
		t.Errorf("the rejected delete returned %+v, want MaxTreeDelete children", res.Ops[0].Stat())
	}
	r.wantRejected(TooLarge, "/0", DeleteTreeOp(path("/2")), DeleteTreeOp(path("/0")))
	if got := r.do(DeleteTreeOp(path("/0"))).Ops[0].Deleted; got != MaxTreeDelete || r.has("/0") {
		t.Errorf("the recursive delete removed %d znodes, and /0 exists = %t, want %d and false", got, r.has("/0"), MaxTreeDelete)
	}
	r.do(DeleteTreeOp(path("/2")))
	if r.tree.Len() != 1+1+MaxTreeDelete {
		t.Errorf("%d znodes are left, want %d", r.tree.Len(), 2+MaxTreeDelete)
	}
}

// With the Parents option, one transaction may create MaxParents missing ancestors. More fail with TooLarge.
func TestImplicitParentsPerTransactionAreBounded(t *testing.T) {
	r := newRig(t)
	deep := func(n, levels int) (ops []Op) {
		for i := range n {
			ops = append(ops, parents(create(fmt.Sprintf("/%d%s/x", i, strings.Repeat("/d", levels-1)))))
		}
		return ops
	}
	r.wantRejected(TooLarge, "/100"+strings.Repeat("/d", 99), deep(101, MaxParents/100)...)
	r.do(deep(100, MaxParents/100)...)
	r.do(parents(create("/100/x")), parents(create("/0/d/y")))
	if got := r.tree.Len(); got != 1+MaxParents+100+3 {
		t.Errorf("there are %d znodes, want %d", got, MaxParents+104)
	}
}

// A transaction that reads too many bytes of data and child names fails with TooLarge. With an idempotency key, the lower
// limit MaxKeptReadBytes applies, and a retry replays the result or the rejection.
func TestReadsInATransactionBeyondTheSizeLimitFail(t *testing.T) {
	r := newRig(t)
	full := strings.Repeat("x", DefaultDataBytes)
	r.do(createWith("/full", full), createWith("/small", "x"), createWith("/kept", full[:MaxKeptReadBytes]), create("/dir"))
	get := GetOp(path("/full"))
	r.do(get, get, get, get, ExistsOp(path("/full")))
	r.wantRejected(TooLarge, "/small", get, get, get, get, GetOp(path("/small")))
	r.wantRejected(TooLarge, "/", get, get, get, get, ChildrenOp(Root))

	t.Log("the limit is lower with an idempotency key, and counts only the data that is read")
	kept := GetOp(path("/kept"))
	if res := r.once("all", kept, ExistsOp(path("/full"))); res.Code != OK {
		t.Errorf("a read of MaxKeptReadBytes = %s, want ok", res.Code)
	}
	before := r.State().Outcomes.Bytes()
	if res := r.once("more", create("/x"), kept, GetOp(path("/small"))); res.Code != TooLarge || res.Failed != 2 || r.has("/x") {
		t.Errorf("a read beyond MaxKeptReadBytes = %s at op %d, /x exists = %t, want TooLarge at op 2 and false", res.Code, res.Failed, r.has("/x"))
	}
	if res := r.once("more", create("/x"), kept, GetOp(path("/small"))); !res.Replayed || res.Code != TooLarge {
		t.Errorf("the repeated transaction = %+v, want a replay of TooLarge", res)
	}
	if more := r.State().Outcomes.Bytes() - before; more > 200 {
		t.Errorf("the stored rejection takes %d bytes, want at most 200", more)
	}

	t.Log("each name counts as its length plus a fixed overhead")
	const count = MaxKeptReadBytes / (nameOverhead + 10)
	ops := []Op{}
	for range count {
		if ops = append(ops, createSequential("/dir/")); len(ops) == BatchOps {
			r.do(ops...)
			ops = nil
		}
	}
	r.do(ops...)
	list := ChildrenOp(path("/dir"))
	first := r.once("as many names as can be", list)
	if first.Code != OK {
		t.Fatalf("a listing at the limit = %s, want ok", first.Code)
	}
	again := r.once("as many names as can be", list)
	if got := slices.Collect(again.Ops[0].Names()); !again.Replayed || len(got) != count || !slices.Equal(got, slices.Collect(first.Ops[0].Names())) {
		t.Errorf("the repeated listing has %d names, equal to the first = %t, and Replayed = %t, want %d, true and true",
			len(got), slices.Equal(got, slices.Collect(first.Ops[0].Names())), again.Replayed, count)
	}
	r.do(createSequential("/dir/"))
	if res := r.once("a name more", list); res.Code != TooLarge {
		t.Errorf("a listing beyond the limit = %s, want TooLarge", res.Code)
	}
	r.do(list)
}

// An outcome is the stored result of a write with an idempotency key. Outcomes with many large numbers or a long path
// stay within the size that the snapshot decoder accepts.
func TestTheLargestOutcomesCanBeDecoded(t *testing.T) {
	r := newRig(t)
	r.at(1 << 60)
	zxid := Zxid(1 << 62)
	r.zxid = zxid // A large zxid makes the varints long.
	txn := transaction(nil)
	for range BatchOps / 2 {
		txn.Ops = append(txn.Ops, createSequential("/n"), RaiseOp(Root, MaxCreated))
	}
	if res := r.applyOnce("numbers", txn); res.Code != OK {
		t.Fatalf("the transaction with many large numbers = %s, want ok", res.Code)
	}
	wide := strings.Repeat("d", LegacyPathBytes-3)
	if res := r.once("elsewhere", create("/"+wide+"/x")); res.Code != NoNode {
		t.Fatalf("a create under a missing parent with a long path = %s, want NoNode", res.Code)
	}
	for _, b := range r.State().Outcomes.all() {
		if len(b) > maxOneOutcomeBytes {
			t.Errorf("an outcome takes %d bytes, want at most %d", len(b), maxOneOutcomeBytes)
		}
	}
	decode(t, r.encoded())
}
