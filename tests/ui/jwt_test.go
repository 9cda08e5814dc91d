package ui

import (
	"testing"

	"holt/internal/service/login/jwt/jwttest"
	"holt/tests/harness"
	"holt/tests/tier"
)

// A user signs in with a JWT, reads a protected znode, and is shown by their full name. That name contains colons,
// which also separate the user from the password in a stored login.
func TestSignInWithAJWT(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	key := jwttest.NewKey("k")
	m := serveWithAccounts(t, harness.Env{"HOLT_JWT_ISSUERS_FILE": jwttest.WriteIssuers(t, key)})
	put(t, m, "/db", "the pay database")
	send(t, m, "root", "PUT", "/v1/policies/", `{"acl":[{"scheme":"user","id":"sso:pay:ann","perms":"r"}]}`)

	p := chromium.Open(t, m.URL+"/ui/#/tree/db", Options{})
	p.Within("banner", "").Click("button", "Sign in")
	p.Within("dialog", "Sign in").Fill("Token", key.Sign("pay:ann", nil))
	p.Press("Enter")
	p.See("Signed in as sso:pay:ann.", "the pay database")
	p.Within("banner", "").Click("button", "sso:pay:ann")
	p.Within("dialog", "You are signed in").See("User sso:pay:ann", "-u sso ")
}
