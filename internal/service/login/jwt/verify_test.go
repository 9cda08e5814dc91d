package jwt_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"

	"holt/internal/service/login"
	"holt/internal/service/login/jwt/jwttest"
	"holt/raftfsm/acl"
)

type claims = jwttest.Claims

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var rsaKey = sync.OnceValue(func() *rsa.PrivateKey { return must(rsa.GenerateKey(rand.Reader, 2048)) })

// member is an Authenticator that trusts an issuers file and counts failed logins.
type member struct {
	*login.Authenticator
	t        testing.TB
	failures int
}

func newMember(t testing.TB, issuers string) *member {
	m := &member{t: t}
	m.Authenticator = must(login.New(login.Config{JWTs: jwttest.Verifier(t, issuers), OnFailure: func(bool) { m.failures++ }}))
	return m
}

// logIn returns the identity that a bearer token proves, or its rejection.
func (m *member) logIn(token string) (*login.Identity, *login.Error) {
	id := new(login.Identity)
	rejection, _ := errors.AsType[*login.Error](m.Token(m.t.Context(), id, token))
	return id, rejection
}

// accept logs in with a token that must be valid.
func (m *member) accept(token string) *login.Identity {
	m.t.Helper()
	id, err := m.logIn(token)
	if err != nil {
		m.t.Fatalf("Token(%s) = %v, want success", describe(token), err)
	}
	return id
}

// reject logs in with a token that must be rejected for good, with a message that contains want.
func (m *member) reject(token, want string) {
	m.t.Helper()
	if id, err := m.logIn(token); err == nil || err.Transient || !strings.Contains(err.Detail, want) || id.Who() != "" {
		m.t.Errorf("Token(%s) = %#v with the identities %q, want a final error with %q", describe(token), err, identities(id), want)
	}
}

// describe returns the beginning of a JWT's decoded header and claims.
func describe(token string) string {
	header, rest, _ := strings.Cut(token, ".")
	payload, _, _ := strings.Cut(rest, ".")
	h, _ := base64.RawURLEncoding.DecodeString(header)
	p, _ := base64.RawURLEncoding.DecodeString(payload)
	return fmt.Sprintf("%.100s %.200s", h, p)
}

func identities(id *login.Identity) string {
	var all []string
	for one := range id.Who().IDs() {
		all = append(all, one.String())
	}
	return strings.Join(all, " ")
}

func encode(s string) string { return base64.RawURLEncoding.EncodeToString([]byte(s)) }

