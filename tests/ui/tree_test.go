package ui

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// serveSample starts a member with the sample data.
func serveSample(t *testing.T, more harness.Env) *harness.Member {
	t.Helper()
	m := serve(t, more)
	if err := Sample(context.Background(), m.Client()); err != nil {
		t.Fatal(err)
	}
	return m
}

// rows returns the names of the rendered rows of the tree, from the top.
func rows(p *Page) []string {
	p.t.Helper()
	return p.Names("treeitem")
}

// recordRowLabels starts recording the change labels of the rows, which are shown only briefly.
func recordRowLabels(p *Page) {
	p.t.Helper()
	Eval[bool](p, `window.news = new Set(), window.hearing ||= new MutationObserver(() => {
		for (const row of document.querySelectorAll("[role=treeitem]")) news.add(row.dataset.path + " " + row.textContent.match(/● \w+|$/)[0])
	}), hearing.observe(document.querySelector("[role=tree]"), { subtree: true, childList: true, characterData: true }), true`)
}

// awaitRowLabel waits until a change label was recorded, as in awaitRowLabel(p, "/app/one ● changed").
func awaitRowLabel(p *Page, label string) {
	p.t.Helper()
	p.until("the tree has shown the label "+label, func() (bool, string) {
		got, err := evaluate[[]string](p, "[...news]")
		return slices.Contains(got, label), "it has shown " + strings.Join(got, "; ") + text(err)
	})
}

// awaitRows waits until the tree has the given rows.
func awaitRows(p *Page, want ...string) {
	p.t.Helper()
	p.until("the rows are "+strings.Join(want, "; "), func() (bool, string) {
		got := rows(p)
		return slices.Equal(got, want), "they are " + strings.Join(got, "; ")
	})
}

// The tree follows the WAI-ARIA keyboard pattern: the arrow keys, Home and End move the focus or expand and collapse
// rows, typing jumps to a name, "*" expands the siblings, and Enter opens the znode. A directory that is collapsed
// immediately after Enter stays collapsed.
func TestTheTreeByKeyboard(t *testing.T) {
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	awaitRows(p, "/ 1 child", "app 6 children")
	p.Click("treeitem", "/")
	p.Press("ArrowDown")
	p.Focused("treeitem", "app")
	p.Press("ArrowRight")
	awaitRows(p, "/ 1 child", "app 6 children", "cache 1 child", "config 7 children", "election 3 children", "jobs 1 child container",
		"queue 14 children", "services 1 child")
	p.Press("ArrowRight") // to the first child
	p.Focused("treeitem", "cache")
	p.Press("End")
	p.Focused("treeitem", "services")
	p.Press("Home")
	p.Focused("treeitem", "/")
	p.Press("q")
	p.Focused("treeitem", "queue")
	p.Press("ArrowLeft") // to the parent
	p.Focused("treeitem", "app")
	p.Press("c", "o") // Keys in quick succession form one prefix.
	p.Focused("treeitem", "config")
	p.Press("*")
	p.Find("treeitem", "token")
	p.See("TTL 1 h")
	p.Press("Enter")
	p.Until("Enter has opened the znode", `location.hash.startsWith("#/tree/app/config")`)
	p.Press("ArrowLeft")
	p.Gone("treeitem", "motd")
	p.Press("ArrowUp", "ArrowUp", "ArrowUp", "ArrowLeft") // from config over token and cache to app, and close it
	awaitRows(p, "/ 1 child", "app 6 children")

	// A directory that is selected and collapsed at once stays collapsed, although the URL changes only afterwards.
	p.Press("ArrowRight", "ArrowLeft", "ArrowRight")
	p.Find("treeitem", "config")
	Eval[bool](p, `["Enter", "ArrowLeft"].forEach(key => document.activeElement.dispatchEvent(new KeyboardEvent("keydown", {key, bubbles: true}))), true`)
	p.Until("/app is selected", `document.querySelector("[role=treeitem][aria-current=true]")?.dataset.path == "/app"`)
	awaitRows(p, "/ 1 child", "app 6 children")
}

