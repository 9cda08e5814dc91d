package process

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holt/internal/service/login/jwt/jwttest"
	"holt/tests/harness"
	"holt/tests/processtest"
	"holt/tests/tier"
)

// startTrustingJWTs starts a member that requires a login and trusts the JWTs of key. The shell commands of the host log
// in with the file "token", and root.pw has the superuser's password.
func startTrustingJWTs(t *testing.T, key jwttest.Key) (*harness.Member, *commandHost) {
	m := bin.NewMember(t, "alone")
	h := newCommandHost(t, m.URL)
	h.env = append(h.env, "HOLT_TOKEN_FILE=token")
	m.Env["HOLT_JWT_ISSUERS_FILE"], m.Env["HOLT_AUDIT_LOG"] = jwttest.WriteIssuers(t, key), filepath.Join(h.dir, "audit.log")
	m.Env["HOLT_SUPER"], m.Env["HOLT_REQUIRE_LOGIN"] = rootDigest, "true"
	m.Start().Ready()
	h.run("echo root >root.pw; holt policy set / group:sso:pay:cdrwa --user root --password-file root.pw")
	return m, h
}

// The caller gets the JWT's user and groups with the issuer's prefix. A wrong issuer, a wrong audience and an expired
// JWT are explained. The audit log names the user, and no output or log contains a JWT.
func TestSubcommandsLogInWithAJWT(t *testing.T) {
	t.Parallel()
	key := jwttest.NewKey("k")
	m, h := startTrustingJWTs(t, key)
	var printed strings.Builder
	var tokens []string
	run := func(claims jwttest.Claims, command string, wantStatus int, want string) {
		t.Helper()
		tokens = append(tokens, key.Sign("ann", claims))
		jwttest.WriteFile(t, filepath.Join(h.dir, "token"), tokens[len(tokens)-1])
		p := h.start(command)
		if status, _ := p.Exit(); status != wantStatus || !strings.Contains(p.Output(), want) {
			t.Errorf("%s: got status %d and %q, want %d and %q", command, status, p.Output(), wantStatus, want)
		}
		printed.WriteString(p.Output())
	}
	const refused = 7
	pay := jwttest.Claims{"groups": []string{"pay", "superusers"}}
	run(pay, "holt whoami", 0, "user:sso:ann\ngroup:sso:pay\ngroup:sso:superusers\n")
	run(pay, "holt create /config v1 && holt history /config", 0, "sso:ann")
	run(pay, "holt user ls", refused, `user "sso:ann"`)
	run(nil, "holt get /config", refused, `user "sso:ann" has no read permission`)
	run(jwttest.Claims{"iss": "https://other.example"}, "holt whoami", refused, `the issuer "https://other.example" of the JWT is not in`)
	run(jwttest.Claims{"aud": "vault"}, "holt whoami", refused, `the audience of the JWT is ["vault"], but this member accepts only ["holt"]`)
	run(jwttest.Claims{"exp": 1e9}, "holt whoami", refused, "the JWT expired at 2001-09-09T01:46:40Z")

	h.await(`grep '"user":"sso:ann"' audit.log | grep -q '"op":"create"'`)
	h.await(`grep '"unverified_user":"sso:ann"' audit.log | grep -q '"op":"login"'`)
	audit, err := os.ReadFile(m.Env["HOLT_AUDIT_LOG"])
	if err != nil {
		t.Fatal(err)
	}
	for _, token := range tokens {
		for part := range strings.SplitSeq(token, ".") {
			if strings.Contains(printed.String()+m.Log.String()+string(audit), part[:20]) {
				t.Errorf("the output or a log contains a part of the JWT %s", token)
			}
		}
	}
}

// Long-running subcommands keep working in the same sessions while their token file is replaced ten times and each old
// JWT expires. The member ends the stream of curl, which cannot replace its JWT.
func TestWaitingCommandsSurviveTenJWTRotations(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const lifetime, rotation = 20 * time.Second, 10 * time.Second
	key := jwttest.NewKey("k")
	m, h := startTrustingJWTs(t, key)
	issue := func(lifetime time.Duration) {
		claims := jwttest.AcceptedUntil(time.Now().Add(lifetime))
		claims["groups"] = "pay"
		jwttest.WriteFile(t, filepath.Join(h.dir, "token"), key.Sign("billing", claims))
	}
	issue(2 * lifetime)
	var stream *processtest.Process
	survivesFault(h, []string{"SESSION=30s"}, func() {
		// curl cannot replace its JWT, so the member must end its stream.
		stream = h.start(fmt.Sprintf(`curl -sN -H "Authorization: Bearer $(cat token)" %s/v1/watch/config`, m.URL))
		h.run("holt session ls --json | grep -o '\"owner\": *\"[^\"]*\"' | sort >before; test -s before")
		for range 10 {
			time.Sleep(rotation)
			issue(lifetime)
		}
		issue(time.Hour)
		time.Sleep(lifetime)
		h.run("holt session ls --json | grep -o '\"owner\": *\"[^\"]*\"' | sort | diff before -")
	})
	stream.Await("event: open")
	stream.Exit()
}
