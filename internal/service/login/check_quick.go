package login

import "slices"

// CheckQuickly is like Check, but it never waits for a password to be hashed. If it returns false, the identity may
// still be valid, and only Check can decide.
func (a *Authenticator) CheckQuickly(id *Identity) bool {
	if id.cert != nil && checkExpiry(id.cert) != nil {
		return false
	}
	if id.sasl.check() != nil {
		return false
	}
	if len(id.logins) == 0 {
		return true
	}
	accounts, _ := a.cfg.Accounts.Current()
	for i := range id.logins {
		c := &id.logins[i]
		if c.role == roleJWT {
			if c.jwt.check() != nil {
				return false
			}
			continue
		}
		if c.role == roleToken {
			if c.checkToken(accounts) != nil {
				return false
			}
			continue
		}
		now := a.currentClaim(id, c, accounts)
		sameHash := now.role == roleUnverified || now.hash != "" && now.hash == c.hash
		if !sameHash || now.role != c.role || !slices.Equal(now.groups, c.groups) {
			return false
		}
	}
	return true
}
