package znode

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// newSampleRig returns a rig with /p at version 1, its child /p/c, and the leaf /q at version 0.
func newSampleRig(t testing.TB) *rig {
	r := newRig(t)
	r.do(create("/p"))
	r.do(create("/p/c"))
	r.do(set("/p", "x"))
	r.do(createWith("/q", "leaf"))
	return r
}

// A rejected op reports the code with the highest precedence, the path at which it failed, and the conflicting znode if any.
func TestRefusals(t *testing.T) {
	for _, tt := range []struct {
		name  string
		op    Op
		code  Code
		at    string
		shows string // the znode in the result, "" if none
	}{
		{"create of an existing znode", create("/q"), NodeExists, "/q", "/q"},
		{"create of the root", create("/"), NodeExists, "/", "/"},
		{"create without a parent", create("/no/way"), NoNode, "/no", ""},
		{"create without a grandparent", create("/no/way/out"), NoNode, "/no/way", ""},
		{"sequential create without a parent", createSequential("/no/"), NoNode, "/no", ""},
		{"put without a parent", put("/no/way", "x"), NoNode, "/no", ""},
		{"set of a missing znode", set("/no", "x"), NoNode, "/no", ""},
		{"set of a missing znode, at a version", set("/no", "x", version(0)), NoNode, "/no", ""},
		{"set below a missing znode", set("/no/way", "x"), NoNode, "/no/way", ""},
		{"set at another version", set("/p", "x", version(0)), BadVersion, "/p", "/p"},
		{"set at another czxid", set("/p", "x", exactly(1, 2)), BadVersion, "/p", "/p"},
		{"set at another version of the right znode", set("/p", "x", exactly(0, 1)), BadVersion, "/p", "/p"},
		{"set at none of many tags", set("/p", "x", version(0), version(2), exactly(1, 9)), BadVersion, "/p", "/p"},
		{"set at version -1, which is not a wildcard", set("/p", "x", version(-1)), BadVersion, "/p", "/p"},
		{"delete of the root", remove("/"), BadArguments, "/", ""},
		{"delete of the root at another version", remove("/", version(7)), BadArguments, "/", ""},
		{"delete of a missing znode", remove("/no"), NoNode, "/no", ""},
		{"delete below a missing znode", remove("/no/way", version(7)), NoNode, "/no/way", ""},
		{"delete of a parent", remove("/p"), NotEmpty, "/p", "/p"},
		{"delete of a parent at its version", remove("/p", version(1)), NotEmpty, "/p", "/p"},
		{"delete of a parent at another version", remove("/p", version(0)), BadVersion, "/p", "/p"},
		{"delete of a leaf at another version", remove("/q", version(1)), BadVersion, "/q", "/q"},
		{"check of a missing znode", check("/no"), NoNode, "/no", ""},
		{"check of a missing znode, at a version", check("/no", version(0)), NoNode, "/no", ""},
		{"check at another version", check("/p", version(2)), BadVersion, "/p", "/p"},
		{"check of absence of an existing znode", absent("/p/c"), NodeExists, "/p/c", "/p/c"},
		{"check of absence of the root", absent("/"), NodeExists, "/", "/"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newSampleRig(t)
			got := r.wantRejected(tt.code, tt.at, tt.op).Ops[0]
			switch {
			case tt.shows == "" && got.Znode != nil:
				t.Errorf("the result contains the znode %s, want none", got.Znode.Path())
			case tt.shows != "" && (got.Znode == nil || got.Znode != r.tree.Get(path(tt.shows))):
				t.Errorf("the result contains the znode %v, want the current znode %s", got.Znode, tt.shows)
			}
			if got.Created {
				t.Error("Created = true, want false")
			}
		})
	}
}

