package server

import "holt/raftfsm/znode"

// maxGapScan limits the znodes that are examined for all recursive watches after one gap in the event buffer. A subtree that
// cannot be examined counts as changed.
const maxGapScan = 200_000

// gap is a range of transactions whose events the event buffer no longer holds. One client can cause a gap, with a burst of
// large transactions, so it must not disconnect the clients whose watches it does not concern.
type gap struct {
	since    znode.Zxid   // the zxid before the first lost transaction
	state    *znode.State // the state after the last one
	examined int          // see maxGapScan
}

// closeAffectedWatchers closes the connections that may have missed an event between the zxid since and state. Their
// clients recover with setWatches.
func (ix *watchIndex) closeAffectedWatchers(since znode.Zxid, state *znode.State) {
	g := gap{since: since, state: state}
	for _, lists := range ix.lists {
		for _, w := range lists {
			if !g.mayHaveFired(w.key) {
				continue
			}
			for ; w != nil; w = w.next {
				w.conn.fail(errEventsLost)
			}
		}
	}
}

// mayHaveFired reports whether a transaction in the gap may have triggered a watch. Every change leaves its zxid in the
// mzxid of its znode or in the pzxid of the parent, and a deleted parent leaves it further up.
func (g *gap) mayHaveFired(key watchKey) bool {
	if g.state.Events.Restored() > g.since {
		return true // The zxids of a restored tree say nothing about what has changed.
	}
	path := znode.MustPath(key.path)
	n := g.state.Tree.Get(path)
	switch {
	case inSystemTree(path):
		return false
	case n == nil:
		return g.nearestAncestor(path).Stat().Pzxid > g.since
	case key.kind == dataWatch:
		return n.Stat().Mzxid > g.since
	case key.kind == childWatch:
		return n.Stat().Pzxid > g.since
	case key.kind == persistentWatch:
		return g.changed(n)
	}
	for n := range g.state.Tree.Within(path, "") {
		g.examined++
		if g.examined > maxGapScan || g.changed(n) {
			return true
		}
	}
	return false
}

func (g *gap) changed(n *znode.Znode) bool {
	stat := n.Stat()
	return max(stat.Mzxid, stat.Pzxid) > g.since
}

// nearestAncestor returns the nearest existing znode above a path that is not the root.
func (g *gap) nearestAncestor(path znode.Path) (n *znode.Znode) {
	for n == nil {
		path = path.Parent()
		n = g.state.Tree.Get(path)
	}
	return n
}
