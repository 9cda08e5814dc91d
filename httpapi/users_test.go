package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/acl"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// withAccounts configures the superuser root, and cheap password hashes.
func withAccounts(c *apitest.Config) {
	c.Login.Super, c.Login.HashCost = acl.DigestOf("root", "root").Name, bcrypt.MinCost
}

func bearer(token string) string { return "\nAuthorization: Bearer " + token }

func (s *server) putUser(name, login, body string) testResponse {
	s.t.Helper()
	return s.do("PUT /v1/users/" + name + login + "\nContent-Type: application/json\n\n" + body)
}

// addUser creates an account whose password is its name.
func (s *server) addUser(name string, groups ...string) {
	s.t.Helper()
	body, _ := json.Marshal(wire.UserUpdate{Password: &name, Groups: groups})
	s.putUser(name, basic("root"), string(body)).is(201)
}

func (s *server) addToken(user string) wire.IssuedToken {
	s.t.Helper()
	return read[wire.IssuedToken](s.do("POST /v1/users/" + user + "/tokens" + basic("root")).is(201))
}

// schemesOf returns the caller's users and groups, and the schemes of its other identities.
func (s *server) schemesOf(login string) string {
	s.t.Helper()
	var all []string
	for _, id := range read[wire.WhoAmI](s.do("GET /v1/whoami" + login).is(200)).Identities {
		if id.Scheme == "user" || id.Scheme == "group" {
			id.Scheme += ":" + id.ID
		}
		all = append(all, id.Scheme)
	}
	return strings.Join(all, " ")
}

// The user and group entries of ACLs still match after a password change, and the old password is rejected. Leaving a
// group revokes the access that it granted.
func TestAccessSurvivesAPasswordChange(t *testing.T) {
	s := start(t, withAccounts)
	s.addUser("ann", "pay", "ops", "pay")
	s.do("GET /v1/users/ann" + basic("ann")).wantBody(`{"name":"ann","groups":["ops","pay"],"has_password":true,"tokens":0}` + "\n")
	s.do("PUT /v1/znodes/own?acl=auth::cdrwa" + basic("ann") + "\n\nx").is(201)
	s.do("PUT /v1/znodes/team?acl=group:pay:r" + basic("root") + "\n\nx").is(201)
	if got := read[wire.ACL](s.do("GET /v1/acl/own" + basic("ann"))).ACL; !slices.Equal(got, []wire.ACLEntry{{Scheme: "user", ID: "ann", Perms: "cdrwa"}}) {
		t.Errorf("auth expanded to %v, want user:ann:cdrwa", got)
	}
	s.putUser("ann", basic("ann"), `{"password":"new"}`).is(200)
	s.do("GET /v1/znodes/own"+basic("ann")).fails(401, wire.AuthFailed)
	s.do("PUT /v1/znodes/own" + basicAuth("ann", "new") + "\n\ny").is(200)
	s.do("GET /v1/znodes/team" + basicAuth("ann", "new")).is(200)
	s.putUser("ann", basic("root"), `{"groups":[]}`).is(200)
	s.do("GET /v1/znodes/team"+basicAuth("ann", "new")).fails(403, wire.NoAuth)
}

