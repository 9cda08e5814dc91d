package login

import (
	"context"
	"crypto/subtle"
	"fmt"
	"net/netip"
	"strings"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// Password verifies a user's password, token or JWT and adds the login to id. Failures count against the address from.
// The error is an *Error, and then id is unchanged.
func (a *Authenticator) Password(ctx context.Context, id *Identity, user, password string, from netip.Addr) error {
	return a.logIn(ctx, id, a.classify(user, password), from, false)
}

// DiagnosticPassword is like Password, for a request that only reports the health of this member. If the member has not
// caught up and so does not know the accounts, it relies on the users file alone instead of failing.
func (a *Authenticator) DiagnosticPassword(ctx context.Context, id *Identity, user, password string, from netip.Addr) error {
	return a.logIn(ctx, id, a.classify(user, password), from, true)
}

func (a *Authenticator) logIn(ctx context.Context, id *Identity, p presented, from netip.Addr, diagnostic bool) error {
	if p.token != "" {
		return a.tokenOf(ctx, id, p.user, p.token)
	}
	user, password := p.user, p.password
	if problem := acl.CheckUser(user); problem != "" {
		return &Error{Detail: problem}
	}
	accounts, behind := a.cfg.Accounts.Current()
	vouchedFor := id.Verified() || id.ResumesVerifiedSession
	c, caller := a.claim(accounts, user, password, vouchedFor), source{user, site(from)}
	if c.role != roleUnverified && behind == nil && a.passwords.hasLoggedIn(caller, a.passwords.cacheKey(user, password), c.hash) {
		return id.add(c)
	}
	// The account may have just been created or changed through another member. Only a superuser can create the first.
	confirmed := true
	if !a.IsReserved(user) && (a.HasSuperuser() || accounts.Any() || behind != nil) {
		accounts, confirmed = a.refreshAccounts(ctx, accounts)
		c = a.claim(accounts, user, password, vouchedFor)
	}
	accountsUnknown := behind != nil && !confirmed
	if accountsUnknown && !diagnostic {
		return errAccountsUnknown
	}
	if c.role == roleUnverified {
		c.unusualDigest = p.unusualDigest
		if !id.Verified() && a.rejectsUnknownNames(accounts) {
			return id.postpone(c)
		}
		return id.add(c)
	}
	switch a.passwords.check(ctx, caller, password, c.hash, a.matcher(&c)) {
	case rejected:
		if accountsUnknown { // An account may have this password, even if the users file has another.
			if c.hash != "" {
				a.countRejection(user)
			}
			return errAccountsUnknown
		}
		err := a.failed(c.knownUser(), fmt.Sprintf("login failed for user %.100q: %s", user, a.rejectionReason(&c)))
		if err.Transient = !confirmed && accounts.Any(); err.Transient {
			err.Detail += ", according to this member, which cannot reach a quorum to check for recent changes"
		}
		return err
	case rateLimited:
		a.cfg.OnFailure(true)
		return &Error{Throttled: true, User: c.knownUser(), Detail: "too many logins have failed from this address or for this user; retry later"}
	case overloaded:
		return errOverloaded
	}
	return id.add(c)
}

// claim returns the credential that a user has if the password is correct. Its hash is "" if no password is correct.
//
// vouchedFor means that another login verifies the client. It may then add a digest under any name that is not in use,
// as YARN does to fence a former leader.
func (a *Authenticator) claim(accounts *znode.Accounts, user, password string, vouchedFor bool) credential {
	c := credential{user: user, password: password}
	switch account := accounts.Lookup(user); {
	case user == a.superuser():
		c.role, c.hash = roleSuperuser, a.cfg.Super
		a.fileHash(user) // The lookup makes the users file notice, and warn about, a change to this entry.
	case user == MemberUser && a.cfg.MemberPassword != "":
		c.role, c.hash = roleMember, a.cfg.MemberPassword
	case account != nil:
		c.role, c.hash, c.groups, c.account = roleAccount, account.PasswordHash, account.Groups, account
	case !a.rejectsUnknownNames(accounts), vouchedFor && user != MemberUser && a.fileHash(user) == "":
		c.role = roleUnverified
	case a.cfg.Users != nil:
		c.role, c.hash = roleFileUser, a.fileHash(user)
	default:
		c.role = roleAccount // An unknown name fails like a wrong password.
	}
	return c
}

// currentClaim returns the credential that the password of an earlier login c stands for now. A verified login never
// turns into an unverified one because of another login, so the removal of its user is a revocation.
func (a *Authenticator) currentClaim(id *Identity, c *credential, accounts *znode.Accounts) credential {
	return a.claim(accounts, c.user, c.password, c.role == roleUnverified && id.Verified())
}

// rejectsUnknownNames reports whether an unknown name fails to log in, unless another login verifies the client.
func (a *Authenticator) rejectsUnknownNames(accounts *znode.Accounts) bool {
	return a.cfg.Users != nil || a.cfg.RequireLogin && (accounts.Any() || a.HasSuperuser())
}

// FileUsers returns the sorted names in the users file, or nil if Config.Users cannot list them.
func (a *Authenticator) FileUsers() []string {
	if list, ok := a.cfg.Users.(UserLister); ok {
		return list.Names()
	}
	return nil
}

// fileHash returns a user's hash in the users file, or "".
func (a *Authenticator) fileHash(user string) string {
	if a.cfg.Users == nil {
		return ""
	}
	return a.cfg.Users.Hash(user)
}

// rejectionReason explains a wrong password. Only a client that knows the password in the users file learns that the
// file is overridden.
func (a *Authenticator) rejectionReason(c *credential) string {
	if hash := a.fileHash(c.user); c.role == roleSuperuser && hash != "" {
		// No user name contains a colon, so this result is cached apart from those of real logins.
		if a.passwords.recheck(":"+c.user, c.password, hash, a.cfg.Users.Fits) == accepted {
			return "this is the password in the users file, but the superuser's password is set by HOLT_SUPER"
		}
	}
	return "unknown user or wrong password"
}

// knownUser returns the user's name if the user exists. An unknown name is not logged, since it may be a password that
// was typed in the wrong field.
func (c *credential) knownUser() string {
	if c.hash == "" && c.account == nil {
		return ""
	}
	return c.user
}

// matcher returns the function that compares a password with the hash of c.
func (a *Authenticator) matcher(c *credential) func(hash, password string) bool {
	user := c.user
	switch c.role {
	case roleSuperuser:
		return func(digest, password string) bool { return equal(digest, acl.DigestOf(user, password).Name) }
	case roleMember:
		former := a.cfg.FormerMemberPassword
		return func(current, password string) bool {
			return equal(current, password) || former != "" && equal(former, password)
		}
	case roleFileUser:
		return a.cfg.Users.Fits
	default:
		return MatchesHash
	}
}

// equal compares two secrets in constant time.
func equal(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// superuser returns the name of the superuser, or "" if there is none.
func (a *Authenticator) superuser() string {
	name, _, _ := strings.Cut(a.cfg.Super, ":")
	return name
}

// IsReserved reports whether user is the login name of the superuser or of the members, which no account can have.
func (a *Authenticator) IsReserved(user string) bool {
	return user == MemberUser || user == a.superuser()
}

// failed counts a failed login and returns its error.
func (a *Authenticator) failed(user, detail string) *Error {
	a.countRejection(user)
	return &Error{User: user, Detail: detail}
}

func (a *Authenticator) countRejection(user string) {
	a.cfg.OnFailure(false)
	if a.cfg.OnRejection != nil {
		a.cfg.OnRejection(user)
	}
}
