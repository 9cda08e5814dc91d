package znode

import "holt/raftfsm/acl"

// SetPolicyOp returns an op that attaches a policy to p, replacing any that is attached there.
func SetPolicyOp(p Path, l acl.List) Op { return Op{Kind: SetPolicy, Path: p, ACL: l} }

// RemovePolicyOp returns an op that removes the policy attached to p. It is rejected with NoNode if there is none.
func RemovePolicyOp(p Path) Op { return Op{Kind: RemovePolicy, Path: p} }

// Denial explains a NoAuth result. It reveals nothing about the entries of the ACL or policy.
type Denial struct {
	// Missing holds the permissions that the caller lacks. It is empty if only the superuser may do what was requested.
	Missing acl.Perms
	// ByPolicy reports whether a policy decided. Otherwise, the ACL of a znode did.
	ByPolicy bool
	// Path is the path of that policy or znode.
	Path Path
}

// Deny returns the reason why the policy in effect at p denies any of the permissions to the caller, or nil if it
// grants all of them.
func (t *Policies) Deny(who acl.Who, p Path, perms acl.Perms) *Denial {
	policy, _ := t.Nearest(p)
	if policy.ACL.Allows(who, perms) {
		return nil
	}
	return &Denial{Missing: perms &^ policy.ACL.Granted(who), ByPolicy: true, Path: policy.Path}
}

// denyByPolicy returns a rejection and true if the policy in effect at p denies any of the permissions to the caller.
func (m *Machine) denyByPolicy(p Path, perms acl.Perms) (r OpResult, denied bool) {
	if d := m.policies.Deny(m.caller, p, perms); d != nil {
		return OpResult{Code: NoAuth, Path: p, Denial: d}, true
	}
	return r, false
}

// deny returns a rejection and true if the policy or the ACL of n denies any of the permissions to the caller.
func (m *Machine) deny(n *Znode, perms acl.Perms) (r OpResult, denied bool) {
	if r, denied = m.denyByPolicy(n.Path(), perms); denied || m.allowed(n, perms) {
		return r, denied
	}
	return m.deniedByACL(n, perms), true
}

// deniedByACL returns the rejection for a caller to whom the ACL of n does not grant all of the permissions.
func (m *Machine) deniedByACL(n *Znode, perms acl.Perms) OpResult {
	return OpResult{Code: NoAuth, Path: n.Path(), Denial: &Denial{Missing: perms &^ n.acl.Granted(m.caller), Path: n.Path()}}
}

// checkPolicy judges an op by the policy of the path that it names. It runs before any other check, so that a caller
// without the permission cannot tell which znodes exist. The further znodes that an op affects are judged when they are
// reached: missing parents, the subtree of a recursive delete, and the changes that a Load makes.
func (m *Machine) checkPolicy(op *Op) (r OpResult, denied bool) {
	switch op.Kind {
	case Create:
		return m.checkCreatePolicy(op)
	case Put:
		if op.isQueueOp() {
			return m.checkQueuePolicy(op)
		}
		return m.checkUpsertPolicy(op.Path, acl.Write)
	case Load:
		return m.checkUpsertPolicy(op.Path, acl.Read)
	case Set:
		return m.denyByPolicy(op.Path, acl.Write)
	case Delete:
		if op.Path.IsRoot() {
			return r, false // This op fails in the same way for every caller.
		}
		return m.denyByPolicy(op.Path, acl.Delete)
	case Check, CheckDocument, Get, Children, Exists, AddWatch:
		return m.denyByPolicy(op.Path, acl.Read)
	case Raise:
		return m.denyByPolicy(op.Path, acl.Create)
	case SetACL:
		return m.denyByPolicy(op.Path, acl.Admin)
	}
	return r, false
}

// checkCreatePolicy judges a create by the final name of the znode.
func (m *Machine) checkCreatePolicy(op *Op) (r OpResult, denied bool) {
	if !op.Mode.Sequential() {
		return m.denyByPolicy(op.Path, acl.Create)
	}
	var number uint64
	if parent := m.tree.Get(op.Path.Parent()); parent != nil {
		number = parent.nextNumber()
	}
	if r, denied = m.denyByPolicy(op.Prefix().Numbered(number), acl.Create); denied {
		r.Path = op.Path.Parent() // The number would reveal how many children were ever created.
	}
	return r, denied
}

// checkQueuePolicy judges a QueueOp. Repeating it needs the same permission as creating the entry did.
func (m *Machine) checkQueuePolicy(op *Op) (r OpResult, denied bool) {
	switch n := m.findQueueEntry(op.Prefix()); {
	case n == nil:
		return m.checkCreatePolicy(op)
	case n.Data() == op.Data:
		return m.denyByPolicy(n.Path(), acl.Create)
	default:
		return m.denyByPolicy(n.Path(), acl.Create|acl.Write)
	}
}

// checkUpsertPolicy judges an op that creates the znode at p if it is missing, and otherwise needs the permission
// ifExists. A caller that has neither permission gets the same denial in both cases.
func (m *Machine) checkUpsertPolicy(p Path, ifExists acl.Perms) (r OpResult, denied bool) {
	both := acl.Create | ifExists
	if r, denied = m.denyByPolicy(p, both); !denied || r.Denial.Missing == both {
		return r, denied
	}
	if m.tree.Get(p) == nil {
		return m.denyByPolicy(p, acl.Create)
	}
	return m.denyByPolicy(p, ifExists)
}

// denyTreeDelete judges one znode of a recursive delete. The znodes must be judged in preorder, so that a denial never
// names a znode whose parent the caller may not list.
func (m *Machine) denyTreeDelete(n *Znode) (r OpResult, denied bool) {
	if n.NumChildren() == 0 {
		return m.denyByPolicy(n.Path(), acl.Delete)
	}
	return m.deny(n, acl.Read|acl.Delete)
}

// changePolicy applies SetPolicy and RemovePolicy. No watch fires.
func (m *Machine) changePolicy(op *Op) OpResult {
	if m.rules < PolicyRules {
		return refused(BadArguments, op.Path, nil) // The proposer should have checked the rules.
	}
	nearest, covered := m.policies.Nearest(op.Path)
	attached := covered && nearest.Path.String() == op.Path.String()
	if !covered && !m.caller.Super() {
		return OpResult{Code: NoAuth, Path: op.Path, Denial: &Denial{}}
	}
	if r, denied := m.denyByPolicy(op.Path, acl.Admin); denied {
		return r
	}
	var changed *Policies
	switch {
	case op.Kind == SetPolicy && attached && nearest.ACL == op.ACL:
		return OpResult{}
	case op.Kind == SetPolicy:
		changed = m.policies.with(Policy{op.Path, op.ACL})
	case attached:
		changed = m.policies.without(op.Path)
	default:
		return refused(NoNode, op.Path, nil)
	}
	if changed.Len() > MaxPolicies || changed.Bytes() > MaxPolicyBytes {
		return refused(QuotaExceeded, op.Path, nil)
	}
	if !m.policiesWithinShare(changed, op.Path) {
		return exceeded(ShareLimit, op.Path)
	}
	m.recordPolicyChange(op.Path)
	m.policies, m.dirty = changed, true
	return OpResult{}
}