// A name that has an account can log in only with the account's password, even if the users file lists another. After
// the account is removed, the name is rejected until the account is created again. A name without an account is
// accepted unverified by default, verified against the users file if there is one, and otherwise rejected if logins are
// required. A name with a control character is always rejected.
func TestWhichNamesCanLogIn(t *testing.T) {
	tier.Slow(t)
	const account, fileUser, unverified, rejected = "user:ann digest ip world", "digest user:fay ip world", "digest ip world", ""
	for name, c := range map[string]struct {
		configure  func(*apitest.Config)
		fay, other string
	}{
		"by default":           {func(*apitest.Config) {}, unverified, unverified},
		"if login is required": {func(c *apitest.Config) { c.Login.RequireLogin = true }, rejected, rejected},
		"with a users file": {func(c *apitest.Config) {
			c.Login.Users = &fakeUsers{of: map[string]string{"ann": "from the file", "gone": "gone", "fay": "fay"}}
		}, fileUser, rejected},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, withAccounts, c.configure)
			s.addUser("ann")
			s.addUser("gone")
			s.putUser("bot", basic("root"), `{}`).is(201)
			s.do("DELETE /v1/users/gone" + basic("root")).is(204)
			for login, want := range map[string]string{
				basic("ann"): account, basicAuth("ann", "from the file"): rejected, basic("gone"): rejected, basicAuth("bot", ""): rejected,
				basic("fay"): c.fay, basic("other"): c.other, basicAuth("a\x1b[2J", "x"): rejected,
			} {
				if want == rejected {
					s.do("GET /v1/whoami"+login).fails(401, wire.AuthFailed)
				} else if got := s.schemesOf(login); got != want {
					t.Errorf("the login %q has the identities %q, want %q", login, got, want)
				}
			}
			s.addUser("gone")
			s.do("GET /v1/whoami" + basic("gone")).is(200)
		})
	}
}

// An ACL entry of the user scheme does not match an unverified login of that name. For a login that the users file
// verifies, auth expands to both a digest and a user entry.
func TestUserEntriesMatchOnlyVerifiedLogins(t *testing.T) {
	s := start(t, withAccounts)
	s.do("PUT /v1/znodes/a?acl=user:ann:r" + basic("root") + "\n\nx").is(201)
	s.do("GET /v1/znodes/a"+basic("ann")).fails(403, wire.NoAuth)

	s = start(t, func(c *apitest.Config) { c.Login.Users = &fakeUsers{of: map[string]string{"fay": "fay"}} })
	s.do("PUT /v1/znodes/a?acl=auth::r" + basic("fay") + "\n\nx").is(201)
	want := []wire.ACLEntry{{Scheme: "digest", ID: "fay:x", Perms: "r"}, {Scheme: "user", ID: "fay", Perms: "r"}}
	if got := read[wire.ACL](s.do("GET /v1/acl/a" + basic("fay"))).ACL; !slices.Equal(got, want) {
		t.Errorf("for a user from the file, auth expanded to %v, want %v", got, want)
	}
}

// Superusers manage all accounts. Other users may only read their own account, change its password and manage its tokens.
// A caller that logged in with a token can neither set a password nor create a token.
func TestPermissionsForManagingAccounts(t *testing.T) {
	tier.Slow(t)
	const password, groups = "\nContent-Type: application/json\n\n" + `{"password":"ann"}`, "\nContent-Type: application/json\n\n" + `{"groups":["superusers"]}`
	for _, c := range []struct{ target, body, allowed string }{
		{"GET /v1/users", "", "root admin admin's-token"},
		{"GET /v1/users/ann", "", "root admin admin's-token ann ann's-token"},
		{"GET /v1/users/ann/tokens", "", "root admin admin's-token ann ann's-token"},
		{"PUT /v1/users/ann", password, "root admin ann"},
		{"PUT /v1/users/ann", groups, "root admin admin's-token"},
		{"PUT /v1/users/new", password, "root admin"},
		{"DELETE /v1/users/ann", "", "root admin admin's-token"},
		{"POST /v1/users/ann/tokens", "", "root admin ann"},
		{"DELETE /v1/users/ann/tokens/ID", "", "root admin admin's-token ann ann's-token"},
	} {
		for _, caller := range []string{"root", "admin", "admin's-token", "ann", "ann's-token", "bob", "new", "anonymous"} {
			s := start(t, withAccounts)
			s.addUser("admin", acl.Superusers)
			s.addUser("ann")
			s.addUser("bob")
			token, login := s.addToken("ann"), basic(caller)
			switch caller {
			case "admin's-token":
				login = bearer(s.addToken("admin").Secret)
			case "ann's-token":
				login = bearer(token.Secret)
			case "anonymous":
				login = ""
			}
			before := s.state().Zxid
			a := s.do(strings.Replace(c.target, "ID", token.ID, 1) + login + c.body)
			if allowed := slices.Contains(strings.Fields(c.allowed), caller); allowed && a.status >= 300 || !allowed && (a.status != 403 || s.state().Zxid != before) {
				t.Errorf("%s %s as %s returned %d: %s, and the zxid went from %d to %d; want allowed = %t (a denial is a 403 that keeps the zxid)",
					c.target, c.body, caller, a.status, a.body, before, s.state().Zxid, allowed)
			}
		}
	}
}

