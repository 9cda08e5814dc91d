package znode

import (
	"strings"

	"holt/raftfsm/acl"
)

// GrantsBelow reports whether a policy that is attached below p grants any permission to the caller. It may examine
// every policy.
func (t *Policies) GrantsBelow(who acl.Who, p Path) bool {
	if t == nil || p.Depth() >= t.maxDepth {
		return false
	}
	prefix := strings.TrimSuffix(p.String(), "/") + "/"
	for path, l := range t.byPath { // The result does not depend on the order.
		if len(path) > len(prefix) && strings.HasPrefix(path, prefix) && l.Granted(who) != 0 {
			return true
		}
	}
	return false
}
