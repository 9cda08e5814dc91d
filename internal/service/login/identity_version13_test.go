package login

import (
	"testing"

	"holt/raftfsm/acl"
)

// Members of the previous release have stored outcomes under these scopes.
func TestFormerScopeKeyIsThatOfVersion13(t *testing.T) {
	digest := acl.DigestOf("ann", "pw").Name
	for role, want := range map[role]struct{ scope, former string }{
		roleUnverified: {"k\x00of " + digest, ""},
		roleFileUser:   {"k\x00by ann", "k\x00of " + digest},
		roleSuperuser:  {"k\x00super ann", "k\x00of " + digest},
		roleAccount:    {"k\x00by ann", ""},
	} {
		id := Identity{logins: []credential{{role: role, user: "ann", password: "pw"}}}
		former, differs := id.FormerScopeKey("k")
		if scope := id.ScopeKey("k"); scope != want.scope || former != want.former || differs != (want.former != "") {
			t.Errorf("role %d: ScopeKey() = %q and FormerScopeKey() = %q, %t; want %q and %q", role, scope, former, differs, want.scope, want.former)
		}
	}
}
