package znode

import "strings"

// SetQuotaOp returns an op that sets the quota of the subtree at p. The limits must be valid.
func SetQuotaOp(p Path, l QuotaLimits) Op {
	return Op{Kind: SetQuota, Path: p, Data: string(l.append(nil))}
}

// RemoveQuotaOp returns an op that removes the quota of the subtree at p. It is rejected with NoNode if there is none.
func RemoveQuotaOp(p Path) Op { return Op{Kind: SetQuota, Path: p} }

// validateQuota checks the arguments of a SetQuota op.
func (op *Op) validateQuota() (err error) {
	if op.Kind == SetQuota && op.Data != "" {
		_, err = decodeQuotaLimits(op.Data)
	}
	return err
}

// setQuota applies a SetQuota op. It needs no undo record, because it is the only op in its transaction.
func (m *Machine) setQuota(op *Op) OpResult {
	group := m.groupRoot(op.Path)
	r := m.changeQuota(op)
	if m.groupRoot(op.Path) != group {
		m.regroupVersions(op.Path, group)
	}
	return r
}

func (m *Machine) changeQuota(op *Op) OpResult {
	q, exists := m.quotas.Get(op.Path)
	switch {
	case m.rules < SeventhRules:
		return refused(BadArguments, op.Path, nil) // The proposer should have checked the rules.
	case op.Data == "" && !exists:
		return refused(NoNode, op.Path, nil)
	case op.Data == "":
		m.quotas.remove(q)
		m.dirty = true
		return OpResult{}
	case !exists && m.quotas.Len() >= MaxQuotas:
		return exceeded(CountLimit, op.Path)
	case !exists:
		q = Quota{Path: Path{strings.Clone(op.Path.String())}, Used: m.tree.usage(op.Path, m.rules)}
	}
	limits, _ := decodeQuotaLimits(op.Data) // Validate has checked the data.
	// Setting the same limits again must not move the reserve up.
	if !exists || limits != q.QuotaLimits {
		q.QuotaLimits = limits
		q.resetOverage(m.rules)
	}
	m.quotas.set(q)
	m.dirty = true
	return OpResult{}
}

// quotaCharge is the net change that the current transaction makes to the usage of one quota.
type quotaCharge struct {
	quota Quota
	delta Usage
}

// quotaCharges collects the charges of one transaction, in the order in which they first occur.
type quotaCharges struct {
	list  []quotaCharge
	index map[Path]int // position in list, by the path of the quota
}

// add adds delta to the charge of the quota at p, if there is such a quota.
func (cs *quotaCharges) add(qs *Quotas, p Path, delta Usage) {
	q, ok := qs.Get(p)
	if !ok {
		return
	}
	i, ok := cs.index[q.Path]
	if !ok {
		if cs.index == nil {
			cs.index = make(map[Path]int)
		}
		i, cs.index[q.Path] = len(cs.list), len(cs.list)
		cs.list = append(cs.list, quotaCharge{quota: q})
	}
	cs.list[i].delta = cs.list[i].delta.plus(delta)
}

// addUpwards is like add for p and all of its ancestors.
func (cs *quotaCharges) addUpwards(qs *Quotas, p Path, delta Usage) {
	if delta == (Usage{}) {
		return
	}
	for ; !p.IsRoot(); p = p.Parent() {
		cs.add(qs, p, delta)
	}
	cs.add(qs, p, delta)
}

// reset empties the charges and keeps their memory.
func (cs *quotaCharges) reset() {
	for i := range cs.list {
		delete(cs.index, cs.list[i].quota.Path)
	}
	cs.list = cs.list[:0]
}

// chargeQuotas adds the net effect of the current transaction to the usage of the quotas. If a hard quota forbids it,
// chargeQuotas changes nothing and returns the path of that quota.
func (m *Machine) chargeQuotas() (rejectedBy Path, ok bool) {
	if m.quotas.Len() == 0 {
		return Path{}, true
	}
	defer m.charges.reset()
	// Consecutive changes in one directory are added up first, so that its ancestors are looked up only once.
	dir, inDir := Root, Usage{}
	for _, c := range m.undo {
		delta := c.usageDelta(m.rules)
		if delta == (Usage{}) {
			continue
		}
		n := c.new
		if n == nil {
			n = c.old
		}
		m.charges.add(&m.quotas, n.Path(), delta)
		if n.Path().IsRoot() {
			continue
		}
		if parent := n.Path().Parent(); parent != dir {
			m.charges.addUpwards(&m.quotas, dir, inDir)
			dir, inDir = parent, Usage{}
		}
		inDir = inDir.plus(delta)
	}
	m.charges.addUpwards(&m.quotas, dir, inDir)
	for _, c := range m.charges.list {
		if !m.quotaAdmits(&c.quota, c.delta) {
			return c.quota.Path, false
		}
	}
	for _, c := range m.charges.list {
		c.quota.Used = c.quota.Used.plus(c.delta)
		c.quota.shrinkOverage()
		m.quotas.set(c.quota)
	}
	return Path{}, true
}

// restoreQuotas recounts the quotas after Restore has replaced the tree. The machine keeps its own quotas, unless it has
// none or replace is true; then it takes those of the backup.
func (m *Machine) restoreQuotas(backup *State, replace bool) {
	from := &m.quotas
	if m.rules >= SeventhRules && (replace || m.quotas.Len() == 0) {
		from = &backup.Quotas
	}
	m.quotas = from.recounted(m.tree, m.rules)
}
