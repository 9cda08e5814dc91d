package znode

import (
	"iter"
	"strings"
)

// Within yields p and its descendants in the tree's own order (by directory and then name), which is faster than
// Subtree. If after is not empty, the iteration resumes after that path, which must be p or a descendant of p but need
// not exist.
func (t *Tree) Within(p Path, after string) iter.Seq[*Znode] {
	return func(yield func(*Znode) bool) {
		dir := directory(p)
		below := dir + "/"
		// Unrelated directories can sort between a directory and its subdirectories: "/a" < "/a!" < "/a/b".
		children, deeper := pivotAt(dir, ""), pivotAt(below, "")
		switch at := strings.LastIndexByte(after, '/'); {
		case after == "":
			if n := t.Get(p); n == nil || !yield(n) {
				return
			}
		case after == p.String():
		case after[:at] == dir:
			children = pivotAt(dir, after[at+1:])
		default:
			children, deeper = nil, pivotAt(after[:at], after[at+1:])
		}
		if children != nil && !t.ascend(children, func(n *Znode) bool { return n.dir() == dir }, yield) {
			return
		}
		t.ascend(deeper, func(n *Znode) bool { return strings.HasPrefix(n.dir(), below) }, yield)
	}
}

// pivotAt returns a search key for a name in a directory. The name "" sorts before all children.
func pivotAt(dir, name string) *Znode {
	path := dir + "/" + name
	return &Znode{text: path, pathLen: uint16(len(path)), nameAt: uint16(len(dir) + 1)}
}

// ascend yields the znodes after pivot for as long as they satisfy among. It returns false if yield stopped the
// iteration.
func (t *Tree) ascend(pivot *Znode, among, yield func(*Znode) bool) bool {
	more, begun := true, false
	t.znodes.Ascend(pivot, func(n *Znode) bool {
		if !begun {
			if begun = true; !lessZnode(pivot, n) {
				return true // Skip the pivot itself, which for the name "" can only be the root.
			}
		}
		if !among(n) {
			return false
		}
		more = yield(n)
		return more
	})
	return more
}
