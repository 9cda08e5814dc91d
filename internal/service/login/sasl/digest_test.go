package sasl

import (
	"crypto/md5"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The example is the one in section 4 of RFC 2831.
func TestDigestHashesMatchTheRFC(t *testing.T) {
	response, err := parseDigestResponse([]byte(`charset=utf-8,username="chris",realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",` +
		`nc=00000001,cnonce="OA6MHXh6VqTrRk",digest-uri="imap/elwood.innosoft.com",qop=auth`))
	secret := md5.Sum([]byte("chris:elwood.innosoft.com:secret"))
	got := response.hash(secret, "AUTHENTICATE") + " " + response.hash(secret, "")
	if want := "d388dad90d4bbd760a152321f2143af7 ea40f60335c427b5527b84dbabcdfffd"; got != want || err != nil {
		t.Errorf("the hashes are %s, %v; want %s", got, err, want)
	}
}

// digestAnswer returns a client's response to a challenge. changes replace directives before the hash is computed.
func digestAnswer(challenge []byte, user, password string, changes digestResponse) []byte {
	r := digestResponse{
		"username": user, "realm": digestRealm, "nonce": must(parseDigestResponse(challenge))["nonce"], "nc": "00000001", "cnonce": "abc",
		"digest-uri": digestURI, "qop": "auth",
	}
	maps.Copy(r, changes)
	if _, replaced := changes["response"]; !replaced {
		r["response"] = r.hash(md5.Sum([]byte(user+":"+r["realm"]+":"+password)), "AUTHENTICATE")
	}
	return formatDigest(r)
}

func formatDigest(r digestResponse) []byte {
	var directives []string
	for _, name := range slices.Sorted(maps.Keys(r)) {
		directives = append(directives, fmt.Sprintf(`%s="%s"`, name, strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(r[name])))
	}
	return []byte(strings.Join(directives, ","))
}

// A correct DIGEST-MD5 response gives a valid login under exactly the name in its username directive, even if it asks to
// act as another user or was hashed in ISO 8859-1. The server's rspauth hash proves that it knows the password too. One
// user's password does not log in another user.
func TestDigestLoginProvesTheUserName(t *testing.T) {
	s := newRealm(t).server
	for _, tt := range []struct {
		user, password string // as the client hashes them
		changes        digestResponse
		wantName       string
	}{
		{"kafka", "hunter2", nil, "kafka"},
		{"kafka", "hunter2", digestResponse{"cnonce": `a"b\c`}, "kafka"},
		{"kafka", "hunter2", digestResponse{"authzid": "admin"}, "kafka"},
		{"zoë", "pä\"ss", nil, "zoë"},
		{"zo\xeb", "p\xe4\"ss", digestResponse{"username": "zoë"}, "zoë"}, // Java hashes ISO 8859-1.
	} {
		e := s.Begin()
		response := digestAnswer(must(e.Step(nil)).Token, tt.user, tt.password, tt.changes)
		step, err := e.Step(response)
		if valid := step.Valid != nil && step.Valid(); err != nil || !valid || step.Name != tt.wantName {
			t.Errorf("Step(%q) = %v with the name %q and valid = %t, want a valid login as %q", response, err, step.Name, valid, tt.wantName)
		}
		secret := md5.Sum([]byte(tt.user + ":" + digestRealm + ":" + tt.password))
		if want := "rspauth=" + must(parseDigestResponse(response)).hash(secret, ""); string(step.Token) != want {
			t.Errorf("Step(%q) returned the token %q, want %q", response, step.Token, want)
		}
	}
	for _, hashedUser := range []string{"kafka", "zoë"} {
		e := s.Begin()
		response := digestAnswer(must(e.Step(nil)).Token, hashedUser, "hunter2", digestResponse{"username": "zoë"})
		wantRejection(t, "zoë with kafka's password, hashed as "+hashedUser, e, response, "wrong password")
	}
}

// A DIGEST-MD5 response with wrong credentials, or one that is replayed, malformed or truncated, is rejected. A
// rejection ends the exchange, so a correct response after it fails too.
func TestBadDigestExchangesAreRejected(t *testing.T) {
	s := newRealm(t).server
	correct := func(challenge []byte) []byte { return digestAnswer(challenge, "kafka", "hunter2", nil) }
	with := func(name, value string) func([]byte) []byte {
		return func(c []byte) []byte { return digestAnswer(c, "kafka", "hunter2", digestResponse{name: value}) }
	}
	recorded := correct(must(s.Begin().Step(nil)).Token)
	for _, tt := range []struct {
		name    string
		respond func(challenge []byte) []byte
		want    string
	}{
		{"wrong password", func(c []byte) []byte { return digestAnswer(c, "kafka", "hunter3", nil) }, "wrong password"},
		{"unknown user without a password", func(c []byte) []byte { return digestAnswer(c, "eve", "", nil) }, "unknown user"},
		{"replayed", func([]byte) []byte { return recorded }, "another exchange"},
		{"replayed with the new nonce", func(c []byte) []byte {
			return with("response", must(parseDigestResponse(recorded))["response"])(c)
		}, "wrong password"},
		{"challenge reflected", func(c []byte) []byte { return c }, "is missing"},
		{"first token repeated", func([]byte) []byte { return nil }, "is missing"},
		{"second use of the nonce", with("nc", "00000002"), "another exchange"},
		{"no nonce of the client", with("cnonce", ""), "is missing"},
		{"unfinished escape", func(c []byte) []byte { return append(correct(c), `,a="\`...) }, "malformed"},
		{"directive without a value", func(c []byte) []byte { return append(correct(c), `,a`...) }, "malformed"},
		{"missing comma", func(c []byte) []byte { return append(correct(c), `a=b`...) }, "malformed"},
		{"wrong realm", with("realm", "other"), "the realm must be"},
		{"wrong service", with("digest-uri", "imap/"+digestRealm), "the realm must be"},
		{"security layer", with("qop", "auth-conf"), "security layer"},
		{"name that is not UTF-8", with("username", "\xff"), "name is not valid"},
		{"oversized", with("cnonce", strings.Repeat("x", maxDigestResponseBytes)), "longer than"},
		{"two user names", func(c []byte) []byte { return append(correct(c), `,UserName="admin"`...) }, "repeated"},
	} {
		e := s.Begin()
		challenge := must(e.Step(nil)).Token
		wantRejection(t, tt.name, e, tt.respond(challenge), tt.want)
		wantRejection(t, tt.name+", then correct", e, correct(challenge), "already ended")
	}
	wantRejection(t, "response without a challenge", s.Begin(), recorded, "neither DIGEST-MD5 nor Kerberos")
	for n := range recorded {
		e := s.Begin()
		wantRejection(t, "truncated", e, correct(must(e.Step(nil)).Token)[:n], "")
	}
}

// No fuzzed response completes a new exchange. A response that can be parsed is parsed identically after it has been
// formatted again.
func FuzzDigestResponse(f *testing.F) {
	f.Add([]byte(` charset=utf-8, Username = "a\"b",,nc=00000001 ,nonce=""`))
	f.Add(digestAnswer([]byte("nonce=n"), "kafka", "hunter2", nil))
	s := newRealm(f).server
	f.Fuzz(func(t *testing.T, token []byte) {
		e := s.Begin()
		must(e.Step(nil))
		wantRejection(t, "fuzzed", e, token, "")
		parsed, err := parseDigestResponse(token)
		if formatted := formatDigest(parsed); err == nil && len(formatted) <= maxDigestResponseBytes {
			if again, err := parseDigestResponse(formatted); err != nil || !maps.Equal(again, parsed) {
				t.Errorf("%q is parsed as %q, and after formatting as %q, %v, want the same directives", token, parsed, again, err)
			}
		}
	})
}

// Java's client sends an authorization ID, which RFC 2831 includes in the hash.
func TestTheAuthorizationIDIsPartOfTheDigest(t *testing.T) {
	e := newRealm(t).server.Begin()
	response := digestAnswer(must(e.Step(nil)).Token, "kafka", "hunter2", nil)
	wantRejection(t, "added after hashing", e, append(response, `,authzid="kafka"`...), "wrong password")
}

// A character outside ISO 8859-1 is not cut to its low byte, which would let another password match.
func TestAPasswordOutsideLatin1MatchesOnlyItself(t *testing.T) {
	path := writeFile(t, filepath.Join(t.TempDir(), "jaas"), "Server { "+digestModule+" user_ann=\"\u0161\"; };")
	e := must(Open(Config{JAASFile: path, Logger: slog.New(slog.DiscardHandler)})).Begin()
	wantRejection(t, "the low byte", e, digestAnswer(must(e.Step(nil)).Token, "ann", "\x61", nil), "wrong password")
}
