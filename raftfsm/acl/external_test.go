package acl

import (
	"strings"
	"testing"
)

// External identities are SASL principals, and users and groups with a provider's prefix. An ACL entry for one survives
// encoding and matches only that identity, never a local user or group of the same name.
func TestExternalIdentitiesMatchOnlyTheirOwnEntries(t *testing.T) {
	ids := []ID{
		{User, "k8s:system:serviceaccount:pay:billing"},
		{User, "sso:pay"},
		{Group, "sso:pay"},
		{Group, "sso:CN=Domain Admins,OU=Groups"},
		{Group, "sso:" + Superusers},
		{SASL, "pay"},
		{SASL, "hdfs/nn1.example.com@EXAMPLE.COM"},
	}
	local := callerOf(t, ID{User, "pay"}, ID{Group, "pay"}, ID{Group, Superusers})
	for _, id := range ids {
		entries, err := Parse("ip:10.0.0.1:w," + id.String() + ":r")
		if err != nil {
			t.Fatalf("Parse() of a list with %s = %v, want nil", id, err)
		}
		l, err := NewList(entries)
		if err != nil || l.Allows(local, Read) {
			t.Fatalf("NewList(%s) = %q, %v, with Allows(local names) = %t; want nil and false",
				id, l.Encoded(), err, l.Allows(local, Read))
		}
		if decoded, err := Decode(l.Encoded()); err != nil || decoded != l {
			t.Errorf("Decode(%s) = %q, %v, want %q", id, decoded.Encoded(), err, l.Encoded())
		}
		for _, other := range ids {
			who := callerOf(t, other)
			if got := l.Allows(who, Read); got != (other == id) || who.Validate() != nil {
				t.Errorf("entry %s: Allows(%s) = %t, Validate() = %v, want a valid caller that matches only its own entry", id, other, got, who.Validate())
			}
		}
	}
}

func TestNewListRejectsInvalidExternalIdentities(t *testing.T) {
	for _, id := range []ID{
		{SASL, ""}, {User, ":ann"}, {User, "sso:"}, {Group, ":"}, {Group, "sso:a\nb"}, {User, "sso:\xff"},
		{Group, "sso:" + strings.Repeat("g", MaxPrefixedNameBytes)},
	} {
		if _, err := NewList([]Entry{{id, Read}}); err == nil {
			t.Errorf("NewList(%q) succeeded, want an error", id)
		}
	}
}