// Each forged, malformed, expired or otherwise invalid JWT gets a permanent error that gives the reason without quoting
// the JWT, and counts as one failed login. It is also rejected when it is sent as a password.
func TestBadJWTsAreRejectedAndExplained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key, weak := jwttest.Key{ID: "rsa", Algorithm: jose.RS256, Private: rsaKey()}, jwttest.Key{ID: "weak", Algorithm: jose.RS256}
		weak.Private = must(rsa.GenerateKey(rand.Reader, 1024))
		m := newMember(t, jwttest.WriteIssuers(t, key, weak))
		good := key.Sign("ann", nil)
		m.accept(good)
		parts, now := strings.Split(good, "."), time.Now().Unix()
		payload := must(base64.RawURLEncoding.DecodeString(parts[1]))
		withHMAC := func(secret []byte) string {
			input := encode(`{"alg":"HS256","kid":"rsa"}`) + "." + parts[1]
			mac := hmac.New(sha256.New, secret)
			mac.Write([]byte(input))
			return input + "." + encode(string(mac.Sum(nil)))
		}
		der, stranger := must(x509.MarshalPKIXPublicKey(key.Private.Public())), jwttest.NewKey("stranger")
		var manyGroups []string
		for i := range login.MaxJWTGroups + 1 {
			manyGroups = append(manyGroups, fmt.Sprint(i))
		}
		var rejected []string
		for _, c := range []struct{ name, token, want string }{
			{"no algorithm", encode(`{"alg":"none"}`) + "." + parts[1] + ".", `the algorithm "none"`},
			{"no algorithm in mixed case", encode(`{"alg":"nOnE"}`) + "." + parts[1] + ".", `the algorithm "nOnE"`},
			{"no signature", parts[0] + "." + parts[1] + ".", "signature of the JWT is invalid"},
			{"two parts", parts[0] + "." + parts[1], "malformed"},
			{"five parts", good + ".a.b", "malformed"},
			{"truncated", good[:len(good)-8], "signature of the JWT is invalid"},
			{"HMAC with the public key in DER", withHMAC(der), `the algorithm "HS256"`},
			{"HMAC with the public key in PEM", withHMAC(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})), `the algorithm "HS256"`},
			{"changed claims", parts[0] + "." + strings.Split(key.Sign("bob", nil), ".")[1] + "." + parts[2], "signature of the JWT is invalid"},
			{"another key with the same ID", jwttest.NewKey("rsa").Sign("ann", nil), "signature of the JWT is invalid"},
			{"an algorithm other than the key's", jwttest.Key{ID: "rsa", Algorithm: jose.PS256, Private: rsaKey()}.Sign("ann", nil), "signature of the JWT is invalid"},
			{"an unknown key", stranger.Sign("ann", nil), "not signed with any current key"},
			{"a key embedded in the header", stranger.SignRaw(payload, map[jose.HeaderKey]any{"jwk": jose.JSONWebKey{Key: stranger.Private.Public()}}), "not signed with any current key"},
			{"a weak key", weak.Sign("ann", nil), "not signed with any current key"},
			{"an unknown critical header", key.SignRaw(payload, map[jose.HeaderKey]any{"crit": []string{"x"}, "x": 1}), "signature of the JWT is invalid"},
			{"a logout token", key.SignRaw(payload, map[jose.HeaderKey]any{"typ": "logout+jwt"}), `the type "logout+jwt"`},
			{"another issuer", key.Sign("ann", claims{"iss": "https://other.example"}), `the issuer "https://other.example"`},
			{"the issuer with a slash", key.Sign("ann", claims{"iss": jwttest.Issuer + "/"}), "is not in this member's"},
			{"no issuer", key.Sign("ann", claims{"iss": nil, "ISS": jwttest.Issuer}), "no issuer"},
			{"another audience", key.Sign("ann", claims{"aud": []string{"vault", "holt2"}}), `is ["vault" "holt2"], but this member accepts only ["holt"]`},
			{"no audience", key.Sign("ann", claims{"aud": nil}), "the audience of the JWT is []"},
			{"expired", key.Sign("ann", claims{"exp": now - 11}), "expired at 1999-12-31T23:59:49Z; this member's time is 2000-01-01T00:00:00Z"},
			{"no expiry", key.Sign("ann", claims{"exp": nil}), "no expiry"},
			{"an expiry that overflows", key.Sign("ann", claims{"exp": 1e300}), "claims of the JWT are malformed"},
			{"not yet valid", key.Sign("ann", claims{"nbf": now + 11}), "not valid before"},
			{"issued in the future", key.Sign("ann", claims{"iat": now + 11}), "not valid before"},
			{"oversized", key.Sign("ann", claims{"padding": strings.Repeat("x", login.MaxJWTBytes)}), "the limit is 16384"},
			{"a repeated claim", key.SignRaw(append([]byte(`{"sub":"root",`), payload[1:]...), nil), "claims of the JWT are malformed"},
			{"claims that are not an object", key.SignRaw([]byte(`[]`), nil), "claims of the JWT are malformed"},
			{"no user", key.Sign("", nil), "names no user"},
			{"a control character in the user", key.Sign("ann\x00by root", nil), "control characters"},
			{"a long user", key.Sign(strings.Repeat("a", 512), nil), "at most 512 bytes"},
			{"a control character in a group", key.Sign("ann", claims{"groups": []string{"a\nb"}}), "control characters"},
			{"a group that is not a string", key.Sign("ann", claims{"groups": []any{"a", 1}}), "list of strings"},
			{"too many groups", key.Sign("ann", claims{"groups": manyGroups}), "has 501 groups"},
		} {
			before := m.failures
			id, err := m.logIn(c.token)
			if err == nil || err.Transient || !strings.Contains(err.Detail, c.want) || id.Who() != "" || m.failures != before+1 {
				t.Errorf("%s: Token() = %#v with the identities %q and %d failed logins, want a final error with %q, no identity and 1", c.name, err, identities(id), m.failures-before, c.want)
				continue
			}
			for part := range strings.SplitSeq(c.token, ".") {
				if len(part) > 8 && strings.Contains(err.Detail, part[:8]) {
					t.Errorf("%s: the error %q quotes the JWT", c.name, err)
				}
			}
			rejected = append(rejected, c.token)
		}
		for i, token := range rejected {
			var id login.Identity
			if m.Password(t.Context(), &id, "ann", token, netip.Addr{}) == nil {
				t.Errorf("case %d was accepted as a password, with the identities %q", i, identities(&id))
			}
		}
	})
}

