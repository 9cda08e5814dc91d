package migrate

import (
	"fmt"
	"strings"

	"holt/httpapi/wire"
	guard "holt/raftfsm/acl"
)

// openACL grants every permission to everyone.
const openACL = "world:anyone:cdrwa"

// acl is a ZooKeeper ACL other than openACL.
type acl struct {
	ids     []identity
	missing bool  // the snapshot refers to an ACL number that it does not define
	number  int64 // that number
}

// identity is one entry of an ACL.
type identity struct {
	perms      int32
	scheme, id string
}

// newACL returns the ACL with the given entries, or nil if it is empty or equal to openACL.
func newACL(ids []identity) *acl {
	if len(ids) == 0 || len(ids) == 1 && ids[0].String() == openACL {
		return nil
	}
	return &acl{ids: ids}
}

// String formats the ACL as zkCli does, with password hashes masked.
func (a *acl) String() string {
	if a.missing {
		return fmt.Sprintf("ACL number %d, which is missing from the snapshot", a.number)
	}
	texts := make([]string, len(a.ids))
	for i, id := range a.ids {
		texts[i] = id.String()
	}
	return strings.Join(texts, ",")
}

func (i identity) String() string {
	id := i.id
	if user, _, ok := strings.Cut(id, ":"); ok && i.scheme == "digest" {
		id = user + ":x"
	}
	return i.scheme + ":" + id + ":" + (guard.Perms(i.perms) & guard.All).String()
}

// convert returns the equivalent holt ACL. A nil receiver means openACL. whole is false if an entry cannot be
// converted, either because holt does not support its scheme or because the ensemble masked its password hash. Such
// entries are omitted, so the result never grants more than the original.
func (a *acl) convert() (entries []wire.ACLEntry, whole bool) {
	l, whole := a.list()
	for e := range l.Entries() {
		entries = append(entries, wire.ACLEntry{Scheme: e.Scheme.String(), ID: e.Name, Perms: e.Perms.String()})
	}
	return entries, whole
}

// list is like convert, but returns the ACL as the state stores it.
func (a *acl) list() (l guard.List, whole bool) {
	if a == nil {
		return guard.List{}, true
	}
	whole = !a.missing
	var all []guard.Entry
	for _, i := range a.ids {
		scheme, err := guard.ParseScheme(i.scheme)
		e := guard.Entry{Scheme: scheme, Name: i.id, Perms: guard.Perms(i.perms) & guard.All}
		if err == nil {
			_, err = guard.NewList([]guard.Entry{e})
		}
		// ZooKeeper has no schemes user and group. A plugin that uses these names does not mean holt's accounts.
		supported := err == nil && scheme != guard.User && scheme != guard.Group
		whole = whole && supported
		if supported {
			all = append(all, e)
		}
	}
	l, err := guard.NewList(all)
	if err != nil { // No entries remain, or the list exceeds holt's limits.
		l, _ = guard.NewList([]guard.Entry{{Scheme: guard.World, Name: guard.Anyone}})
		return l, false
	}
	return l, whole
}
