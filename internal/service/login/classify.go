package login

import (
	"strings"

	"holt/raftfsm/acl"
)

// presented is the content of a user:password field. It holds either a token or a password, and its user is safe to show.
type presented struct {
	user     string // beside a token, the account that must own it, or ""
	password string
	token    string // a token or a JWT, which may be malformed
	unusualDigest
}

// classify decides by their form what the two halves of a user:password field hold. Every such login of either protocol
// passes through it. Many services expect a token in place of the user name, so clients put it in either half.
func (a *Authenticator) classify(user, password string) presented {
	// Protocols split a field at its first colon, so the password of sso:ann begins with the rest of that name.
	last := strings.TrimSpace(password[strings.LastIndexByte(password, ':')+1:])
	name, secret := strings.TrimSpace(user), strings.TrimSpace(password)
	acceptsJWTs := a.cfg.JWTs != nil // Otherwise a JWT can be the password of a digest, as in ZooKeeper.
	switch {
	case acceptsJWTs && IsJWT(last):
		return presented{token: last}
	case acceptsJWTs && IsJWT(secret):
		return presented{token: secret}
	case IsJWT(name) || acl.ContainsToken(name):
		return presented{token: name}
	case IsToken(secret) && (user == "" || !a.IsReserved(user)): // A reserved user has no tokens, and any password.
		return presented{user: user, token: secret}
	}
	return presented{user: user, password: password}
}
