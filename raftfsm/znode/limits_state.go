package znode

// exceedsLegacyLimits reports whether the tree, the watches, the quotas or the policies hold a path, a value or an ACL
// that only EighthRules allow. It visits every znode.
func (s *State) exceedsLegacyLimits() bool {
	long := func(p Path) bool { return len(p.String()) > LegacyPathBytes }
	for n := range s.Tree.scan() {
		if long(n.Path()) || len(n.Data()) > LegacyDataBytes || n.acl.ExceedsLegacyLimits() {
			return true
		}
	}
	for _, p := range s.Policies.All() {
		if long(p.Path) || p.ACL.ExceedsLegacyLimits() {
			return true
		}
	}
	for q := range s.Quotas.All() {
		if long(q.Path) {
			return true
		}
	}
	found := false
	treeOf(s.Sessions.byOwner).Scan(func(w *Watch) bool { found = long(w.Path); return !found })
	return found
}