// A set, delete or check succeeds if its condition on the znode's version, czxid or existence holds. The result
// contains the znode, if there is one, and does not report it as created.
func TestOpsSucceedWhenPreconditionsHold(t *testing.T) {
	for _, tt := range []struct {
		name string
		op   Op
		want string // path of the znode in the result, "" if none
	}{
		{"set at its version", set("/p", "y", version(1)), "/p"},
		{"set at its version and czxid", set("/p", "y", exactly(1, 1)), "/p"},
		{"set at any version", set("/p", "y"), "/p"},
		{"set where the last of many tags fits", set("/p", "y", version(0), exactly(1, 2), version(1)), "/p"},
		{"delete at its version", remove("/q", version(0)), "/q"},
		{"delete at its version and czxid", remove("/q", exactly(0, 4)), "/q"},
		{"check at its version", check("/p", exactly(1, 1)), "/p"},
		{"check of presence", check("/p/c"), "/p/c"},
		{"check of absence", absent("/no"), ""},
		{"check of absence below a missing znode", absent("/no/way"), ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := newSampleRig(t).do(tt.op).Ops[0]
			if (got.Znode == nil) != (tt.want == "") || got.Znode != nil && got.Znode.Path().String() != tt.want {
				t.Errorf("the result contains the znode %v, want the path %q (no znode if empty)", got.Znode, tt.want)
			}
			if got.Created {
				t.Error("Created = true, want false")
			}
		})
	}
}

func TestCreatedIsTrueOnlyIfTheOpCreatedAZnode(t *testing.T) {
	r := newRig(t)
	for _, tt := range []struct {
		op   Op
		want bool
	}{
		{put("/a", "x"), true}, {put("/a", "y"), false}, {create("/b"), true}, {createSequential("/c"), true}, {set("/b", ""), false},
	} {
		if got := r.do(tt.op).Ops[0].Created; got != tt.want {
			t.Errorf("%s of %s: Created = %t, want %t", tt.op.Kind, tt.op.Path, got, tt.want)
		}
	}
	if n := r.tree.Get(path("/a")); n.Data() != "y" || n.Version() != 1 {
		t.Errorf("two puts left %q at version %d, want \"y\" at version 1", n.Data(), n.Version())
	}
}

func TestDeleteReturnsTheDeletedZnode(t *testing.T) {
	r := newSampleRig(t)
	n := r.do(remove("/q")).Ops[0].Znode
	if n == nil || n.Data() != "leaf" || r.has("/q") {
		t.Errorf("the delete returned %v and /q exists = %t, want /q with its data and false", n, r.has("/q"))
	}
}

func TestAParentCanBeDeletedOnlyAfterItsChildren(t *testing.T) {
	r := newSampleRig(t)
	r.wantRejected(NotEmpty, "/p", remove("/p"))
	r.do(remove("/p/c"))
	r.do(remove("/p"))
	if r.has("/p") || r.tree.Len() != 2 {
		t.Errorf("after the deletions, /p exists = %t and %d znodes are left, want false and 2", r.has("/p"), r.tree.Len())
	}
}

// A znode must not keep the request that created it in memory.
func TestACreateCopiesThePathAndDataOfItsOp(t *testing.T) {
	r := newRig(t)
	large, empty := createWith("/a", strings.Repeat("x", DefaultDataBytes)), createWith("/b", "")
	r.do(large, empty)
	a, b := r.tree.Get(path("/a")), r.tree.Get(path("/b"))
	if sameBytes(a.Data(), large.Data) || sameBytes(b.Path().String(), empty.Path.String()) {
		t.Error("a znode shares its data or path with the op that created it, want a copy")
	}
	if len(a.Data()) != DefaultDataBytes || b.Data() != "" || r.tree.Bytes() != DefaultDataBytes {
		t.Errorf("data of %d and %d bytes, %d together, want DefaultDataBytes, 0 and DefaultDataBytes", len(a.Data()), len(b.Data()), r.tree.Bytes())
	}
	if a.Stat().DataLength != DefaultDataBytes || a.Path().String() != "/a" || a.Name() != "a" {
		t.Errorf("the znode has the path %s, the name %q and %d bytes of data, want /a, \"a\" and %d", a.Path(), a.Name(), a.Stat().DataLength, DefaultDataBytes)
	}
}

func queueAt(p, data string) Op {
	to, err := ParsePrefix(p)
	if err != nil {
		panic(err)
	}
	return QueueOp(to, data)
}

