package jwt_test

import (
	"cmp"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"

	"holt/internal/service/login"
	"holt/internal/service/login/jwt"
	"holt/internal/service/login/jwt/jwttest"
)

// wantRecheck checks whether a login must be verified again.
func (m *member) wantRecheck(id *login.Identity, want bool) {
	m.t.Helper()
	err, _ := errors.AsType[*login.Error](m.Check(id))
	if (err != nil) != want || (err != nil && !err.Transient) {
		m.t.Errorf("Check(%s) = %#v, want %s", identities(id), err, map[bool]string{false: "nil", true: "a transient error"}[want])
	}
}

// Changes to the issuers file and the key file take effect without a restart. Removing a key, an audience or an issuer
// invalidates the affected logins. Broken or half-written files are ignored.
func TestChangedFilesAreReloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := jwttest.NewKey("first"), jwttest.NewKey("second")
		path := jwttest.WriteIssuers(t, first)
		m, entry := newMember(t, path), string(must(os.ReadFile(path)))
		rewrite := func(text string) {
			t.Logf("the issuers file becomes %q", text)
			jwttest.WriteFile(t, path, text)
			time.Sleep(3 * time.Second)
		}
		old := first.Sign("ann", nil)
		id := m.accept(old)

		// Neither a broken file nor another issuer disturbs a login.
		other := `- {issuer: other, audiences: [holt], prefix: "other:", keys: keys.json}`
		for _, text := range []string{"", "- issuer: [", strings.Replace(entry, "keys.json", "missing.json", 1), entry + other} {
			rewrite(text)
			m.wantRecheck(id, false)
		}
		m.accept(first.Sign("ann", claims{"iss": "other"}))

		// A file that is caught while it is being written is not applied.
		time.Sleep(time.Second / 2)
		jwttest.WriteFile(t, path, other)
		time.Sleep(time.Second)
		rewrite(entry)
		m.wantRecheck(id, false)

		jwttest.WriteKeys(t, path, first, second)
		token := second.Sign("ann", nil)
		rotated := m.accept(token)
		m.wantRecheck(id, false)
		jwttest.WriteKeys(t, path, second)
		time.Sleep(2 * time.Second)
		m.wantRecheck(id, true)
		m.wantRecheck(rotated, false)
		m.reject(old, "not signed with any current key")

		rewrite(strings.Replace(entry, "[holt]", "[production]", 1))
		m.wantRecheck(rotated, true)
		m.reject(token, "audience")
		id = m.accept(second.Sign("ann", claims{"aud": "production"}))
		rewrite("[]")
		m.wantRecheck(id, true)
		m.reject(token, "is not in this member's")
	})
}

// provider is an OIDC provider on HTTPS. Its responses map paths to bodies, in which $URL stands for its own URL.
type provider struct {
	*httptest.Server
	responses map[string]string
	strayed   atomic.Bool // whether /elsewhere was requested
}

func (p *provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/elsewhere" {
		p.strayed.Store(true)
	}
	switch body := strings.ReplaceAll(p.responses[r.URL.Path], "$URL", "https://"+r.Host); body {
	case "":
		w.WriteHeader(http.StatusForbidden)
	case "unavailable":
		w.WriteHeader(http.StatusServiceUnavailable)
	case "redirect":
		http.Redirect(w, r, "/elsewhere", http.StatusFound)
	default:
		io.WriteString(w, body)
	}
}

// lines is a log that hands each line to the test.
type lines chan string

func (l lines) Write(line []byte) (int, error) {
	select {
	case l <- string(line):
	default:
	}
	return len(line), nil
}

