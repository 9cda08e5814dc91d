package znode

// From EighthRules on, the tables that every team can add to are shared, so that no team can use one up for the others or
// for the superuser. Only growth is judged, so a table that was already fuller when the rules changed stays as it is.
const (
	// superuserDivisor is the ratio of the limits on policies and tokens to their part that only the superuser may fill.
	superuserDivisor = 32

	// policyPoolDivisor is the ratio of the size limit to the bytes of policies that the subtrees with hard quotas share.
	policyPoolDivisor = 16
	// modestPolicies and modestPolicyBytes are what such a subtree may have however full the table is.
	modestPolicies    = 16
	modestPolicyBytes = 16 << 10

	// modestTokens is the number of tokens that an account may have however full the table is. Two allow a rotation.
	modestTokens = 2
	// tokenPool is the number of tokens beyond which the rest is kept for accounts with few.
	tokenPool = MaxTokens - MaxTokens/16
)

// sharedPool is the rule by which clients share a budget. A client may hold factor times as much as remains free, so that
// one client alone stops at factor/(factor+1) of the pool, and each further one leaves the same part of the rest.
type sharedPool struct {
	size, factor int64
	modest       int64 // a client may hold this much even if the pool is full
}

// admits reports whether a client may hold held units when all clients together hold used.
func (p sharedPool) admits(held, used int64) bool {
	return held <= p.modest || held <= p.factor*(p.size-used)
}

// leavesSuperuserPart reports whether a table with the given usage still has the superuser's part of its limit free.
func leavesSuperuserPart(used, limit int) bool { return used <= limit-limit/superuserDivisor }

// policiesWithinShare reports whether the caller may turn the table of policies into changed by a change at p.
//
// A policy has no owner, and a team can rearrange its own policies at will. They are therefore charged to the nearest hard
// quota, which only the superuser can set.
func (m *Machine) policiesWithinShare(changed *Policies, p Path) bool {
	grows := changed.Len() > m.policies.Len() || changed.Bytes() > m.policies.Bytes()
	if m.rules < EighthRules || m.caller.Super() || !grows {
		return true
	}
	if !leavesSuperuserPart(changed.Len(), MaxPolicies) || !leavesSuperuserPart(changed.Bytes(), MaxPolicyBytes) {
		return false
	}
	root, ok := m.quotas.nearestHard(p)
	if !ok {
		return true
	}
	var count, bytes int64
	for path, l := range changed.byPath { // The totals do not depend on the order.
		if policy := (Policy{Path{path}, l}); root.Covers(policy.Path) {
			count++
			bytes += int64(policy.bytes() + policyOverhead)
		}
	}
	countPool := sharedPool{size: MaxPolicies, factor: 1, modest: modestPolicies}
	bytePool := sharedPool{size: MaxPolicyBytes, factor: 1, modest: modestPolicyBytes}
	if limit := m.settings.QuotaBytes; limit != 0 {
		bytePool.size = min(bytePool.size, limit/policyPoolDivisor)
	}
	return countPool.admits(count, int64(changed.Len())) && bytePool.admits(bytes, changed.size())
}

// nearestHard returns the path of the nearest hard quota at or above p.
func (qs *Quotas) nearestHard(p Path) (root Path, ok bool) {
	for range p.Depth() + 1 {
		if q, _ := qs.Get(p); q.Hard {
			return p, true
		}
		p = p.Parent()
	}
	return Path{}, false
}

// tokensWithinShare reports whether the caller may turn the table of accounts into changed, in which it has the account a.
func (m *Machine) tokensWithinShare(changed *Accounts, a *Account) bool {
	if m.rules < EighthRules || m.caller.Super() || changed.byToken.Len() <= m.accounts.byToken.Len() {
		return true
	}
	used, pool := changed.byToken.Len(), sharedPool{size: tokenPool, factor: 1, modest: modestTokens}
	return leavesSuperuserPart(used, MaxTokens) && pool.admits(int64(len(a.Tokens)), int64(used))
}
