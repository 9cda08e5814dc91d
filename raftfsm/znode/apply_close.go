package znode

import "slices"

// unlinkEphemerals deletes all ephemeral znodes of a session. The result is that of calling unlink for each in path
// order. Every other write waits meanwhile, so consecutive siblings share the update of their parent and the search for
// the ACL of their events, and the buffers are allocated once.
func (m *Machine) unlinkEphemerals(o Owner, z Zxid, cause Reason) {
	paths := slices.AppendSeq(make([]Path, 0, m.usageOf(o).ephemerals), m.sessions.Ephemerals(o))
	runs := 0
	for rest := paths; len(rest) > 0; rest = rest[leadingSiblings(rest):] {
		runs++
	}
	m.undo, m.events = slices.Grow(m.undo, len(paths)+runs), slices.Grow(m.events, len(paths)+runs+1)
	if runs > maxRetainedChildEvents {
		m.childEvents = make(map[Path]int, runs) // The op is alone in its transaction, so the map was empty.
	}
	for len(paths) > 0 {
		siblings := paths[:leadingSiblings(paths)]
		paths = paths[len(siblings):]
		parent := m.tree.Get(siblings[0].Parent()).withoutChildren(uint64(len(siblings)), z, m.now)
		m.put(parent)
		changed := m.newEvent(NodeChildrenChanged, parent)
		for _, p := range siblings {
			n := m.tree.Get(p)
			m.remove(n)
			gone := Event{Type: NodeDeleted, Path: p, ACL: n.acl, Cause: cause}
			if n.acl.IsOpen() && !changed.ACL.IsOpen() {
				gone.ACL, gone.Above = changed.ACL, changed.Above
				if gone.Above == 0 { // The ACL is the parent's own.
					gone.Above = uint8(p.Depth())
				}
			}
			m.events = append(m.events, gone) // An ephemeral znode is no parent, so appendEvent has nothing to merge.
		}
		m.appendEvent(changed)
	}
}

// leadingSiblings returns the number of paths at the start of a nonempty list that have the same parent.
func leadingSiblings(paths []Path) int {
	parent, n := paths[0].Parent(), 1
	for n < len(paths) && paths[n].Parent() == parent {
		n++
	}
	return n
}