// Without HOLT_SUPER, creating an account is denied. Anonymous callers can download a snapshot only until an account
// exists.
func TestAccountsRequireASuperuserAndDisableAnonymousSnapshots(t *testing.T) {
	s := start(t)
	if p := s.putUser("ann", "", `{"password":"ann"}`).fails(403, wire.NoAuth); !strings.Contains(p.Detail, "HOLT_SUPER") {
		t.Errorf("the denial does not name HOLT_SUPER: %s", p.Detail)
	}
	s.do("GET /v1/snapshot").is(200)
	// The account was created while HOLT_SUPER was set.
	super, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
	change := znode.AccountChange{Action: znode.SetUser, User: "ann"}
	if res, err := s.Propose(t.Context(), &znode.Txn{Who: super, Ops: []znode.Op{change.Op()}}); err != nil || res.Code != znode.OK {
		t.Fatalf("Propose() = %v, %v, want success", res, err)
	}
	s.do("GET /v1/snapshot").fails(403, wire.NoAuth)
}

func TestInvalidAccountRequestsChangeNothing(t *testing.T) {
	s := start(t, withAccounts)
	s.addUser("ann")
	token, before := s.addToken("ann").Secret, s.state().Digest()
	for _, name := range []string{"root", "member%20of%20the%20cluster", "a:b", "a%1b%5b2J", "a%E2%80%AEb", "a,b", "a%2Fb", "a%20b", "%2e", "%2e%2e", token, "%ff", strings.Repeat("n", 129)} {
		s.putUser(name, basic("root"), `{"password":"x"}`).fails(400, wire.BadArguments)
	}
	tooManyGroups := make([]string, znode.MaxAccountGroups+1)
	for i := range tooManyGroups {
		tooManyGroups[i] = fmt.Sprintf(`"g%d"`, i)
	}
	for _, body := range []string{
		`{"password":""}`, `{"password":"` + strings.Repeat("x", 73) + `"}`, `{"password":"` + token + `"}`, `{"pasword":"x"}`, `{"groups":[""]}`,
		`{"groups":["a\n"]}`, `{"groups":"pay"}`, `{"groups":[` + strings.Join(tooManyGroups, ",") + `]}`,
	} {
		s.putUser("ann", basic("root"), body).fails(400, wire.BadArguments)
	}
	for _, body := range []string{`{"ttl":"0s"}`, `{"ttl":"-1h"}`, `{"ttl":"30"}`, `{"ttl":"1ns"}`, `{"ttl":"2000000h"}`, `{"name":"\u001b"}`} {
		s.do("POST /v1/users/ann/tokens"+basic("root")+"\nContent-Type: application/json\n\n"+body).fails(400, wire.BadArguments)
	}
	s.putUser("ann", basic("root")+"\nIf-None-Match: *", `{}`).fails(412, wire.UserExists)
	s.putUser("bob", basic("root")+"\nIf-Match: *", `{}`).fails(404, wire.NoUser)
	s.putUser("ann", basic("root")+"\nIf-Match: \"1\"", `{}`).fails(400, wire.BadArguments)
	s.putUser("ann", basic("root")+"\nIf-None-Match: *\nIf-None-Match: *", `{}`).fails(400, wire.BadArguments)
	s.do("GET /v1/users/a:b"+basic("root")).fails(400, wire.BadArguments)
	s.do("DELETE /v1/users/bob"+basic("root")).fails(404, wire.NoUser)
	s.do("POST /v1/users/bob/tokens"+basic("root")).fails(404, wire.NoUser)
	if p := s.do("DELETE /v1/users/ann/tokens/"+token+basic("root")).fails(404, wire.NoToken); strings.Contains(p.Detail, token) {
		t.Errorf("the error detail is %q, want it not to repeat the token", p.Detail)
	}
	s.do("PUT /v1/znodes/a?acl=x509:CN%3D%1b:r"+basic("root")).fails(400, wire.InvalidACL)
	if s.state().Digest() != before {
		t.Error("a rejected request changed the state")
	}
}