// A queue op creates a sequential entry, and its missing parent as a container. Repeating the op returns the session's
// existing entry, and updates its data if that differs. Another session or prefix gets its own entry, as does an op
// after the entry was deleted. The oldest rules reject the op.
func TestQueueOpCreatesOneEntryPerSessionAndPrefix(t *testing.T) {
	r := newRigWithNewestRules(t)
	r.open("ann", "bob")
	first := r.doInSession("ann", queueAt("/locks/a/x-", "1")).Ops[0]
	if !first.Created || first.Where().String() != "/locks/a/x-0000000000" || r.tree.Get(path("/locks/a")).Mode() != Container || r.tree.Get(path("/locks")).Mode() != Persistent {
		t.Errorf("the first entry is %+v below a %s, want a new x-0000000000 in a container with a persistent parent", first, r.tree.Get(path("/locks/a")).Mode())
	}
	z := r.Zxid()
	if again := r.doInSession("ann", queueAt("/locks/a/x-", "1")).Ops[0]; again.Created || again.Znode != first.Znode || r.Zxid() != z {
		t.Errorf("the repeated op returned %+v at zxid %d, want the first entry and the unchanged zxid %d", again, r.Zxid(), z)
	}
	if changed := r.doInSession("ann", queueAt("/locks/a/x-", "2")).Ops[0]; changed.Created || changed.Where() != first.Where() || changed.Data() != "2" {
		t.Errorf("the op with other data returned %+v, want the first entry with the new data", changed)
	}
	for i, other := range []*Result{r.doInSession("bob", queueAt("/locks/a/x-", "1")), r.doInSession("ann", queueAt("/locks/a/x-a", "1")), r.doInSession("ann", queueAt("/locks/a/x", "1"))} {
		if !other.Ops[0].Created {
			t.Errorf("op %d with another session or prefix returned the existing entry %s, want a new one", i, other.Ops[0].Where())
		}
	}
	r.doInSession("ann", remove("/locks/a/x-0000000000"))
	if next := r.doInSession("ann", queueAt("/locks/a/x-", "1")).Ops[0]; !next.Created || next.Where().String() != "/locks/a/x-0000000004" {
		t.Errorf("the next entry is %s with Created = %t, want x-0000000004 and true", next.Where(), next.Created)
	}
	old := newRig(t)
	old.open("ann")
	old.wantTxnRejected(BadArguments, 0, sessionTxn("ann", queueAt("/a/x-", "")))
}

// Consecutive ops on siblings share one update of their parent. The result must equal that of the same ops separated by
// no-ops, which prevent the sharing.
func TestARunOfSiblingsChangesNoResult(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	together, apart := newVersionsRig(t, Settings{HistoryBytes: 32 << 10}), newVersionsRig(t, Settings{HistoryBytes: 32 << 10})
	applied := 0
	for round := range 3000 {
		var ops, separated []Op
		dir := ""
		for i := range 2 + random.IntN(4) {
			if i == 0 || random.IntN(4) == 0 {
				dir = []string{"", "/0", "/1", "/0/0", "/2/1"}[random.IntN(5)]
			}
			p := path(fmt.Sprint(dir, "/", random.IntN(6)))
			op := CreateOp(p, "", []Mode{Persistent, Container}[random.IntN(2)])
			op.Parents = true
			if together.tree.Get(p) != nil {
				op = DeleteOp(p)
				op.Recursive = random.IntN(8) == 0
			}
			ops, separated = append(ops, op), append(separated, op, CheckSessionOp(0))
		}
		together.Advance(together.Now()+1, 1)
		apart.Advance(apart.Now()+1, 1)
		got, want := together.Apply(&Txn{Ops: ops, Author: testAuthor}), apart.Apply(&Txn{Ops: separated, Author: testAuthor})
		if got.Code != want.Code || together.Digest() != apart.Digest() {
			t.Fatalf("round %d: %v gave the code %v and the digest %v, want %v and %v", round, ops, got.Code, together.Digest(), want.Code, apart.Digest())
		}
		if got.Code == OK {
			applied++
		}
	}
	if applied < 500 {
		t.Errorf("%d transactions were applied, want at least 500", applied)
	}
	if !bytes.Equal(encode(t, together.State()), encode(t, apart.State())) {
		t.Error("consecutive and separated ops produced different encoded states, want identical ones")
	}
}
