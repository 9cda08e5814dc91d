package client

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"
)

// The file of a JWT is read again from jwtRenewalLead before the JWT expires, at most once per jwtRenewalPause. A
// rotation therefore causes no failed login, and a JWT that works is not replaced before it has to be.
const (
	jwtRenewalLead  = 30 * time.Second
	jwtRenewalPause = time.Second
)

// looksLikeJWT reports whether s has the form of a JWT: three base64url parts, of which the first is a JSON object.
func looksLikeJWT(s string) bool {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_=."
	encoded, _, _ := strings.Cut(s, ".")
	header, _ := base64.RawURLEncoding.DecodeString(encoded)
	return strings.Count(s, ".") == 2 && strings.Trim(s, alphabet) == "" && strings.HasPrefix(string(header), "{")
}

// jwtExpiry returns the time at which a JWT claims to expire, or the zero time if secret is not such a JWT.
func jwtExpiry(secret string) time.Time {
	if !looksLikeJWT(secret) {
		return time.Time{}
	}
	payload, _ := base64.RawURLEncoding.DecodeString(strings.Split(secret, ".")[1])
	var claims struct {
		Expiry float64 `json:"exp"`
	}
	if json.Unmarshal(payload, &claims) != nil || claims.Expiry == 0 {
		return time.Time{}
	}
	return time.Unix(int64(claims.Expiry), 0)
}

// renewExpiringJWT reads the file of the current JWT again if that is due. The caller must not hold mu.
func (c *credentials) renewExpiringJWT() {
	now := c.identity.Load()
	if now.expires.IsZero() || time.Until(now.expires) > jwtRenewalLead || c.cfg.secretFile() == "" {
		return
	}
	last := c.renewedAt.Load()
	if last != nil && time.Since(*last) < jwtRenewalPause {
		return
	}
	if !c.renewedAt.CompareAndSwap(last, new(time.Now())) {
		return
	}
	// An error or a partly written file is no reason to give up a JWT that may still work.
	if secret, err := c.cfg.rereadSecretFile(); err == nil && jwtExpiry(secret).After(now.expires) {
		c.switchTo(secret, c.identity.Load().cert)
	}
}
