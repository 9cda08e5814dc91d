// Package acl implements access control lists for znodes. It is deterministic: given the same list and identities,
// every member reaches the same decision.
//
//	Perms   a set of permissions: create, delete, read, write, admin
//	ID      one identity: a scheme and a name
//	Who     all identities of a caller
//	List    an access control list, whose entries each grant permissions to an identity
//
// The semantics follow ZooKeeperServer.checkACL: every matching entry grants its permissions, ACLs are not inherited,
// and a znode without an ACL is open to everyone. Package znode decides which permissions each op needs.
package acl
