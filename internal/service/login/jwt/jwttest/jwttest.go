// Package jwttest issues JWTs for tests.
package jwttest

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"holt/internal/service/login"
	"holt/internal/service/login/jwt"
)

// The settings of the issuers file that WriteIssuers creates.
const (
	Issuer   = "https://sso.example"
	Audience = "holt"
	Prefix   = "sso:"
)

// Claims are the claims of a JWT.
type Claims = map[string]any

// Key is a signing key.
type Key struct {
	ID        string
	Algorithm jose.SignatureAlgorithm
	Private   crypto.Signer
}

// NewKey returns a new ECDSA key with the given ID.
func NewKey(id string) Key {
	return Key{id, jose.ES256, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))}
}

// Sign returns a JWT of Issuer for Audience that is valid for an hour. The given claims are added to those, or replace
// them. A nil value removes a claim.
func (k Key) Sign(user string, claims Claims) string {
	now := time.Now().Unix()
	all := Claims{"iss": Issuer, "aud": Audience, "sub": user, "iat": now, "exp": now + 3600}
	maps.Copy(all, claims)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	return k.SignRaw(must(json.Marshal(all)), nil)
}

// SignRaw signs any payload, with any further headers.
func (k Key) SignRaw(payload []byte, headers map[jose.HeaderKey]any) string {
	key := jose.SigningKey{Algorithm: k.Algorithm, Key: jose.JSONWebKey{Key: k.Private, KeyID: k.ID}}
	signer := must(jose.NewSigner(key, &jose.SignerOptions{ExtraHeaders: headers}))
	return must(must(signer.Sign(payload)).CompactSerialize())
}

// AcceptedUntil returns the claim that makes members accept a JWT until the given time, rounded down to a second.
func AcceptedUntil(end time.Time) Claims {
	return Claims{"exp": end.Add(-login.JWTClockTolerance).Unix()}
}

// KeySet returns the JWKS with the public parts of the keys.
func KeySet(keys ...Key) []byte {
	set := jose.JSONWebKeySet{Keys: []jose.JSONWebKey{}}
	for _, k := range keys {
		set.Keys = append(set.Keys, jose.JSONWebKey{Key: k.Private.Public(), KeyID: k.ID, Algorithm: string(k.Algorithm), Use: "sig"})
	}
	return must(json.Marshal(set))
}

// WriteIssuers writes an issuers file that trusts the keys, and returns its path. Groups are in the claim groups.
func WriteIssuers(t testing.TB, keys ...Key) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "issuers.yaml")
	WriteKeys(t, path, keys...)
	WriteFile(t, path, fmt.Sprintf("- {issuer: %q, audiences: [%s], prefix: %q, keys: keys.json, groups_claim: groups}\n", Issuer, Audience, Prefix))
	return path
}

// WriteKeys replaces the keys of the issuers file at path.
func WriteKeys(t testing.TB, path string, keys ...Key) {
	t.Helper()
	WriteFile(t, filepath.Join(filepath.Dir(path), "keys.json"), string(KeySet(keys...)))
}

// WriteFile replaces a file atomically, as the kubelet replaces a token.
func WriteFile(t testing.TB, path, text string) {
	t.Helper()
	if err := os.WriteFile(path+".new", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

// Verifier opens an issuers file and runs its verifier until the test ends.
func Verifier(t testing.TB, path string) *jwt.Verifier {
	t.Helper()
	v, err := jwt.Open(path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { v.Run(ctx) })
	t.Cleanup(func() { cancel(); wg.Wait() })
	return v
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
