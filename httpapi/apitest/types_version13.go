package apitest

import "holt/raftfsm/znode"

// ResetBeforeDeclaredTypes replaces the state of a new Node with an empty one at cluster version 13. The returned function
// raises the version. Delete this file once command.OldestVersion is 14.
func (n *Node) ResetBeforeDeclaredTypes() (raise func()) {
	use := func(m *znode.Machine, rules znode.Rules) {
		n.mu.Lock()
		defer n.mu.Unlock()
		m.SetRules(rules)
		n.machine = m
		n.state = m.State()
	}
	m := znode.NewMachine()
	m.SetLineage(Lineage)
	use(m, znode.DeclaredTypeRules-1)
	return func() { use(m, znode.DeclaredTypeRules) }
}
