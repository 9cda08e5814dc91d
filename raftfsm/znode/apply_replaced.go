package znode

import "holt/raftfsm/acl"

// Replaced holds the account, policy or quota that an op changed or removed, as it was just before. At most one field is
// set, and none if the op added something new.
type Replaced struct {
	Account *Account
	Policy  *acl.List
	Quota   *QuotaLimits
}

// reportReplaced applies an op that changes an account, a policy or a quota, and adds the previous value to its result.
func (m *Machine) reportReplaced(op *Op, apply func(*Op) OpResult) OpResult {
	var old Replaced
	switch op.Kind {
	case ChangeAccount:
		old.Account = m.accounts.Get(op.AccountChange().User)
	case SetQuota:
		if q, ok := m.quotas.Get(op.Path); ok {
			old.Quota = &q.QuotaLimits
		}
	default:
		if p, ok := m.policies.Nearest(op.Path); ok && p.Path.String() == op.Path.String() {
			old.Policy = &p.ACL
		}
	}
	r := apply(op)
	if r.Code == OK {
		r.Replaced = &old
	}
	return r
}

// QuotaLimits returns the limits that a valid SetQuota op sets, or false if it removes the quota.
func (op *Op) QuotaLimits() (QuotaLimits, bool) {
	l, err := decodeQuotaLimits(op.Data)
	return l, op.Data != "" && err == nil
}
