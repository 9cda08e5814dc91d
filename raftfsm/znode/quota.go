package znode

import (
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/cespare/xxhash/v2"
)

const (
	// MaxQuotas limits the number of subtree quotas.
	MaxQuotas = 10_000
	// MaxQuotaValue is the largest limit of a quota. JSON numbers up to this value are exact in every language.
	MaxQuotaValue = 1<<53 - 1
	// Unlimited is the value of a limit that a quota does not have.
	Unlimited = -1
	// FreeMetadataBytes is the length up to which a path or an ACL does not count towards Usage.Bytes.
	FreeMetadataBytes = 256
)

// Usage measures a subtree as ZooKeeper does, except that from Version9Rules on, long paths and ACLs count as data.
// Otherwise a subtree within its quota could hold twelve kilobytes for each znode.
type Usage struct {
	Count int64 // znodes, including the root of the subtree
	Bytes int64 // data of those znodes, and the part of each path and ACL beyond FreeMetadataBytes
}

func (u Usage) plus(o Usage) Usage { return Usage{u.Count + o.Count, u.Bytes + o.Bytes} }

// QuotaLimits are the limits of a subtree.
type QuotaLimits struct {
	// Count and Bytes limit the fields of Usage. One of them may be Unlimited.
	Count, Bytes int64
	// Hard makes Apply reject growth beyond a limit. A soft quota is only reported.
	Hard bool
}

// Validate returns an error that is suitable for showing to the client if the limits are out of range.
func (l QuotaLimits) Validate() error {
	switch {
	case l.Count == Unlimited && l.Bytes == Unlimited:
		return errors.New("a quota needs a limit on count, on bytes or on both")
	case min(l.Count, l.Bytes) < Unlimited || max(l.Count, l.Bytes) > MaxQuotaValue:
		return fmt.Errorf("the limits of a quota must be from 0 to %d", int64(MaxQuotaValue))
	}
	return nil
}

// Quota is the quota of the subtree at a path. It is attached to the path, whether or not a znode exists there.
type Quota struct {
	Path Path
	QuotaLimits
	Used Usage

	overage Usage // see Quota.reserveLimit
}

// Exceeded reports whether the usage is above a limit. A hard quota can be exceeded too, if its reserve is in use, it
// was set on a larger subtree, or a larger subtree was restored.
func (q Quota) Exceeded() bool { return above(q.Used.Count, q.Count) || above(q.Used.Bytes, q.Bytes) }

func above(used, limit int64) bool { return limit != Unlimited && used > limit }

func (q Quota) size() int64 { return int64(quotaOverhead + len(q.Path.String())) }

// hash includes the usage, so that the digest reveals a running total that differs from a recount.
func (q Quota) hash() uint64 {
	var h hasher
	h.add(sectionQuotas, xxhash.Sum64String(q.Path.String()), xxhash.Sum64(q.QuotaLimits.append(nil)), uint64(q.Used.Count), uint64(q.Used.Bytes))
	if q.overage != (Usage{}) { // Without an overage, the hash matches that of members that predate it.
		h.add(uint64(q.overage.Count), uint64(q.overage.Bytes))
	}
	return h.sum()
}

// Quotas is the set of subtree quotas with their usage. The zero value is empty. As with Tree, one goroutine may modify
// it while others read its copies.
type Quotas struct {
	byPath sortedSet[Quota] // nil until the first quota is set
	size   int64            // contribution to the size of the state
	sum    uint64           // sum of the hashes of all quotas
	hard   int              // number of hard quotas
}

// Len returns the number of quotas.
func (qs *Quotas) Len() int {
	if qs.byPath == nil {
		return 0
	}
	return qs.byPath.Len()
}

// Get returns the quota that is attached to exactly p.
func (qs *Quotas) Get(p Path) (q Quota, ok bool) {
	if qs.byPath == nil {
		return q, false
	}
	return qs.byPath.Get(Quota{Path: p})
}

// All yields the quotas, sorted by path.
func (qs *Quotas) All() iter.Seq[Quota] {
	return func(yield func(Quota) bool) {
		if qs.byPath != nil {
			treeOf(qs.byPath).Scan(yield)
		}
	}
}

// copy returns a copy-on-write copy in O(1) time.
func (qs Quotas) copy() Quotas {
	if qs.byPath != nil {
		qs.byPath = treeOf(qs.byPath).Copy()
	}
	return qs
}

func (qs *Quotas) set(q Quota) {
	if qs.byPath == nil {
		qs.byPath = newBTree(func(a, b Quota) bool { return a.Path.String() < b.Path.String() })
	}
	if old, ok := qs.byPath.Set(q); ok {
		qs.updateTotals(&old, -1)
	}
	qs.updateTotals(&q, +1)
}

func (qs *Quotas) remove(q Quota) {
	qs.byPath.Delete(q)
	qs.updateTotals(&q, -1)
}

// updateTotals adds q to the totals if sign is +1, and subtracts it if sign is -1.
func (qs *Quotas) updateTotals(q *Quota, sign int) {
	qs.size += int64(sign) * q.size()
	qs.sum += uint64(sign) * q.hash()
	if q.Hard {
		qs.hard += sign
	}
}

