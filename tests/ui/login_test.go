package ui

import (
	"net/http"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// forbidPrompts starts a proxy that fails the test if a response would raise the browser's password prompt. It also sees
// the requests of the shared worker.
func forbidPrompts(t *testing.T, m *harness.Member) *proxy {
	t.Helper()
	b := startProxy(t, m)
	b.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) bool {
		next.ServeHTTP(w, r)
		if challenge := w.Header().Get("WWW-Authenticate"); strings.HasPrefix(challenge, "Basic") {
			t.Errorf("%s %s got the challenge %s, want none that opens the browser's password prompt", r.Method, r.URL, challenge)
		}
		return true
	})
	return b
}

// The UI asks for a required login in its own dialog, and never triggers the browser's password prompt. The login
// survives a reload but is not shared with a new tab. Unsaved text survives a revoked login, and signing out hides the
// data.
func TestOnlyTheDialogAsksForARequiredLogin(t *testing.T) {
	t.Parallel()
	s := securedSite(t)
	s.put("/app/password", "hunter2")
	url := forbidPrompts(t, s.Member).URL + "/ui/#/tree/app"
	p := chromium.Open(t, url, Options{})
	p.See("This cluster requires a login", "Signed out")
	checkAppearance(p, "a required login")
	p.Within("main", "").Click("button", "Sign in")
	p.See("You are not signed in.")
	p.Fill("User", "ann")
	p.Fill("Password", "wrong")
	p.Press("Enter")
	p.See("Wrong user name or password.")
	p.Press("Escape")
	signInAs(p, "ann")
	p.See("hunter2", "Live")
	p.Reload()
	p.See("hunter2")

	// A login that becomes invalid does not take unsaved text with it.
	typeValue(p, "/app/password", "unsaved")
	send(t, s.Member, "root", "DELETE", "/v1/users/ann", "")
	p.See("your login is no longer valid", "Signed out")
	send(t, s.Member, "root", "PUT", "/v1/users/ann", `{"password":"secret-of-ann","groups":["pay"]}`)
	signInAs(p, "ann")
	p.See("Live")
	p.NotSee("could not be refreshed")
	p.Click("button", "Save")
	p.See("/app/password saved.")
	s.wantData("/app/password", "unsaved")

	p.Tab(url, Options{}).See("This cluster requires a login")
	p.Click("button", "ann")
	p.See("Group pay")
	p.Click("button", "Sign out")
	p.See("This cluster requires a login")
	p.NotSee("unsaved")
	p.Reload()
	p.See("This cluster requires a login")
}

// A proxy asks the browser for a password and passes it on, as nginx does with auth_basic. The UI reads data and gets
// live updates as that user without its own sign-in, and says where the login comes from.
func TestTheUIUsesALoginThatAProxyPassesOn(t *testing.T) {
	t.Parallel()
	s := securedSite(t)
	s.put("/app/mode", "fast")
	b := startProxy(t, s.Member)
	b.intercept(func(w http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		if _, _, ok := r.BasicAuth(); ok {
			return false
		}
		w.Header().Set("WWW-Authenticate", `Basic realm="proxy"`)
		w.WriteHeader(http.StatusUnauthorized)
		return true
	})
	// A password in a URL answers the browser's prompt.
	p := chromium.Open(t, strings.Replace(b.URL, "//", "//ann:secret-of-ann@", 1)+"/livez", Options{})
	p.Go(b.URL + "/ui/#/tree/app")
	p.See("mode fast", "Live")
	s.put("/app/mode", "slow")
	p.See("mode slow")
	p.Click("button", "ann")
	p.See("This login comes from a proxy or from the browser.")
}

func TestAnEditSurvivesAFailoverWhenALoginIsRequired(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SUPER": rootDigest(), "HOLT_REQUIRE_LOGIN": "true"}).Start()
	first, other := site{Member: c.Members[0], t: t, user: "root"}, site{Member: c.Members[1], t: t, user: "root"}
	first.put("/app/mode", "fast")
	p := first.open("/app", Options{})
	p.Click("button", "Edit as YAML")
	p.Fill("YAML of /app", "mode: slow\n")
	p.Until("the page knows the members", `performance.getEntriesByType("resource").some((r) => r.name.includes("/v1/diagnosis"))`)
	first.Kill()
	p.Until("the header names another member", `["b", "c"].includes(document.querySelector("header .member").textContent)`)
	p.See("Live", "a is unreachable")
	p.Press("Control+s")
	p.See("1 to change")
	p.Click("button", "Apply")
	p.See("/app updated")
	other.wantData("/app/mode?consistency=linearizable", "slow")
}

