package ui

import (
	"strings"
	"testing"

	"holt/tests/tier"
)

// With only a keyboard, a user can reach and edit a znode, create and delete a child, open the context menu and the
// search, and switch views. The focus is visible while Tab moves it.
func TestTheUIWorksWithOnlyAKeyboard(t *testing.T) {
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	p.Find("treeitem", "app")
	p.Press("Tab")
	p.Focused("link", "Skip to content")
	p.Press("Enter")
	tabTo(p, "the tree", `document.activeElement.getAttribute("role") == "tree"`)
	p.Press("ArrowDown", "ArrowRight")
	p.Find("treeitem", "config")
	p.Press("c", "o", "n")
	p.Focused("treeitem", "config")
	p.Press("ArrowRight")
	p.Find("treeitem", "motd")
	p.Press("ArrowRight", "ArrowDown", "ArrowDown", "ArrowDown", "ArrowDown", "ArrowDown", "ArrowDown")
	p.Focused("treeitem", "motd")
	p.Press("Enter")
	p.See("The cluster is moved on Friday at noon.")
	p.Press("Control+Enter")
	p.Focused("textbox", "Data of /app/config/motd")
	p.Press("Control+a")
	p.Type("by keyboard")
	p.Press("Control+s")
	p.Find("dialog", "Save changes?")
	p.Press("Enter")
	p.See("Saved: version 1 of ")
	if _, _, body := m.Get("/v1/znodes/app/config/motd"); body != "by keyboard" {
		t.Errorf("/app/config/motd has the data %q, want %q", body, "by keyboard")
	}

	tabTo(p, "the tree", `document.activeElement.getAttribute("role") == "tree"`)
	p.Press("Alt+n")
	p.Focused("textbox", "Name")
	p.Type("child")
	p.Press("Enter")
	p.See("/app/config/motd/child created.")
	p.Gone("dialog", "Create a znode")
	p.Focused("treeitem", "child")
	p.Press("ContextMenu")
	p.Find("menu", "Actions for /app/config/motd/child")
	p.AxeInBoth("a menu")
	p.Press("ArrowDown", "ArrowUp", "Escape")
	p.Gone("menu", "Actions for /app/config/motd/child")
	p.Press("Delete")
	p.Within("dialog", "Delete a znode").See("1 znode")
	tabTo(p, "the button that deletes", `document.activeElement.textContent == "Delete"`)
	p.Press("Enter")
	p.See("/app/config/motd/child deleted.")
	p.Press("Control+k")
	p.Focused("combobox", "Path")
	p.Press("Escape")
	p.Gone("dialog", "Go to a path, or search")
	p.Press("Tab") // Leave the tree, where letters would search for a name.
	p.Press("g", "s")
	p.Until("g, s leads to the sessions", `location.hash.startsWith("#/sessions")`)
}

// tabTo presses Tab until the script reports that the focus has arrived. The focus must be visible at every stop on
// the way.
func tabTo(p *Page, what, hasArrived string) {
	p.t.Helper()
	const stops = 60
	var visited []string
	for range stops {
		if Eval[bool](p, hasArrived) {
			return
		}
		p.Press("Tab")
		stop := Eval[string](p, `(e => e == document.body ? "the page" : e.tagName + " " + (e.getAttribute("aria-label") || e.labels?.[0]?.textContent || e.title || e.textContent).trim().slice(0, 40))(document.activeElement)`)
		if seen := Eval[bool](p, `(e => { if (e == document.body) return true; let s = getComputedStyle(e), r = e.getBoundingClientRect();
			return r.width > 0 && r.height > 0 && (s.outlineStyle != "none" || s.boxShadow != "none") })(document.activeElement)`); !seen {
			p.t.Errorf("the focus is on %s and cannot be seen", stop)
		}
		visited = append(visited, stop)
	}
	p.t.Fatalf("%d presses of Tab did not reach %s: %s", stops, what, strings.Join(visited, " → "))
}

