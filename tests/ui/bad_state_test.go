package ui

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// With a malformed or hostile URL fragment, the UI shows a view, runs no injected script, and displays neither an
// internal error nor the response of another route such as /metrics. web/tests/route.test.js covers more fragments.
func TestInvalidURLFragments(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app/one", "data")
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	p.Find("treeitem", "app")
	fragments := []string{
		"#/tree/app/../../metrics", "#/tree/app?open=../..&open=%ff&open=/..&sort=constructor&desc=9&tab=__proto__", "#/tree/" + url.PathEscape(attack),
	}
	if harness.Long() {
		fragments = append(fragments, "#/tree/%ff", "#/tree"+strings.Repeat("/a", 1<<15), "#/tree?open="+strings.Repeat("/a", 1<<15),
			"#/sessions/"+url.PathEscape(attack), "#/watches?path="+url.QueryEscape(attack), "#/events?path="+url.QueryEscape("/../x"))
	}
	for _, hash := range fragments {
		for _, how := range []string{"on a new page", "after navigating"} {
			if how == "on a new page" {
				p.Go("about:blank")
				p.Go(m.URL + "/ui/" + hash)
			} else {
				p.Go(m.URL + "/ui/#/cluster")
				p.Find("heading", "Cluster")
				Eval[bool](p, "location.hash = "+quote(hash)+", true")
			}
			p.until(fmt.Sprintf("a view is shown for %.80s %s", hash, how), func() (bool, string) {
				text, err := evaluate[string](p, `document.querySelector("main").innerText`)
				return err == nil && len(text) > 20, text
			})
			if text, _ := p.Text(); strings.Contains(text, "go_goroutines") || strings.Contains(text, "openapi:") || strings.Contains(text, "had an internal error") {
				t.Errorf("%.80s %s shows %.3000s, want neither another route's response nor an internal error", hash, how, text)
			}
			checkNothingExecuted(p)
		}
	}
	p.Go(m.URL + "/ui/#/tree/app/one")
	p.See("data", "Live")
}

// If the URL changes to the Cluster view and a tab of the old view is clicked before the UI reacts, the Cluster view
// still opens and keeps its URL.
func TestAPendingNavigationIsKept(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/one", "data")
	p := chromium.Open(t, m.URL+"/ui/#/tree/one", Options{})
	p.See("data")
	Eval[bool](p, `location.hash = "#/cluster", document.querySelector("[data-tab=stat]").click(), true`)
	p.Find("heading", "Cluster")
	p.Until("the URL is that of the cluster", `location.hash == "#/cluster"`)
}

// With malformed or hostile values for its settings in localStorage, the UI still shows a znode and opens the search,
// and runs no injected script.
func TestTheUIStartsWithInvalidStoredSettings(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app/one", `{"a": 1}`)
	p := chromium.Open(t, m.URL+"/ui/#/tree/app/one", Options{})
	p.See("1 child")
	values := []string{"null", "[null, 1, {}, [[]]]", "__proto__", attack}
	if harness.Long() {
		values = append(values, "", "[]", "{}", "constructor", "NaN", "-1e308", "yes", "closed",
			`["/..", "nonsense", "\u202e", "`+strings.Repeat("x", 100_000)+`"]`)
	}
	for _, garbage := range values {
		t.Logf("setting every stored value to %.80q", garbage)
		Eval[bool](p, fmt.Sprintf(`["read_only", "curl_drawer", "scheme", "recent:", "bookmarks", "tree_width", "view.json", "view.text"].forEach(k => localStorage.setItem("holt." + k, %s)), true`, quote(garbage)))
		p.Reload()
		p.See("one persistent", `"a"`)
		p.Find("treeitem", "app")
		p.Press("Control+k")
		p.Find("dialog", "Go to a path")
		p.Press("Escape")
		p.Gone("dialog", "Go to a path, or search")
		checkNothingExecuted(p)
	}
}
