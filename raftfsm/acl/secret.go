package acl

import (
	"regexp"
	"sync"
)

// tokenPattern matches a token or a JWT, even one that is truncated or surrounded by other text. Up to 32 of a token's
// 48 digits are not enough to guess it, and may be a UUID in an ordinary name. A JWT is recognized by the encoded start
// of the JSON objects in its first two parts.
var tokenPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i:holt_[0-9a-f]{33,})|e(?:y[AJ]|w[0ko])[\w-]{10,}=*\.e(?:y[AJ]|w[0ko])[\w.=-]*`)
})

// ContainsToken reports whether a name contains a token or a JWT, and therefore must not be stored or shown.
func ContainsToken(name string) bool { return tokenPattern().MatchString(name) }

// MaskTokens replaces each token and JWT in text with a placeholder. Earlier releases accepted them as unverified user
// names, so stored authors and digest entries can contain them.
func MaskTokens(text string) string {
	if !ContainsToken(text) { // This avoids a copy.
		return text
	}
	return tokenPattern().ReplaceAllLiteralString(text, "[token]")
}
