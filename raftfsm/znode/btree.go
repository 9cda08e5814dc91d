package znode

import (
	"slices"
	"strings"
	"sync/atomic"
)

// sortKey is the position of a path in a Tree.
type sortKey struct {
	path   string
	nameAt int // offset in path of the last name
}

// lastKey is a search key that leads to the last leaf.
var lastKey = sortKey{}

func keyOf(p Path) sortKey {
	path := p.String()
	return sortKey{path, strings.LastIndexByte(path, '/') + 1}
}

// keyIn returns the key of a name in a directory. The name "" sorts before all children.
func keyIn(dir, name string) sortKey { return sortKey{dir + "/" + name, len(dir) + 1} }

func (n *Znode) sortKey() sortKey { return sortKey{n.text[:n.pathLen], int(n.nameAt)} }

// compare orders keys by directory and then name. The root comes first because both are empty.
func (k sortKey) compare(o sortKey) int {
	if k.nameAt == o.nameAt { // With directories of equal length, comparing whole paths gives the same order.
		return strings.Compare(k.path, o.path)
	}
	if order := strings.Compare(k.path[:max(k.nameAt-1, 0)], o.path[:max(o.nameAt-1, 0)]); order != 0 {
		return order
	}
	return strings.Compare(k.path[k.nameAt:], o.path[o.nameAt:])
}

// znodeBTree is a copy-on-write B+ tree of znodes. It differs from a general B-tree in its leaves, which can pack their
// znodes into memory that the garbage collector need not scan. See btreeLeaf.
//
// Small siblings are merged, but nodes are not otherwise rebalanced, so a leaf may even be empty.
type znodeBTree struct {
	root btreeNode
	// generation marks the nodes that no other tree can reach, which may be modified in place. All other nodes have a
	// lower generation.
	generation uint64
}

// btreeNode is a branch or a leaf. Exactly one field is set.
type btreeNode struct {
	branch *btreeBranch
	leaf   *btreeLeaf
}

// nodeHeader holds the fields that branches and leaves have in common.
type nodeHeader struct {
	generation uint64
	count      int // the number of znodes in the subtree
}

// maxChildren is the number of children at which a branch is split.
const maxChildren = 32

// btreeBranch is an inner node.
type btreeBranch struct {
	nodeHeader
	children []btreeNode
	// keys[i] is greater than the keys in children[i], and at most the keys in children[i+1]. The slice is immutable, so
	// copies of the branch share it.
	keys     []sortKey
	unpacked uint64 // bit i is set if children[i] may need packing
	// hint is the child to which the last two changes went, if steady is set. A search tries it first.
	hint   uint8
	steady bool

	names atomic.Pointer[encodedNames] // the only field that changes in a shared branch; see NameCursor
}

func newBranch(generation uint64, children []btreeNode, keys []sortKey) *btreeBranch {
	return &btreeBranch{nodeHeader: nodeHeader{generation, countZnodes(children)}, children: children, keys: keys, unpacked: allChildren}
}

// allChildren is the value of btreeBranch.unpacked after children have moved.
const allChildren = 1<<maxChildren - 1

// sibling is a new node, which belongs to the right of the node that was modified. The zero value means that there is none.
type sibling struct {
	btreeNode
	key sortKey // the lowest key in the node, which does not share memory with any znode
}

func newZnodeBTree() znodeBTree { return znodeBTree{root: btreeNode{leaf: &btreeLeaf{}}} }

func (t *znodeBTree) len() int { return t.root.header().count }

// copy returns an independent tree in O(1) time. It only reads t unless t was modified since its last copy.
func (t *znodeBTree) copy() znodeBTree {
	if t.root.header().generation == t.generation {
		t.generation++
	}
	return *t
}

// get returns the znode with the key k, or nil.
func (t *znodeBTree) get(k sortKey) *Znode {
	l := t.leafFor(k)
	if i, found := l.find(k); found {
		return l.at(i, nil)
	}
	return nil
}

// leafFor returns the leaf in which k belongs.
func (t *znodeBTree) leafFor(k sortKey) *btreeLeaf {
	n := t.root
	for n.branch != nil {
		n = n.branch.children[n.branch.search(k)]
	}
	return n.leaf
}

// at returns the znode with the zero-based index i, which must be in range.
func (t *znodeBTree) at(i int) *Znode {
	n := t.root
	for n.branch != nil {
		var child int
		child, i = childAt(n.branch.children, i)
		n = n.branch.children[child]
	}
	return n.leaf.at(i, nil)
}

