package ui

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// serveWithAccounts starts a member whose superuser is root. In these tests, the password of each user is
// "secret-of-" followed by the name.
func serveWithAccounts(t *testing.T, more harness.Env) *harness.Member {
	t.Helper()
	env := harness.Env{"HOLT_SUPER": rootDigest()}
	maps.Copy(env, more)
	return serve(t, env)
}

func rootDigest() string {
	hash := sha256.Sum256([]byte("root:secret-of-root"))
	return "root:" + base64.StdEncoding.EncodeToString(hash[:])
}

// request sends a request, anonymously if user is "", and returns the status and body of the response.
func request(t *testing.T, m *harness.Member, user, password, method, target, body string) (int, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, m.URL+target, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if strings.HasPrefix(body, "{") {
		req.Header.Set("Content-Type", "application/json")
	}
	if user != "" {
		req.SetBasicAuth(user, password)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

// send sends a request that must succeed, and returns the body of the response.
func send(t *testing.T, m *harness.Member, user, method, target, body string) string {
	t.Helper()
	status, text := request(t, m, user, "secret-of-"+user, method, target, body)
	if status >= http.StatusMultipleChoices {
		t.Fatalf("%s %s = %d %s, want success", method, target, status, text)
	}
	return text
}

func signInAs(p *Page, user string) {
	p.t.Helper()
	p.Within("banner", "").Click("button", "Sign in")
	d := p.Within("dialog", "Sign in")
	d.Fill("User", user)
	d.Fill("Password", "secret-of-"+user)
	p.Press("Enter")
	p.See("Signed in as " + user)
}

// In the Access view, a superuser creates a user, a policy and a token, changes the user's groups, and removes all
// three. The policy, the token and the groups take effect on API reads, and the token is shown only once.
func TestManageUsersTokensAndPolicies(t *testing.T) {
	t.Parallel()
	m := serveWithAccounts(t, nil)
	put(t, m, "/teams/pay/db", "value")
	expect := func(user, password string, want int) {
		t.Helper()
		if status, body := request(t, m, user, password, "GET", "/v1/znodes/teams/pay/db", ""); status != want {
			t.Errorf("a read by %q has the status %d, want %d: %s", user, status, want, body)
		}
	}
	p := chromium.Open(t, m.URL+"/ui/#/access", Options{})
	signInAs(p, "root")
	p.Click("button", "New user")
	d := p.Within("dialog", "Create a user")
	d.Fill("Name", "ann")
	d.Fill("Groups", "pay, oncall")
	d.Fill("New password", "secret-of-ann")
	d.Click("button", "Create")
	d.See("The passwords differ.")
	p.AxeInBoth("a new user")
	d.Fill("Repeat the password", "secret-of-ann")
	d.Click("button", "Create")
	p.Within("table", "Users").See("ann", "oncall", "pay")

	p.Click("button", "New policy")
	d = p.Within("dialog", "Policy")
	d.Fill("Path", "/teams/pay")
	d.Choose("Identity", "Group")
	d.Fill("Identity ID", "pay, oncall")
	p.Answer(false)
	d.Click("button", "Add")
	if asked := p.Asked(1); !strings.Contains(asked[0], "the name of one group") {
		t.Errorf("the question is %q, want one about the list of names", asked[0])
	}
	d.Fill("Identity ID", "pay")
	d.Click("button", "Save")
	d.See("Click Add to include this identity")
	d.Click("button", "Add")
	d.Click("checkbox", "Edit ACL")
	p.AxeInBoth("a new policy")
	d.Click("button", "Save")
	p.Within("table", "Policies").See("/teams/pay", "Group pay ra")
	p.See("There is no policy at /")
	expect("", "", http.StatusForbidden)
	expect("ann", "secret-of-ann", http.StatusOK)
	p.AxeInBoth("the Access view")

	p.Click("button", "Tokens of ann")
	d = p.Within("dialog", "Tokens")
	d.See("This user has no tokens.")
	d.Fill("Token name", "deploy")
	d.Click("button", "Create token")
	token := Of[string](d, "textbox", "New token deploy", "function() { return this.value }")
	d.Find("button", "Revoke deploy")
	expect("ann", token, http.StatusOK)
	p.AxeInBoth("a new token")
	p.Press("Enter") // This must not create a second token.
	p.Answer(true)   // The token has not been copied.
	d.Click("button", "Close")
	p.Asked(2)
	p.Within("table", "Users").See("set 1")
	p.Click("button", "Tokens of ann")
	d.Find("button", "Revoke deploy")
	if Eval[bool](p, `[...document.querySelectorAll("input")].some((e) => e.value === `+quote(token)+`) || document.body.textContent.includes(`+quote(token)+`)`) {
		t.Error("the reopened dialog shows the token again, want it shown only when it is created")
	}
	p.Answer(true)
	d.Click("button", "Revoke deploy")
	d.See("This user has no tokens.")
	expect("ann", token, http.StatusUnauthorized)
	d.Fill("Token name", "mistake")
	d.Click("button", "Create token")
	d.Find("textbox", "New token mistake")
	p.Answer(true)
	d.Click("button", "Revoke mistake")
	d.Gone("textbox", "New token mistake")
	d.Click("button", "Close")
	p.Within("table", "Users").See("set 0")

	p.Click("button", "Edit user ann")
	d = p.Within("dialog", "Edit a user")
	d.Fill("Groups", "search")
	d.Click("button", "Save")
	p.Within("table", "Users").See("search")
	expect("ann", "secret-of-ann", http.StatusForbidden) // The password is unchanged, or the status would be 401.
	p.Click("button", "Remove the policy of /teams/pay")
	d = p.Within("dialog", "Remove a policy")
	d.See("will be open to everyone")
	d.Click("button", "Remove")
	p.See("0 policies.")
	expect("", "", http.StatusOK)
	p.Click("button", "Remove user ann")
	p.Within("dialog", "Remove a user").Click("button", "Remove")
	p.See("0 users.")
}

// A user who may read only their team's subtree signs in with a token, finds the subtree from the root, and works in
// it. The ACL tab shows the effective permissions, a copy under another policy needs confirmation, and other views
// explain what is denied.
func TestATeamMemberInAClosedCluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveWithAccounts(t, nil)
	put(t, m, "/teams/pay/db", "the pay database")
	put(t, m, "/teams/search/index", "hidden")
	send(t, m, "root", "PUT", "/v1/users/ann", `{"password":"secret-of-ann","groups":["pay"]}`)
	send(t, m, "root", "PUT", "/v1/policies/", `{"acl":[{"scheme":"group","id":"ops","perms":"cdrwa"}]}`)
	send(t, m, "root", "PUT", "/v1/policies/teams/pay", `{"acl":[{"scheme":"group","id":"pay","perms":"cdrwa"}]}`)
	send(t, m, "root", "PUT", "/v1/policies/teams/pay/public", `{"acl":[{"scheme":"group","id":"pay","perms":"cdrwa"},{"scheme":"user","id":"bob","perms":"r"}]}`)
	send(t, m, "root", "PUT", "/v1/acl/teams/pay/db", `{"acl":[{"scheme":"user","id":"ann","perms":"ra"}]}`)
	var issued struct{ Token string }
	if err := json.Unmarshal([]byte(send(t, m, "root", "POST", "/v1/users/ann/tokens", "{}")), &issued); err != nil {
		t.Fatal(err)
	}

	p := chromium.Open(t, m.URL+"/ui/", Options{})
	p.See("You have no permission to read this znode. The policy of / denies it", "no permission to list children", "Live")
	p.Within("region", "Znode").Click("button", "Sign in")
	d := p.Within("dialog", "Sign in")
	d.Fill("Token", "holt_wrong")
	p.Press("Enter")
	d.See("This token is wrong, has expired or was revoked.")
	d.Fill("Token", issued.Token)
	p.Press("Enter")
	p.See("Signed in as ann.", "Your subtrees /teams/pay", "Live")
	p.DoubleClick("treeitem", "teams no access")
	p.Find("treeitem", "pay")
	p.AxeInBoth("a closed cluster")
	p.DoubleClick("treeitem", "pay")
	p.Click("treeitem", "db")
	p.See("the pay database")
	p.NotSee("search")
	send(t, m, "ann", "PUT", "/v1/znodes/teams/pay/new", "")
	p.Find("treeitem", "new")

	p.Click("tab", "ACL")
	p.Within("table", "Your permissions").See("The policy of /teams/pay yes yes yes yes yes", "The ACL yes no no no yes", "Both (effective) yes no no no yes")
	p.Within("table", "ACL").See("User ann")
	p.Within("table", "Policy").See("Group pay")
	p.AxeInBoth("effective permissions")

	moreAction(p, "Duplicate")
	d = p.Within("dialog", "Duplicate a znode")
	d.See("1 znode with")
	d.Fill("New path", "/teams/pay/public")
	d.See("/teams/pay/db is under the policy of /teams/pay, but /teams/pay/public would be under the policy of /teams/pay/public.")
	d.Click("button", "Duplicate")
	d.See("The new path is under a different policy.")
	if status, _ := request(t, m, "ann", issued.Token, "GET", "/v1/znodes/teams/pay/public", ""); status != http.StatusNotFound {
		t.Errorf("before the confirmation, the status of the copy is %d, want 404", status)
	}
	p.AxeInBoth("a copy under another policy")
	d.Click("checkbox", "Duplicate despite the different policy")
	d.Click("button", "Duplicate")
	p.See("/teams/pay/db was copied to /teams/pay/public.")

	p.Go(m.URL + "/ui/#/tree/teams/search/index")
	p.See("The policy of / denies it, and also hides whether the znode exists.")
	p.Click("link", "Cluster")
	p.See("monitor group to see the clients.")
	p.Click("link", "Access")
	p.See("You have no permission to read 1 more.", "Only a superuser can list and manage other users.")
	p.Find("button", "Tokens of ann")
	p.Resize(Phone)
	p.AxeInBoth("the Access view on a phone")
	if !Eval[bool](p, "document.documentElement.scrollWidth <= innerWidth") {
		t.Error("the Access view is wider than the window")
	}
}

// Without a configured superuser, the Access view points to HOLT_SUPER, and offers to create neither policies nor
// users.
func TestAccessSaysThatADefaultClusterNeedsASuperuser(t *testing.T) {
	t.Parallel()
	p := chromium.Open(t, serve(t, nil).URL+"/ui/#/access", Options{})
	p.See("The first policy needs a superuser", "HOLT_SUPER", "Only a superuser can list")
	p.NotSee("New policy", "New user")
	checkAppearance(p, "Access without a superuser")
}

// The Access view offers "New policy" without a reload once the user is granted the admin permission. The grant comes
// from the policy of an ancestor, which the view does not list.
func TestAccessOffersANewPolicyOnceTheUserMaySetOne(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := securedSite(t)
	p := s.open("/app", Options{})
	p.Go(s.URL + "/ui/#/access?path=/app/below")
	p.See("To set a policy, sign in as a superuser")
	p.NotSee("New policy")
	send(t, s.Member, "root", "PUT", "/v1/policies/app", `{"acl":[{"scheme":"group","id":"pay","perms":"cdrwa"}]}`)
	p.Find("button", "New policy")
}

// Editing a user adds and removes only the groups that were edited, and keeps the changes of another administrator.
func TestEditingAUserKeepsAConcurrentChangeOfItsGroups(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveWithAccounts(t, nil)
	send(t, m, "root", "PUT", "/v1/users/bob", `{"groups":["dev","qa","superusers"]}`)
	p := chromium.Open(t, m.URL+"/ui/#/access", Options{})
	signInAs(p, "root")
	p.Click("button", "Edit user bob")
	p.Fill("Groups", "dev, superusers, ops")
	send(t, m, "root", "PUT", "/v1/users/bob", `{"groups":["dev","pay","qa"]}`)
	p.Within("dialog", "Edit a user").Click("button", "Save")
	p.See("User bob was saved.", "dev, ops, pay")
	p.NotSee("pay, qa", "pay, superusers")
}

// If a request to create a token reaches the member twice, as when a browser repeats it on a new connection, the dialog
// names the second token.
func TestATokenThatWasCreatedTwiceIsReported(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveWithAccounts(t, nil)
	send(t, m, "root", "PUT", "/v1/users/bob", `{}`)
	p := chromium.Open(t, m.URL+"/ui/#/access", Options{})
	signInAs(p, "root")
	p.Click("button", "Tokens of bob")
	p.See("This user has no tokens.")
	send(t, m, "root", "POST", "/v1/users/bob/tokens", `{"name":"deploy"}`)
	p.Fill("Token name", "deploy")
	p.Click("button", "Create token")
	p.See("Copy the token now.", "The browser may have sent the request twice.")
}

// A value disappears once an ACL closes its znode, although that fires no watch.
func TestAValueIsHiddenOnceAnACLClosesIt(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := site{Member: serve(t, nil), t: t}
	s.put("/password", "hunter2")
	p := s.open("/password", Options{})
	p.See("hunter2", "Live")
	s.send("PUT", "/v1/acl/password", `{"acl":[{"scheme":"ip","id":"127.0.0.12","perms":"cdrwa"}]}`)
	p.See("You have no permission to read this znode.")
	p.NotSee("hunter2")
}

// The dialog of a policy asks before it discards edits.
func TestThePolicyDialogAsksBeforeItDiscardsEdits(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveWithAccounts(t, nil)
	send(t, m, "root", "PUT", "/v1/policies/teams/pay", `{"acl":[{"scheme":"group","id":"ops","perms":"cdrwa"}]}`)
	p := chromium.Open(t, m.URL+"/ui/#/access", Options{})
	signInAs(p, "root")
	p.Answer(true)
	for _, clicks := range []int{1, 2} { // The second click takes the edit back, so there is no second question.
		p.Click("button", "Edit the policy of /teams/pay")
		for range clicks {
			p.Within("dialog", "Policy").Click("checkbox", "Edit data")
		}
		p.Press("Escape")
		p.Gone("dialog", "Policy")
		p.Asked(1)
	}
}

// A superuser is asked before leaving that group, and is then no longer offered to kill a session.
func TestASuperuserLeavesItsGroup(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveWithAccounts(t, nil)
	send(t, m, "root", "PUT", "/v1/users/ann", `{"password":"secret-of-ann","groups":["superusers"]}`)
	session := m.URL + "/ui/#/sessions/" + holdEphemerals(t, m, "/up/one").Owner
	p := chromium.Open(t, session, Options{})
	p.See("1 ephemeral znode")
	p.NotSee("Kill…")
	signInAs(p, "ann")
	p.Find("button", "Kill…")

	p.Go(m.URL + "/ui/#/access")
	p.Click("button", "Edit user ann")
	d := p.Within("dialog", "Edit a user")
	d.Fill("Groups", "pay")
	p.Answer(false)
	d.Click("button", "Save")
	d.See("Not saved: your account would leave the group superusers.")
	p.Answer(true)
	d.Click("button", "Save")
	p.See("User ann was saved.", "Only a superuser can list")
	p.Go(session)
	p.See("1 ephemeral znode")
	p.NotSee("Kill…")
}
