package znode

import "strings"

// enqueue applies a QueueOp.
func (m *Machine) enqueue(op *Op, z Zxid) OpResult {
	if m.rules < ThirdRules {
		return refused(BadArguments, op.Path, nil) // The proposer should have checked the rules.
	}
	n := m.findQueueEntry(op.Prefix())
	switch {
	case n == nil:
		return m.create(op, z)
	case n.Data() == op.Data:
		return OpResult{Znode: n}
	}
	return m.setData(op, n, z)
}

// findQueueEntry returns the first ephemeral znode of the transaction's session whose path is p followed by a sequence
// number, or nil.
func (m *Machine) findQueueEntry(p Prefix) (found *Znode) {
	from := ephemeral{m.session.Owner, Path(p)}
	treeOf(m.sessions.ephemerals).Ascend(from, func(e ephemeral) bool {
		number, ok := strings.CutPrefix(e.path.String(), p.String())
		if !ok || e.owner != from.owner {
			return false
		}
		if IsNumber(number) {
			found = m.tree.Get(e.path)
		}
		return found == nil
	})
	return found
}

// IsNumber reports whether s has the form of the suffix that a sequential create appends.
func IsNumber(s string) bool {
	return len(s) >= numberDigits && strings.Trim(s, "0123456789") == ""
}
