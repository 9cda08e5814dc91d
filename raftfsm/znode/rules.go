package znode

// Rules is the version of Apply's semantics. The rules change at the same log position on every member and never
// decrease, so older log entries keep their meaning when they are replayed. An op that requires newer rules must not be
// proposed until they are in force.
type Rules uint8

const (
	// FirstRules are in force until the log changes them.
	FirstRules Rules = iota
	// SecondRules reject an ephemeral Put on an existing znode that its session does not own. They also retain spent
	// one-shot watches when the history evicts them (see SpentWatch).
	SecondRules
	// ThirdRules make an ephemeral sequential Put reuse the session's existing znode (see QueueOp).
	ThirdRules
	// FourthRules add ACLs. They do not change the result of any earlier op, because no znode has an ACL before them.
	FourthRules
	// FifthRules let Load import an ACL (see Op.WithACL).
	FifthRules
	// SixthRules add session labels (see Label).
	SixthRules
	// SeventhRules add every kind of op after SetACL, and the parts of the state that are stored in optional sections.
	SeventhRules
	// EighthRules are those of cluster version 9. States are stored with their digest.
	EighthRules

	// NewestRules are the newest rules that this version of holt supports.
	NewestRules = EighthRules
)

// SetRules switches to r for the following transactions, unless newer rules are already in force. It does not use a
// zxid.
func (m *Machine) SetRules(r Rules) {
	before := m.rules
	m.rules = max(m.rules, r)
	if before < EighthRules && r >= EighthRules {
		m.quotas = m.quotas.recounted(m.tree, r) // Long paths and ACLs count from now on.
		m.regroupVersions(Root, "")
	}
}

// Rules returns the rules for the next transaction.
func (m *Machine) Rules() Rules { return m.rules }

// NeedsSeventhRules reports whether the transaction uses a feature that a member without SeventhRules cannot decode.
func (t *Txn) NeedsSeventhRules() bool {
	for i := range t.Ops {
		if t.Ops[i].needsSeventhRules() {
			return true
		}
	}
	return t.Generation != 0 || t.Author != ""
}

func (op *Op) needsSeventhRules() bool {
	return op.Kind > SetACL || op.ACL.NamesUsers() || op.Null || op.Preserved != nil
}