// childAt returns the node that holds znode i of nodes, and the index of that znode within it. i must be in range.
func childAt(nodes []btreeNode, i int) (child, within int) {
	for child = range nodes {
		count := nodes[child].header().count
		if i < count {
			break
		}
		i -= count
	}
	return child, i
}

// countUpTo returns the number of znodes whose keys are at most k.
func (t *znodeBTree) countUpTo(k sortKey) (count int) {
	n := t.root
	for n.branch != nil {
		i := n.branch.search(k)
		count += countZnodes(n.branch.children[:i])
		n = n.branch.children[i]
	}
	return count + n.leaf.indexAfter(k)
}

// ascend yields the znodes whose keys are greater than after, or all of them if after is nil. It returns false if yield
// stopped the iteration. See btreeLeaf.at for scratch.
func (n btreeNode) ascend(after *sortKey, scratch *Znode, yield func(*Znode) bool) bool {
	i := 0
	if b := n.branch; b != nil {
		if after != nil {
			i = b.search(*after)
		}
		for ; i < len(b.children); i, after = i+1, nil {
			if !b.children[i].ascend(after, scratch, yield) {
				return false
			}
		}
		return true
	}
	if after != nil {
		i = n.leaf.indexAfter(*after)
	}
	for ; i < n.leaf.count; i++ {
		if !yield(n.leaf.at(i, scratch)) {
			return false
		}
	}
	return true
}

// set stores n and returns the znode that it replaced, or nil.
func (t *znodeBTree) set(n *Znode) (old *Znode) {
	k := n.sortKey()
	t.modify(k, func(l *btreeLeaf) sibling {
		i, found := l.find(k)
		if !found {
			i, _ = l.search(k)
			return l.insert(i, n)
		}
		old = l.at(i, nil)
		l.replace(i, n)
		return sibling{}
	})
	return old
}

// delete removes and returns the znode with the key k, or returns nil.
func (t *znodeBTree) delete(k sortKey) (old *Znode) {
	t.modify(k, func(l *btreeLeaf) sibling {
		if i, found := l.find(k); found {
			old = l.at(i, nil)
			l.remove(i)
		}
		return sibling{}
	})
	return old
}

// load appends n, which must sort after every znode that the tree has ever held. If packed is set, load copies n into a
// record and does not keep the pointer.
func (t *znodeBTree) load(n *Znode, packed bool) {
	t.modify(lastKey, func(l *btreeLeaf) sibling { return l.load(n, packed) })
}

// modify calls change with a private copy of the leaf for the key k, and then repairs the branches above it.
func (t *znodeBTree) modify(k sortKey, change func(*btreeLeaf) sibling) {
	if right := t.root.modify(t.generation, k, change); right.btreeNode != (btreeNode{}) {
		children := []btreeNode{t.root, right.btreeNode}
		t.root = btreeNode{branch: newBranch(t.generation, children, []sortKey{right.key})}
	}
	if b := t.root.branch; b != nil && len(b.children) == 1 {
		t.root = b.children[0]
		t.root.own(t.generation) // copy relies on the generation of the root.
	}
}

func (n *btreeNode) modify(generation uint64, k sortKey, change func(*btreeLeaf) sibling) sibling {
	n.own(generation)
	if n.leaf != nil {
		return change(n.leaf)
	}
	b := n.branch
	i := b.search(k)
	b.hint, b.steady = uint8(i), int(b.hint) == i
	child := &b.children[i]
	before := child.header().count
	right := child.modify(generation, k, change)
	growth := child.header().count - before
	b.count += growth
	if child.needsPacking() {
		b.unpacked |= 1 << i
	}
	if right.btreeNode != (btreeNode{}) {
		return b.insert(i+1, right)
	}
	if growth < 0 && len(b.children) > 1 {
		b.mergeIfSmall(i)
	}
	return sibling{}
}

// pack packs the leaves that have changed enough. Afterwards, changing a znode in place no longer changes the tree.
func (t *znodeBTree) pack() { t.root.pack(t.generation) }

func (n *btreeNode) pack(generation uint64) {
	if !n.needsPacking() {
		return
	}
	n.own(generation)
	if n.leaf != nil {
		n.leaf.pack()
		return
	}
	for i := range n.branch.children {
		if n.branch.unpacked&(1<<i) != 0 {
			n.branch.children[i].pack(generation)
		}
	}
	n.branch.unpacked = 0
}

// modifyLeaves calls change with a private copy of each leaf, in order. change must not add or remove znodes.
func (n *btreeNode) modifyLeaves(generation uint64, change func(*btreeLeaf)) {
	n.own(generation)
	if n.leaf != nil {
		change(n.leaf)
		return
	}
	for i := range n.branch.children {
		n.branch.children[i].modifyLeaves(generation, change)
	}
	n.branch.unpacked = allChildren
}

