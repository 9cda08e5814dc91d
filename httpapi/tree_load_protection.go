package httpapi

import (
	"holt/httpapi/treeline"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/znode"
)

// An import sets no policy, and without replace it leaves the ACL of an existing znode alone. The checks in this file stop it
// where either would leave the imported znodes with less protection than their source had.

// checkProtection returns an error if loading the line at the path to would lose its policy or its ACL.
func (l *treeLoad) checkProtection(in *treeline.Line, to znode.Path) error {
	if err := l.checkSavedPolicy(in, to); err != nil {
		return err
	}
	return l.checkKeptACL(in, to)
}

// checkSavedPolicy refuses to bring back a deleted subtree under a policy with other readers than it had in a backup.
func (l *treeLoad) checkSavedPolicy(in *treeline.Line, to znode.Path) error {
	if in.Policy.ACL.IsOpen() {
		return nil
	}
	subtree := service.ReturningSubtree{Top: to, Loaded: to, Zxid: in.Policy.Zxid, HasChildren: in.IsParent, Policy: in.Policy.ACL}
	if in.Policy.Path != in.Path { // The export began below the top of the protected subtree.
		if !in.Policy.Path.Covers(to) {
			return nil // The caller has chosen another place, whose own policy applies.
		}
		subtree.Top = in.Policy.Path
		subtree.HasChildren = true
	}
	v, err := l.confirmedView()
	if err != nil || !v.LacksPolicy(subtree) {
		return err
	}
	top := subtree.Top.String()
	return newProblem(wire.AccessConflict, top+" had a policy in the backup, and would now have other readers; "+
		"give it one with 'holt policy set', which needs a superuser, and import again; to drop all protection instead, export with --no-acls").about(subtree.Top)
}

// checkKeptACL refuses to load children below a znode that has never had an ACL, if its line has one that the load would ignore.
func (l *treeLoad) checkKeptACL(in *treeline.Line, to znode.Path) error {
	hasHadChildren := in.IsParent || in.Created > 0
	if l.replace || in.Op.ACL.IsOpen() || !hasHadChildren {
		return nil
	}
	v, err := l.confirmedView()
	if err != nil || !v.LacksACL(to, in.Op.ACL) {
		return err
	}
	return newProblem(wire.NodeExists, to.String()+" exists without the ACL that it has in the input, which would leave its children open; "+
		"give it one with 'holt acl set', or import with the option replace").about(to)
}

// confirmedView returns a view that is not older than the request. Only the first call asks a quorum.
func (l *treeLoad) confirmedView() (service.View, error) {
	s := l.req.api.service
	if l.isCaughtUp {
		return s.Current(&l.req.caller)
	}
	v, err := s.Latest(l.req.r.Context(), &l.req.caller)
	l.isCaughtUp = err == nil
	return v, err
}