// A token works as a bearer token or as its own user's password, until it is revoked or the user is removed. It is
// rejected as another user's password. Its secret does not appear in the token list, the state or the log.
func TestTokenLogins(t *testing.T) {
	s := start(t, withAccounts)
	s.addUser("ann", "pay")
	token := s.addToken("ann")
	for _, login := range []string{bearer(token.Secret), basicAuth("ann", token.Secret), "\nAuthorization: bearer  " + token.Secret} {
		if got := s.schemesOf(login); got != "user:ann group:pay ip world" {
			t.Errorf("the login %q has the identities %s, want user:ann group:pay ip world", login, got)
		}
	}
	for _, login := range []string{basicAuth("bob", token.Secret), basicAuth("root", token.Secret), bearer("ann"), bearer(""), bearer("holt_" + strings.Repeat("0", 48))} {
		s.do("GET /v1/whoami"+login).fails(401, wire.AuthFailed)
	}
	if list := s.do("GET /v1/users/ann/tokens" + basic("ann")).body; !strings.Contains(list, token.ID) || strings.Contains(list+s.bytes()+s.log.String(), token.Secret[5:]) {
		t.Errorf("the token list is %s, want the ID %s but no secret; the secret is in the state = %t and in the log = %t, want neither", list, token.ID, strings.Contains(s.bytes(), token.Secret[5:]), strings.Contains(s.log.String(), token.Secret[5:]))
	}
	s.do("GET /v1/whoami" + bearer(token.Secret)).is(200)
	s.do("DELETE /v1/users/ann/tokens/" + token.ID + basic("ann")).is(204)
	s.do("GET /v1/whoami"+bearer(token.Secret)).fails(401, wire.AuthFailed)

	token = s.addToken("ann")
	s.do("DELETE /v1/users/ann" + basic("root")).is(204)
	s.addUser("ann")
	s.do("GET /v1/whoami"+bearer(token.Secret)).fails(401, wire.AuthFailed)
}

// Idempotency keys belong to the user: a retry with a new password or a token is replayed, but another user's request
// with the same key is not.
func TestKeyedRetryIsReplayedAfterACredentialChange(t *testing.T) {
	s := start(t, withAccounts)
	s.addUser("ann")
	s.addUser("bob")
	create := func(login string) testResponse {
		return s.do("POST /v1/znodes/job-?mode=persistent_sequential\nIdempotency-Key: k" + login).is(201)
	}
	create(basic("ann")).has("Idempotent-Replayed", "")
	s.putUser("ann", basic("ann"), `{"password":"new"}`).is(200)
	create(basicAuth("ann", "new")).has("Idempotent-Replayed", "true")
	create(bearer(s.addToken("ann").Secret)).has("Idempotent-Replayed", "true")
	create(basic("bob")).has("Idempotent-Replayed", "")
}

// logRecorder keeps the identities and the data of every transaction that may have entered the log.
type logRecorder struct {
	service.Proposer
	mu   sync.Mutex // guards text
	text string
}

func (r *logRecorder) ProposeAllUntil(ctx context.Context, txns []znode.Txn, timeUp <-chan struct{}) ([]*znode.Result, error) {
	results, err := r.Proposer.ProposeAllUntil(ctx, txns, timeUp)
	if command.NotDone(err) {
		return nil, err
	}
	r.mu.Lock()
	r.text += string((&command.Command{Txns: txns}).Append(nil))
	r.mu.Unlock()
	return results, err
}

