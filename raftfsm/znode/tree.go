package znode

import (
	"iter"
	"sort"
	"strings"

	"github.com/tidwall/btree"

	"holt/raftfsm/acl"
)

// degree is the degree of the general B-trees. Degrees from 16 to 32 were the fastest for batches of writes.
const degree = 32

// minPackedZnodes is the size from which a tree packs its leaves. The garbage collector marks a smaller tree quickly.
const minPackedZnodes = 10_000

// Tree is a set of znodes ordered by directory and then name, so the children of a znode are adjacent and sorted. It is
// copy-on-write: one goroutine may modify a tree while any number of others read its copies.
type Tree struct {
	znodes  znodeBTree
	bytes   int64            // total size of the data
	size    int64            // contribution to the size of the state
	guarded int              // number of znodes whose ACL is not open
	typed   int              // number of znodes that record a type
	sum     uint64           // sum of the hashes of all znodes
	due     sortedSet[dueAt] // childless containers and TTL znodes by expiry; nil until the first one

	digestUsers sortedMap[string, int] // number of digest entries for each user name; may be nil if there are none

	hashes hashCache // for set and remove; not shared with copies
}

// dueAt is an entry in the expiry index.
type dueAt struct {
	due int64
	n   *Znode
}

// newTree returns a tree that contains only the root, created at zxid 0.
func newTree() *Tree {
	t := emptyTree()
	t.set(newZnode(Root, ""))
	return t
}

func emptyTree() *Tree { return &Tree{znodes: newZnodeBTree()} }

// lessZnode reports whether a precedes b in a tree.
func lessZnode(a, b *Znode) bool { return a.sortKey().compare(b.sortKey()) < 0 }

// Get returns the znode at p, or nil. Two calls may return different pointers for the same znode.
func (t *Tree) Get(p Path) *Znode { return t.znodes.get(keyOf(p)) }

// Children yields the children of p whose names are greater than after, sorted by name.
func (t *Tree) Children(p Path, after string) iter.Seq[*Znode] {
	return func(yield func(*Znode) bool) {
		dir := directory(p)
		t.ascend(keyIn(dir, after), func(n *Znode) bool { return n.dir() == dir }, yield)
	}
}

// ScanChildren is like Children but does not allocate for each child. Each *Znode is valid only until the next one is
// yielded, but the strings that it returns stay valid.
func (t *Tree) ScanChildren(p Path, after string) iter.Seq[*Znode] {
	return func(yield func(*Znode) bool) {
		dir := directory(p)
		start := keyIn(dir, after)
		t.znodes.root.ascend(&start, new(Znode), func(n *Znode) bool { return n.dir() == dir && yield(n) })
	}
}

// All yields every znode, ordered by directory and then name. The root comes first, and every parent precedes its
// children.
func (t *Tree) All() iter.Seq[*Znode] {
	return func(yield func(*Znode) bool) { t.znodes.root.ascend(nil, nil, yield) }
}

// scan is like All but does not allocate. Each *Znode is valid only until the next one is yielded.
func (t *Tree) scan() iter.Seq[*Znode] {
	return func(yield func(*Znode) bool) { t.znodes.root.ascend(nil, new(Znode), yield) }
}

// Len returns the number of znodes, including the root.
func (t *Tree) Len() int { return t.znodes.len() }

// Bytes returns the total size of the data of all znodes.
func (t *Tree) Bytes() int64 { return t.bytes }

// Guarded reports whether any znode has an ACL that is not open.
func (t *Tree) Guarded() bool { return t.guarded > 0 }

// Copy returns a copy-on-write copy of the tree in O(1) time.
func (t *Tree) Copy() *Tree {
	c := &Tree{znodes: t.znodes.copy(), bytes: t.bytes, size: t.size, guarded: t.guarded, typed: t.typed, sum: t.sum}
	if t.due != nil {
		c.due = treeOf(t.due).Copy()
	}
	if t.digestUsers != nil && t.digestUsers.Len() > 0 {
		c.digestUsers = mapOf(t.digestUsers).Copy()
	}
	return c
}

// Due yields the containers and TTL znodes that expire at or before now, earliest first.
func (t *Tree) Due(now int64) iter.Seq[*Znode] {
	return func(yield func(*Znode) bool) {
		if t.due != nil {
			treeOf(t.due).Scan(func(d dueAt) bool { return d.due <= now && yield(d.n) })
		}
	}
}

