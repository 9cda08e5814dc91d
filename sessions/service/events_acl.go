package service

import (
	"slices"
	"strings"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// visiblePart returns the part of m that the caller may see through the filter f, or nil if there is none. If nothing
// is hidden, it returns m itself, so that subscribers keep sharing its encoding.
func (v View) visiblePart(m *Message, f *Filter) *Message {
	isGuarded := v.state.Guarded() || v.state.PoliciesChangedAfter(m.Zxid)
	if !isGuarded && !slices.ContainsFunc(m.Events, func(e znode.Event) bool { return !e.ACL.IsOpen() }) {
		return m
	}
	hidden := func(e znode.Event) bool {
		return !v.canSeeEvent(&e, f) || e.Type != znode.SessionEnded && !v.mayReplayEvent(e.Path, m.Zxid)
	}
	if !slices.ContainsFunc(m.Events, hidden) {
		return m
	}
	events := slices.DeleteFunc(slices.Clone(m.Events), hidden)
	if len(events) == 0 {
		return nil
	}
	return &Message{Zxid: m.Zxid, Events: events}
}

// canSeeEvent reports whether the caller may read the event's znode and every ancestor up to the watched path, by the
// ACLs at the time of the event, by the current ones, and by the current policies.
func (v View) canSeeEvent(e *znode.Event, f *Filter) bool {
	if e.Type == znode.SessionEnded {
		return true
	}
	watched := v.watchedDepth(e.Path, f)
	if (e.Above == 0 || int(e.Above) > watched) && !e.ACL.IsOpen() && !e.ACL.Allows(v.caller.Identity.Who(), acl.Read) {
		return false
	}
	for p := e.Path; ; p = p.Parent() {
		if !v.canReadPath(p) {
			return false
		}
		if p.Depth() <= watched {
			return true
		}
	}
}

// canReadPath reports whether the policy of p allows reading, and so does the ACL of its znode if one exists.
func (v View) canReadPath(p znode.Path) bool {
	if !v.PolicyAllows(p, acl.Read) {
		return false
	}
	if !v.state.Tree.Guarded() {
		return true
	}
	n := v.state.Tree.Get(p)
	return n == nil || v.aclAllows(n, acl.Read)
}

// covers reports whether p is top or a path below it.
func covers(top, p znode.Path) bool {
	rest, ok := strings.CutPrefix(p.String(), top.String())
	return top.IsRoot() || ok && (rest == "" || rest[0] == '/')
}

// watchedDepth returns the depth of the deepest watched path that covers p.
func (v View) watchedDepth(p znode.Path, f *Filter) int {
	deepest := -1
	consider := func(at znode.Path, recursive bool) {
		if at.String() == p.String() || recursive && covers(at, p) {
			deepest = max(deepest, at.Depth())
		}
	}
	for _, at := range f.Paths {
		consider(at, f.Recursive)
	}
	if f.Session != 0 {
		for w := range v.state.Sessions.Watches(f.Session) {
			consider(w.Path, w.Mode == znode.PersistentRecursive)
		}
	}
	if deepest < 0 {
		return p.Depth() // The event spent a one-shot watch on p itself.
	}
	return deepest
}
