package znode

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"holt/raftfsm/acl"
)

// btreeModel pairs a B-tree with a sorted slice of the znodes that it must hold.
type btreeModel struct {
	tree   znodeBTree
	znodes []*Znode
}

func (m *btreeModel) search(k sortKey) (int, bool) {
	return slices.BinarySearchFunc(m.znodes, k, func(n *Znode, k sortKey) int { return n.sortKey().compare(k) })
}

func sameZnode(a, b *Znode) bool {
	return a == b || a != nil && b != nil && a.equal(b) && a.extra == b.extra
}

// check compares the whole tree with the model, and the results of every kind of search for k.
func (m *btreeModel) check(t *testing.T, k sortKey) {
	t.Helper()
	var all, after []*Znode
	m.tree.root.ascend(nil, nil, func(n *Znode) bool { all = append(all, n); return true })
	m.tree.root.ascend(&k, nil, func(n *Znode) bool { after = append(after, n); return len(after) < 100 })
	i, found := m.search(k)
	var want *Znode
	if found {
		want, i = m.znodes[i], i+1
	}
	switch {
	case m.tree.len() != len(m.znodes) || !slices.EqualFunc(all, m.znodes, sameZnode):
		t.Fatalf("the tree counts %d znodes and yields %d, which differ from the model's %d", m.tree.len(), len(all), len(m.znodes))
	case !sameZnode(m.tree.get(k), want):
		t.Fatalf("get(%s) = %v, want %v", k.path, m.tree.get(k), want)
	case m.tree.countUpTo(k) != i:
		t.Fatalf("countUpTo(%s) = %d, want %d", k.path, m.tree.countUpTo(k), i)
	case !slices.EqualFunc(after, m.znodes[i:min(i+100, len(m.znodes))], sameZnode):
		t.Fatalf("the znodes after %s differ from the model", k.path)
	case i < len(m.znodes) && !sameZnode(m.tree.at(i), m.znodes[i]):
		t.Fatalf("at(%d) = %v, want %v", i, m.tree.at(i), m.znodes[i])
	}
}

// After random insertions, replacements and deletions, the B-tree's lookups and iterations match a sorted slice. The tree
// grows and shrinks to nothing twice. Copies taken along the way are changed independently and must match too.
func TestBTreeMatchesASortedSlice(t *testing.T) {
	const paths = 4000
	rng, authors := rand.New(rand.NewPCG(1, 42)), authorCache{}
	lists := []acl.List{{}}
	for _, user := range []string{"ann", "bob"} {
		list, _ := acl.NewList([]acl.Entry{{ID: acl.DigestOf(user, ""), Perms: acl.Read}})
		lists = append(lists, list)
	}
	pathOf := func(i int) Path { return path(fmt.Sprintf("/%d/%04d", i/300*7, i)) }
	randomZnode := func(i int) *Znode {
		n := newZnode(pathOf(i), strings.Repeat(pick(rng, "x", "y"), pick(rng, 0, 10, 256, 500, 600)))
		n.czxid, n.mzxid, n.ctime, n.mtime, n.version = Zxid(rng.Int64()), Zxid(rng.Int64()), rng.Int64(), rng.Int64(), rng.Int64()
		n.null, n.extra = n.Data() == "" && rng.IntN(2) == 0, pick(rng, nil, authors.get("a"), authors.get("b"), &znodeExtra{pzxid: 1})
		n.acl = pick(rng, lists...)
		return n
	}
	m := &btreeModel{tree: newZnodeBTree()}
	for i := 0; i < paths; i += 2 {
		m.znodes = append(m.znodes, randomZnode(i))
	}
	slices.SortFunc(m.znodes, func(a, b *Znode) int { return a.sortKey().compare(b.sortKey()) })
	for _, n := range m.znodes {
		m.tree.load(n, n.isPackable())
	}
	change := func(m *btreeModel, n *Znode, remove bool) {
		var got, want *Znode
		i, found := m.search(n.sortKey())
		if found {
			want = m.znodes[i]
			m.znodes = slices.Delete(m.znodes, i, i+1)
		}
		if remove {
			got = m.tree.delete(n.sortKey())
		} else {
			got, m.znodes = m.tree.set(n), slices.Insert(m.znodes, i, n)
		}
		if !sameZnode(got, want) {
			t.Fatalf("changing %s returned %v, want %v", n.Path(), got, want)
		}
		if rng.IntN(10) == 0 {
			m.tree.pack()
		}
	}
	var copies []*btreeModel
	for phase, removals := range []int{2, 10, 0, 7, 10} { // out of 10 changes
		order := rng.Perm(paths)
		if phase == 2 || phase == 4 {
			slices.Sort(order)
		}
		for step, i := range order {
			n := randomZnode(i)
			change(m, n, rng.IntN(10) < removals)
			if step%200 == 0 {
				m.check(t, keyOf(pathOf(rng.IntN(paths))))
				copies = append(copies, &btreeModel{m.tree.copy(), slices.Clone(m.znodes)})
			}
			if step%5 == 0 {
				change(copies[len(copies)-1], randomZnode(i), rng.IntN(2) == 0)
			}
		}
		if removals == 10 && m.tree.root.leaf == nil {
			t.Error("an empty tree still has branches")
		}
	}
	for _, c := range copies {
		c.check(t, keyOf(pathOf(rng.IntN(paths))))
	}
}

