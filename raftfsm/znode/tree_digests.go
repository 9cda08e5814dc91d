package znode

import (
	"github.com/tidwall/btree"

	"holt/raftfsm/acl"
)

// HasDigestEntry reports whether any ACL or policy has a digest entry for the user. If none has, the user's digests
// cannot affect a decision, and can be kept out of the log.
func (s *State) HasDigestEntry(user string) bool {
	if s.Tree.digestUsers != nil {
		if _, found := s.Tree.digestUsers.Get(user); found {
			return true
		}
	}
	return s.Policies != nil && s.Policies.digestUsers[user]
}

// countDigests adds the digest entries of l to the tree's counts if sign is +1, and subtracts them if sign is -1.
func (t *Tree) countDigests(l acl.List, sign int) {
	for user := range l.DigestUsers() {
		if t.digestUsers == nil {
			t.digestUsers = new(btree.Map[string, int])
		}
		if n, _ := t.digestUsers.Get(user); n+sign == 0 {
			t.digestUsers.Delete(user)
		} else {
			t.digestUsers.Set(user, n+sign)
		}
	}
}

// recountDigests updates the counts after n has replaced old, which is nil if n is new.
func (t *Tree) recountDigests(n, old *Znode) {
	if old == nil {
		t.countDigests(n.acl, +1)
	} else if old.acl != n.acl {
		t.countDigests(n.acl, +1)
		t.countDigests(old.acl, -1)
	}
}

// namesUsers reports whether any ACL has an entry with the scheme user or group. It visits every znode.
func (t *Tree) namesUsers() bool {
	if t.Guarded() {
		for n := range t.scan() {
			if n.acl.NamesUsers() {
				return true
			}
		}
	}
	return false
}
