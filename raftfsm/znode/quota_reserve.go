package znode

// From EighthRules on, a hard quota has a reserve above each of its limits that only locks and the claims of queue items
// may use. Without it, a queue that has filled its quota could never be drained, because a claim is a new znode.
const (
	// MinQuotaReserveCount and MinQuotaReserveBytes are the smallest reserves of a quota.
	MinQuotaReserveCount = 64
	MinQuotaReserveBytes = 64 << 10
	// modestEphemerals is the number of ephemeral znodes up to which a session may use the whole reserve of a quota.
	modestEphemerals = 8
)

// isClaim reports whether n has the form of a claim on a queue item: it has no data, and expires by itself.
func (n *Znode) isClaim() bool { return n.TTL() > 0 && n.Data() == "" }

// reserveLimit returns the usage up to which a change with the given share of the reserve may fill the quota. It is
// meaningless for a measure that is Unlimited.
//
// The reserve starts above the overage, which is the excess at the time when the quota was set or recounted, and shrinks
// with the subtree. A queue can therefore also be drained if it was already too long for its quota.
func (q *Quota) reserveLimit(share reserveShare) Usage {
	part := func(limit, least int64) int64 {
		return max(limit/reserveDivisor, least) * int64(share) / int64(modestSessionShare)
	}
	reserve := Usage{part(q.Count, MinQuotaReserveCount), part(q.Bytes, MinQuotaReserveBytes)}
	return Usage{q.Count, q.Bytes}.plus(q.overage).plus(reserve)
}

// excess returns by how much the usage is above the limits of a hard quota.
func (q *Quota) excess() (u Usage) {
	if q.Hard && above(q.Used.Count, q.Count) {
		u.Count = q.Used.Count - q.Count
	}
	if q.Hard && above(q.Used.Bytes, q.Bytes) {
		u.Bytes = q.Used.Bytes - q.Bytes
	}
	return u
}

func (q *Quota) resetOverage(rules Rules) {
	q.overage = Usage{}
	if rules >= EighthRules {
		q.overage = q.excess()
	}
}

func (q *Quota) shrinkOverage() {
	excess := q.excess()
	q.overage = Usage{min(q.overage.Count, excess.Count), min(q.overage.Bytes, excess.Bytes)}
}

// quotaAdmits reports whether q allows the current transaction, which changes its usage by delta. A measure that is above
// its limit may stay or shrink. Each measure is judged by the znodes that add to it.
func (m *Machine) quotaAdmits(q *Quota, delta Usage) bool {
	if !q.Hard {
		return true
	}
	after := q.Used.plus(delta)
	fitsReserve := func(measure func(Usage) int64) bool {
		share := m.quotaShare(q.Path, measure)
		return share != noReserve && measure(after) <= measure(q.reserveLimit(share))
	}
	if delta.Count > 0 && above(after.Count, q.Count) && !fitsReserve(func(u Usage) int64 { return u.Count }) {
		return false
	}
	return delta.Bytes <= 0 || !above(after.Bytes, q.Bytes) || fitsReserve(func(u Usage) int64 { return u.Bytes })
}

// quotaShare returns the share of the reserve of the quota at root that the current transaction may use. It is the
// smallest share of any znode in that subtree that has made the measure larger.
//
// The shares differ so that leaked ephemeral znodes and the parents that they leave behind cannot prevent claims, and
// claims cannot prevent locks.
func (m *Machine) quotaShare(root Path, measure func(Usage) int64) reserveShare {
	if m.rules < EighthRules {
		return noReserve
	}
	share, ephemerals, parents := modestSessionShare, false, false
	for _, c := range m.undo {
		switch n := c.new; {
		case measure(c.usageDelta(m.rules)) <= 0 || !root.Covers(n.Path()):
		case n.Owner() != 0 && len(n.Data()) <= MaxReserveDataBytes:
			ephemerals = true
			if m.usageOf(n.Owner()).ephemerals > modestEphemerals {
				share = largeSessionShare
			}
		case c.old != nil || n.Data() != "":
			return noReserve
		case n.isClaim():
			share = min(share, newSessionShare)
		case n.Mode() != Container:
			share, parents = largeSessionShare, true
		}
	}
	switch {
	case ephemerals:
		return share
	case parents:
		return noReserve
	}
	return min(share, newSessionShare) // ZooKeeper's lock recipes create their containers in separate transactions.
}
