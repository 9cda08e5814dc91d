package jwt_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/service/login/jwt"
	"holt/internal/service/login/jwt/jwttest"
)

// requireClaims rewrites the issuers file at path with the given value of required_claims.
func requireClaims(t *testing.T, path, required string) {
	t.Helper()
	jwttest.WriteFile(t, path, fmt.Sprintf(`[{issuer: %q, audiences: holt, prefix: "p:", keys: keys.json, required_claims: %s}]`, jwttest.Issuer, required))
}

// A JWT is accepted only if each claim in the issuer's required_claims has, or as a list contains, one of the
// configured values. The error does not reveal a required value.
func TestAJWTMustMatchEveryRequiredClaim(t *testing.T) {
	key := jwttest.NewKey("k")
	for _, c := range []struct {
		required string
		claims   claims
		accepted bool
	}{
		{"{}", nil, true},
		{"{owner: acme}", claims{"owner": "acme"}, true},
		{"{owner: acme}", nil, false},
		{"{owner: acme}", claims{"owner": "acme2"}, false},
		{"{owner: acme}", claims{"owner": "Acme"}, false},
		{"{owner: acme}", claims{"owner": claims{"acme": true}}, false},
		{"{owner: acme}", claims{"owner": []string{"other", "acme"}}, true},
		{"{owner: acme}", claims{"owner": []string{}}, false},
		{`{owner: "*"}`, claims{"owner": "acme"}, false},
		{"{owner: [other, acme]}", claims{"owner": "acme"}, true},
		{"{owner: acme, ref: main}", claims{"owner": "acme", "ref": "main"}, true},
		{"{owner: acme, ref: main}", claims{"owner": "acme", "ref": "fork"}, false},
		{"{a: &both [x, y], b: *both}", claims{"a": "x", "b": "y"}, true},
		{"{kubernetes.io.namespace: pay}", claims{"kubernetes.io": claims{"namespace": "pay"}}, true},
		{"{id: 012345670123}", claims{"id": "012345670123"}, true},
		{"{id: 123456789012}", claims{"id": 123456789012}, true},
		{"{id: 9007199254740992}", claims{"id": 9007199254740993}, false},
		{"{protected: True}", claims{"protected": true}, true},
		{"{protected: true}", claims{"protected": "true"}, true},
		{"{protected: false}", nil, false},
	} {
		path := jwttest.WriteIssuers(t, key)
		requireClaims(t, path, c.required)
		_, err := newMember(t, path).logIn(key.Sign("ann", c.claims))
		if (err == nil) != c.accepted || err != nil && strings.Contains(err.Detail, "acme") {
			t.Errorf("%s with %v: Token() = %v, want accepted = %t and no required value in the error", c.required, c.claims, err, c.accepted)
		}
	}
}

func TestInvalidRequiredClaimsAreRejected(t *testing.T) {
	path := jwttest.WriteIssuers(t, jwttest.NewKey("k"))
	for _, required := range []string{
		"", "acme", "[a: b]", "{a: }", `{a: ""}`, "{a: []}", "{a: [b, null]}", "{a: {b: c}}", "{a: [[b]]}", "{a: b, a: c}", `{a: "b "}`, "{~: b}",
	} {
		requireClaims(t, path, required)
		if _, err := jwt.Open(path, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "line 1") {
			t.Errorf("required_claims: %s: Open() = %v, want an error that names the line", required, err)
		}
	}
}

func TestChangingRequiredClaimsEndsTheLoginsThatNoLongerMatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := jwttest.NewKey("k")
		path := jwttest.WriteIssuers(t, key)
		requireClaims(t, path, "{sub: [ann, bob]}")
		m := newMember(t, path)
		token := key.Sign("bob", nil)
		id := m.accept(token)
		requireClaims(t, path, "{sub: ann}")
		time.Sleep(5 * time.Second)
		if m.StillValid(id) {
			t.Error("after bob was removed from required_claims, StillValid() of his login = true, want false")
		}
		m.reject(token, `the claim "sub"`)
	})
}