func (n btreeNode) header() *nodeHeader {
	if n.leaf != nil {
		return &n.leaf.nodeHeader
	}
	return &n.branch.nodeHeader
}

func (n btreeNode) needsPacking() bool {
	if n.leaf != nil {
		return n.leaf.needsPacking()
	}
	return n.branch.unpacked != 0
}

// fill returns the number of znodes or children in the node itself, and the number at which it is split.
func (n btreeNode) fill() (used, limit int) {
	if n.leaf != nil {
		return n.leaf.count, maxLeafZnodes
	}
	return len(n.branch.children), maxChildren
}

// own replaces the node with a copy unless it already belongs to the given generation.
func (n *btreeNode) own(generation uint64) {
	switch {
	case n.header().generation == generation:
		return
	case n.leaf != nil:
		n.leaf = new(*n.leaf)
		n.leaf.records, n.leaf.acls = slices.Clip(n.leaf.records), slices.Clip(n.leaf.acls)
	default:
		b := n.branch
		n.branch = &btreeBranch{nodeHeader: b.nodeHeader, children: slices.Clone(b.children), keys: b.keys, unpacked: b.unpacked}
	}
	n.header().generation = generation
}

func countZnodes(nodes []btreeNode) (count int) {
	for _, n := range nodes {
		count += n.header().count
	}
	return count
}

// search returns the index of the child in which k belongs.
func (b *btreeBranch) search(k sortKey) int {
	low, high := 0, len(b.keys)
	if k.path == lastKey.path {
		return high
	}
	if i := int(b.hint); b.steady && i <= high {
		switch {
		case i < high && k.compare(b.keys[i]) >= 0:
			low = i + 1
		case i > 0 && k.compare(b.keys[i-1]) < 0:
			high = i - 1
		default:
			return i
		}
	}
	for low < high {
		if middle := (low + high) / 2; k.compare(b.keys[middle]) < 0 {
			high = middle
		} else {
			low = middle + 1
		}
	}
	return low
}

// insert makes s child i, and splits b if it is then full.
func (b *btreeBranch) insert(i int, s sibling) sibling {
	b.children = slices.Insert(b.children, i, s.btreeNode)
	b.keys = slices.Concat(b.keys[:i-1], []sortKey{s.key}, b.keys[i-1:])
	b.count, b.unpacked = b.count+s.header().count, allChildren
	if len(b.children) < maxChildren {
		return sibling{}
	}
	const half = maxChildren / 2
	moved, key := slices.Clone(b.children[half:]), b.keys[half-1]
	right := newBranch(b.generation, moved, cloneKeys(b.keys[half:]))
	b.children, b.keys, b.count = slices.Clone(b.children[:half]), cloneKeys(b.keys[:half-1]), b.count-right.count
	return sibling{btreeNode{branch: right}, sortKey{strings.Clone(key.path), key.nameAt}}
}

// cloneKeys returns a copy of keys whose paths are adjacent in memory, so that a search has fewer cache misses.
func cloneKeys(keys []sortKey) []sortKey {
	paths := make([]string, len(keys))
	for i, k := range keys {
		paths[i] = k.path
	}
	text := strings.Join(paths, "")
	clones := slices.Clone(keys)
	for i, path := range paths {
		clones[i].path, text = text[:len(path)], text[len(path):]
	}
	return clones
}

// mergeIfSmall merges child i with a neighbour if it is less than a quarter full and both fit in one node.
func (b *btreeBranch) mergeIfSmall(i int) {
	if used, limit := b.children[i].fill(); used >= limit/4 {
		return
	}
	i = max(i-1, 0) // A merge unpacks the right leaf, which should therefore be the small one.
	left, right := &b.children[i], b.children[i+1]
	leftUsed, limit := left.fill()
	if rightUsed, _ := right.fill(); leftUsed+rightUsed >= limit {
		return
	}
	left.own(b.generation)
	if left.leaf != nil {
		left.leaf.absorb(right.leaf)
	} else {
		l, r := left.branch, right.branch
		l.children, l.keys = append(l.children, r.children...), slices.Concat(l.keys, b.keys[i:i+1], r.keys)
		l.count, l.unpacked = l.count+r.count, allChildren
	}
	b.children, b.keys, b.unpacked = slices.Delete(b.children, i+1, i+2), slices.Concat(b.keys[:i], b.keys[i+1:]), allChildren
}