// take returns the commands proposed since the last call.
func (r *logRecorder) take() (text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	text, r.text = r.text, ""
	return text
}

// A user's writes carry the password digest into the Raft log only while an ACL or a policy has a digest entry for that
// user.
func TestAnAccountsDigestEntersTheLogOnlyWhileAnEntryNamesIt(t *testing.T) {
	log := &logRecorder{}
	s := start(t, withAccounts, func(c *apitest.Config) { log.Proposer, c.Proposer = c.Proposer, log })
	const password = "correct horse"
	ann, digest, oldDigest := basicAuth("ann", password), acl.DigestOf("ann", password).Name, acl.OldDigestOf("ann", password).Name
	s.putUser("ann", basic("root"), `{"password":"`+password+`"}`).is(201)
	s.do("PUT /v1/znodes/own?acl=auth::cdrwa" + ann).is(201)
	writesLeak := func() bool {
		s.do("PUT /v1/znodes/own" + ann).is(200)
		s.run(`{"op":"set","path":"/own","data":""}`, ann[1:])
		text := log.take()
		return strings.Contains(text, password) || strings.Contains(text, digest) || strings.Contains(text, oldDigest)
	}
	super, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
	grant := func(kind znode.Kind, scheme acl.Scheme, id string) {
		l, _ := acl.NewList([]acl.Entry{{Scheme: scheme, Name: id, Perms: acl.All}})
		if res, err := s.Propose(t.Context(), &znode.Txn{Who: super, Ops: []znode.Op{{Kind: kind, Path: znode.MustPath("/own"), ACL: l}}}); err != nil || res.Code != znode.OK {
			t.Fatalf("Propose() = %v, %v, want success", res, err)
		}
	}
	if writesLeak() {
		t.Fatal("the log has the password or its digest, although no entry needs it")
	}
	for _, kind := range []znode.Kind{znode.SetACL, znode.SetPolicy} {
		for _, id := range []string{digest, oldDigest} {
			grant(kind, acl.Digest, id)
			if !writesLeak() {
				t.Errorf("%s: the digest %s is not in the log, although an entry needs it", kind, id)
			}
		}
		grant(kind, acl.User, "ann")
		if writesLeak() {
			t.Errorf("%s: the digest is still in the log after the last entry was replaced", kind)
		}
	}
	old := s.state()
	grant(znode.SetACL, acl.Digest, digest)
	if !s.state().HasDigestEntry("ann") || old.HasDigestEntry("ann") {
		t.Errorf("HasDigestEntry(ann) = %t in the state before the grant and %t after it, want false and true", old.HasDigestEntry("ann"), s.state().HasDigestEntry("ann"))
	}
}

// A member accepts a new password or token that its local state does not contain yet. Without a leader, a token that
// the member has not seen gets 503, while known credentials keep working.
func TestNewCredentialsWorkOnALaggingMember(t *testing.T) {
	s := start(t, withAccounts)
	before := s.state()
	s.addUser("ann")
	token := s.addToken("ann")
	s.Fail(apitest.Faults{Old: before})
	for _, login := range []string{basic("ann"), bearer(token.Secret)} {
		if got := s.schemesOf(login); !strings.HasPrefix(got, "user:ann") {
			t.Errorf("the login %q has the identities %s, want user:ann first", login, got)
		}
	}
	// Without a quorum, the member cannot tell a new token from a wrong one, so the client should try another member.
	s.Fail(apitest.Faults{Old: before, Linearizable: command.ErrNoLeader})
	s.do("GET /v1/whoami"+bearer(token.Secret)).fails(503, wire.Behind)
	s.Fail(apitest.Faults{Linearizable: command.ErrNoLeader})
	s.do("GET /v1/znodes" + bearer(token.Secret)).is(200)
	s.do("GET /v1/znodes" + basic("ann")).is(200)
}