// A JWT that names root, the members' own user or the group superusers yields only names with the issuer's prefix, and
// no superuser or member privileges.
func TestAJWTCannotImitateLocalNames(t *testing.T) {
	key := jwttest.NewKey("k")
	m := newMember(t, jwttest.WriteIssuers(t, key))
	for _, user := range []string{"root", login.MemberUser} {
		id := m.accept(key.Sign(user, claims{"groups": []string{"superusers", "x,group:superusers", "superusers", ""}}))
		want := "user:sso:" + user + " group:sso:superusers group:sso:x,group:superusers"
		if got := identities(id); got != want || id.IsSuperuser() || id.IsMember() || id.Who().Super() {
			t.Errorf("the identities are %q with IsSuperuser() = %t, IsMember() = %t and Super() = %t, want %q without privileges",
				got, id.IsSuperuser(), id.IsMember(), id.Who().Super(), want)
		}
	}
}

// An identity is still valid with both the most and longest names that a JWT may have and the longest certificate subject.
// A JWT with one more byte is rejected.
func TestTheLargestJWTFitsBesideACertificate(t *testing.T) {
	key, prefix := jwttest.NewKey("k"), strings.Repeat("p", 29)+":"
	path := jwttest.WriteIssuers(t, key)
	jwttest.WriteFile(t, path, fmt.Sprintf(`[{issuer: %q, audiences: holt, prefix: %q, keys: keys.json, groups_claim: groups}]`, jwttest.Issuer, prefix))
	m := newMember(t, path)
	var groups []string
	for i := range login.MaxJWTGroups {
		groups = append(groups, fmt.Sprintf("%010d", i))
	}
	user := strings.Repeat("u", login.MaxJWTNameBytes-len(groups)*len(prefix+groups[0])-len(prefix))
	m.reject(key.Sign(user+"u", claims{"groups": groups}), "has 500 groups and 20481 bytes")
	id := m.accept(key.Sign(user, claims{"groups": groups}))
	id.Peer = netip.IPv6Loopback()
	subject := pkix.Name{CommonName: strings.Repeat("c", acl.MaxIDBytes-len("CN="))}
	leaf := &x509.Certificate{RawSubject: must(asn1.Marshal(subject.ToRDNSequence())), NotAfter: time.Now().Add(time.Hour)}
	if err := errors.Join(m.Certificate(id, leaf), id.Who().Validate()); err != nil {
		t.Errorf("adding a certificate to the largest JWT failed: %v, want a valid identity", err)
	}
}

func TestEveryAsymmetricAlgorithmIsAccepted(t *testing.T) {
	_, ed, _ := ed25519.GenerateKey(rand.Reader)
	keys := []jwttest.Key{
		jwttest.NewKey(""),
		{ID: "a", Algorithm: jose.ES384, Private: must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader))},
		{ID: "b", Algorithm: jose.ES512, Private: must(ecdsa.GenerateKey(elliptic.P521(), rand.Reader))},
		{ID: "c", Algorithm: jose.EdDSA, Private: ed},
	}
	for _, algorithm := range []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512} {
		keys = append(keys, jwttest.Key{ID: "shared", Algorithm: algorithm, Private: rsaKey()})
	}
	m := newMember(t, jwttest.WriteIssuers(t, keys...))
	for _, key := range keys {
		m.accept(key.Sign("ann", claims{"aud": []string{"vault", "holt"}}))
		key.ID = ""
		m.accept(key.Sign("ann", nil))
	}
}

