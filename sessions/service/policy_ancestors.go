package service

import (
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// Probe is for a caller that may not read a path, but has to know whether it exists. Client libraries check each ancestor
// before they create a znode, so that is allowed on the ancestors of every path where a policy grants the caller anything.
// The stat holds only the facts of the znode's creation, which reveal neither its data nor its children.
func (v View) Probe(path znode.Path) (stat znode.Stat, exists, allowed bool) {
	// A policy without the read permission still covers descendants, whose writes reveal the same.
	grantsWithoutRead := !v.PolicyAllows(path, acl.Read) && v.PolicyPermissions(path) != 0
	if !grantsWithoutRead && !v.state.Policies.GrantsBelow(v.caller.Identity.Who(), path) {
		return stat, false, false
	}
	n := v.state.Tree.Get(path)
	if n == nil {
		return stat, false, true
	}
	full := n.Stat()
	return znode.Stat{Czxid: full.Czxid, Mzxid: full.Czxid, Pzxid: full.Czxid, Ctime: full.Ctime, Mtime: full.Ctime}, true, true
}