// The URL contains the expanded directories and the selected znode, so opening it in another browser shows the same
// rows and data. Back restores that view after a click on a breadcrumb.
func TestAViewOfTheTreeIsALink(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	p.DoubleClick("treeitem", "app")
	p.DoubleClick("treeitem", "services")
	p.DoubleClick("treeitem", "config")
	p.Click("treeitem", "motd")
	p.See("The cluster is moved on Friday at noon.")
	p.Until("the URL names the znode and the expanded directory", `location.hash == "#/tree/app/config/motd?open=/app/services"`)
	before := rows(p)

	other := chromium.Open(t, p.URL(), Options{})
	other.See("The cluster is moved on Friday at noon.")
	awaitRows(other, before...)
	other.Until("the row is marked as the one shown", `document.querySelector("[role=treeitem][aria-current=true]").dataset.path == "/app/config/motd"`)

	other.Within("navigation", "Path").Click("link", "config")
	other.Until("the breadcrumb has opened the parent", `location.hash.startsWith("#/tree/app/config?")`)
	other.Find("heading", "config")
	other.Back()
	other.See("The cluster is moved on Friday at noon.")
	awaitRows(other, before...)
}

// Tree rows label container, TTL, sequential and ephemeral znodes in words. The label of an ephemeral znode links to
// its session.
func TestBadgesDescribeTheModeOfAZnode(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/tree/app?open=/app/cache&open=/app/election&open=/app/queue", Options{})
	p.Find("treeitem", "jobs 1 child container")
	p.Find("treeitem", "token TTL 1 h")
	p.Find("treeitem", "task-0000000013 sequential")
	p.until("the ephemeral's row names its session", func() (bool, string) {
		names := p.Names("treeitem")
		return slices.ContainsFunc(names, func(n string) bool {
			return strings.HasPrefix(n, "candidate-0000000000 ephemeral, owner s")
		}), strings.Join(names, "; ")
	})
	p.AxeInBoth("the tree")
	p.Within("treeitem", "candidate-0000000000").Click("link", "s")
	p.See("2 ephemeral znodes", "/app/election/candidate-0000000000")
	p.Click("link", "/app/election/candidate-0000000000")
	p.Find("treeitem", "candidate-0000000000")
}

