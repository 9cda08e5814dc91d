package login

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/acl"
)

var loopback = netip.MustParseAddr("127.0.0.1")

// An identity accumulates up to MaxLogins password logins, including the superuser's, and keeps the SHA-1 digests of
// earlier ones. A repeated login changes nothing, and a login does not affect earlier copies of the identity.
func TestLoginsAddUpToALimit(t *testing.T) {
	a := must(New(Config{Super: acl.DigestOf("root", "secret").Name}))
	id := Identity{Peer: loopback}
	logIn := func(user string) error { return a.Password(t.Context(), &id, user, "secret", loopback) }
	for i := range MaxLogins - 1 {
		if err := logIn(fmt.Sprint("user", i)); err != nil {
			t.Fatalf("login %d of at most %d failed: %v, want it to succeed", i+1, MaxLogins, err)
		}
	}
	copied, who, scope := id, id.Who(), id.ScopeKey("k")
	if err := logIn("user0"); err != nil || id.Who() != who || id.ScopeKey("k") != scope || id.User() != "" || who.User() != "" {
		t.Errorf("a repeated login returned %v with the identity %q, the scoped key %q and the users %q and %q, want nil, %q, %q and no user",
			err, id.Who(), id.ScopeKey("k"), id.User(), who.User(), who, scope)
	}
	if err := logIn("root"); err != nil || id.User() != "root" || id.Who().User() != "root" || !id.Who().Super() {
		t.Errorf("the login of root returned %v with the user %q and the identity %q, want nil and the superuser root", err, id.User(), id.Who())
	}
	if copied.IsSuperuser() || len(copied.AuthIDs(false)) != MaxLogins-1 {
		t.Errorf("after the login of root, an earlier copy has IsSuperuser() = %t and %d logins, want false and %d", copied.IsSuperuser(), len(copied.AuthIDs(false)), MaxLogins-1)
	}
	if full := id.Who(); logIn("one too many") == nil || id.Who() != full {
		t.Errorf("a login above the limit was accepted or changed the identity to %q, want an error and %q", id.Who(), full)
	}
	if !slices.Contains(id.AuthIDs(true), acl.ID{Scheme: acl.Digest, Name: acl.OldDigestOf("user1", "secret").Name}) {
		t.Errorf("AuthIDs(true) = %v, want it to contain the SHA-1 digest of user1", id.AuthIDs(true))
	}
}

func TestALoginThatWouldMakeTheIdentityTooLargeIsRejected(t *testing.T) {
	a, id := must(New(Config{})), Identity{}
	var err error
	for i := 0; i < MaxLogins && err == nil; i++ {
		err = a.Password(t.Context(), &id, fmt.Sprint(strings.Repeat("n", 500), i), "secret", loopback)
	}
	if err == nil || id.Who().Validate() != nil {
		t.Errorf("the last login returned %v, and Validate() of the %d-byte identity = %v, want an error and nil", err, len(id.Who()), id.Who().Validate())
	}
}