// recounted returns the same quotas with their usage in t under the given rules.
func (qs *Quotas) recounted(t *Tree, rules Rules) (out Quotas) {
	for q := range qs.All() {
		q.Used = t.usage(q.Path, rules)
		q.resetOverage(rules)
		out.set(q)
	}
	return out
}

// usage measures the subtree at p by visiting all of its znodes.
func (t *Tree) usage(p Path, rules Rules) (u Usage) {
	znodes := t.Within(p, "")
	if p.IsRoot() {
		znodes = t.scan()
	}
	for n := range znodes {
		u = u.plus(n.usage(rules))
	}
	return u
}

// usage returns the znode's own contribution to a Usage, which is zero if n is nil.
func (n *Znode) usage(rules Rules) Usage {
	if n == nil {
		return Usage{}
	}
	bytes := len(n.Data())
	if rules >= Version9Rules {
		bytes += max(int(n.pathLen)-FreeMetadataBytes, 0) + max(len(n.acl.Encoded())-FreeMetadataBytes, 0)
	}
	return Usage{1, int64(bytes)}
}

// usageDelta returns by how much the change alters the usage of the subtrees that contain its znode.
func (c *change) usageDelta(rules Rules) Usage {
	before, after := c.old.usage(rules), c.new.usage(rules)
	return Usage{after.Count - before.Count, after.Bytes - before.Bytes}
}

// Covers reports whether other is p or one of its descendants.
func (p Path) Covers(other Path) bool { return covers(p, other) }

func covers(root, p Path) bool {
	rest, ok := strings.CutPrefix(p.String(), root.String())
	return root.IsRoot() || ok && (rest == "" || rest[0] == '/')
}

// append appends the encoding of l: the count and the bytes, each plus 1, and 1 for a hard or 0 for a soft quota.
func (l QuotaLimits) append(b []byte) []byte {
	var hard uint64
	if l.Hard {
		hard = 1
	}
	return appendNums(b, uint64(l.Count-Unlimited), uint64(l.Bytes-Unlimited), hard)
}

// maxQuotaLimitsBytes is an upper bound on the size of encoded QuotaLimits.
const maxQuotaLimitsBytes = 32

// decodeQuotaLimits decodes and validates limits, which must occupy all of data.
func decodeQuotaLimits(data string) (QuotaLimits, error) {
	c := checkedReader{b: []byte(data)}
	l := QuotaLimits{Count: int64(c.num()) + Unlimited, Bytes: int64(c.num()) + Unlimited, Hard: c.num() == 1}
	if string(l.append(nil)) != data {
		return l, errors.New("the limits of the quota are malformed")
	}
	return l, l.Validate()
}

// sectionQuotas is the tag of quotasSection, and the prefix of the hash of a quota.
const sectionQuotas = 9

// quotasSection stores the paths and limits of the quotas, and from Version9Rules on their overage. The decoder recounts their usage.
var quotasSection = optionalSection{
	tag:     sectionQuotas,
	present: func(s *State) bool { return s.Quotas.Len() > 0 },
	encode: func(e *encoder, s *State) {
		e.num(uint64(s.Quotas.Len()))
		for q := range s.Quotas.All() {
			e.write(appendString(appendString(e.buf[:0], q.Path.String()), string(q.QuotaLimits.append(nil))))
			if s.Rules >= Version9Rules {
				e.write(appendNums(e.buf[:0], uint64(q.overage.Count), uint64(q.overage.Bytes)))
			}
		}
	},
	decode: (*decoder).quotas,
}

func (d *decoder) quotas(s *State) error {
	last := ""
	for range d.count(MaxQuotas) {
		b, err := d.str(MaxPathBytes)
		if err != nil {
			return err
		}
		p, err := ParsePath(string(b))
		if err != nil || p.String() <= last {
			return corrupt("the path of the quota after %q is invalid or out of order", last)
		}
		if b, err = d.str(maxQuotaLimitsBytes); err != nil {
			return err
		}
		limits, err := decodeQuotaLimits(string(b))
		if err != nil {
			return corrupt("the quota of %s is invalid: %v", p, err)
		}
		q := Quota{Path: p, QuotaLimits: limits, Used: s.Tree.usage(p, s.Rules)}
		if s.Rules >= Version9Rules {
			most := q.excess()
			q.overage = Usage{int64(d.count(uint64(most.Count))), int64(d.count(uint64(most.Bytes)))}
		}
		s.Quotas.set(q)
		last = p.String()
	}
	return d.bad
}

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
	case m.rules < QuotaRules:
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
	if m.rules >= QuotaRules && (replace || m.quotas.Len() == 0) {
		from = &backup.Quotas
	}
	m.quotas = from.recounted(m.tree, m.rules)
}

// From Version9Rules on, a hard quota has a reserve above each of its limits that only locks and the claims of queue items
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
	if rules >= Version9Rules {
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
	if m.rules < Version9Rules {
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