// DueAfter is like Due, but starts after the position of a znode that Due has yielded, possibly for an earlier tree.
func (t *Tree) DueAfter(after *Znode, now int64) iter.Seq[*Znode] {
	return func(yield func(*Znode) bool) {
		if t.due == nil {
			return
		}
		due, _ := after.Due()
		index, start := treeOf(t.due), dueAt{due, after}
		index.Ascend(start, func(d dueAt) bool { return !index.Less(start, d) || d.due <= now && yield(d.n) })
	}
}

// NumExpired returns the number of znodes that Due yields, without visiting them.
func (t *Tree) NumExpired(now int64) int {
	return sort.Search(t.NumDue(), func(i int) bool {
		d, _ := treeOf(t.due).GetAt(i)
		return d.due > now
	})
}

// NumDue returns the number of containers and TTL znodes that have no children, whether or not they have expired yet.
func (t *Tree) NumDue() int {
	if t.due == nil {
		return 0
	}
	return t.due.Len()
}

// Subtree yields p and its descendants in depth-first preorder, with siblings sorted by name.
func (t *Tree) Subtree(p Path) iter.Seq[*Znode] {
	return func(yield func(*Znode) bool) {
		if n := t.Get(p); n != nil {
			t.walk(n, yield)
		}
	}
}

// walk yields n and its descendants. It returns false if yield stopped the iteration.
func (t *Tree) walk(n *Znode, yield func(*Znode) bool) bool {
	if !yield(n) {
		return false
	}
	if n.NumChildren() == 0 {
		return true
	}
	for c := range t.Children(n.Path(), "") {
		if !t.walk(c, yield) {
			return false
		}
	}
	return true
}

// ScanSubtree is like Subtree but does not allocate for each znode. See ScanChildren for how long a *Znode is valid.
func (t *Tree) ScanSubtree(p Path) iter.Seq[*Znode] {
	return func(yield func(*Znode) bool) {
		if n := t.Get(p); n != nil && yield(n) {
			t.scanDescendants(p, yield)
		}
	}
}

// scanDescendants returns false if yield stopped the iteration.
func (t *Tree) scanDescendants(p Path, yield func(*Znode) bool) bool {
	for n := range t.ScanChildren(p, "") {
		if !yield(n) || n.NumChildren() != 0 && !t.scanDescendants(n.Path(), yield) {
			return false
		}
	}
	return true
}

// set stores n and returns the znode that it replaced, or nil.
func (t *Tree) set(n *Znode) (old *Znode) {
	old = t.znodes.set(n)
	t.updateTotals(n, +1, &t.hashes)
	if old != nil {
		t.updateTotals(old, -1, &t.hashes)
		t.unindexExpiry(old)
	}
	t.indexExpiry(n)
	t.recountDigests(n, old)
	return old
}

func (t *Tree) remove(n *Znode) {
	if gone := t.znodes.delete(n.sortKey()); gone != nil {
		t.updateTotals(gone, -1, &t.hashes)
		t.unindexExpiry(gone)
		t.countDigests(gone.acl, -1)
	}
}

// updateTotals adds n to the tree's totals if sign is +1, and subtracts it if sign is -1.
func (t *Tree) updateTotals(n *Znode, sign int, cache *hashCache) {
	t.bytes += int64(sign * len(n.Data()))
	t.size += int64(sign) * n.size()
	t.sum += uint64(sign) * n.hashWith(cache)
	if !n.acl.IsOpen() {
		t.guarded += sign
	}
	if n.valueType != NoType {
		t.typed += sign
	}
}

// indexExpiry adds n to the expiry index if it can expire.
func (t *Tree) indexExpiry(n *Znode) {
	due, ok := n.Due()
	if !ok {
		return
	}
	if t.due == nil {
		t.due = newBTree(func(a, b dueAt) bool { return a.due < b.due || a.due == b.due && lessZnode(a.n, b.n) })
	}
	t.due.Set(dueAt{due, n})
}

func (t *Tree) unindexExpiry(n *Znode) {
	if due, ok := n.Due(); ok {
		t.due.Delete(dueAt{due, n})
	}
}

// pack packs the leaves of a large tree. It must not be called while a znode in the tree may still be changed in place.
func (t *Tree) pack() {
	if t.Len() >= minPackedZnodes {
		t.znodes.pack()
	}
}

