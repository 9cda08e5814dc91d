package login

import (
	"strings"
	"testing"

	"holt/raftfsm/acl"
)

// classify decides from their form whether a user name and password carry a password, an API token or a JWT, in either
// field. A JWT in the password field counts as a token only if issuers are configured, and the superuser's password
// stays a password even if it looks like a token.
func TestACredentialIsClassifiedByItsForm(t *testing.T) {
	token, _ := NewToken()
	const jwt = "eyJhbGciOiJFUzI1NiJ9.eyJzdWIiOiJhbm4ifQ.c2ln"
	plain := must(New(Config{Super: acl.DigestOf("root", token).Name}))
	withIssuers := must(New(Config{JWTs: struct{ JWTVerifier }{}}))
	for _, c := range []struct {
		a     *Authenticator
		field string
		want  presented
	}{
		{plain, "ann: a:b ", presented{user: "ann", password: " a:b "}},
		{plain, "holt_admin:holt_pw", presented{user: "holt_admin", password: "holt_pw"}},
		{plain, "ann:" + token + "\r\n", presented{user: "ann", token: token}},
		{plain, "root:" + token, presented{user: "root", password: token}},
		{plain, token + "\n", presented{token: token}},
		{plain, token + ":x-oauth-basic", presented{token: token}},
		{plain, token + ":" + token, presented{token: token}},
		{plain, token[:50] + ":", presented{token: token[:50]}},
		{plain, "Bearer " + jwt, presented{token: "Bearer " + jwt}},
		{plain, jwt + ":", presented{token: jwt}},
		{plain, "ann:" + jwt, presented{user: "ann", password: jwt}},
		{withIssuers, "sso:ann:" + jwt, presented{token: jwt}},
		{withIssuers, token + ":" + jwt, presented{token: jwt}},
		{plain, "ann:" + token[5:], presented{user: "ann", password: token[5:]}},
		{plain, "ann:holt_123", presented{user: "ann", password: "holt_123"}},
		{plain, "ann:" + token[:52] + "z", presented{user: "ann", password: token[:52] + "z"}},
		{withIssuers, "ann:e30.pw", presented{user: "ann", password: "e30.pw"}},
		{withIssuers, "ann:" + jwt + ":x", presented{token: jwt + ":x"}},
		{withIssuers, jwtHeader + ":", presented{token: jwtHeader}},
		{withIssuers, ":" + token, presented{token: token}},
	} {
		user, password, _ := strings.Cut(c.field, ":")
		if got := c.a.classify(user, password); got != c.want {
			t.Errorf("classify(%q, %q) = %+v, want %+v", user, password, got, c.want)
		}
	}
}
