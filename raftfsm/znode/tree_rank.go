package znode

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
