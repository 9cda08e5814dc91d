package login

import (
	"errors"

	"holt/raftfsm/znode"
)

// SessionUser returns the user that a session of this client belongs to. It is zero unless the client is Verified.
func (id *Identity) SessionUser() znode.SessionUser {
	names := id.Names()
	if names.User == "" {
		return znode.NewSessionUser(names.Certificate, znode.CertificateUser)
	}
	isLocal := func(c *credential) bool {
		return c.user == names.User && (c.role == roleFileUser || c.role == roleAccount || c.role == roleToken)
	}
	if id.find(isLocal) != nil {
		return znode.NewSessionUser(names.User, znode.LocalUser)
	}
	return znode.NewSessionUser(names.User, znode.ExternalUser)
}

// IsRemoved reports whether u was an account or an entry of the users file, and is now neither. The removal of any other
// user shows only in its failed logins.
func (a *Authenticator) IsRemoved(accounts *znode.Accounts, u znode.SessionUser) bool {
	if u.Source != znode.LocalUser || a.IsReserved(u.Name) {
		return false
	}
	if account := accounts.Lookup(u.Name); account != nil {
		return account.Removed
	}
	return a.cfg.Users != nil && a.cfg.Users.Hash(u.Name) == ""
}

// IsFailure reports whether err blames the client: its credentials are wrong or no longer valid, or its logins are
// rate-limited. It returns false if the member could not decide, because it is busy or cut off.
func IsFailure(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && !e.Transient && e != errOverloaded
}
