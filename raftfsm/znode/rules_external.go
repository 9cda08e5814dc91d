package znode

// NamesExternal reports whether an op sets an ACL or a policy that names an external identity, which a member without
// EighthRules cannot decode.
func (t *Txn) NamesExternal() bool {
	for i := range t.Ops {
		if t.Ops[i].ACL.NamesExternal() {
			return true
		}
	}
	return false
}

// namesExternal reports whether any ACL or policy names an external identity. It visits every znode.
func (s *State) namesExternal() bool {
	for _, p := range s.Policies.All() {
		if p.ACL.NamesExternal() {
			return true
		}
	}
	if s.Tree.Guarded() {
		for n := range s.Tree.scan() {
			if n.acl.NamesExternal() {
				return true
			}
		}
	}
	return false
}
