package jwt_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holt/internal/service/login/jwt"
	"holt/internal/service/login/jwt/jwttest"
)

// Each fetch of the signing keys authenticates with the token that is currently in token_file. If no issuer is
// configured, only JWTs from that token's issuer are accepted.
func TestKeysAreFetchedWithTheCurrentTokenFile(t *testing.T) {
	var current atomic.Pointer[jwttest.Key]
	var accepted atomic.Value
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != accepted.Load() {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.Write(jwttest.KeySet(*current.Load()))
	}))
	defer server.Close()
	path := filepath.Join(t.TempDir(), "issuers.yaml")
	jwttest.WriteFile(t, path, `[{keys: "`+server.URL+`", token_file: token, audiences: [holt], prefix: "k8s:"}]`)

	var verifier *jwt.Verifier
	for _, key := range []jwttest.Key{jwttest.NewKey("first"), jwttest.NewKey("second")} {
		own := key.Sign("holt", claims{"aud": "api"})
		current.Store(&key)
		accepted.Store("Bearer " + own)
		jwttest.WriteFile(t, filepath.Join(filepath.Dir(path), "token"), "\ufeff"+own+"\r\n")
		if verifier == nil {
			verifier = jwttest.Verifier(t, path)
		}
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
			_, err := verifier.Verify(t.Context(), key.Sign("ann", nil))
			if err == nil {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("Verify() with the key %s = %v, want success within a minute", key.ID, err)
			}
		}
		if _, err := verifier.Verify(t.Context(), key.Sign("ann", claims{"iss": "https://other.example"})); err == nil {
			t.Errorf("Verify() with the key %s accepted an issuer other than that of the token file, want an error", key.ID)
		}
	}
}

func TestTokenFileErrorsAreExplainedWithoutRevealingTheToken(t *testing.T) {
	const keys = `keys: "https://sso.example/keys"`
	for _, c := range []struct{ fields, token, want string }{
		{`issuer: "https://sso.example", token_file: token`, "hunter2", "requires a URL in keys"},
		{`issuer: a, keys: keys.json, token_file: token`, "hunter2", "requires a URL in keys"},
		{`issuer: a, keys: "http://sso.example", token_file: token`, "hunter2", "must use https"},
		{keys + `, token_file: token`, "hunter2", "must contain a JWT"},
		{keys + `, issuer: a, token_file: token`, "hunter2\nhunter3", "one token"},
		{keys + `, issuer: a, token_file: token`, "\n", "one token"},
		{keys + `, issuer: a, token_file: missing`, "", "no such file"},
	} {
		path := filepath.Join(t.TempDir(), "issuers.yaml")
		jwttest.WriteFile(t, path, `[{audiences: [holt], prefix: "k8s:", `+c.fields+`}]`)
		jwttest.WriteFile(t, filepath.Join(filepath.Dir(path), "token"), c.token)
		_, err := jwt.Open(path, slog.New(slog.DiscardHandler))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("Open() with %s and the token %q = %v, want an error with %q and without the token", c.fields, c.token, err, c.want)
		}
	}
}