// Before a member has loaded its state, a login from the users file works for /v1/cluster and /metrics, but gets 503
// for a write. The member cannot know yet whether an account overrides the file's entry.
func TestAStartingMemberUsesTheUsersFileOnlyForDiagnostics(t *testing.T) {
	s := start(t, withAccounts, func(c *apitest.Config) {
		c.Login.Users, c.Login.RequireLogin = &fakeUsers{of: map[string]string{"fay": "fay"}}, true
		c.MetricsHandler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/plain")
			fmt.Fprintln(w, "holt_raft_has_leader 0")
		})
	})
	s.Fail(apitest.Faults{State: command.ErrBehind, Linearizable: command.ErrNoLeader})
	s.do("GET /v1/cluster" + basic("fay")).is(200)
	s.do("GET /metrics" + basic("fay")).is(200)
	s.do("PUT /v1/znodes/a"+basic("fay")).fails(503, wire.Behind)
	s.do("PUT /v1/znodes/a"+basic("root")).fails(503, wire.NoLeader) // The login was accepted.
}

// A member that has no state yet cannot verify an account's password or token, so it returns 503 for such a login in
// each login configuration. A wrong password for the configured superuser still gets 401.
func TestMemberThatHasNotLoadedAccountsReturns503InsteadOf401(t *testing.T) {
	for name, configure := range map[string]func(*apitest.Config){
		"optional logins": func(*apitest.Config) {},
		"required logins": func(c *apitest.Config) { c.Login.RequireLogin = true },
		"a users file with another password": func(c *apitest.Config) {
			c.Login.Users = &fakeUsers{of: map[string]string{"ann": "outdated"}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, withAccounts, configure)
			s.addUser("ann", acl.Superusers)
			token := bearer(s.addToken("ann").Secret)
			s.Fail(apitest.Faults{State: command.ErrAlone, Linearizable: command.ErrNoLeader})
			for _, login := range []string{basic("ann"), token} {
				for _, request := range []string{"GET /v1/clients", "GET /v1/diagnosis", "GET /v1/znodes", "PUT /v1/znodes/a"} {
					s.do(request+login).fails(503, wire.Behind)
				}
			}
			s.do("GET /v1/cluster"+basicAuth("root", "wrong")).fails(401, wire.AuthFailed)

			// The member looks the token up, but has no state to check it against afterwards.
			s.Fail(apitest.Faults{State: command.ErrBehind})
			s.do("PUT /v1/znodes/a"+token).fails(503, wire.Behind)
		})
	}
}

// The superuser requests a session while the member has no state yet. Once the member has caught up, the session is
// opened and is listed with the user root.
func TestASessionThatIsOpenedWhileTheMemberCatchesUpHasItsUser(t *testing.T) {
	s := start(t, withAccounts)
	s.Fail(apitest.Faults{State: command.ErrBehind, Hold: true})
	defer time.AfterFunc(200*time.Millisecond, func() { s.Fail(apitest.Faults{}) }).Stop()
	s.do("POST /v1/sessions" + basic("root")).is(201)
	if got := read[struct{ Sessions []struct{ User string } }](s.do("GET /v1/sessions" + basic("root"))).Sessions; len(got) != 1 || got[0].User != "root" {
		t.Errorf("the sessions are %+v, want one of the user root", got)
	}
}

// The other member never applies the removal, so the request succeeds only after a wait of at least one second.
func TestUserRemovalResponseIsDelayedByALaggingMember(t *testing.T) {
	s := start(t, withAccounts)
	s.addUser("ann")
	lagging := func(z znode.Zxid) apitest.Faults {
		return apitest.Faults{Others: []httpapi.Member{{ID: "n2", Voter: true}}, Reports: map[string]httpapi.Report{"n2": {Ready: true, Zxid: z}}}
	}
	s.Fail(lagging(s.state().Zxid))
	began := time.Now()
	s.do("DELETE /v1/users/ann" + basic("root")).is(204)
	if took := time.Since(began); took < time.Second {
		t.Errorf("the response came after %s, want at least 1s because a member has not applied the removal", took)
	}
}

