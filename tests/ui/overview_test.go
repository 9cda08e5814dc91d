package ui

import (
	"slices"
	"strings"
	"testing"

	"holt/tests/tier"
)

// moreAction chooses an item from the menu above the current znode.
func moreAction(p *Page, item string) {
	p.t.Helper()
	p.AwaitZnode() // the menu depends on the znode
	p.Click("button", "More actions")
	p.Click("menuitem menuitemcheckbox", item)
}

// The view of a directory lists its descendants with their values, the size of a large value and the owner of an
// ephemeral znode. The table follows updates and deletes, and links to each child.
func TestADirectoryShowsItsChildren(t *testing.T) {
	eachVariant(t, onDesktop, func(t *testing.T, o Options) {
		m := serve(t, nil)
		put(t, m, "/app/config", `{"retries": 3, "note": "`+strings.Repeat("long ", 100)+`"}`)
		put(t, m, "/app/huge", strings.Repeat("x", 20<<10))
		put(t, m, "/app/jobs/nightly", "")
		s := holdEphemerals(t, m, "/app/worker")
		p := chromium.Open(t, m.URL+"/ui/#/tree/app", o)
		awaitTable(p, `config {"retries": 3,`, "huge 20 KiB", "jobs", "nightly empty", "worker empty "+s.Owner)
		p.Until("each child has a time", `document.querySelectorAll(".children time").length === 5`)
		checkAppearance(p, "a directory")

		put(t, m, "/app/config", "changed")
		awaitTable(p, "config changed", "huge", "jobs", "nightly", "worker")
		deleteZnode(t, m, "/app/huge")
		awaitTable(p, "config", "jobs", "nightly", "worker")
		p.Within("table", "Children").Click("link", "jobs")
		awaitTable(p, "nightly empty")
	})
}

// A znode has five action buttons. "More actions" opens a menu that works by keyboard, shows the bookmark as checked,
// and returns the focus when it closes.
func TestUncommonActionsAreInAMenu(t *testing.T) {
	tier.Long(t)
	eachVariant(t, zoomedWithKeyboard, func(t *testing.T, o Options) {
		m := serve(t, nil)
		put(t, m, "/flag", "on")
		p := chromium.Open(t, m.URL+"/ui/#/tree/flag", o)
		p.AwaitZnode()
		want := []string{"Edit", "Create child", "Delete", "Copy path", "More actions"}
		if got := p.Within("group", "Actions").Names("button"); !slices.Equal(got, want) {
			t.Errorf("the buttons are %q, want %q", got, want)
		}
		const expanded = `document.querySelector(".znode .menu-button").ariaExpanded === "true"`
		moreAction(p, "Bookmark")
		p.Focused("button", "More actions")
		p.Press("ArrowDown")
		p.Focused("menuitem", "Edit as YAML")
		p.Until("the button is expanded and the bookmark is checked", expanded+` && document.querySelector("[aria-checked=true]").textContent === "Bookmark"`)
		checkAppearance(p, "the menu")
		p.Press("ArrowUp")
		p.Focused("menuitemcheckbox", "Notify me")
		p.Press("Escape")
		p.Focused("button", "More actions")
		p.Gone("menu", "More actions")
		p.Until("the button is collapsed", "!("+expanded+")")
	})
}

// While a follower is down, the Sessions, Watches, Events and Tree views say "Degraded". The warning ends when it
// restarts.
func TestEveryViewShowsADegradedCluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	down := c.Followers()[0]
	p := chromium.Open(t, c.Leader().URL+"/ui/", Options{})
	p.See("Live")
	p.NotSee("Degraded")
	down.Kill()
	for _, view := range []string{"Sessions", "Watches", "Events", "Tree"} {
		t.Log("visiting", view)
		p.Click("link", view)
		p.See("Degraded · Live", "Degraded: "+down.Name+" is unreachable. One more failure will lose quorum.")
	}
	p.AxeInBoth("a degraded cluster")
	p.Resize(Phone)
	checkAppearance(p, "a degraded cluster")
	down.Start()
	p.NotSee("Degraded")
}

// The Sessions view lists a lock under "Holds" for its holder and under "Waits for" for a waiter. When the holder
// leaves, the waiter is shown as holding it.
func TestSessionsSeparateHeldLocksFromWaits(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	holder := joinLockQueue(t, m, "first", "/deploy/a-lock-")
	waiter := joinLockQueue(t, m, "second", "/deploy/b-lock-")
	p := chromium.Open(t, m.URL+"/ui/#/sessions/"+waiter.Owner, Options{})
	awaitColumns := func(want string) {
		t.Helper()
		p.until("the columns are "+want, func() (bool, string) {
			got := Eval[string](p, `["Holds", "Waits for"].map((name) => name + ": " +
				[...document.querySelectorAll("[data-label='" + name + "'] a")].map((a) => a.closest("tr").querySelector("th a").textContent + " " + a.textContent)).join("; ")`)
			return got == want, got
		})
	}
	awaitColumns("Holds: " + holder.Owner + " /deploy; Waits for: " + waiter.Owner + " /deploy")
	p.See("1 awaited lock /deploy")
	p.NotSee("held lock")
	if err := holder.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitColumns("Holds: " + waiter.Owner + " /deploy; Waits for: ")
	p.See("1 held lock /deploy")
	p.NotSee("awaited lock")
}