// Keys are fetched over verified HTTPS from the configured or discovered URL. Redirects, downgrades and invalid responses
// are logged and rejected, and URLs in a JWT's header are never requested.
func TestKeysComeOnlyFromTrustedURLs(t *testing.T) {
	const discovery, document = "/.well-known/openid-configuration", `{"issuer":"$URL","jwks_uri":"$URL/keys"}`
	key, stranger := jwttest.NewKey("k"), jwttest.NewKey("stranger")
	for _, c := range []struct {
		name, settings, document, keys string
		logged                         string // a part of the warning, or "" if the keys are used
	}{
		{name: "discovery", settings: "ca: ca.pem", document: document},
		{name: "a URL of keys", settings: `ca: ca.pem, keys: "$URL/keys"`},
		{"an unknown CA", "", document, "", "unknown authority"},
		{"a login is needed", "ca: ca.pem", "", "", "readable without a login"},
		{"another issuer's document", "ca: ca.pem", `{"issuer":"https://other.example","jwks_uri":"$URL/elsewhere"}`, "", "describes the issuer"},
		{"a downgrade to HTTP", "ca: ca.pem", `{"issuer":"$URL","jwks_uri":"$PLAIN/elsewhere"}`, "", "must use https"},
		{"a local file", "ca: ca.pem", `{"issuer":"$URL","jwks_uri":"keys.json"}`, "", "is not a URL"},
		{"a redirected document", "ca: ca.pem", "redirect", "", "redirects are not followed"},
		{"redirected keys", "ca: ca.pem", document, "redirect", "redirects are not followed"},
		{"an outage", "ca: ca.pem", document, "unavailable", "status 503"},
		{"a page instead of keys", "ca: ca.pem", document, "<html>", "not a JWKS"},
		{"a shared secret", "ca: ca.pem", document, `{"keys":[{"kty":"oct","kid":"k","k":"c2VjcmV0"}]}`, "no public signing key"},
		{"oversized keys", "ca: ca.pem", document, strings.Repeat(" ", jwt.MaxDocumentBytes+1), "is larger than"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := &provider{}
			p.Server = httptest.NewUnstartedServer(p)
			p.Config.ErrorLog = log.New(io.Discard, "", 0)
			p.responses = map[string]string{
				discovery:    strings.ReplaceAll(c.document, "$PLAIN", "http://"+p.Listener.Addr().String()),
				"/keys":      cmp.Or(c.keys, string(jwttest.KeySet(key))),
				"/elsewhere": string(jwttest.KeySet(key, stranger)),
			}
			p.StartTLS()
			defer p.Close()
			path := jwttest.WriteIssuers(t, key)
			jwttest.WriteFile(t, filepath.Join(filepath.Dir(path), "ca.pem"), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate().Raw})))
			jwttest.WriteFile(t, path, strings.ReplaceAll(`[{issuer: "$URL", audiences: [holt], prefix: "p:", `+c.settings+`}]`, "$URL", p.URL))
			logged := make(lines, 1)
			v := must(jwt.Open(path, slog.New(slog.NewTextHandler(logged, nil))))
			var wg sync.WaitGroup
			wg.Go(func() { v.Run(t.Context()) })
			t.Cleanup(wg.Wait)

			token := key.Sign("ann", claims{"iss": p.URL})
			_, err := v.Verify(t.Context(), token)
			if c.logged != "" {
				if line := <-logged; err == nil || !strings.Contains(line, c.logged) {
					t.Errorf("Verify() = %v with the log %q, want an error and %q", err, line, c.logged)
				}
			}
			for deadline := time.Now().Add(time.Minute); c.logged == "" && err != nil; _, err = v.Verify(t.Context(), token) {
				time.Sleep(100 * time.Millisecond)
				if time.Now().After(deadline) { // A busy machine can exceed KeyFetchWait.
					t.Fatalf("Verify() = %v, want success within a minute", err)
				}
			}
			payload := fmt.Appendf(nil, `{"iss":%q,"aud":"holt","sub":"ann","exp":9e9}`, p.URL)
			pointing := stranger.SignRaw(payload, map[jose.HeaderKey]any{"jku": p.URL + "/elsewhere", "x5u": p.URL + "/elsewhere"})
			if _, err := v.Verify(t.Context(), pointing); err == nil || p.strayed.Load() {
				t.Errorf("Verify() = %v; an untrusted URL was requested: %t, want an error and false", err, p.strayed.Load())
			}
		})
	}
}

// Any change to an issuer's entry ends its logins, and the keys that the new entry names are kept up to date.
func TestEveryFieldOfAnIssuerIsReloaded(t *testing.T) {
	for old, replacement := range map[string]string{
		`"sso:"`: `"staff:"`, "claim: groups": "claim: roles", "keys:": "user_claim: iss, keys:", "keys.json": "other.json",
	} {
		synctest.Test(t, func(t *testing.T) {
			t.Logf("%s becomes %s", old, replacement)
			key := jwttest.NewKey("k")
			path := jwttest.WriteIssuers(t, key)
			other := filepath.Join(filepath.Dir(path), "other.json")
			jwttest.WriteFile(t, other, string(jwttest.KeySet(key)))
			m := newMember(t, path)
			id := m.accept(key.Sign("ann", nil))
			jwttest.WriteFile(t, path, strings.Replace(string(must(os.ReadFile(path))), old, replacement, 1))
			time.Sleep(3 * time.Second)
			m.wantRecheck(id, true)

			id = m.accept(key.Sign("ann", nil))
			jwttest.WriteKeys(t, path)
			jwttest.WriteFile(t, other, string(jwttest.KeySet()))
			time.Sleep(3 * time.Second)
			m.wantRecheck(id, true)
		})
	}
}

// An edited entry keeps the keys that the member has, even if they cannot be read now. A removed issuer is no longer contacted.
func TestKeysLastAsLongAsTheirIssuerIsListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := jwttest.NewKey("k")
		path := jwttest.WriteIssuers(t, key)
		issuer := &remoteIssuer{}
		v := must(jwt.Open(path, slog.New(slog.DiscardHandler)))
		v.FetchKeysWith(issuer.fetch)
		go v.Run(t.Context())
		jwttest.WriteKeys(t, path)
		jwttest.WriteFile(t, path, strings.Replace(string(must(os.ReadFile(path))), "[holt]", "[production]", 1))
		time.Sleep(3 * time.Second)
		if _, err := v.Verify(t.Context(), key.Sign("ann", claims{"aud": "production"})); err != nil {
			t.Errorf("Verify() with the new audience = %v, want nil", err)
		}
		jwttest.WriteFile(t, path, "[]")
		time.Sleep(3 * time.Second)
		before := issuer.fetches.Load()
		time.Sleep(2 * jwt.FetchTimeout)
		if n := issuer.fetches.Load() - before; n > 0 {
			t.Errorf("the keys of the removed issuer were fetched %d times, want 0", n)
		}
	})
}
