package jwt

import (
	"crypto"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/go-jose/go-jose/v4"

	"holt/internal/base/textfile"
)

// Limits of a key set.
const (
	// MaxKeys limits the signing keys of one issuer. A JWT without a key ID is checked against all of them.
	MaxKeys = 100
	// MinRSABits is the size of the smallest RSA key that is used.
	MinRSABits = 2048
)

var errNoUsableKey = fmt.Errorf("the key set has no public signing key of the type RSA (at least %d bits), ECDSA or Ed25519", MinRSABits)

// key is a public key of an issuer.
type key struct {
	id        string // "" if the key has none
	algorithm string // "" if the key is not restricted to one
	public    crypto.PublicKey
	withdrawn atomic.Bool // whether the issuer no longer publishes the key
}

func (k *key) equal(o *key) bool {
	public, ok := k.public.(interface{ Equal(crypto.PublicKey) bool })
	return ok && k.id == o.id && k.algorithm == o.algorithm && public.Equal(o.public)
}

// parseKeys returns the usable keys of a JSON Web Key Set. It ignores the others, as RFC 7517, section 5, recommends.
func parseKeys(contents []byte) (keys []*key, err error) {
	text, err := textfile.Decode(contents)
	if err != nil {
		return nil, err
	}
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal([]byte(text), &set); err != nil {
		return nil, fmt.Errorf("the key set is not a JWKS: %w", err)
	}
	if set.Keys == nil {
		return nil, errors.New(`the key set is not a JWKS: it has no list "keys"`)
	}
	for _, raw := range set.Keys {
		if jwk, err := parseKey(raw); err == nil && isUsable(&jwk) {
			keys = append(keys, &key{id: jwk.KeyID, algorithm: jwk.Algorithm, public: jwk.Key})
		}
	}
	if len(keys) > MaxKeys {
		return nil, fmt.Errorf("the key set has %d keys; the limit is %d", len(keys), MaxKeys)
	}
	return keys, nil
}

// parseKey parses one JSON Web Key without its certificates and their thumbprints. No signature depends on them, and the
// library would reject a correct key because of a flaw in one of them.
func parseKey(text []byte) (jwk jose.JSONWebKey, err error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(text, &fields); err != nil {
		return jwk, err
	}
	maps.DeleteFunc(fields, func(name string, _ json.RawMessage) bool { return strings.HasPrefix(name, "x5") })
	if text, err = json.Marshal(fields); err == nil {
		err = jwk.UnmarshalJSON(text)
	}
	return jwk, err
}

// isUsable reports whether a key may verify JWTs. A SPIFFE bundle marks such keys with the use jwt-svid.
func isUsable(jwk *jose.JSONWebKey) bool {
	if public, ok := jwk.Key.(*rsa.PublicKey); ok && public.N.BitLen() < MinRSABits {
		return false
	}
	return jwk.IsPublic() && jwk.Valid() && slices.Contains([]string{"", "sig", "jwt-svid"}, jwk.Use)
}

// findSigner returns the key that signed a JWT, or nil. named reports whether one of the keys has the JWT's key ID, in
// which case newer keys would not help.
func findSigner(keys []*key, signed *jose.JSONWebSignature) (signer *key, named bool) {
	header := signed.Signatures[0].Protected
	for _, k := range keys {
		if k.id != "" && header.KeyID != "" {
			if k.id != header.KeyID {
				continue
			}
			named = true
		}
		if k.algorithm != "" && k.algorithm != header.Algorithm {
			continue
		}
		if _, err := signed.Verify(k.public); err == nil {
			return k, named
		}
	}
	return nil, named
}
