package login

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4/json" // It is case-sensitive, like the verifier.

	"holt/raftfsm/acl"
)

// Limits of a JWT.
const (
	// MaxJWTBytes limits the length of a JWT.
	MaxJWTBytes = 16 << 10
	// MaxJWTGroups limits the groups of a JWT, and MaxJWTNameBytes the total length of its prefixed user and group names.
	// They leave space in an acl.Who for a certificate and an address.
	MaxJWTGroups    = 500
	MaxJWTNameBytes = 20 << 10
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

// claimsToHaveExpired reports whether token is a JWT whose own claims say that it has expired. Such a JWT grants nothing
// even if it is genuine, so its signature need not be checked.
func claimsToHaveExpired(token string) bool {
	parts := strings.SplitN(token, ".", 3)
	if len(parts) != 3 || len(token) > MaxJWTBytes {
		return false
	}
	var claims struct {
		Expiry *float64 `json:"exp"`
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Expiry == nil {
		return false
	}
	return *claims.Expiry < float64(time.Now().Add(-JWTClockTolerance).Unix())
}

// countFailure counts err as a failed login if the client is at fault, and returns it.
func (a *Authenticator) countFailure(err error) error {
	if rejection, ok := errors.AsType[*Error](err); ok && !rejection.Transient {
		a.countRejection(rejection.User)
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
