package znode

import (
	"slices"
	"weak"
)

// MaxNameRunBytes is the size at which NameCursor.AppendRun stops. The last name of a run may extend beyond it.
const MaxNameRunBytes = 128 << 10

// minCachedNames is the length of the shortest run that is cached. A shorter one is encoded about as fast as it is cached.
const minCachedNames = 128

// NameFormat is a protocol's encoding of the names in a list of children. Its address identifies it in caches, so each
// protocol keeps a single one.
type NameFormat struct {
	// Append appends one name, with its length or separator. The bytes must depend on nothing but the name.
	Append func(b []byte, name string) []byte
}

// NameCursor encodes the names of consecutive children in runs. It checks no permission. The tree must not be modified
// while the cursor is in use.
//
// A run is the part of the list that is below one of the B-tree's lowest branches. A branch that is listed repeatedly
// caches its encoded names, so listing a large directory copies a few blocks of memory, and after a change only the
// changed branch is encoded again. The cache needs no invalidation: only a branch that is shared between trees has one,
// such a branch and its leaves never change, and the copy that a write makes of it starts without a cache. The cache
// needs no budget either, because it is held by a weak pointer and the next garbage collection frees it.
type NameCursor struct {
	tree      *znodeBTree
	next, end int // indexes into the whole tree
}

// Names returns a cursor for count children of p, from the zero-based index first on. They must all exist.
func (t *Tree) Names(p Path, first, count int) NameCursor {
	if count <= 0 {
		return NameCursor{}
	}
	next := t.countUpTo(directory(p), "") + first
	return NameCursor{&t.znodes, next, next + count}
}

// More reports whether any names remain.
func (c *NameCursor) More() bool { return c.next < c.end }

// AppendRun appends the next names to b, at least one. More must be true.
func (c *NameCursor) AppendRun(b []byte, f *NameFormat) []byte {
	n, skip := c.tree.root, c.next
	if n.leaf != nil {
		return c.appendLeaves(b, f, []btreeNode{n}, skip)
	}
	for n.branch.children[0].branch != nil {
		var i int
		i, skip = childAt(n.branch.children, skip)
		n = n.branch.children[i]
	}
	branch := n.branch
	isWhole := skip == 0 && branch.count <= c.end-c.next
	isShared := branch.generation < c.tree.generation
	if !isWhole || !isShared || branch.count < minCachedNames {
		return c.appendLeaves(b, f, branch.children, skip)
	}
	cached, listedBefore := branch.cachedNames(f)
	if cached != nil {
		c.next += branch.count
		return append(b, *cached...)
	}
	start, end := len(b), c.next+branch.count
	b = c.appendLeaves(b, f, branch.children, 0)
	switch {
	case !listedBefore: // A directory that is listed only once, or that changes everywhere, causes no copies.
		branch.cacheNames(f, nil)
	case c.next == end:
		branch.cacheNames(f, new(slices.Clone(b[start:])))
	}
	return b
}

// appendLeaves appends the names in leaves, except for the first skip of them, until the cursor or the run ends.
func (c *NameCursor) appendLeaves(b []byte, f *NameFormat, leaves []btreeNode, skip int) []byte {
	full := len(b) + MaxNameRunBytes
	first, skip := childAt(leaves, skip)
	for _, n := range leaves[first:] {
		for i := skip; i < n.leaf.count; i++ {
			k := n.leaf.key(i)
			b = f.Append(b, k.path[k.nameAt:])
			c.next++
			if c.next == c.end || len(b) >= full {
				return b
			}
		}
		skip = 0
	}
	return b
}

// encodedNames is an element of an immutable list, which has at most one element for each format.
type encodedNames struct {
	format *NameFormat
	bytes  weak.Pointer[[]byte]
	next   *encodedNames
}

// cachedNames returns the names below b in the format f, or nil, and whether cacheNames has been called for f.
func (b *btreeBranch) cachedNames(f *NameFormat) (names *[]byte, found bool) {
	for e := b.names.Load(); e != nil; e = e.next {
		if e.format == f {
			return e.bytes.Value(), true
		}
	}
	return nil, false
}

// cacheNames replaces the entry for f. One of two concurrent calls may have no effect, which only costs time.
func (b *btreeBranch) cacheNames(f *NameFormat, names *[]byte) {
	list := &encodedNames{format: f, bytes: weak.Make(names)}
	for e := b.names.Load(); e != nil; e = e.next {
		if e.format != f {
			list = &encodedNames{e.format, e.bytes, list}
		}
	}
	b.names.Store(list)
}