// The settings user_claim and groups_claim select the claims, which may be nested, that give a login's user and groups.
// A JWT is rejected if its user claim is not a string, or is an email address that the issuer marks as unverified.
func TestClaimsGiveTheUserAndTheGroups(t *testing.T) {
	key := jwttest.NewKey("k")
	pod := claims{"kubernetes.io": claims{"namespace": "pay", "serviceaccount": claims{"name": "billing"}}}
	for _, c := range []struct {
		settings string
		claims   claims
		want     string // the identities, or a part of the error
	}{
		{"", claims{"groups": []string{"pay"}, "": "empty"}, "user:p:ann"},
		{"groups_claim: groups", nil, "user:p:ann"},
		{"groups_claim: groups", claims{"groups": []string{"pay", "Domain Admins"}}, "user:p:ann group:p:Domain Admins group:p:pay"},
		{"groups_claim: realm_access.roles", claims{"realm_access": claims{"roles": []string{"ops"}}}, "user:p:ann group:p:ops"},
		{`groups_claim: "https://a.example/roles"`, claims{"https://a.example/roles": []string{"ops"}}, "user:p:ann group:p:ops"},
		{"user_claim: kubernetes.io.serviceaccount.name, groups_claim: kubernetes.io.namespace", pod, "user:p:billing group:p:pay"},
		{"", claims{"sub": "spiffe://example.org/pay/billing"}, "user:p:spiffe://example.org/pay/billing"},
		{"user_claim: email", claims{"email": "a@example.org", "email_verified": true}, "user:p:a@example.org"},
		{"user_claim: email", claims{"email": "a@example.org", "email_verified": false}, "the issuer has not verified the email address in the JWT"},
		{"user_claim: email", claims{"email": "a@example.org", "email_verified": []bool{true}}, "the issuer has not verified the email address in the JWT"},
		{"user_claim: email", claims{"email": "a@example.org", "email_verified": "true"}, "user:p:a@example.org"},
		{"user_claim: email", claims{"email": "a@example.org"}, "user:p:a@example.org"},
		{"", claims{"email_verified": false}, "user:p:ann"},
		{"user_claim: kubernetes.io", pod, `the JWT names no user: its claim "kubernetes.io" must be a string that is not empty`},
	} {
		path := jwttest.WriteIssuers(t, key)
		jwttest.WriteFile(t, path, fmt.Sprintf(`[{issuer: %q, audiences: holt, prefix: "p:", keys: keys.json, %s}]`, jwttest.Issuer, c.settings))
		id, err := newMember(t, path).logIn(key.Sign("ann", c.claims))
		got := identities(id)
		if err != nil {
			got = err.Detail
		}
		if got != c.want {
			t.Errorf("with the settings %q and the claims %v, the login gives %q, want %q", c.settings, c.claims, got, c.want)
		}
	}
}

// A JWT is accepted from 10 s before its nbf time until 10 s after its exp time, and rejected outside that period. An
// existing login becomes invalid at the end of the period.
func TestAJWTIsValidWithinTheClockTolerance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key, now := jwttest.NewKey("k"), time.Now().Unix()
		m := newMember(t, jwttest.WriteIssuers(t, key))
		token := key.Sign("ann", claims{"nbf": now + 11, "exp": now + 60})
		m.reject(token, "not valid before")
		time.Sleep(time.Second)
		id := m.accept(token)
		time.Sleep(69 * time.Second)
		m.accept(token)
		if m.Check(id) != nil || !m.CheckQuickly(id) {
			t.Errorf("10 s after the expiry, Check() = %v and CheckQuickly() = %t, want nil and true", m.Check(id), m.CheckQuickly(id))
		}
		time.Sleep(time.Millisecond)
		m.reject(token, "expired")
		if m.Check(id) == nil || m.CheckQuickly(id) {
			t.Errorf("more than 10 s after the expiry, Check() = %v and CheckQuickly() = %t, want an error and false", m.Check(id), m.CheckQuickly(id))
		}
	})
}