// packedRig returns a machine with enough znodes below /p for its leaves to be packed.
func packedRig(t *testing.T, znodes int) *rig {
	r, value := newVersionsRig(t, Settings{HistoryBytes: 64 << 10}), strings.Repeat("x", 256)
	for i := range znodes {
		r.Apply(&Txn{Author: testAuthor, Ops: []Op{{Kind: Put, Path: packedPath(i), Data: value, Parents: true}}})
	}
	return r
}

func packedPath(i int) Path { return path(fmt.Sprintf("/p/%d/%05d", i/1000, i)) }

// The B-tree packs some znodes into a compact form, and a machine loaded from a snapshot packs different ones than the
// original. Both must produce the same codes, digests and snapshots for random transactions, without changing an earlier
// state.
func TestPackingChangesNoResult(t *testing.T) {
	const znodes = minPackedZnodes + 2000
	r, rng := packedRig(t, znodes), rand.New(rand.NewPCG(2, 42))
	before, snapshot := r.State(), r.encoded()
	loaded := FromState(decode(t, snapshot))
	var reader sync.WaitGroup
	defer reader.Wait()
	reader.Go(func() {
		if err := before.Encode(io.Discard); err != nil { // This lets the race detector check the copy-on-write.
			t.Errorf("Encode() failed: %v", err)
		}
	})
	for range 3000 {
		txn := &Txn{Author: pick(rng, "", testAuthor)}
		for range 1 + rng.IntN(3) {
			p := packedPath(rng.IntN(znodes))
			txn.Ops = append(txn.Ops, pick(rng, PutOp(p, "new"), PutOp(p, "new"), DeleteOp(p), CreateOp(p.Child("c"), "", Persistent), CreateOp(p, "", Persistent)))
		}
		if a, b := r.Apply(txn), loaded.Apply(txn); a.Code != b.Code || r.Digest() != loaded.Digest() {
			t.Fatalf("%+v: codes %s and %s, digests %s and %s, want the same on both machines", txn.Ops, a.Code, b.Code, r.Digest(), loaded.Digest())
		}
	}
	for i, change := range []func(*Machine){func(*Machine) {}, func(m *Machine) { m.Restore(before) }, func(m *Machine) { m.SetSettings(Settings{}) }} {
		change(r.Machine)
		change(loaded)
		after, b := []string{"the transactions", "Restore()", "SetSettings()"}[i], r.encoded()
		if !bytes.Equal(b, encode(t, loaded.State())) {
			t.Fatalf("after %s, the machines have different snapshots, want identical ones", after)
		}
		if got := decode(t, b).Digest(); got != loaded.Digest() {
			t.Fatalf("after %s, the decoded snapshot has the digest %s, want %s", after, got, loaded.Digest())
		}
	}
	if !bytes.Equal(encode(t, before), snapshot) {
		t.Error("later transactions modified an earlier state")
	}
}

// A large tree uses at most one heap object for every two znodes. Its heap usage stays within State.Size, also after half
// of the znodes are deleted.
func TestPackedLeavesUseFewObjectsAndReleaseObsoleteRecords(t *testing.T) {
	const znodes = 30_000
	heap := func() (stats runtime.MemStats) {
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return stats
	}
	empty := heap()
	r := packedRig(t, znodes)
	check := func(when string) {
		r.eventBuffer.resetTo(r.zxid) // The event buffer has its own limit.
		now := heap()
		if used := int64(now.HeapAlloc - empty.HeapAlloc); used > r.State().Size() {
			t.Errorf("%s, the state uses %d bytes, want at most its Size() of %d", when, used, r.State().Size())
		}
	}
	check("after the creations")
	if objects := int64(heap().HeapObjects - empty.HeapObjects); objects > znodes/2 {
		t.Errorf("%d znodes use %d objects, want at most half as many", znodes, objects)
	}
	for i := range znodes {
		p := packedPath(i * 7919 % znodes)
		switch {
		case i%2 == 0:
			r.do(DeleteOp(p))
		case i%31 == 0: // A parent is a loose copy of a packed znode.
			r.do(CreateOp(p.Child("c"), "", Persistent))
		}
	}
	check("after the deletions")
}
