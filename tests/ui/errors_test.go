package ui

import (
	"strings"
	"testing"

	"github.com/chromedp/cdproto/network"

	"holt/tests/harness"
	"holt/tests/tier"
)

// block makes the requests that match a pattern fail, as a proxy might.
func block(p *Page, patterns ...string) {
	p.t.Helper()
	blocked := network.SetBlockedURLsParams{}
	for _, pattern := range patterns {
		blocked.URLPatterns = append(blocked.URLPatterns, &network.BlockPattern{URLPattern: pattern, Block: true})
	}
	do(p, network.Enable, network.EnableParams{})
	do(p, network.SetBlockedURLs, blocked)
}

// endRetries disables the UI's retry timer with the given interval, so that only the button retries and it stays until
// it is clicked.
func endRetries(p *Page, every int) {
	p.t.Helper()
	Eval[bool](p, `{
		const set = setTimeout
		window.setTimeout = (f, ms, ...more) => ms === `+quote(every)+` ? (window.setTimeout = set, window.ended = true, 0) : set(f, ms, ...more)
	} true`)
	p.Until("the last automatic retry has run", "window.ended === true")
}

// A UI that cannot start shows an error instead of a blank page. If config.json was unavailable, it starts after a
// manual or automatic retry.
func TestThePageIsNeverBlank(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/livez", Options{})
	block(p, "*://*:*/ui/config.json")
	p.Go(m.URL + "/ui/")
	p.See("The server is not responding.", "Try again")
	p.Axe("a page that could not start")
	endRetries(p, 3000)
	block(p)
	p.Click("button", "Try again")
	p.Find("treeitem", "/")

	block(p, "*://*:*/ui/config.json")
	p.Reload()
	p.See("The page keeps trying.")
	block(p)
	p.Find("treeitem", "/") // The page has retried by itself.

	block(p, "*://*:*/ui/connection/store.js")
	p.Reload()
	p.See("holt")
	// The page cannot tell a failed download from a slow one, so its message must be true of both.
	p.See("has not started yet", "may still be loading")
}

// The Sessions view reports a failed request and recovers with "Try again". An unknown route opens the tree, and an
// invalid path or session in the URL is explained.
func TestAnErrorInOneViewIsExplained(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/one", "data")
	p := chromium.Open(t, m.URL+"/ui/#/tree/one", Options{})
	p.See("data", "Live")
	block(p, "*://*:*/v1/sessions*")
	p.Click("link", "Sessions")
	p.See("The server is not responding.")
	endRetries(p, 5000)
	block(p)
	p.Click("button", "Try again")
	p.See("No sessions, as of")

	// An unknown route leads to the tree.
	p.Go(m.URL + "/ui/#/nowhere/at/all")
	p.Find("treeitem", "one")
	p.Go(m.URL + "/ui/#/tree/%zz")
	p.Find("treeitem", "one")
	p.Go(m.URL + "/ui/#/tree/a//b")
	p.See("400", "bad_arguments")
	p.Go(m.URL + "/ui/#/sessions/never")
	p.See("The server says:", "bad_arguments")
	p.Go(m.URL + "/ui/#/sessions/s99")
	p.See("This session has ended.")
	p.Go(m.URL + "/ui/#/tree/one?tab=nothing&open=nonsense&open=/gone/away&sort=nothing")
	p.See("data")
}

// A sequential create that is submitted just after the leader is killed succeeds, and creates exactly one znode.
func TestAWriteWithoutALeaderIsSentAgain(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{}).Start()
	at := c.Followers()[0]
	put(t, at, "/app", "")
	p := chromium.Open(t, at.URL+"/ui/#/tree/app?open=/app", Options{})
	p.Click("button", "Create child")
	d := p.Within("dialog", "Create a znode")
	d.Fill("Name", "job-")
	d.Choose("Mode", "persistent sequential")
	leader := c.Leader()
	leader.Kill()
	d.Click("button", "Create")
	p.See("Created as job-0000000000.")
	p.Find("treeitem", "job-0000000000")
	if _, _, body := at.Get("/v1/children/app"); !containsOne(body, "job-") {
		t.Errorf("the children are %s, want exactly one job", body)
	}
}

func containsOne(s, part string) bool { return strings.Count(s, part) == 1 }
