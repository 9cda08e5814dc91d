package jwt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/json" // Unlike encoding/json, it is case-sensitive and rejects duplicate names.
	"github.com/go-jose/go-jose/v4/jwt"

	"holt/internal/service/login"
)

// algorithms are the accepted signature algorithms. All are asymmetric, so a member cannot issue JWTs itself, and a
// public key cannot be mistaken for a shared secret.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// types are the accepted values of the header typ. Other JWTs of an issuer, such as logout tokens, are not logins.
var types = []string{"", "jwt", "jose", "at+jwt"}

// token is a parsed JWT whose signature has not necessarily been verified.
type token struct {
	jwt.Claims
	signed *jose.JSONWebSignature
	all    map[string]any // all claims, including the registered ones
}

func rejectf(format string, args ...any) *login.Error {
	return &login.Error{Detail: fmt.Sprintf(format, args...)}
}

// Verify implements login.JWTVerifier. Its errors explain the rejection without quoting the JWT. They name the user and
// the accepted audiences only if the signature is valid.
func (v *Verifier) Verify(ctx context.Context, text string) (*login.JWT, error) {
	t, err := parseToken(text)
	if err != nil {
		return nil, err
	}
	verified := &login.JWT{IssuedAt: t.IssuedAt.Time(), Expires: t.Expiry.Time()}
	expired := verified.CheckExpiry()
	iss := (*v.issuers.Load())[t.Issuer]
	if iss == nil {
		err := rejectf("the issuer %.200q of the JWT is not in this member's HOLT_JWT_ISSUERS_FILE", t.Issuer)
		err.Expired = expired != nil
		return nil, err
	}
	signer, err := iss.signerOf(ctx, t, expired)
	if err != nil {
		return nil, err
	}
	verified.Withdrawn = func() bool { return signer.withdrawn.Load() || iss.replaced.Load() }
	var invalid *login.Error
	if verified.User, invalid = iss.userOf(t); invalid == nil {
		verified.Groups, invalid = iss.groupsOf(t)
	}
	if err := verified.CheckExpiry(); err != nil {
		return nil, err
	}
	if invalid = cmp.Or(iss.checkUse(t), iss.checkRequiredClaims(t), invalid); invalid != nil {
		invalid.User = verified.User
		return nil, invalid
	}
	return verified, nil
}

// parseToken parses a JWT and checks what needs no configuration. The library's errors are not passed on, because they
// can quote their input.
func parseToken(text string) (*token, error) {
	signed, err := jose.ParseSignedCompact(text, algorithms)
	if wrong, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		return nil, rejectf("the JWT uses the algorithm %.20q; it must be signed with RSA, ECDSA or Ed25519", wrong.Got)
	}
	if err != nil {
		return nil, rejectf("the JWT is malformed; it must be three base64url parts that are separated by dots")
	}
	t := &token{signed: signed}
	payload := signed.UnsafePayloadWithoutVerification()
	typ, _ := signed.Signatures[0].Protected.ExtraHeaders[jose.HeaderType].(string)
	switch {
	case !slices.Contains(types, strings.TrimPrefix(strings.ToLower(typ), "application/")):
		return nil, rejectf("the JWT has the type %.40q, which is not meant for logins", typ)
	case json.Unmarshal(payload, &t.Claims) != nil || json.Unmarshal(payload, &t.all) != nil:
		return nil, rejectf("the claims of the JWT are malformed")
	case t.Issuer == "":
		return nil, rejectf("the JWT has no issuer (the claim iss)")
	case t.Expiry == nil:
		return nil, rejectf("the JWT has no expiry (the claim exp)")
	}
	return t, nil
}

// signerOf returns the key that signed t. expired is the error for t's expiry, or nil.
func (iss *issuer) signerOf(ctx context.Context, t *token, expired error) (*key, error) {
	known := iss.keys.current.Load()
	signer, named := findSigner(known.keys, t.signed)
	upToDate := false
	if signer == nil && !named {
		if expired != nil { // An issuer retires a key once its JWTs have expired, so this is no sign of forgery.
			return nil, expired
		}
		upToDate = iss.keys.refresh(ctx)
		if latest := iss.keys.current.Load(); latest != known {
			known = latest
			signer, named = findSigner(known.keys, t.signed)
		}
	}
	// An issuer publishes a key before it signs with it, so keys that are newer than the JWT settle the matter too.
	upToDate = upToDate || t.IssuedAt != nil && known.asOf.Sub(t.IssuedAt.Time()) > login.JWTClockTolerance
	switch {
	case signer != nil:
		return signer, nil
	case named:
		return nil, rejectf("the signature of the JWT is invalid")
	case upToDate:
		return nil, rejectf("the JWT is not signed with any current key of the issuer %q", t.Issuer)
	}
	err := rejectf("this member does not know the key of the JWT, and cannot fetch the keys of the issuer %q now; its log reports any error", t.Issuer)
	err.Transient = true
	return nil, err
}

// checkUse returns an error unless t is meant for this service, and has become valid.
func (iss *issuer) checkUse(t *token) *login.Error {
	if !slices.ContainsFunc(iss.audiences, t.Audience.Contains) {
		return rejectf("the audience of the JWT is %.200s, but this member accepts only %q", fmt.Sprintf("%q", []string(t.Audience)), iss.audiences)
	}
	now := time.Now()
	for _, start := range []*jwt.NumericDate{t.NotBefore, t.IssuedAt} {
		if start.Time().Sub(now) > login.JWTClockTolerance {
			return rejectf("the JWT is not valid before %s; this member's time is %s", start.Time().UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
		}
	}
	return nil
}
