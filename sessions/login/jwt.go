package login

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"

	"holt/raftfsm/acl"
)

// Limits of a JWT.
const (
	// MaxJWTBytes limits the length of a JWT.
	MaxJWTBytes = 16 << 10
	// MaxJWTGroups limits the groups of a JWT, and MaxJWTNameBytes the total length of its prefixed user and group names.
	// They leave space in an acl.Who for a certificate and an address.
	MaxJWTGroups    = 60
	MaxJWTNameBytes = 2800
	// JWTClockTolerance is how far the clocks of an issuer and a member may differ. A JWT is accepted for this long
	// before it becomes valid and after it expires.
	JWTClockTolerance = 10 * time.Second
)

// JWTVerifier verifies JWTs. Package jwt implements it.
type JWTVerifier interface {
	// Verify checks the signature, the issuer, the audience and the lifetime of a JWT. The error is an *Error.
	Verify(ctx context.Context, token string) (*JWT, error)
}

// JWT describes a verified JWT. It is immutable.
type JWT struct {
	// User and Groups start with the issuer's prefix.
	User   string
	Groups []string
	// IssuedAt is zero if the JWT does not have that claim.
	IssuedAt, Expires time.Time
	// Withdrawn reports whether the signing key or the issuer's configuration has been removed or replaced since the JWT
	// was verified. It must be fast.
	Withdrawn func() bool
}

// verifiedJWTs caches the results of a JWTVerifier, so that a client's new connections cost no signature check.
type verifiedJWTs struct {
	mu     sync.Mutex // guards byHash
	byHash *cache[[sha256.Size]byte, *JWT]
}

func newVerifiedJWTs() *verifiedJWTs {
	return &verifiedJWTs{byHash: newCache[[sha256.Size]byte, *JWT](MaxKnownLogins)}
}

// IsJWT reports whether s begins like a JWT, with an encoded JSON header that names an algorithm. It ignores the rest,
// so that a damaged JWT is rejected as such and is not taken for a password.
func IsJWT(s string) bool {
	encoded, _, found := strings.Cut(s, ".")
	if !found {
		return false
	}
	header, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(encoded, "="))
	return err == nil && strings.HasPrefix(string(header), "{") && strings.Contains(string(header), `"alg"`)
}

// jwtIn returns the JWT in a login with a user name and a password, or "". A JWT in place of the name counts too, since
// it would otherwise be logged as the name of an unverified user. Without a verifier, a JWT is a password like any other.
func (a *Authenticator) jwtIn(user, password string) string {
	if a.cfg.JWTs == nil {
		return ""
	}
	// Protocols split a login at its first colon, so the password of sso:ann begins with the rest of that name.
	afterName := password[strings.LastIndexByte(password, ':')+1:]
	for _, s := range [...]string{afterName, password, user} {
		if s = strings.TrimSpace(s); IsJWT(s) {
			return s
		}
	}
	return ""
}

// ResentPassword is like Password, for a protocol whose clients send all their earlier logins again on each new
// connection, and give up for good if one fails. An expired JWT adds no login, and is not an error.
func (a *Authenticator) ResentPassword(ctx context.Context, id *Identity, user, password string, from netip.Addr) error {
	token := a.jwtIn(user, password)
	if token == "" {
		return a.Password(ctx, id, user, password, from)
	}
	err := a.addJWT(ctx, id, token)
	if rejection, ok := errors.AsType[*Error](err); ok && rejection.Expired {
		id.sentExpiredJWT = true
		return nil
	}
	return a.countFailure(err)
}

// HasOnlyExpiredJWTs reports whether ResentPassword has ignored an expired JWT, and the client has no verified identity.
func (id *Identity) HasOnlyExpiredJWTs() bool { return id.sentExpiredJWT && !id.Verified() }

// logInWithJWT verifies a JWT and adds its user to id. A signature cannot be guessed, so failures need no rate limit.
func (a *Authenticator) logInWithJWT(ctx context.Context, id *Identity, token string) error {
	return a.countFailure(a.addJWT(ctx, id, token))
}

