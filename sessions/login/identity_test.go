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
			t.Fatal(err)
		}
	}
	copied, who, scope := id, id.Who(), id.ScopeKey("k")
	if err := logIn("user0"); err != nil || id.Who() != who || id.ScopeKey("k") != scope || id.User() != "" || who.User() != "" {
		t.Errorf("a repeated login returned %v with the identity %q and the user %q, want nil, %q with the same key scope, and no user", err, id.Who(), id.User(), who)
	}
	if err := logIn("root"); err != nil || id.User() != "root" || id.Who().User() != "root" || !id.Who().Super() {
		t.Errorf("the login of root returned %v with the user %q and the identity %q, want nil and the superuser root", err, id.User(), id.Who())
	}
	if copied.IsSuperuser() || len(copied.AuthIDs(false)) != MaxLogins-1 {
		t.Error("a login affected an earlier copy of the identity")
	}
	if full := id.Who(); logIn("one too many") == nil || id.Who() != full {
		t.Error("a login above the limit was accepted")
	}
	if !slices.Contains(id.AuthIDs(true), acl.ID{Scheme: acl.Digest, Name: acl.OldDigestOf("user1", "secret").Name}) {
		t.Errorf("auth lacks the SHA-1 digest of an earlier login: %v", id.AuthIDs(true))
	}
}

func TestALoginThatWouldMakeTheIdentityTooLargeIsRejected(t *testing.T) {
	a, id := must(New(Config{})), Identity{}
	var err error
	for i := 0; i < MaxLogins && err == nil; i++ {
		err = a.Password(t.Context(), &id, fmt.Sprint(strings.Repeat("n", 500), i), "secret", loopback)
	}
	if err == nil || id.Who().Validate() != nil {
		t.Errorf("the last login returned %v, and the identity is %d bytes, want an error and a valid identity", err, len(id.Who()))
	}
}