// A JWT that is sent in the password or the user field logs in as the JWT's own user, regardless of the user name that
// is sent with it.
func TestTheUserNameBesideAJWTIsIgnored(t *testing.T) {
	key := jwttest.NewKey("k")
	m, token := newMember(t, jwttest.WriteIssuers(t, key)), key.Sign("ann", nil)
	for _, c := range [][2]string{{"bob", token}, {"", token}, {"sso:ann", token + "\n"}, {login.MemberUser, token}, {token, ""}, {"sso", "ann:" + token}} {
		var id login.Identity
		if err := m.Password(t.Context(), &id, c[0], c[1], netip.Addr{}); err != nil || identities(&id) != "user:sso:ann" {
			t.Errorf("Password(%.12q, %.12q) = %v with the identities %q, want a login as user:sso:ann", c[0], c[1], err, identities(&id))
		}
	}
}

// When a client resends all of its JWTs, the most recently issued one determines its groups, and the later expiry breaks a
// tie. Expired JWTs do not count as failed logins, but a forged one does.
func TestTheNewestJWTOfAUserPrevailsInAnyOrder(t *testing.T) {
	key, now := jwttest.NewKey("k"), time.Now().Unix()
	m := newMember(t, jwttest.WriteIssuers(t, key))
	tokens := []string{
		jwttest.NewKey("retired").Sign("ann", claims{"exp": now - 900}),
		key.Sign("ann", claims{"iss": "https://former.example", "exp": now - 900}),
		key.Sign("ann", claims{"aud": "former", "exp": now - 900}),
		key.Sign("bob", claims{"exp": now - 900}),
		key.Sign("ann", claims{"iat": now - 60, "exp": now + 7200, "groups": "admins"}),
		key.Sign("ann", claims{"iat": now, "exp": now + 1800, "groups": "shorter"}),
		key.Sign("ann", claims{"iat": now, "exp": now + 3600, "groups": "pay"}),
	}
	for range 2 {
		var id login.Identity
		for _, token := range slices.Repeat(tokens, 3) {
			if err := m.ZooKeeperDigest(t.Context(), &id, "x:"+token, netip.Addr{}); err != nil {
				t.Fatalf("ZooKeeperDigest() = %v, want nil", err)
			}
		}
		if got, want := identities(&id), "user:sso:ann group:sso:pay"; got != want || m.failures != 0 {
			t.Errorf("the identities are %q after %d failures, want %q after none", got, m.failures, want)
		}
		slices.Reverse(tokens)
	}
	forged := jwttest.NewKey("k").Sign("ann", nil)
	if err := m.ZooKeeperDigest(t.Context(), new(login.Identity), "x:"+forged, netip.Addr{}); err == nil || m.failures != 1 {
		t.Errorf("a forged JWT: ZooKeeperDigest() = %v with %d failed logins, want an error and 1", err, m.failures)
	}
}

// countingVerifier counts the JWTs that reach a verifier.
type countingVerifier struct {
	login.JWTVerifier
	calls int
}

func (v *countingVerifier) Verify(ctx context.Context, token string) (*login.JWT, error) {
	v.calls++
	return v.JWTVerifier.Verify(ctx, token)
}

// An expired JWT in a ZooKeeper digest login is skipped without an error and without calling the verifier. A JWT that
// expired within the clock tolerance still logs in.
func TestAResentExpiredJWTCostsNoSignatureCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key, now := jwttest.NewKey("k"), time.Now().Unix()
		verifier := &countingVerifier{JWTVerifier: jwttest.Verifier(t, jwttest.WriteIssuers(t, key))}
		a := must(login.New(login.Config{JWTs: verifier}))
		var id login.Identity
		err := a.ZooKeeperDigest(t.Context(), &id, "jwt:"+key.Sign("ann", claims{"exp": now - 11}), netip.Addr{})
		if err != nil || verifier.calls != 0 || !id.HasOnlyExpiredJWTs() {
			t.Errorf("with an expired JWT, ZooKeeperDigest() = %v after %d signature checks with HasOnlyExpiredJWTs() = %t, want nil, 0 and true", err, verifier.calls, id.HasOnlyExpiredJWTs())
		}
		err = a.ZooKeeperDigest(t.Context(), &id, "jwt:"+key.Sign("ann", claims{"exp": now - 10}), netip.Addr{})
		if err != nil || !id.Verified() {
			t.Errorf("with a JWT within the clock tolerance, ZooKeeperDigest() = %v with the identities %q, want a login", err, identities(&id))
		}
	})
}