// On a phone, the main views, the tree, the editor and a dialog fit the window's width and pass the accessibility
// checks.
func TestANarrowScreen(t *testing.T) {
	t.Parallel()
	m := serveSample(t, nil)
	s := holdEphemerals(t, m, "/up")
	p := chromium.Open(t, m.URL+"/ui/", Options{Size: Phone})
	p.DoubleClick("treeitem", "app")
	fits := func(view string) {
		t.Helper()
		wide := Eval[string](p, `document.documentElement.scrollWidth <= innerWidth ? "" : [...document.querySelectorAll("body *")].filter(e => e.getBoundingClientRect().right > innerWidth + 1)
			.map(e => e.tagName + "." + e.className).slice(0, 5).join(", ") || "something"`)
		if wide != "" {
			t.Errorf("%s is wider than the window: %s", view, wide)
		}
		p.AxeInBoth(view + " on a phone")
	}
	for _, view := range []struct{ name, fragment, see string }{
		{"a znode", "#/tree/app/config/database", "db.internal"},
		{"the stat", "#/tree/app/config/database?tab=stat", "Its data was never modified."},
		{"sessions", "#/sessions", "4 sessions"},
		{"a session", "#/sessions/" + s.Owner, "1 ephemeral znode"},
		{"watches", "#/watches", "No session watch"},
		{"events", "#/events", "Following /"},
		{"the cluster", "#/cluster", "is the leader in term"},
	} {
		p.Go(m.URL + "/ui/" + view.fragment)
		p.See(view.see)
		fits(view.name)
	}
	p.Go(m.URL + "/ui/#/tree/app/config/database")
	p.See("db.internal")
	p.Click("button", "Back to the tree")
	p.Find("treeitem", "database")
	fits("the tree")
	p.Press("Control+k")
	p.Focused("combobox", "Path")
	p.Type("/app/config/motd")
	p.Press("Enter")
	p.See("Friday at noon")
	p.Click("button", "Edit")
	p.Find("textbox", "Data of /app/config/motd")
	fits("the editor")
	p.Click("button", "Stop editing")
	p.Click("button", "Create child")
	p.Find("dialog", "Create a znode")
	fits("a dialog")
	p.Press("Escape")
}

// The view of a znode does not scroll sideways in a window that is 320 px wide, which corresponds to 1280 px at 400 %
// zoom (WCAG 1.4.10).
func TestTheUIFitsAt400PercentZoom(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/tree/app/config/database", Options{Size: Size{320, 256}})
	p.See("db.internal")
	if n := Eval[int](p, "document.documentElement.scrollWidth"); n > 320 {
		t.Errorf("the page is %d px wide, want at most 320", n)
	}
}

// A change of the open znode and the pausing of updates are announced to screen readers.
func TestChangesAreAnnounced(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/one", "old")
	p := chromium.Open(t, m.URL+"/ui/#/tree/one", Options{})
	p.See("Live")
	spoken := `[...document.querySelectorAll("[role=status][aria-live]")].map(e => e.textContent).join(" ")`
	put(t, m, "/one", "new")
	p.Until("the change is spoken", spoken+`.includes("/one changed, version 1")`)
	p.Option("Pause updates")
	p.Until("the pause is spoken", spoken+`.includes("Paused")`)
}

// Turning on the Read-only option hides the Edit and "Create child" buttons, and the choice survives a reload. Turning
// it off shows them again.
func TestReadOnlyByChoice(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/one", "data")
	p := chromium.Open(t, m.URL+"/ui/#/tree/one", Options{})
	p.Find("button", "Edit")
	p.Option("Read-only")
	p.Gone("button", "Edit")
	p.Gone("button", "Create child")
	p.Reload()
	p.See("data")
	p.Gone("button", "Edit")
	p.Option("Read-only")
	p.Find("button", "Edit")
	p.Find("button", "Create child")
}
