package ui

import (
	"testing"

	"holt/tests/tier"
)

// openCurl expands the curl commands of the open dialog, or else those of the view.
func openCurl(p *Page) {
	p.t.Helper()
	p.Until("the curl commands are expanded", `{
		const drawer = document.querySelector("dialog[open] details:has(> .commands)") || document.querySelector("footer .curl")
		!!drawer && (drawer.open = true)
	}`)
}

// The curl drawer starts closed, and the browser remembers that the user has opened it.
func TestTheCurlDrawerStartsClosed(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/watches", Options{})
	p.See("No session watches", "Equivalent curl commands")
	p.NotSee("/v1/watches")
	openCurl(p)
	p.Until("the choice is stored", `localStorage.getItem("holt.curl_drawer") === "open"`)
	p.Reload()
	p.See("/v1/watches")
}

// Several lists that cannot be refreshed share one warning above the view, which is removed when the user leaves them.
func TestAFailedRefreshIsReportedOnceAtTheTop(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/watches", Options{})
	p.See("No session watches", "serves 1 stream")
	awaitPreload(p)
	m.Kill()
	p.Until("both lists are marked", `document.querySelectorAll("main .outdated").length === 2`)
	p.Until("there is one warning above the view", `{
		const warnings = [...document.querySelectorAll(".notice")].filter((e) => e.textContent.includes("Not refreshed since"))
		warnings.length === 1 && warnings[0].getBoundingClientRect().bottom <= document.querySelector("main").getBoundingClientRect().top + 1
	}`)
	p.Click("link", "Events")
	p.NotSee("Not refreshed since")
}

// On a phone, the Sessions, Locks, Watches, Events, Cluster and Access views and a znode's Lock, ACL and Stat tabs are
// neither cut off nor scroll sideways. The tree still shows the mode and number of a deeply nested lock entry.
func TestEveryViewFitsAPhone(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const lock = "/teams/payments/production/locks/nightly-settlement"
	m := serveWithAccounts(t, nil)
	send(t, m, "root", "PUT", "/v1/users/deploy-bot", `{"password":"secret-of-deploy-bot","groups":["payments","on-call"]}`)
	send(t, m, "root", "PUT", "/v1/policies/teams/search/production", `{"acl":[{"scheme":"group","id":"search","perms":"cdrwa"}]}`)
	joinLockQueue(t, m, "billing-6d4cf56db6-x7k2p", lock+"/_c_7c9e6679-7425-40de-944b-e07fc1f90ae7-__READ__")
	p := chromium.Open(t, m.URL+"/ui/", Options{Size: Phone})
	signInAs(p, "root")
	for _, view := range []struct{ route, text string }{
		{"sessions", lock}, {"locks", "read-write lock"}, {"watches", "No session watches"}, {"events", "Following /"}, {"cluster", "leader"},
		{"access", "deploy-bot"}, {"tree" + lock + "?tab=lock", "Holder"}, {"tree" + lock + "?tab=access", "Everyone"}, {"tree" + lock + "?tab=stat", "Data version"},
	} {
		p.Go(m.URL + "/ui/#/" + view.route)
		p.See(view.text)
		if cut := p.Overflowing(); cut != "" {
			t.Errorf("on a phone, the view %s overflows in %s, want it to fit", view.route, cut)
		}
	}
	p.Go(m.URL + "/ui/#/tree?open=/teams&open=/teams/payments&open=/teams/payments/production&open=/teams/payments/production/locks&open=" + lock)
	p.Reload()
	p.Until("the mode and the number of the lock entry are visible", `{
		const ends = document.querySelector(".trow .parts:has(.kept[data-text^=READ])")
		!!ends && ends.clientWidth > 0 && ends.scrollWidth <= ends.clientWidth + 1
	}`)
}