func TestIdempotencyKeysAreScopedByUserRatherThanByJWT(t *testing.T) {
	key := jwttest.NewKey("k")
	m := newMember(t, jwttest.WriteIssuers(t, key))
	first, second, other := m.accept(key.Sign("ann", nil)), m.accept(key.Sign("ann", claims{"groups": "pay"})), m.accept(key.Sign("bob", nil))
	if first.ScopeKey("k") != second.ScopeKey("k") || first.ScopeKey("k") == other.ScopeKey("k") {
		t.Errorf("the keys are %q, %q and %q, want only the first two to be equal", first.ScopeKey("k"), second.ScopeKey("k"), other.ScopeKey("k"))
	}
}

// FuzzClaims signs arbitrary claims. Whatever they are, an accepted JWT yields only prefixed names that fit in a log entry.
func FuzzClaims(f *testing.F) {
	key := jwttest.NewKey("k")
	m := newMember(f, jwttest.WriteIssuers(f, key))
	const valid = `{"iss":"https://sso.example","aud":"holt","exp":9e9,`
	for _, seed := range []string{`"sub":"ann"}`, `"sub":":","groups":["superusers",""]}`, `"sub":"\ud800","groups":{"a":1}}`, `"nbf":-9e17,"sub":1}`} {
		f.Add([]byte(valid + seed))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		var id login.Identity
		if m.Token(t.Context(), &id, key.SignRaw(append([]byte{}, payload...), nil)) != nil {
			return
		}
		for one := range id.Who().IDs() {
			if !strings.HasPrefix(one.Name, jwttest.Prefix) || id.Who().Validate() != nil {
				t.Errorf("the claims gave the identity %q with Validate() = %v, want the issuer's prefix and nil", one, id.Who().Validate())
			}
		}
	})
}

// FuzzToken checks that a text is accepted only if it has the claims that the issuer signed.
func FuzzToken(f *testing.F) {
	key := jwttest.NewKey("k")
	m := newMember(f, jwttest.WriteIssuers(f, key))
	f.Add(key.Sign("ann", nil))
	f.Add(encode(`{"alg":"ES256","b64":false,"crit":["b64"]}`) + "." + encode(`{"iss":"https://sso.example","exp":1}`) + ".")
	f.Fuzz(func(t *testing.T, token string) {
		var id login.Identity
		if err := m.Token(t.Context(), &id, token); err == nil && identities(&id) != "user:sso:ann" {
			t.Errorf("the token gave the identities %q, want only user:sso:ann", identities(&id))
		}
	})
}

// The log names the user of a genuine JWT that is rejected. An expired JWT is reported as such even if its key or issuer is gone.
func TestARejectionNamesTheUserOrTheExpiry(t *testing.T) {
	key := jwttest.NewKey("k")
	m := newMember(t, jwttest.WriteIssuers(t, key))
	if _, err := m.logIn(key.Sign("ann", claims{"aud": "vault"})); err == nil || err.User != "sso:ann" {
		t.Errorf("Token() with another audience = %#v, want an error for the user sso:ann", err)
	}
	for _, token := range []string{jwttest.NewKey("retired").Sign("ann", claims{"exp": 1}), key.Sign("ann", claims{"exp": 1, "iss": "former"})} {
		if _, err := m.logIn(token); err == nil || !err.Expired {
			t.Errorf("Token(%s) = %#v, want an expiry", describe(token), err)
		}
	}
}
