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