// After another user signs in on the same page, the first user's bookmark and undo are hidden, and the buttons for
// writes that the new user may not perform remain only as menu items. The bookmark returns when the first user signs in
// again.
func TestThePageFollowsTheUser(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := securedSite(t)
	send(t, s.Member, "root", "PUT", "/v1/users/bob", `{"password":"secret-of-bob"}`)
	send(t, s.Member, "root", "PUT", "/v1/documents/public", `{"host":"db-1"}`)
	send(t, s.Member, "root", "PUT", "/v1/policies/public", `{"acl":[{"scheme":"user","id":"bob","perms":"r"}]}`)
	s.put("/app/customer/key", "hunter2")
	p := s.open("/app/customer/key", Options{})
	p.Within("group", "Actions").Click("button", "Delete")
	p.Within("dialog", "Delete a znode").Click("button", "Delete")
	p.See("customer persistent")
	p.Find("button", "Undo…")
	moreAction(p, "Bookmark")
	moreAction(p, "Notify me")
	switchUser := func(from, to string) {
		signOut(p, from)
		signInAs(p, to)
		p.Press("Control+k")
	}

	switchUser("ann", "bob")
	search := p.Within("dialog", "Go to a path, or search")
	search.See("public")
	search.NotSee("customer")
	p.Press("Escape")
	p.NotSee("Undo")
	p.Go(s.URL + "/ui/#/tree/public")
	p.See("db-1", "You have no permission to edit its data")
	p.Gone("button", "Edit as YAML")
	p.Gone("button", "Delete")
	p.Click("button", "More actions")
	p.Find("menuitem", "Edit as YAML")
	p.Find("menuitem", "Delete")
	checkAppearance(p, "the menu of a reader")
	p.Press("Escape")

	switchUser("bob", "ann")
	p.Find("option", "/app/customer bookmark")
}

// A cluster without accounts accepts any name and password. The UI labels such a login as unverified, also after a
// reload.
func TestAMadeUpLoginIsShownAsUnverified(t *testing.T) {
	t.Parallel()
	p := chromium.Open(t, serve(t, nil).URL+"/ui/", Options{})
	signInAs(p, "ad min")
	p.See("without verification", "accepts any password")
	p.Until("no message reports a success", `!document.querySelector(".toast.good")`)
	checkAppearance(p, "an unverified login")
	p.Reload()
	p.Click("button", "ad min (unverified)")
	p.Within("dialog", "You are signed in").See("User ad min:", "(unverified)", "curl -u 'ad min' ")
}

// When a proxy starts responding with a redirect or 401, the UI says that the login at the proxy has probably expired,
// and that a save did not get through. Once the proxy forwards requests again, the UI is live and can save the typed
// text.
func TestTheUIReportsAnExpiredProxyLoginAndRecovers(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusFound, http.StatusUnauthorized} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			t.Parallel()
			m := serve(t, nil)
			put(t, m, "/app/colour", "blue")
			b := startProxy(t, m)
			p := chromium.Open(t, b.URL+"/ui/#/tree/app", Options{})
			p.See("blue", "Live")
			awaitPreload(p)
			b.intercept(func(w http.ResponseWriter, _ *http.Request, _ http.Handler) bool {
				w.Header().Set("Location", "/authorize")
				serveSignInPage(w, status)
				return true
			})
			b.CloseClientConnections()
			p.See("Signed out at the proxy", "your login there has probably expired")
			p.Find("link", "Sign in again in a new tab")
			typeValue(p, "/app/colour", "green")
			p.Press("Enter")
			p.See("A proxy did not let the request through.")
			p.NotSee("may or may not")
			checkAppearance(p, "an expired login at a proxy")

			b.forwardAll()
			p.See("Live")
			p.NotSee("Sign in again in a new tab")
			p.Click("button", "Save")
			p.See("/app/colour saved.")
			wantData(t, m, "/app/colour", "green")
		})
	}
}

// If a proxy adds a JWT that the member is not configured to accept, the UI reports the rejected proxy login, and does
// not claim that the cluster requires a login.
func TestAnOpenClusterRejectsATokenFromAProxy(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := startProxy(t, serve(t, nil))
	b.intercept(func(_ http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		r.Header.Set("Authorization", "Bearer eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhbm4ifQ.bm9uZQ")
		return false
	})
	p := chromium.Open(t, b.URL+"/ui/", Options{})
	p.See("A login from a proxy was rejected", "this member accepts no JWTs")
	p.NotSee("requires a login")
	checkAppearance(p, "a rejected token of a proxy")
}

