package login

import (
	"fmt"
	"slices"

	"holt/raftfsm/znode"
)

// Check returns an *Error if a credential of id has been revoked or has expired since it was verified. The error is
// transient if the credential still works but now proves other identities, so that the client must log in again.
//
// Check is cheap, so a connection can keep an Identity and check it on each request. Only after a user's stored hash
// has changed does it verify the password again, once.
func (a *Authenticator) Check(id *Identity) error {
	if id.cert != nil {
		if err := checkExpiry(id.cert); err != nil {
			return err
		}
	}
	if err := id.sasl.check(); err != nil || len(id.logins) == 0 {
		return err
	}
	accounts, behind := a.cfg.Accounts.Current()
	for i := range id.logins {
		var err error
		switch c := &id.logins[i]; {
		case behind != nil && c.account != nil:
			err = errAccountsUnknown
		case c.role == roleToken:
			err = c.checkToken(accounts)
		case c.role == roleJWT:
			err = c.jwt.check()
		default:
			err = a.checkPassword(id, c, accounts)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// StillValid reports whether Check accepts id.
func (a *Authenticator) StillValid(id *Identity) bool { return a.Check(id) == nil }

func (c *credential) checkToken(accounts *znode.Accounts) error {
	if accounts == c.table { // No account has changed, which is by far the most common case.
		return c.acceptUnlessExpired()
	}
	switch now := accounts.Get(c.user); {
	case now == c.account:
	case now == nil || now.Token(c.token.Hash) == nil:
		return &Error{User: c.user, Token: c.token.Hash.ID(), Detail: fmt.Sprintf("the token %s of user %q has been revoked", c.token.Hash.ID(), c.user)}
	case !slices.Equal(now.Groups, c.groups):
		return c.changed()
	}
	return c.acceptUnlessExpired()
}

func (a *Authenticator) checkPassword(id *Identity, c *credential, accounts *znode.Accounts) error {
	now := a.currentClaim(id, c, accounts)
	if now.role != roleUnverified && (now.hash == "" || now.hash != c.hash) {
		// A new hash may be of the same password: hashes are salted, and a user may move from the file to an account.
		switch a.passwords.recheck(c.user, c.password, now.hash, a.matcher(&now)) {
		case rejected:
			return &Error{User: now.knownUser(), Detail: fmt.Sprintf("the login of user %.100q is no longer valid: the user was removed or the password was changed", c.user)}
		case overloaded:
			return errOverloaded
		}
	}
	if now.role != c.role || !slices.Equal(now.groups, c.groups) {
		return c.changed()
	}
	return nil
}

func (c *credential) changed() error {
	return &Error{Transient: true, Detail: fmt.Sprintf("the account or the groups of user %.100q have changed; send the request again", c.user)}
}
