package service

import (
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// LacksACL reports whether the caller can read a znode at path that has never had an ACL, and whose policy grants more than l.
func (v View) LacksACL(path znode.Path, l acl.List) bool {
	n, err := v.Get(path)
	if err != nil {
		return false
	}
	policy, _ := v.state.Policies.Nearest(path)
	return n.ACL().IsOpen() && n.Stat().Aversion == 0 && policy.ACL.GrantsBeyond(l)
}

// ReturningSubtree describes a subtree that once had a policy, and of which an import or a revert brings back a znode.
type ReturningSubtree struct {
	// Top is the path at which the policy belongs. Loaded is Top or one of its descendants.
	Top, Loaded znode.Path
	// Zxid is a moment at which the subtree had the policy. HasChildren reports whether Top had children then.
	Zxid        znode.Zxid
	HasChildren bool
	Policy      acl.List
}

// LacksPolicy reports whether the subtree has been deleted or emptied, and would return under an ancestor's policy that has further
// readers, or under none. A subtree that is still in use does not count, because its policy was removed to open it. The result is false
// for a caller that could not create the znode, so it reveals nothing about another team's paths.
func (v View) LacksPolicy(s ReturningSubtree) bool {
	inEffect, isCovered := v.state.Policies.Nearest(s.Loaded)
	hasOwnPolicy := isCovered && s.Top.Covers(inEffect.Path)
	isWider := !hasOwnPolicy && inEffect.ACL.ReadsBeyond(s.Policy)
	return isWider && v.PolicyAllows(s.Loaded, acl.Create) && v.state.Tree.IsGone(s.Top, s.Zxid, s.HasChildren)
}
