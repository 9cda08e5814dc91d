package znode

import (
	"bytes"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func names(nodes iter.Seq[*Znode]) (names []string) {
	for n := range nodes {
		names = append(names, n.Name())
	}
	return names
}

// Children yields the direct children after a given name, even if other paths sort between the parent and its children.
func TestChildren(t *testing.T) {
	r := newRig(t)
	for _, p := range []string{"/a", "/a/z", "/a/b", "/a/b/x", "/a/B", "/a/é", "/a/b!", "/a!", "/a!/n", "/a0", "/a0/n", "/b", "/b/n"} {
		r.do(create(p))
	}
	for _, tt := range []struct {
		path, after string
		want        []string
	}{
		{"/", "", []string{"a", "a!", "a0", "b"}},
		{"/", "a", []string{"a!", "a0", "b"}},
		{"/", "b", nil},
		{"/a", "", []string{"B", "b", "b!", "z", "é"}},
		{"/a", "B", []string{"b", "b!", "z", "é"}},
		{"/a", "C", []string{"b", "b!", "z", "é"}},
		{"/a", "b/", []string{"z", "é"}},
		{"/a", "é", nil},
		{"/a", "\U0010ffff", nil},
		{"/a/b", "", []string{"x"}},
		{"/a/z", "", nil},
		{"/a0", "", []string{"n"}},
		{"/missing", "", nil},
	} {
		if got := names(r.tree.Children(path(tt.path), tt.after)); !slices.Equal(got, tt.want) {
			t.Errorf("children of %s after %q: %q, want %q", tt.path, tt.after, got, tt.want)
		}
	}
}

func TestPagingThroughChildrenYieldsEachOnceInOrder(t *testing.T) {
	r := newRig(t)
	r.do(create("/p"))
	var want, got []string
	for i := range 1000 {
		want = append(want, fmt.Sprintf("%03d", i))
		r.do(create(fmt.Sprintf("/p/%03d", i*7%1000)))
	}
	for after, pages := "", 0; pages < len(want); pages++ {
		var page []string
		for n := range r.tree.Children(path("/p"), after) {
			if page = append(page, n.Name()); len(page) == 7 {
				break
			}
		}
		if len(page) == 0 {
			break
		}
		got, after = append(got, page...), page[len(page)-1]
	}
	if !slices.Equal(got, want) {
		t.Errorf("the pages contain %q, want %q", got, want)
	}
}

// Tree.All yields every znode, and each one after its parent.
func TestAllGivesParentsFirst(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"), create("/a/b"), create("/a/b/c"), create("/a!"), create("/a!/x"), create("/a-"), create("/a-/b"))
	seen := map[string]bool{}
	for n := range r.tree.All() {
		if p := n.Path(); !p.IsRoot() && !seen[p.Parent().String()] {
			t.Errorf("%s comes before its parent", p)
		}
		seen[n.Path().String()] = true
	}
	if len(seen) != 8 || r.tree.Len() != 8 {
		t.Errorf("All() yields %d znodes and Len() = %d, want 8 for both", len(seen), r.tree.Len())
	}
}

func TestGetFindsOnlyExactPaths(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"), create("/a/b"))
	if n := r.tree.Get(Path{}); n == nil || !n.Path().IsRoot() {
		t.Errorf("Get() of the zero path = %+v, want the root", n)
	}
	for _, p := range []string{"/a/", "/b", "/a/b/c", "/a/bb", "/A", "//a"} {
		if n := r.tree.Get(Path{p}); n != nil {
			t.Errorf("Get(%s) returned %s, want nil", p, n.Path())
		}
	}
}

// Later transactions and rollbacks do not change a published state. A machine that starts from that state affects
// neither the state nor the original machine.
func TestStatesNeverChange(t *testing.T) {
	r := newSampleRig(t)
	old := r.State()
	before := encode(t, old)
	r.do(set("/p", "changed"), remove("/q"), create("/r"))
	r.try(set("/p", "more"), remove("/p"))
	other := FromState(old)
	other.Advance(99, 1)
	other.Apply(transaction([]Op{set("/", "elsewhere"), remove("/p/c")}))
	if !bytes.Equal(before, encode(t, old)) {
		t.Error("later transactions on the machine or on its copy changed a published state")
	}
	if n := r.tree.Get(path("/")); n.Data() != "" || other.tree.Get(path("/")).Data() != "elsewhere" {
		t.Errorf("the root holds %q in the original machine and %q in its copy, want \"\" and \"elsewhere\"", n.Data(), other.tree.Get(path("/")).Data())
	}
}

// Within yields exactly one subtree and can resume after any path, even if other paths sort between its znodes.
func TestWithin(t *testing.T) {
	r := newRig(t)
	for _, p := range []string{"/a", "/a/z", "/a/b", "/a/b/x", "/a/b!", "/a/b!/y", "/a/b/x/1", "/a!", "/a!/n", "/a0", "/a0/n", "/b"} {
		r.do(create(p))
	}
	within := func(p, after string) (paths []string) {
		for n := range r.tree.Within(path(p), after) {
			paths = append(paths, n.Path().String())
		}
		return paths
	}
	for p, want := range map[string][]string{
		"/":     {"/", "/a", "/a!", "/a0", "/b", "/a/b", "/a/b!", "/a/z", "/a!/n", "/a/b/x", "/a/b!/y", "/a/b/x/1", "/a0/n"},
		"/a":    {"/a", "/a/b", "/a/b!", "/a/z", "/a/b/x", "/a/b!/y", "/a/b/x/1"},
		"/a0":   {"/a0", "/a0/n"},
		"/b":    {"/b"},
		"/none": nil,
	} {
		all := within(p, "")
		if !sameSet(all, want) {
			t.Errorf("within %s: %q, want %q", p, all, want)
		}
		for i, after := range all {
			if rest := within(p, after); !slices.Equal(rest, all[i+1:]) {
				t.Errorf("Within(%s, %s) = %q, want %q", p, after, rest, all[i+1:])
			}
			for range r.tree.Within(path(p), after) {
				break // The iterator must support stopping early.
			}
		}
	}
	if rest := within("/a", "/a/c"); !slices.Contains(rest, "/a/z") || slices.Contains(rest, "/a/b") || !slices.Contains(rest, "/a/b/x") {
		t.Errorf("Within(/a, /a/c) = %q, want /a/z and /a/b/x but not /a/b", rest)
	}
}

func sameSet(a, b []string) bool {
	a, b = slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b))
	return slices.Equal(a, b)
}