// signOut signs the user out in the login dialog.
func signOut(p *Page, user string) {
	p.t.Helper()
	p.Within("banner", "").Click("button", user)
	p.Within("dialog", "You are signed in").Click("button", "Sign out")
}

// wantNoTrace checks that a text is nowhere in the document, not even in a hidden part.
func wantNoTrace(p *Page, text string) {
	p.t.Helper()
	if Eval[bool](p, "document.documentElement.textContent.includes("+quote(text)+")") {
		p.t.Errorf("the page contains %q, want nothing of the previous user", text)
	}
}

// Signing out asks about unsaved text. Afterwards, neither that text, nor the page's session, nor the events of a paused
// view remain.
func TestNothingOfAUserRemainsAfterSigningOut(t *testing.T) {
	t.Parallel()
	s := securedSite(t)
	send(t, s.Member, "root", "PUT", "/v1/users/bob", `{"password":"secret-of-bob"}`)
	s.put("/app/password", "hunter2")
	p := s.open("/app", Options{})
	p.Click("button", "Create child")
	p.Fill("Name", "alive")
	p.Choose("Mode", "ephemeral")
	p.Within("dialog", "Create a znode").Click("button", "Create")
	p.See("/app/alive created.")
	p.Go(s.URL + "/ui/#/events")
	p.See("hunter2")
	p.Click("button", "Pause")
	p.Go(s.URL + "/ui/#/tree/app/password")
	p.Click("button", "Edit")
	p.Fill("Data of /app/password", "unsaved")

	p.Answer(false)
	signOut(p, "ann")
	if asked := p.Asked(1)[0]; !strings.Contains(asked, "/app/password are not saved") {
		t.Errorf("the question is %q, want one about the unsaved text", asked)
	}
	p.Press("Escape")
	p.Value("Data of /app/password", "unsaved")

	p.Answer(true)
	signOut(p, "ann")
	p.See("This cluster requires a login")
	wantNoTrace(p, "unsaved")
	harness.Eventually(t, Patience, "the page's session has ended", func() bool {
		return !strings.Contains(s.send("GET", "/v1/children/app", ""), "alive")
	})
	signInAs(p, "bob")
	p.Go(s.URL + "/ui/#/events")
	p.See("There is nothing that you may read")
	wantNoTrace(p, "hunter2")
}

// The tabs of one user share a stream. Signing out in one of them leaves the others signed in and up to date.
func TestOtherTabsStayLiveAfterOneSignsOut(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := securedSite(t)
	s.put("/app/one", "")
	first := s.open("/app?open=/app", Options{})
	first.Find("treeitem", "one")
	second := first.Tab(first.URL(), Options{})
	signInAs(second, "ann")
	second.See("Live")
	second.Find("treeitem", "one")

	signOut(first, "ann")
	first.See("This cluster requires a login")
	s.put("/app/later", "")
	second.Find("treeitem", "later")
	second.See("Live")
	wantNoTrace(first, "later")
}

// A page that returns from the browser's back/forward cache is signed out if a later page of its tab has signed out. The
// test sends the event itself, because a browser may evict a page from that cache at any time.
func TestARestoredPageTakesTheLoginOfItsTab(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := securedSite(t)
	s.put("/app/password", "hunter2")
	p := s.open("/app", Options{})
	const restore = `dispatchEvent(new PageTransitionEvent("pageshow", {persisted: true}))`
	typeValue(p, "/app/password", "unsaved")
	Eval[bool](p, restore)
	p.Value("Value of /app/password", "unsaved")
	Eval[bool](p, "sessionStorage.clear(), "+restore)
	p.See("This cluster requires a login")
	wantNoTrace(p, "hunter2")
}

func TestTheLoginDialogsButtonsStayInPlace(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := securedSite(t)
	b := startProxy(t, s.Member)
	p := chromium.Open(t, b.URL+"/ui/#/sessions", Options{})
	signInAs(p, "ann")
	p.See("Live")
	release := make(chan struct{})
	b.intercept(func(_ http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		if r.URL.Path == "/v1/whoami" {
			<-release
		}
		return false
	})
	p.Click("button", "ann")
	const top = "function() { return this.getBoundingClientRect().top }"
	before := Of[float64](p, "button", "Sign out", top)
	close(release)
	p.See("Group pay")
	if after := Of[float64](p, "button", "Sign out", top); after != before {
		t.Errorf("the identities moved the button Sign out from %v to %v px, want it to stay", before, after)
	}
}
