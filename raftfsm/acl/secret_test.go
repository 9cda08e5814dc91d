package acl

import (
	"strings"
	"testing"
)

// MaskTokens replaces an API token or a JWT inside a name with [token], and leaves ordinary names and short fragments
// of a token unchanged. ID.Masked does the same for the user name of a digest.
func TestTokensInNamesAreMasked(t *testing.T) {
	token := "holt_" + strings.Repeat("0f", 24)
	const jwt = "eyJhbGciOiJFUzI1NiJ9.eyJzdWIiOiJhbm4ifQ.c2ln-_"
	for name, want := range map[string]string{
		token:                                 "[token]",
		strings.ToUpper(token):                "[token]",
		`"` + token[:40] + `"`:                `"[token]"`,
		"Bearer " + jwt:                       "Bearer [token]",
		"key_" + jwt[:30]:                     "key_[token]",
		token[:37]:                            token[:37],
		"holt_admin":                          "holt_admin",
		"framework-scheduler.example.com":     "framework-scheduler.example.com",
		"framework-scheduler.ewr.example.com": "framework-scheduler.ewr.example.com",
	} {
		if got := MaskTokens(name); got != want {
			t.Errorf("MaskTokens(%q) = %q, want %q", name, got, want)
		}
		if got := DigestOf(name, "").Masked().Name; got != want+":x" {
			t.Errorf("the masked digest of %q is %q, want %q", name, got, want+":x")
		}
	}
}