// compareRank checks Rank for name, and Nth for a random index, against the expected children of p.
func compareRank(t *rapid.T, tree *Tree, p Path, name string, children []string, rank int) {
	if got := tree.Rank(p, name); got != rank {
		t.Fatalf("the rank of %q in %s is %d, but the model has %d", name, p, got, rank)
	}
	i := rapid.IntRange(-1, len(children)+1).Draw(t, "place")
	want := ""
	if i >= 0 && i < len(children) {
		want = children[i]
	}
	if n := tree.Nth(p, i); (n == nil) != (want == "") || n != nil && n.Name() != want {
		t.Fatalf("child %d of %s is %v, but the model has %q", i, p, n, want)
	}
}

// Nth returns the child at an index of the sorted children, or nil if there is none, and Rank counts the children up to
// and including a name. The tree is large and random, with directories whose paths interleave.
func TestRankAndNthMatchTheOrderOfChildren(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 1))
	r := newRig(t)
	dirs := []string{"/"}
	letters := []string{"a", "b", "!", "é", "0", "\U0010ffff"}
	for range 4000 {
		dir := dirs[rng.IntN(len(dirs))]
		name := ""
		for range 1 + rng.IntN(4) {
			name += letters[rng.IntN(len(letters))]
		}
		p := strings.TrimSuffix(dir, "/") + "/" + name
		if !r.has(p) && strings.Count(p, "/") < 8 {
			r.do(create(p))
			if rng.IntN(8) == 0 {
				dirs = append(dirs, p)
			}
		}
	}
	for _, dir := range append(dirs, "/missing", "/zzz") {
		children := names(r.tree.Children(path(dir), ""))
		for i, name := range children {
			if n := r.tree.Nth(path(dir), i); n == nil || n.Path().String() != strings.TrimSuffix(dir, "/")+"/"+name {
				t.Fatalf("child %d of %s is %v, want %q", i, dir, n, name)
			}
			if got := r.tree.Rank(path(dir), name); got != i+1 {
				t.Fatalf("the rank of %q in %s is %d, want %d", name, dir, got, i+1)
			}
		}
		for _, i := range []int{-1, len(children), len(children) + 1, 1 << 62} {
			if n := r.tree.Nth(path(dir), i); n != nil {
				t.Errorf("%s has %d children, and child %d is %s, want nil", dir, len(children), i, n.Path())
			}
		}
		for _, name := range []string{"", "!", "a", "aa!", "\U0010ffff", "a\xff", "b!"} {
			want := 0
			if name != "" {
				want, _ = slices.BinarySearch(children, name+"\x00")
			}
			if got := r.tree.Rank(path(dir), name); got != want {
				t.Errorf("the rank of %q in %s is %d, want %d", name, dir, got, want)
			}
		}
	}
}

// BenchmarkPageInTheMiddle reads a page of 200 at a random offset among a million children, as dragging a scroll bar does.
func BenchmarkPageInTheMiddle(b *testing.B) {
	const children, page = 1_000_000, 200
	m := NewMachine()
	m.Advance(1, 1)
	mustApply(b, m, &Txn{Ops: []Op{create("/p")}})
	for i := 0; i < children; i += BatchOps {
		txn := &Txn{}
		for j := i; j < min(i+BatchOps, children); j++ {
			txn.Ops = append(txn.Ops, create(fmt.Sprintf("/p/%09d", j)))
		}
		mustApply(b, m, txn)
	}
	tree, dir, rng := m.State().Tree, path("/p"), rand.New(rand.NewPCG(1, 2))
	b.ReportAllocs()
	for b.Loop() {
		at := rng.IntN(children - page)
		n, seen := tree.Nth(dir, at), 0
		for range tree.Children(dir, n.Name()) {
			if seen++; seen == page {
				break
			}
		}
		if tree.Rank(dir, n.Name()) != at+1 {
			b.Fatalf("Nth(%d) = %s, which disagrees with Rank()", at, n.Name())
		}
	}
}
