package login

import (
	"encoding/base64"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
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

// matchesEntry reports whether an ACL entry for scheme:name applies to the client.
func matchesEntry(id *Identity, entry string) bool {
	return must(acl.NewList(must(acl.Parse(entry+":r")))).Allows(id.Who(), acl.Read)
}

// Each kind of login determines how the client is named in errors and as the user of its sessions, and whether it counts as a
// token, which cannot create further credentials. No two users share their idempotency keys.
func TestALoginNamesItsClient(t *testing.T) {
	type description struct {
		text, name string
		session    znode.SessionUser
		token      bool
	}
	user := func(name string, source znode.UserSource, token bool) description {
		return description{fmt.Sprintf("user %q", name), name, znode.NewSessionUser(name, source), token}
	}
	withMember(t, func(m *testMember) {
		m.setPassword("bob", "pw")
		scopes := map[string]bool{}
		for logins, want := range map[string]description{
			"":                      {text: "an anonymous caller"},
			"ann:pw":                user("ann", znode.LocalUser, false),
			"fay:pw":                user("fay", znode.LocalUser, false),
			"token bob":             user("bob", znode.LocalUser, true),
			"jwt sso:ann,fay:pw":    user("sso:ann", znode.ExternalUser, true),
			"sasl kafka:pw":         user("sasl:kafka", znode.ExternalUser, false),
			"sasl yarn:pw,fence:pw": user("sasl:yarn", znode.ExternalUser, false),
			"certificate web":       {`certificate "CN=web"`, "CN=web", znode.NewSessionUser("CN=web", znode.CertificateUser), false},
		} {
			id := m.identity(strings.FieldsFunc(logins, func(r rune) bool { return r == ',' })...)
			if got := (description{id.String(), id.VerifiedName(), id.SessionUser(), id.UsesToken()}); got != want {
				m.t.Errorf("%q gives %+v, want %+v", logins, got, want)
			}
			if id.Verified() != (logins != "") || id.IsMemberNamed("m1") {
				m.t.Errorf("%q: Verified() = %t and IsMemberNamed() = %t, want %t and false", logins, id.Verified(), id.IsMemberNamed("m1"), logins != "")
			}
			scope := id.ScopeKey("k")
			if scopes[scope] {
				m.t.Errorf("%q shares the idempotency key %q with another user", logins, scope)
			}
			scopes[scope] = true
		}
		if got := m.identity(MemberUser + ":pw").Names(); got != (Names{User: MemberUser}) {
			m.t.Errorf("Names() of a member = %+v, want the user %q", got, MemberUser)
		}
	})
}

func TestLoginsMatchTheirOwnACLEntries(t *testing.T) {
	withMember(t, func(m *testMember) {
		digest := func(user, password string) string { return acl.OldDigestOf(user, password).String() }
		jwt := func(user, group string, issued time.Time, life time.Duration) string {
			return "x:" + m.newJWT(JWT{User: user, Groups: []string{group}, IssuedAt: issued, Expires: time.Now().Add(life)})
		}
		now := time.Now()
		for _, tt := range []struct {
			logins []string
			entry  string
			want   bool
		}{
			{[]string{"fay:pw"}, "user:fay", true},
			{[]string{"ann:" + m.newToken("ann")}, digest("ann", ""), false},
			{[]string{"fay:pw", "fence:a", "fence:b"}, digest("fence", "a"), true},
			{[]string{"fay:pw", "fence:\xe2\x82!"}, digest("fence", "\ufffd!"), true}, // as Java decodes it
			{[]string{"jwt sso:ann", jwt("sso:bob", "sso:new", now, time.Minute)}, "group:sso:new", true},
			{[]string{"jwt sso:ann", jwt("sso:ann", "sso:old", now, time.Minute)}, "group:sso:old", false},
			{[]string{jwt("sso:ann", "sso:old", now, time.Minute), "jwt sso:ann"}, "group:sso:old", false},
		} {
			if got := matchesEntry(m.identity(tt.logins...), tt.entry); got != tt.want {
				m.t.Errorf("%q matches %s = %t, want %t", tt.logins, tt.entry, got, tt.want)
			}
		}
	})
}

// The audit log names each token of a connection once, however often the client has sent it.
func TestAConnectionKeepsEachOfItsTokens(t *testing.T) {
	withMember(t, func(m *testMember) {
		token := m.newToken("ann")
		if got := m.identity(token, "token ann", token).TokenIDs(); strings.Count(got, ",") != 1 {
			m.t.Errorf("TokenIDs() = %q, want two IDs", got)
		}
	})
}

func TestAValidJWTReplacesANewerOneThatHasExpired(t *testing.T) {
	withMember(t, func(m *testMember) {
		now := time.Now()
		older := m.newJWT(JWT{User: "sso:ann", IssuedAt: now.Add(-time.Hour), Expires: now.Add(time.Hour)})
		id := m.identity("x:" + m.newJWT(JWT{User: "sso:ann", IssuedAt: now, Expires: now}))
		time.Sleep(time.Minute)
		m.want("the older JWT", m.present(id, "x:"+older), "accepted")
		m.want("the connection", m.Check(id), "accepted")
	})
}

func TestAClientWithAnExpiredJWTAwaitsAValidLogin(t *testing.T) {
	withMember(t, func(m *testMember) {
		expired := "x:" + jwtHeader + base64.RawURLEncoding.EncodeToString([]byte(`{"exp":1}`)) + ".c2ln"
		if !m.identity(expired).AwaitsLogin() {
			m.t.Error("AwaitsLogin() = false with only an expired JWT, want true")
		}
		if m.identity(expired, "jwt sso:ann").AwaitsLogin() {
			m.t.Error("AwaitsLogin() = true after a valid JWT, want false")
		}
	})
}