// The users file lists the superuser with a password that differs from the configured one. A login with the file's
// password gets a 401 that mentions HOLT_SUPER, and a login with another wrong password gets a 401 without that hint.
func TestTheSuperusersPasswordInTheUsersFileIsExplained(t *testing.T) {
	s := start(t, withAccounts, func(c *apitest.Config) { c.Login.Users = &fakeUsers{of: map[string]string{"root": "changed"}} })
	for password, explained := range map[string]bool{"changed": true, "guess": false} {
		if p := s.do("GET /v1/whoami"+basicAuth("root", password)).fails(401, wire.AuthFailed); strings.Contains(p.Detail, "HOLT_SUPER") != explained {
			t.Errorf("the password %q returned %q, want HOLT_SUPER to be mentioned = %t", password, p.Detail, explained)
		}
	}
}

// Tokens have the requested lifetime, and the responses about accounts describe their current state.
func TestResponsesDescribeAccountsAndTokens(t *testing.T) {
	withClients(t, func(c *apitest.Config) {
		withAccounts(c)
		c.Login.Users = &namedFileUsers{}
	}, func(c *testClients) {
		const ann = `{"name":"ann","groups":["pay"],"has_password":true,"tokens":0}`
		root := basic("root")
		c.do(operator, "PUT /v1/users/ann"+root+jsonBody+`{"password":"ann","groups":["pay"]}`).is(201).wantBody(ann + "\n")
		c.do(operator, "GET /v1/users"+root).wantBody(`{"users":[` + ann + `],"superuser":"root","file_users":["fay"]}` + "\n")
		for _, ttl := range []time.Duration{time.Millisecond, time.Hour, service.MaxTokenTTL} {
			token := read[wire.IssuedToken](c.do(operator, "POST /v1/users/ann/tokens"+root+jsonBody+fmt.Sprintf(`{"ttl":%q}`, ttl)).is(201))
			if !token.Created.Equal(time.Now()) || time.Until(token.Expires) != ttl {
				t.Errorf("the token is %+v, want one that was created now and expires in %s", token.Token, ttl)
			}
		}
	})
}

// namedFileUsers is a users file that lists the name fay.
type namedFileUsers struct{ fakeUsers }

func (*namedFileUsers) Names() []string { return []string{"fay"} }

// A user can neither learn about another account nor change it, and a token cannot issue credentials.
func TestAUserManagesOnlyItsOwnCredentials(t *testing.T) {
	s := start(t, withAccounts)
	s.addUser("ann")
	s.addUser("bob")
	token := s.addToken("ann")
	for _, request := range []string{
		"GET /v1/users/ann" + basic("bob"),
		"DELETE /v1/users/nobody" + basic("bob"),
		"DELETE /v1/users/ann/tokens/0000" + basic("bob"),
		"POST /v1/users/ann/tokens" + bearer(token.Secret),
	} {
		s.do(request).fails(403, wire.NoAuth)
	}
	s.do("DELETE /v1/users/nobody/tokens/0000"+basic("root")).fails(404, wire.NoUser)
	s.do("DELETE /v1/users/ann/tokens/" + token.ID + bearer(token.Secret)).is(204)
	s.Fail(apitest.Faults{Linearizable: command.ErrNoLeader})
	s.do("DELETE /v1/users/ann"+basic("root")).fails(503, wire.NoLeader)
}

// Once an account exists, the group superusers can manage accounts on a member without HOLT_SUPER.
func TestTheSuperusersGroupManagesAccountsWithoutHoltSuper(t *testing.T) {
	first := start(t, withAccounts)
	first.addUser("ann", acl.Superusers)
	s := start(t, func(c *apitest.Config) { *c = first.Config() })
	s.do("GET /v1/users/bob"+basic("ann")).fails(404, wire.NoUser)
	s.putUser("bob", basic("ann"), `{}`).is(201)
	detail := s.do("GET /v1/snapshot").fails(403, wire.NoAuth).Detail
	if !strings.Contains(detail, "has an account") || !strings.Contains(detail, "group superusers may also") {
		t.Errorf("the denial is %q, want its cause and the group that is permitted", detail)
	}
}