func TestTheTreeCanBeSortedAndKeepsItsOrderAfterAReload(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	c := m.Client()
	for _, z := range []struct {
		name string
		size int
	}{{"b", 3}, {"a", 20}, {"c", 1}} {
		if _, err := c.Create(context.Background(), "/"+z.name, make([]byte, z.size), client.Persistent); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Put(context.Background(), "/b", []byte("newer"), client.Any()); err != nil {
		t.Fatal(err)
	}
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	awaitRows(p, "/ 3 children", "a", "b", "c")
	for _, s := range []struct{ by, order string }{
		{"Created", `b \d.*; a \d.*; c \d.*`}, {"Modified", `a \d.*; c \d.*; b \d.*`}, {"Size", "c 1 byte; b 5 bytes; a 20 bytes"},
		{"Version", "a version 0; c version 0; b version 1"}, {"Name", "a; b; c"},
	} {
		treeOption(p, "Sort by "+strings.ToLower(s.by))
		p.until("the rows are "+s.order, func() (bool, string) {
			got := strings.Join(rows(p), "; ")
			return regexp.MustCompile("^/ 3 children; " + s.order + "$").MatchString(got), got
		})
	}
	treeOption(p, "Descending")
	awaitRows(p, "/ 3 children", "c", "b", "a")
	treeOption(p, "Sort by size")
	p.Until("the order is in the URL", `location.hash.includes("sort=size") && location.hash.includes("desc=1")`)
	p.Reload()
	awaitRows(p, "/ 3 children", "a 20 bytes", "b 5 bytes", "c 1 byte")
}

// Ctrl+K completes and opens paths, reports missing ones, suggests recent ones, and searches for other text. The key
// "/" searches only below the selected znode.
func TestTheSearchCompletesPathsAndFindsText(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	p.Find("treeitem", "app")
	p.Press("Control+k")
	box := p.Within("dialog", "Go to a path")
	p.Focused("combobox", "Path")
	p.Type("/app/co")
	box.Find("option", "config")
	p.AxeInBoth("the path box")
	p.Press("Tab")
	p.Value("Path", "/app/config/")
	box.Find("option", "motd")
	p.Type("mo")
	box.Gone("option", "bundle")
	p.Press("ArrowDown", "Enter")
	p.See("The cluster is moved on Friday at noon.")
	p.Gone("dialog", "Go to a path, or search")
	p.Find("treeitem", "motd")

	p.Press("Control+k")
	p.Type("/app/nothing")
	box.See("There is no znode at /app/nothing.")
	p.Press("Enter")
	box.See("There is no znode at this path.")
	p.Press("Escape")
	p.Press("Control+k")
	box.Find("option", "/app/config/motd") // Recent paths are suggested.

	// Other text is searched for in names and data.
	p.Type("FRIDAY at")
	box.Find("option", "/app/config/motd Welcome. The cluster is moved on Friday at noon.")
	box.See("1 znode found.")
	p.AxeInBoth("the matches")
	p.Press("Escape")
	p.Gone("dialog", "Go to a path, or search")
	p.Click("treeitem", "config")
	p.Press("/")
	p.Value("Search below", "/app/config")
	p.Type("o")
	box.Find("option", "/app/config/motd")
	p.NotSee("/app/jobs")
	box.See(" znodes found.") // Further matches would move the option.
	box.Click("option", "/app/config/motd")
	p.Find("heading", "motd")
}

// An empty tree shows the "First steps" tour, whose steps can be completed with its buttons or by another client's
// write. A reload closes the page's session, which deletes the tour's ephemeral znode.
func TestTheFirstRun(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	c := m.Client()
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	p.See("The tree is empty", "curl "+m.URL+"/v1/znodes/hello")
	p.AxeInBoth("the first run")
	p.Within("region", "First steps").Click("button", "Create")
	p.See("✓ Seen live.")
	p.Find("treeitem", "hello")
	if _, err := c.Put(context.Background(), "/hello", []byte("from a terminal"), client.Any()); err != nil {
		t.Fatal(err)
	}
	p.Click("button", "Create an ephemeral")
	p.Find("treeitem", "hello-alive ephemeral")
	p.Within("region", "First steps").Click("button", "Delete")
	p.See("That is all.")
	p.Gone("treeitem", "hello")
	p.Reload()
	harness.EventuallyObserved(t, Patience, "a read of the closed session's /hello-alive returns 404", func() (any, bool) {
		status := m.Status("/v1/znodes/hello-alive")
		return status, status == 404
	})
	p.NotSee("hello-alive")
}

// A directory of 100,000 children opens in at most twice the script time of one with ten, and renders at most 80 rows.
// Keys, scrolling and the search reach distant rows. It stays sorted by name if another order is chosen.
func TestALargeDirectory(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const n = 100_000
	m := serve(t, nil)
	if err := Children(context.Background(), m.Client(), "/large", n); err != nil {
		t.Fatal(err)
	}
	if err := Children(context.Background(), m.Client(), "/few", 10); err != nil {
		t.Fatal(err)
	}
	p := openLargeDirectory(t, m.URL+"/ui/#/tree/large?open=/large", m.URL+"/ui/#/tree/few?open=/few")
	if rows := len(rows(p)); rows > 80 {
		t.Errorf("%d rows are in the document, want at most 80", rows)
	}
	p.Click("treeitem", "c000000")
	p.Until("the first child is selected", `location.hash.startsWith("#/tree/large/c000000")`)
	p.Press("End")
	p.Focused("treeitem", "c099999")
	p.Press("PageUp")
	p.Press("Home")
	p.Focused("treeitem", "/")

	// Scroll to the middle.
	Eval[bool](p, `(tree => { tree.scrollTop = tree.scrollHeight / 2; return true })(document.querySelector("[role=tree]"))`)
	p.until("the rows in the middle are shown", func() (bool, string) {
		got := rows(p)
		return slices.ContainsFunc(got, func(s string) bool { return strings.HasPrefix(s, "c05") || strings.HasPrefix(s, "c04") }), strings.Join(got, "; ")
	})
	p.Press("Control+k")
	p.Type("/large/c077777")
	p.Press("Enter")
	p.Find("treeitem", "c077777")
	treeOption(p, "Sort by size")
	p.See("is sorted by name")
}

// openLargeDirectory checks that opening the large directory takes about as much script time as opening a small one. It repeats
// the measurement if not, because other load on the machine affects the times.
func openLargeDirectory(t *testing.T, large, small string) *Page {
	t.Helper()
	const views, maxRatio, heapMax = 8, 2, 50 << 20
	measure := func(url, see string) (*Page, float64) {
		p := chromium.Open(t, url, Options{})
		p.Find("treeitem", "c000000")
		p.See(see)
		return p, p.Metric("ScriptDuration")
	}
	leastLarge, leastSmall := math.Inf(1), math.Inf(1)
	for range views {
		_, scripting := measure(small, "10 children")
		leastSmall = min(leastSmall, scripting)
		p, scripting := measure(large, "100,000 children")
		leastLarge = min(leastLarge, scripting)
		heap := p.Metric("JSHeapUsedSize")
		t.Logf("%.0f ms of scripting at least, %.0f for a small one, %.1f MiB of heap", leastLarge*1000, leastSmall*1000, heap/(1<<20))
		if heap > heapMax {
			t.Errorf("with the large directory open, the heap has %.0f bytes, want at most %d", heap, heapMax)
		}
		if leastLarge <= maxRatio*leastSmall {
			return p
		}
	}
	t.Fatalf("the large directory took %v s of scripting, want at most twice the %v s of the small one", leastLarge, leastSmall)
	return nil
}

// A change to one znode updates only its own row.
func TestAChangeTouchesItsRowAlone(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	c := m.Client()
	if err := Children(context.Background(), c, "/large", 1000); err != nil {
		t.Fatal(err)
	}
	p := chromium.Open(t, m.URL+"/ui/#/tree/?open=/large", Options{})
	p.Find("treeitem", "c000005")
	p.Until("all rows have loaded", `document.querySelectorAll("[role=treeitem][aria-busy]").length == 0`)
	Eval[bool](p, `(() => {
		window.touched = new Set();
		new MutationObserver(list => list.forEach(m => {
			let row = (m.target.nodeType == 1 ? m.target : m.target.parentElement).closest("[role=treeitem]");
			touched.add(row ? row.dataset.path : m.target.nodeName + "." + m.target.className);
		})).observe(document.querySelector("[role=tree]"), {subtree: true, childList: true, attributes: true, characterData: true});
		return true;
	})()`)
	recordRowLabels(p)
	for i := range 3 {
		if _, err := c.Put(context.Background(), "/large/c000005", fmt.Appendf(nil, "%d", i), client.Any()); err != nil {
			t.Fatal(err)
		}
		awaitRowLabel(p, "/large/c000005 ● changed")
	}
	if touched := Eval[[]string](p, `[...touched]`); !slices.Equal(touched, []string{"/large/c000005"}) {
		t.Errorf("the change updated %q, want only the row of /large/c000005", touched)
	}
	p.until("the label has disappeared", func() (bool, string) {
		return p.Has("treeitem", "c000005") && !p.Has("treeitem", "c000005 ● changed"), "the row still has its label"
	})
}

func TestALinkWithASortOrderShowsItsRows(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app/one", "1")
	put(t, m, "/app/two", "2")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app/two?sort=modified", Options{})
	for _, name := range []string{"app", "one", "two"} {
		p.Find("treeitem", name)
	}
}
