// Package login verifies the credentials of clients: passwords, tokens, JWTs and certificates.
//
// An Authenticator turns credentials into an Identity. Wrong credentials are always an error and never make a client
// anonymous. All protocols of a member share one Authenticator, and with it the rate limits on failed logins. The
// package does not decide which operations an Identity may perform; package service does.
package login

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/bcrypt"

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

// UserLister is implemented by Users that can be enumerated.
type UserLister interface {
	// Names returns the names of all users, sorted.
	Names() []string
}

// Config configures an Authenticator. The zero value accepts every user name with every password.
type Config struct {
	// Super is the superuser as user:base64(sha256(user:password)), or "" if there is none.
	Super string
	// Accounts, if not nil, holds the replicated users. An account overrides an entry of the same name in Users.
	Accounts Accounts
	// HashCost is the bcrypt cost of new passwords of accounts. The default takes about 50 ms.
	HashCost int
	// Users lists the other users. If it is nil and RequireLogin is false, any other user name and password form an
	// unverified digest identity, as in ZooKeeper.
	Users Users
	// SASL, if not nil, verifies SASL logins.
	SASL SASL
	// JWTs, if not nil, verifies JWTs, which then work wherever a token does.
	JWTs JWTVerifier
	// RequireLogin rejects clients that have no verified identity.
	RequireLogin bool
	// MemberPassword is the password of MemberUser, or "" if there is none.
	MemberPassword string
	// FormerMemberPassword is accepted in addition to MemberPassword, unless it is "".
	FormerMemberPassword string
	// MemberCAs, if not nil, returns the CAs whose member certificates are enough to log in as a member.
	MemberCAs func() *x509.CertPool
	// OnFailure, if not nil, is called for each login that had a wrong password or was rate-limited.
	OnFailure func(rateLimited bool)
	// OnRejection, if not nil, is called for each login with wrong or expired credentials. user is as in Error.
	OnRejection func(user string)
}

// Error reports that a login was not accepted.
type Error struct {
	// Throttled means that the credentials were not examined, and that the same login may succeed later.
	Throttled bool
	// Transient means that the credentials may be correct, and that the client should log in again, on any member.
	Transient bool
	// Expired means that the credential is a JWT that has expired, and that shows no sign of forgery.
	Expired bool
	// User is the name that failed to log in, if that user exists or existed.
	User string
	// Token is the ID of the token that has expired or been revoked, if it is known.
	Token  string
	Detail string
}

func (e *Error) Error() string { return e.Detail }

// Authenticator verifies credentials. It is safe for concurrent use.
type Authenticator struct {
	cfg          Config
	passwords    *passwordChecker
	saslAttempts *saslLimiter
	jwts         *verifiedJWTs
	noQuorumAt   atomic.Pointer[time.Time] // when Accounts.Latest last failed
	lookups      atomic.Int64              // calls of Accounts.Latest in flight
	tokenUses    tokenUses
}

// New returns an Authenticator, or an error if cfg is invalid.
func New(cfg Config) (*Authenticator, error) {
	if err := CheckSuper(cfg.Super); err != nil {
		return nil, fmt.Errorf("login: %w", err)
	}
	if cfg.OnFailure == nil {
		cfg.OnFailure = func(bool) {}
	}
	if cfg.Accounts == nil {
		cfg.Accounts = noAccounts{}
	}
	cfg.HashCost = cmp.Or(cfg.HashCost, bcrypt.DefaultCost)
	return &Authenticator{cfg: cfg, passwords: newPasswordChecker(), jwts: newVerifiedJWTs(), saslAttempts: newSASLLimiter()}, nil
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

// Superuser returns the name of the superuser, or "" if none is configured.
func (a *Authenticator) Superuser() string { return a.superuser() }

// LoginRequired reports whether anonymous clients are rejected.
func (a *Authenticator) LoginRequired() bool { return a.cfg.RequireLogin }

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
