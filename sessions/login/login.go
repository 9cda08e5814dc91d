// Package login verifies the credentials of clients: passwords and certificates.
//
// An Authenticator turns credentials into an Identity. Wrong credentials are always an error and never make a client
// anonymous. All protocols of a member share one Authenticator, and with it the rate limits on failed logins. The
// package does not decide which operations an Identity may perform; package service does.
package login

import (
	"context"
	"crypto/subtle"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"holt/raftfsm/acl"
)

// MemberUser is the user name under which members call each other.
const MemberUser = "member of the cluster"

// Users is the list of users that may log in.
type Users interface {
	// Hash returns the stored hash of a user's password, or "" if there is no such user. It must be fast.
	Hash(user string) string
	// Fits reports whether the password matches the hash. It is slow on purpose, even for "", which matches nothing.
	Fits(hash, password string) bool
}

// Config configures an Authenticator. The zero value accepts every user name with every password.
type Config struct {
	// Super is the superuser as user:base64(sha256(user:password)), or "" if there is none.
	Super string
	// Users lists the other users. If it is nil, any user name and password form an unverified digest identity, as in
	// ZooKeeper.
	Users Users
	// RequireLogin rejects clients that have no verified identity.
	RequireLogin bool
	// MemberPassword is the password of MemberUser, or "" if there is none.
	MemberPassword string
	// MemberCAs, if not nil, returns the CAs whose member certificates are enough to log in as a member.
	MemberCAs func() *x509.CertPool
	// OnFailure, if not nil, is called for each login that had a wrong password or was rate-limited.
	OnFailure func(rateLimited bool)
}

// Error reports that a login was not accepted.
type Error struct {
	// Throttled means that the credentials were not examined, and that the same login may succeed later.
	Throttled bool
	// Transient means that the credentials may be correct, and that the client should log in again, on any member.
	Transient bool
	Detail    string
}

func (e *Error) Error() string { return e.Detail }

// Authenticator verifies credentials. It is safe for concurrent use.
type Authenticator struct {
	cfg       Config
	passwords *passwordChecker
}

// New returns an Authenticator, or an error if cfg is invalid.
func New(cfg Config) (*Authenticator, error) {
	if err := CheckSuper(cfg.Super); err != nil {
		return nil, fmt.Errorf("login: %w", err)
	}
	if cfg.OnFailure == nil {
		cfg.OnFailure = func(bool) {}
	}
	return &Authenticator{cfg: cfg, passwords: newPasswordChecker()}, nil
}

// CheckSuper returns an error if digest is not a valid value for Config.Super.
func CheckSuper(digest string) error {
	if digest != "" && !acl.IsDigest(digest) {
		return errors.New("the superuser must have the form user:base64(sha256(user:password)), which 'holt digest' prints")
	}
	return nil
}

// HasSuperuser reports whether a superuser is configured.
func (a *Authenticator) HasSuperuser() bool { return a.cfg.Super != "" }

// LoginRequired reports whether anonymous clients are rejected.
func (a *Authenticator) LoginRequired() bool { return a.cfg.RequireLogin }

// Password verifies a user's password and adds the login to id. Failures count against the address from. The error is
// an *Error, and then id is unchanged.
func (a *Authenticator) Password(ctx context.Context, id *Identity, user, password string, from netip.Addr) error {
	if problem := acl.CheckUser(user); problem != "" {
		return &Error{Detail: problem}
	}
	next := credential{user: user, password: password}
	var matches func(hash, password string) bool
	switch superuser, _, _ := strings.Cut(a.cfg.Super, ":"); {
	case user == superuser:
		next.role, next.hash = roleSuperuser, a.cfg.Super
		matches = func(digest, password string) bool { return equal(digest, acl.DigestOf(user, password).Name) }
	case user == MemberUser && a.cfg.MemberPassword != "":
		next.role, next.hash, matches = roleMember, a.cfg.MemberPassword, equal
	case a.cfg.Users != nil:
		next.role, next.hash, matches = roleFileUser, a.cfg.Users.Hash(user), a.cfg.Users.Fits
	default:
		return id.add(next)
	}
	switch a.passwords.check(ctx, source{user, site(from)}, password, next.hash, matches) {
	case rejected:
		a.cfg.OnFailure(false)
		return &Error{Detail: fmt.Sprintf("login failed for user %.100q: unknown user or wrong password", user)}
	case rateLimited:
		a.cfg.OnFailure(true)
		return &Error{Throttled: true, Detail: "too many logins have failed from this address or for this user; retry later"}
	case overloaded:
		return &Error{Throttled: true, Detail: fmt.Sprintf("this member is already checking %d passwords; retry later", MaxPasswordChecks)}
	}
	return id.add(next)
}

// equal compares two secrets in constant time.
func equal(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// Certificate adds the subject of a client certificate to id. crypto/tls must have verified the certificate. Its
// expiry is checked again, because a connection can outlive it. The error is an *Error.
func (a *Authenticator) Certificate(id *Identity, leaf *x509.Certificate) error {
	if err := checkExpiry(leaf); err != nil {
		return err
	}
	subject, err := acl.SubjectID(leaf.RawSubject)
	if err != nil {
		return &Error{Detail: err.Error()}
	}
	next := *id
	next.subject, next.cert, next.who = subject, leaf, ""
	return id.replace(next)
}

func checkExpiry(leaf *x509.Certificate) error {
	if time.Now().After(leaf.NotAfter) {
		return &Error{Detail: "the client certificate of this connection expired at " + leaf.NotAfter.UTC().Format(time.RFC3339) +
			"; reconnect with a new certificate"}
	}
	return nil
}

// Check returns an *Error if a credential of id has been revoked or has expired since it was verified. It is cheap, so
// a connection can keep an Identity and check it on each request.
func (a *Authenticator) Check(id *Identity) error {
	if id.cert != nil {
		if err := checkExpiry(id.cert); err != nil {
			return err
		}
	}
	for i := range id.logins {
		if c := &id.logins[i]; c.role == roleFileUser && a.cfg.Users.Hash(c.user) != c.hash {
			return &Error{Detail: fmt.Sprintf("the login of user %.100q is no longer valid: the user was removed or the password was changed", c.user)}
		}
	}
	return nil
}

// StillValid reports whether Check accepts id.
func (a *Authenticator) StillValid(id *Identity) bool { return a.Check(id) == nil }
