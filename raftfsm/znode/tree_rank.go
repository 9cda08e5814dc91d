package znode

import "sort"

// Rank returns the number of children of p whose names are less than or equal to name. It takes O(log² n) time in the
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
	if i < 0 || i >= t.znodes.Len() { // This also prevents an overflow below.
		return nil
	}
	dir := directory(p)
	n, ok := t.znodes.GetAt(t.countUpTo(dir, "") + i)
	if !ok || n.dir() != dir {
		return nil
	}
	return n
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
func (t *Tree) countUpTo(dir, name string) int {
	path := dir + "/" + name
	pivot := &Znode{text: path, pathLen: uint16(len(path)), nameAt: uint16(len(dir) + 1)}
	return sort.Search(t.znodes.Len(), func(i int) bool {
		n, _ := t.znodes.GetAt(i)
		return lessZnode(pivot, n)
	})
}