// countFailure counts err as a failed login if the client is at fault, and returns it.
func (a *Authenticator) countFailure(err error) error {
	if rejection, ok := errors.AsType[*Error](err); ok && !rejection.Transient {
		a.cfg.OnFailure(false)
	}
	return err
}

// addJWT adds the login of a JWT to id. Of two JWTs of one user, id keeps the newer, whichever arrives first: clients
// resend their logins in reverse or in random order.
func (a *Authenticator) addJWT(ctx context.Context, id *Identity, token string) error {
	jwt, err := a.verifyJWT(ctx, token)
	if err != nil {
		return err
	}
	held := id.find(func(c *credential) bool { return c.role == roleJWT && c.user == jwt.User })
	if held != nil && held.jwt.check() == nil && held.jwt.isNewerThan(jwt) {
		return nil
	}
	return id.add(credential{role: roleJWT, user: jwt.User, groups: jwt.Groups, jwt: jwt})
}

func (a *Authenticator) verifyJWT(ctx context.Context, token string) (*JWT, error) {
	switch {
	case a.cfg.JWTs == nil:
		return nil, &Error{Detail: "this member accepts no JWTs, because HOLT_JWT_ISSUERS_FILE is not set"}
	case len(token) > MaxJWTBytes:
		return nil, &Error{Detail: fmt.Sprintf("the JWT is %d bytes; the limit is %d", len(token), MaxJWTBytes)}
	}
	hash := sha256.Sum256([]byte(token))
	a.jwts.mu.Lock()
	jwt, cached := a.jwts.byHash.get(hash)
	a.jwts.mu.Unlock()
	if cached && jwt.check() == nil {
		return jwt, nil
	}
	jwt, err := a.cfg.JWTs.Verify(ctx, token)
	if err != nil {
		return nil, err
	}
	if err := jwt.checkNames(); err != nil {
		return nil, err
	}
	a.jwts.mu.Lock()
	defer a.jwts.mu.Unlock()
	a.jwts.byHash.put(hash, jwt)
	return jwt, nil
}

// checkNames returns an error unless the names are prefixed names that fit in an acl.Who. The prefix keeps them apart
// from local names, such as the group superusers.
func (j *JWT) checkNames() error {
	if problem := acl.CheckPrefixedName(j.User); problem != "" {
		return &Error{Detail: "the user of the JWT is invalid: " + problem}
	}
	size := len(j.User)
	for _, group := range j.Groups {
		if problem := acl.CheckPrefixedName(group); problem != "" {
			return &Error{User: j.User, Detail: fmt.Sprintf("the group %.100q of the JWT is invalid: %s", group, problem)}
		}
		size += len(group)
	}
	if len(j.Groups) > MaxJWTGroups || size > MaxJWTNameBytes {
		return &Error{User: j.User, Detail: fmt.Sprintf(
			"the JWT has %d groups and %d bytes of names, but the limits are %d and %d; configure the issuer to send only the groups that holt needs",
			len(j.Groups), size, MaxJWTGroups, MaxJWTNameBytes)}
	}
	return nil
}

func (j *JWT) isNewerThan(other *JWT) bool {
	if j.IssuedAt.IsZero() || other.IssuedAt.IsZero() || j.IssuedAt.Equal(other.IssuedAt) {
		return j.Expires.After(other.Expires)
	}
	return j.IssuedAt.After(other.IssuedAt)
}

// check returns an *Error if the JWT has expired or must be verified again.
func (j *JWT) check() error {
	if err := j.CheckExpiry(); err != nil {
		return err
	}
	if j.Withdrawn() {
		return &Error{Transient: true, Detail: fmt.Sprintf("the keys or the settings of the issuer of user %.100q have changed; send the request again", j.User)}
	}
	return nil
}

// CheckExpiry returns an *Error if the JWT has expired.
func (j *JWT) CheckExpiry() error {
	now := time.Now()
	if now.Sub(j.Expires) <= JWTClockTolerance {
		return nil
	}
	return &Error{Expired: true, User: j.User, Detail: fmt.Sprintf("the JWT expired at %s; this member's time is %s",
		j.Expires.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))}
}
