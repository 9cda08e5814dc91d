package service

import "holt/raftfsm/znode"

// At cluster version 13, the idempotency keys of some users are scoped by their passwords. This file lets a retry find its first
// attempt across the raise. Once no cluster is at that version, delete it together with Identity.FormerScopeKey.

// addFormerKey sets once.FormerKey if the caller's key had another scope at version 13.
func (c *Caller) addFormerKey(once *znode.Once, key string) {
	if former, differs := c.Identity.FormerScopeKey(key); differs {
		once.FormerKey = znode.HashKey(former)
	}
}

// useFormerKeys gives the transactions the keys that members of the previous release compute, if the state is at version 13.
func useFormerKeys(state *znode.State, txns []znode.Txn) {
	if state.Rules >= znode.NamedKeyRules {
		return
	}
	for i := range txns {
		if once := txns[i].Once; once != nil && once.HasFormerKey() {
			txns[i].Once = &znode.Once{Key: once.FormerKey, Print: once.Print}
		}
	}
}
