package jwt

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"holt/internal/base/textfile/textfiletest"
)

const exampleFile = `# The company's provider
- issuer: https://sso.example
  audiences: [holt]
  ca: ca.pem
  prefix: "sso:"
`

const exampleJSON = "[\n\t{\n\t\t\"issuer\": \"https:\\/\\/sso.example\",\n\t\t\"audiences\": [\"holt\"],\n\t\t\"ca\": \"/etc/holt/ca.pem\",\n" +
	"\t\t\"keys\": null,\n\t\t\"prefix\": \"sso:\"\n\t}\n]\n"

func TestEquivalentIssuersFilesParseToTheSameConfig(t *testing.T) {
	want := issuerConfig{source: keySource{issuer: "https://sso.example", ca: "/etc/holt/ca.pem"}, audiences: []string{"holt"}, userClaim: "sub", prefix: "sso:"}
	texts := slices.AppendSeq([]string{
		exampleJSON, "\ufeff" + exampleJSON,
		"---\n" + exampleFile + "---\n", strings.Replace(exampleFile, "[holt]", "holt", 1),
		strings.Replace(exampleFile, "audiences: [holt]", "<<: {audiences: [holt]}", 1),
	}, maps.Values(textfiletest.Forms(exampleFile)))
	for _, text := range texts {
		if got, err := parseIssuers([]byte(text), "/etc/holt"); err != nil || len(got) != 1 || !got[0].equal(&want) {
			t.Errorf("parseIssuers(%q) = %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func TestInvalidIssuersFilesAreRejectedWithTheReason(t *testing.T) {
	edit := func(old, replacement string) string { return strings.Replace(exampleFile, old, replacement, 1) }
	second := func(issuer, prefix string) string {
		return exampleFile + `- {issuer: "` + issuer + `", audiences: [holt], prefix: "` + prefix + `"}`
	}
	for _, c := range []struct{ text, want string }{
		{"# nothing\n", "write []"},
		{"\xff\xfe#\x00\x00\xdc", "surrogate"},
		{"%TAG ! " + strings.Repeat("x", 129) + "\n---\n" + exampleFile, "a prefix of at most 128 bytes"},
		{"issuers: []", "line 1: the file must be a list"},
		{"- https://sso.example", "line 1: an entry must have"},
		{exampleFile + "---\n" + exampleFile, "line 8: the file has a second YAML document"},
		{edit("audiences", "audience"), `line 3: unknown field "audience"`},
		{edit("[holt]", "[]"), "line 2: audiences is required"},
		{edit("[holt]", `""`), "line 2: audiences is required"},
		{edit("[holt]", "{a: b}"), "line 3: audiences must be a list"},
		{edit("ca.pem", "[a, b]"), "line 4: ca must be a string"},
		{edit("ca: ca.pem", `prefix: "a:"`), `"prefix" already defined`},
		{edit(`"sso:"`, "sso:"), `needs quotes, as in prefix: "k8s:"`},
		{edit(`"sso:"`, "sso"), "followed by a colon"},
		{edit(`"sso:"`, `":"`), "followed by a colon"},
		{edit(`"sso:"`, `"sasl:"`), "reserved"},
		{edit(`"sso:"`, `"a,b:"`), "without spaces or commas"},
		{edit("holt", "holt\u200b"), `"holt\u200b" has surrounding spaces or invisible characters`},
		{edit("https://sso.example", ""), "issuer is required"},
		{edit("https://sso.example", "kubernetes/serviceaccount"), "without the field keys"},
		{edit("sso:", strings.Repeat("p", MaxPrefixBytes)+":"), "at most 64 bytes"},
		{strings.Repeat(exampleFile, MaxIssuers+1), "the limit is 256"},
		{edit("sso:", "a:b:") + `- {issuer: "https://other.example", audiences: [holt], prefix: "a:"}`, "overlap"},
		{edit("https://sso.example", "ftp://localhost"), "must use https"},
		{edit("https:", "http:"), "must use https"},
		{edit("ca: ca.pem", "keys: http://sso.example/keys"), "must use https"},
		{edit("ca: ca.pem", "keys: https://a:b@sso.example/keys"), "must not contain a user"},
		{second("https://sso.example", "other:"), "line 6: the issuer \"https://sso.example\" is listed twice"},
		{second("https://other.example", "sso:"), "overlap"},
		{second("https://other.example", "sso:test:"), "overlap"},
	} {
		if _, err := parseIssuers([]byte(c.text), "."); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("parseIssuers(%q) = %v, want an error with %q", c.text, err, c.want)
		}
	}
}

// exampleKey is the public part of an Ed25519 key, without the closing brace.
const exampleKey = `{"kty":"OKP","crv":"Ed25519","x":"WGZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmY"`

// parseKeys skips malformed, unknown and symmetric keys, and keys that are not meant for signing JWTs. It rejects a key
// set with more than MaxKeys keys.
func TestOnlyPublicSigningKeysAreUsed(t *testing.T) {
	keys, err := parseKeys([]byte("\ufeff" + `{"spiffe_sequence":1,"keys":[{"kty":"future"},7,{"kty":"oct","k":"c2VjcmV0"},` +
		exampleKey + `,"use":"enc"},` + exampleKey + `,"use":"x509-svid"},` + exampleKey + `,"use":"jwt-svid","kid":"spiffe"}]}`))
	if err != nil || len(keys) != 1 || keys[0].id != "spiffe" {
		t.Errorf("parseKeys() = %v, %v; want only the key spiffe", keys, err)
	}
	if _, err := parseKeys([]byte(`{"keys":[` + strings.Repeat(exampleKey+"},", MaxKeys) + exampleKey + `}]}`)); err == nil {
		t.Errorf("parseKeys() accepted %d keys, want an error", MaxKeys+1)
	}
}

func TestKeySetsAndTokenFilesAreReadInCommonEncodings(t *testing.T) {
	for name, contents := range textfiletest.Forms(`{"keys":[` + "\n" + exampleKey + "}]}\n") {
		if keys, err := parseKeys([]byte(contents)); len(keys) != 1 {
			t.Errorf("%s: parseKeys() = %v, %v; want one key", name, keys, err)
		}
	}
	for name, contents := range textfiletest.Forms("token\n") {
		source := keySource{tokenFile: textfiletest.Write(t, contents)}
		if got, err := source.bearerToken(); got != "token" {
			t.Errorf(`%s: bearerToken() = %q, %v; want "token"`, name, got, err)
		}
	}
}

// parseKeys accepts a key even if its certificate fields, such as x5c, x5t and x5u, are malformed.
func TestTheCertificatesOfAKeyAreIgnored(t *testing.T) {
	for _, field := range []string{`"x5c":["bm90IERFUg=="]`, `"x5c":"text"`, `"x5t":"c2hvcnQ="`, `"x5t#S256":"AB:CD"`, `"x5u":":"`} {
		if keys, err := parseKeys([]byte(`{"keys":[` + exampleKey + "," + field + `}]}`)); len(keys) != 1 {
			t.Errorf("with %s, parseKeys() = %v, %v; want one key", field, keys, err)
		}
	}
}

// Every accepted entry has an issuer, an audience and a prefix that ends in a colon.
func FuzzParseIssuers(f *testing.F) {
	for _, seed := range []string{exampleFile, exampleJSON, "- &a {issuer: a, keys: b, audiences: c, prefix: 'd:'}\n- {<<: *a, issuer: e}"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		configs, _ := parseIssuers(text, "/")
		for _, c := range configs {
			if c.source.issuer == "" || len(c.audiences) == 0 || len(c.prefix) < 2 || !strings.HasSuffix(c.prefix, ":") {
				t.Errorf("parseIssuers() accepted %+v, want an issuer, an audience and a prefix that ends in a colon", c)
			}
		}
	})
}

// Every parsed key equals itself, so that a refresh does not withdraw it.
func FuzzParseKeys(f *testing.F) {
	f.Add([]byte(`{"keys":[` + exampleKey + `},{"kty":"RSA","n":"AQAB","e":"AQAB"},{"kty":"EC","crv":"P-256"}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		keys, _ := parseKeys(text)
		for _, k := range keys {
			if !k.equal(k) {
				t.Errorf("the key %+v does not equal itself, so each refresh would withdraw it", k)
			}
		}
	})
}

func TestAnIssuerMayUseHTTPOnLocalhostAndTheLongestPrefix(t *testing.T) {
	text := strings.NewReplacer("https://sso.example", "http://localhost", "sso:", strings.Repeat("p", MaxPrefixBytes-1)+":").Replace(exampleFile)
	if _, err := parseIssuers([]byte(text), "."); err != nil {
		t.Errorf("parseIssuers(%q) = %v, want nil", text, err)
	}
}

// A public issuer signs for strangers, so its entry must say whom it admits. A private issuer needs no claims.
func TestAPublicIssuerNeedsRequiredClaims(t *testing.T) {
	reference, err := os.ReadFile("../../../../docs/reference/jwt.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, issuer := range publicIssuers {
		entry := `- {issuer: "` + issuer + `", keys: keys.json, audiences: [holt], prefix: "ci:"%s}`
		if _, err := parseIssuers(fmt.Appendf(nil, entry, ""), "/"); err == nil || !strings.Contains(err.Error(), "required_claims") {
			t.Errorf("%s without claims: parseIssuers() = %v, want an error that names required_claims", issuer, err)
		}
		for _, claims := range []string{"{owner: 7}", "{}"} {
			if _, err := parseIssuers(fmt.Appendf(nil, entry, ", required_claims: "+claims), "/"); err != nil {
				t.Errorf("%s with the claims %s: parseIssuers() = %v, want nil", issuer, claims, err)
			}
		}
		if !strings.Contains(string(reference), "`"+issuer+"`") {
			t.Errorf("the reference does not list %s", issuer)
		}
	}
	for issuer, isPublic := range map[string]bool{
		"https://token.actions.githubusercontent.com":      true,
		"https://token.actions.githubusercontent.com/acme": false, // the issuer of one enterprise
		"https://api.pulumi.com/oidc/v2":                   true,
		"https://app.eu.terraform.io":                      true,
		"https://oidc.buddyusercontent.com":                true,
		"https://scalr.io":                                 true,
		"https://oidc.circleci.com":                        true,
		"https://oidc.circleci.com/org/acme":               false,
		"https://gitlab.example.com":                       false,
	} {
		if _, err := parseIssuers([]byte(strings.Replace(exampleFile, "https://sso.example", issuer, 1)), "/"); (err != nil) != isPublic {
			t.Errorf("%s without claims: parseIssuers() = %v, want an error: %t", issuer, err, isPublic)
		}
	}
}
