package service

import "holt/raftfsm/znode"

// A change of a policy must not open the values that were already old. An old value is therefore judged twice: by the
// current policy, and by the one in effect when the value was replaced or deleted. A value that is still current needs
// only the former.

// pastSelection describes how a view from View.Past was derived.
type pastSelection struct {
	present *znode.State
	at      znode.At
}

// couldReadAt reports whether the policy in effect at the zxid z let the caller read path.
func (v View) couldReadAt(state *znode.State, path znode.Path, z znode.Zxid) bool {
	return !state.PoliciesChangedAfter(z) || state.CouldRead(v.caller.Identity.Who(), path, z)
}

// mayReadVersion reports whether former policies let the caller read the version of path in the selected state.
func (v View) mayReadVersion(state *znode.State, path znode.Path, at znode.At) bool {
	t, ok := state.Timeline(path)
	if !ok {
		return true
	}
	i := t.Search(at)
	if i >= 0 && t.Change(i).Deleted {
		return v.couldReadAt(state, path, t.Change(i).Zxid)
	}
	for i++; i < t.Len(); i++ {
		if c := t.Change(i); endsValue(&c) {
			return v.couldReadAt(state, path, c.Zxid)
		}
	}
	return true
}

// endsValue reports whether a change replaced or deleted the data of the version before it.
func endsValue(c *znode.Change) bool { return c.Kind == znode.Set || c.Kind == znode.Delete }

// isClosedByFormerPolicy reports whether v shows the past, and a former policy hides its version of path from the caller.
func (v View) isClosedByFormerPolicy(path znode.Path) bool {
	return v.selection != nil && !v.mayReadVersion(v.selection.present, path, v.selection.at)
}

func (v View) deniedByFormerPolicy(path znode.Path) *Error {
	detail := "permission denied: " + v.caller.Identity.String() + " had no read permission on " + path.String() +
		" when this version was replaced or deleted, according to the policy in effect at that time"
	return (&Error{Code: NoAuth, Path: path.String(), Detail: detail}).at(v.Zxid)
}

// mayReplayEvent reports whether former policies let the caller see an event of the transaction z, and the value that it
// may carry.
func (v View) mayReplayEvent(path znode.Path, z znode.Zxid) bool {
	if !v.state.PoliciesChangedAfter(z) {
		return true
	}
	if _, persistent := v.state.Timeline(path); persistent {
		return v.mayReadVersion(v.state, path, znode.AtZxid(z))
	}
	return v.state.Tree.Get(path) != nil || v.couldReadAt(v.state, path, z)
}
