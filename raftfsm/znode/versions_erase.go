package znode

import "holt/raftfsm/acl"

// EraseHistoryOp returns an op that erases the data of the previous versions of p and, if recursive is set, of its
// descendants, whether they exist or were deleted. OpResult.Deleted is the number of values erased. The op must be alone
// in its transaction, and requires HistoryRules.
func EraseHistoryOp(p Path, recursive bool) Op {
	return Op{Kind: EraseHistory, Path: p, Recursive: recursive}
}

// eraseHistory checks an EraseHistoryOp and selects its znodes, which recordVersions then changes. The caller needs the
// admin permission on the op's path and on each of those znodes. For a deleted znode, its last ACL decides.
func (m *Machine) eraseHistory(op *Op) (result OpResult) {
	if m.rules < HistoryRules {
		return refused(BadArguments, op.Path, nil) // The proposer should have checked the rules.
	}
	top := m.versions.latest(m.tree, op.Path)
	if r, denied := m.denyErase(op.Path, top); denied {
		return r
	}
	var selected []*Znode
	for _, p := range m.pathsWithVersions(op) {
		n := m.versions.latest(m.tree, p)
		values := n.erasableValues()
		if values == 0 {
			continue
		}
		if r, denied := m.denyErase(p, n); denied {
			r.Path, r.Denial.Path = op.Path, op.Path // The caller may not be allowed to learn the name.
			return r
		}
		selected = append(selected, n)
		result.Deleted += values
	}
	if top == nil && selected == nil && m.tree.Get(op.Path) == nil {
		return refused(NoNode, op.Path, nil)
	}
	m.erasing, m.dirty = selected, selected != nil
	return result
}

func (m *Machine) denyErase(p Path, n *Znode) (r OpResult, denied bool) {
	if n == nil {
		return m.denyByPolicy(p, acl.Admin)
	}
	return m.deny(n, acl.Admin)
}

// pathsWithVersions returns the paths that op covers and that may have previous versions. It scans the pools rather
// than the subtree, so that the budget bounds its time.
func (m *Machine) pathsWithVersions(op *Op) (paths []Path) {
	switch {
	case !m.versions.Enabled():
	case op.Recursive:
		for i := range m.versionIndex.pools {
			for p := range m.versionIndex.pools[i].paths() {
				if covers(op.Path, p) {
					paths = append(paths, p)
				}
			}
		}
	case m.versions.latest(m.tree, op.Path) != nil:
		paths = append(paths, op.Path)
	}
	return paths
}

// holdsOldValue reports whether r has data other than the current data of n, which an ACL change leaves in place.
func (r *revision) holdsOldValue(n *Znode) bool {
	old := &r.znode
	return old.Data() != "" && (old.czxid != n.czxid || old.version != n.version || old.Data() != n.Data())
}

func (n *Znode) erasableValues() (count int) {
	for r := range n.trail().earlier.all() {
		if r.holdsOldValue(n) {
			count++
		}
	}
	return count
}

// erase removes the old values from the trail of n, and records the erasure as a change.
func (m *Machine) erase(n *Znode, s stamp) {
	t := *n.trail()
	t.earlier = revisionList{}
	for r := range n.trail().earlier.all() {
		if r.holdsOldValue(n) {
			r.znode.text, r.erased = t.path, true
		}
		t.earlier.push(&r, nil)
	}
	s.kind, s.deleted = EraseHistory, t.last.deleted
	s.consumed = t.last.consumed
	m.addRevision(&t, n, t.advance(n, s, &m.versions))
	m.replaceTrail(n, &t)
}