// load appends n, which must sort after every znode in the tree. If n is borrowed, the caller may reuse it and its text.
func (t *Tree) load(n *Znode) {
	packed := t.Len() >= minPackedZnodes && n.isPackable()
	if !packed && n.borrowed {
		n = new(*n).ownText()
	}
	t.znodes.load(n, packed)
	t.countDigests(n.acl, +1)
	t.updateTotals(n, +1, nil)
	t.indexExpiry(n)
}

// Within yields p and its descendants in the tree's own order (by directory and then name), which is faster than
// Subtree. If after is not empty, the iteration resumes after that path, which must be p or a descendant of p but need
// not exist.
func (t *Tree) Within(p Path, after string) iter.Seq[*Znode] {
	return func(yield func(*Znode) bool) {
		dir := directory(p)
		below := dir + "/"
		// Unrelated directories can sort between a directory and its subdirectories: "/a" < "/a!" < "/a/b".
		children, deeper, skipChildren := keyIn(dir, ""), keyIn(below, ""), false
		switch at := strings.LastIndexByte(after, '/'); {
		case after == "":
			if n := t.Get(p); n == nil || !yield(n) {
				return
			}
		case after == p.String():
		case after[:at] == dir:
			children = keyIn(dir, after[at+1:])
		default:
			skipChildren, deeper = true, keyIn(after[:at], after[at+1:])
		}
		if !skipChildren && !t.ascend(children, func(n *Znode) bool { return n.dir() == dir }, yield) {
			return
		}
		t.ascend(deeper, func(n *Znode) bool { return strings.HasPrefix(n.dir(), below) }, yield)
	}
}

// ascend yields the znodes whose keys are greater than after, for as long as they satisfy among. It returns false if yield
// stopped the iteration.
func (t *Tree) ascend(after sortKey, among, yield func(*Znode) bool) bool {
	more := true
	t.znodes.root.ascend(&after, nil, func(n *Znode) bool {
		if !among(n) {
			return false
		}
		more = yield(n)
		return more
	})
	return more
}

// Rank returns the number of children of p whose names are less than or equal to name. It takes O(log n) time in the
// size of the whole tree.
func (t *Tree) Rank(p Path, name string) int {
	if name == "" {
		return 0
	}
	dir := directory(p)
	return t.countUpTo(dir, name) - t.countUpTo(dir, "")
}

// Nth returns the child of p at the zero-based index i in name order, or nil.
func (t *Tree) Nth(p Path, i int) *Znode {
	if i < 0 || i >= t.Len() { // This also prevents an overflow below.
		return nil
	}
	dir := directory(p)
	if i += t.countUpTo(dir, ""); i < t.Len() {
		if n := t.znodes.at(i); n.dir() == dir {
			return n
		}
	}
	return nil
}

// directory returns the directory under which the children of p are sorted: p itself, or "" for the root.
func directory(p Path) string {
	if p.IsRoot() {
		return ""
	}
	return p.String()
}

// countUpTo returns the number of znodes that sort at or before the given directory and name, which need not exist. The
// name "" sorts before all children of a directory. The root is always counted.
func (t *Tree) countUpTo(dir, name string) int { return t.znodes.countUpTo(keyIn(dir, name)) }

// HasDigestEntry reports whether any ACL or policy has a digest entry for the user. If none has, the user's digests
// cannot affect a decision, and can be kept out of the log.
func (s *State) HasDigestEntry(user string) bool {
	if s.Tree.digestUsers != nil {
		if _, found := s.Tree.digestUsers.Get(user); found {
			return true
		}
	}
	return s.Policies != nil && s.Policies.digestUsers[user]
}

// countDigests adds the digest entries of l to the tree's counts if sign is +1, and subtracts them if sign is -1.
func (t *Tree) countDigests(l acl.List, sign int) {
	for user := range l.DigestUsers() {
		if t.digestUsers == nil {
			t.digestUsers = new(btree.Map[string, int])
		}
		if n, _ := t.digestUsers.Get(user); n+sign == 0 {
			t.digestUsers.Delete(user)
		} else {
			t.digestUsers.Set(user, n+sign)
		}
	}
}

// recountDigests updates the counts after n has replaced old, which is nil if n is new.
func (t *Tree) recountDigests(n, old *Znode) {
	if old == nil {
		t.countDigests(n.acl, +1)
	} else if old.acl != n.acl {
		t.countDigests(n.acl, +1)
		t.countDigests(old.acl, -1)
	}
}