// A change of credentials is acknowledged when every ready member has applied it, so the old ones then work nowhere.
func TestAnAccountChangeWaitsForEveryReadyMember(t *testing.T) {
	withClients(t, withAccounts, func(c *testClients) {
		for _, ready := range []bool{false, true} {
			c.Fail(apitest.Faults{Reports: map[string]httpapi.Report{"n2": {Ready: ready}}})
			call := c.flood(operator, 1, "PUT /v1/users/ann"+basic("root")+jsonBody+`{"password":"new"}`)[0]
			if call.finished() == ready {
				t.Errorf("with a lagging member whose readiness is %t, finished = %t, want the opposite", ready, ready)
			}
			call.wait()
		}
	})
}

// rejectingProposer rejects every transaction at its first op, as the state machine does at a limit or after a race.
type rejectingProposer struct {
	service.Proposer
	rejection znode.OpResult // the zero value lets transactions pass
}

func (p *rejectingProposer) ProposeAllUntil(ctx context.Context, txns []znode.Txn, timeUp <-chan struct{}) ([]*znode.Result, error) {
	r := p.rejection
	if r.Code == znode.OK {
		return p.Proposer.ProposeAllUntil(ctx, txns, timeUp)
	}
	r.Path = txns[0].Ops[0].Path
	return []*znode.Result{{Code: r.Code, Ops: []znode.OpResult{r}}}, nil
}

// A rejected change of an account, a policy or a quota is never acknowledged, and its error names the cause.
func TestRejectedChangesOfAccessNameTheirCause(t *testing.T) {
	proposer := &rejectingProposer{}
	withClients(t, func(c *apitest.Config) {
		withAccounts(c)
		proposer.Proposer = c.Proposer
		c.Proposer = proposer
	}, func(c *testClients) {
		root := basic("root")
		setUser := "PUT /v1/users/ann" + root + jsonBody + `{}`
		addToken := "POST /v1/users/ann/tokens" + root
		setPolicy := "PUT /v1/policies/a" + root + aclBody(modelGrants{"": "r"})
		c.do(operator, setUser).is(201)
		revoke := "DELETE /v1/users/ann/tokens/" + read[wire.IssuedToken](c.do(operator, addToken)).ID + root
		full := znode.OpResult{Code: znode.QuotaExceeded, Limit: znode.CountLimit}
		overShare := znode.OpResult{Code: znode.QuotaExceeded, Limit: znode.ShareLimit}
		for _, row := range []struct {
			request   string
			rejection znode.OpResult
			status    int
			detail    string
		}{
			{setUser, full, 507, "50000 accounts"},
			{addToken, full, 507, "100 tokens"},
			{addToken, overShare, 507, "its share"},
			{addToken, znode.OpResult{Code: znode.NoAuth}, 403, "permission denied"},
			{revoke, znode.OpResult{Code: znode.NoAuth}, 403, "permission denied"},
			{revoke, znode.OpResult{Code: znode.NoNode}, 404, "no token"},
			{setPolicy, full, 507, "10000 policies"},
			{setPolicy, overShare, 507, "its share"},
			{"PUT /v1/quotas/a" + root + jsonBody + `{"count":1}`, full, 507, "10000 quotas"},
		} {
			proposer.rejection = row.rejection
			if body := c.do(operator, row.request).is(row.status).body; !strings.Contains(body, row.detail) {
				t.Errorf("%q returned %s, want it to contain %q", row.request, body, row.detail)
			}
		}
	})
}

// The accounts of others do not keep a user without one from protecting a znode and using it in the same transaction.
func TestADigestLoginWorksBesideAccounts(t *testing.T) {
	s := start(t, withAccounts)
	s.addUser("ann")
	s.do("POST /v1/txn" + basic("bob") + jsonBody +
		`{"ops":[{"op":"create","path":"/a","acl":[{"scheme":"auth","id":"","perms":"w"}]},{"op":"set","path":"/a","data":""}]}`).is(200)
}
