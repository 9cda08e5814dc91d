package acl

import "strings"

// Granted returns all permissions that the list grants to the caller.
func (l List) Granted(who Who) (granted Perms) {
	for _, p := range permNames {
		if l.Allows(who, p.perm) {
			granted |= p.perm
		}
	}
	return granted
}

var permNames = [...]struct {
	perm Perms
	name string
}{{Create, "create"}, {Delete, "delete"}, {Read, "read"}, {Write, "write"}, {Admin, "admin"}}

// Words names the permissions for a message about their absence, as in "no create or write permission".
func (p Perms) Words() string {
	var names []string
	for _, one := range permNames {
		if p&one.perm != 0 {
			names = append(names, one.name)
		}
	}
	return strings.Join(names, " or ")
}
