package ui

import (
	"fmt"
	"testing"

	"holt/tests/tier"
)

// When the focused button disappears, the focus moves to the content that replaces it.
func TestTheFocusMovesWhenItsButtonDisappears(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/tree/app/config/motd", Options{})
	p.See("Friday at noon")
	p.Within("navigation", "Path").Click("link", "config")
	p.Focused("heading", "config")
	p.Within("group", "Actions").Click("button", "Create child")
	p.Fill("Name", "new")
	p.Press("Enter")
	p.See("/app/config/new created.")
	p.Focused("heading", "new")
	p.Click("button", "Delete")
	d := p.Within("dialog", "Delete a znode")
	d.See("1 znode")
	d.Click("button", "Delete")
	p.See("/app/config/new deleted.")
	p.Focused("heading", "config")
	moreAction(p, "Edit data")
	p.Focused("textbox", "Data of /app/config")
	p.Press("Escape", "Escape")
	p.Focused("button", "Edit as YAML")
}

// With a mouse, a user can open a path that the search suggests, and mark and unmark a tree row from its menu. The
// suggestions do not move the search field.
func TestSearchingAndMarkingWorkWithAMouse(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/tree/app?open=/app/config", Options{})
	p.Click("button", "Search")
	field := `document.querySelector("dialog input").getBoundingClientRect().top`
	before := Eval[float64](p, field)
	p.Fill("Path", "/app/co")
	p.Find("option", "config")
	if after := Eval[float64](p, field); after != before {
		t.Errorf("the suggestions moved the top of the field from %v to %v px, want it to stay so that a click cannot hit a suggestion", before, after)
	}
	p.Click("option", "config")
	p.Find("heading", "config")
	p.Click("treeitem", "motd")
	p.See("Friday at noon")
	Eval[bool](p, `document.querySelector("[data-path='/app/config/motd'] .more").click(), true`) // Screen readers use a key instead, so it has no role.
	p.Click("menuitem", "Mark")
	p.See("1 marked")
	Eval[bool](p, `document.querySelector("[data-path='/app/config/motd'] .more").click(), true`)
	p.Click("menuitem", "Unmark")
	p.NotSee("1 marked")
}

// On a desktop and on a phone, a toast stays within the window's width and above the footer with the curl commands.
func TestToastsDoNotCoverTheFooter(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveSample(t, nil)
	for _, size := range []Size{Desktop, Phone} {
		p := chromium.Open(t, m.URL+"/ui/#/tree/app/config/motd", Options{Size: size})
		p.See("Friday at noon")
		p.AwaitZnode()
		// The toast of a failed copy stays long enough to be measured, and does not need a focused window.
		Eval[bool](p, `navigator.clipboard.writeText = () => Promise.reject(new Error("no")), document.execCommand = () => false,
			[...document.querySelectorAll("main button")].find((b) => b.ariaLabel === "Copy path").click(), true`)
		p.See("The browser blocked copying")
		const slack = "1" // in pixels, because positions can be fractional
		p.Until(fmt.Sprint("the toast is above the footer and inside a window of width ", size.Width), `(() => {
			const a = document.querySelector(".toasts").getBoundingClientRect(), b = document.querySelector("footer").getBoundingClientRect()
			return a.height > 0 && a.bottom <= b.top + `+slack+` && a.left >= -`+slack+` && a.right <= innerWidth + `+slack+` })()`)
	}
}

// An export that is imported from inside its own subtree goes to its original path, not below itself.
func TestAnImportDefaultsToItsOriginalPath(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/tree/app/config/motd", Options{})
	p.See("Friday at noon")
	p.Click("button", "Import")
	chooseFile(p, "dialog", "config.ndjson", `{"path":"/app/config","mode":"persistent","data":"","encoding":"utf8"}`+"\n")
	p.Within("dialog", "Import").Value("To", "/app/config")
}

// The connection indicator has a different shape and text for Live, Paused and Offline, so that it does not rely on
// colour.
func TestEachStatusHasItsOwnShape(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	p.See("Live")
	shape := `(s => [s.borderRadius, s.borderWidth, s.clipPath].join(" "))(getComputedStyle(document.querySelector(".dot")))`
	live := Eval[string](p, shape)
	p.Option("Pause updates")
	p.See("Paused: 0 changes waiting")
	paused := Eval[string](p, shape)
	p.Click("button", "Resume")
	p.See("Live")
	p.Expect("")
	m.Kill()
	p.See("Offline")
	offline := Eval[string](p, shape)
	if live == paused || live == offline || paused == offline {
		t.Errorf("the shapes are %s (live), %s (paused) and %s (offline), want three different ones", live, paused, offline)
	}
}

// The length of the status text does not move the content below it, so clicks do not miss their targets.
func TestTheStatusTextDoesNotMoveTheView(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	sizes := []Size{Phone, {800, 700}, Desktop}
	tops := make(map[Size]float64)
	checkPosition := func(state string) {
		t.Helper()
		for _, size := range sizes {
			p.Resize(size)
			top := Eval[float64](p, `document.querySelector("main").getBoundingClientRect().top`)
			if was, ok := tops[size]; ok && top != was {
				t.Errorf("at a width of %d, the top of the view moved from %g to %g (status: %s), want no movement", size.Width, was, top, state)
			}
			tops[size] = top
		}
	}
	p.See("Live")
	checkPosition("live")
	p.Option("Pause updates")
	p.See("Paused: 0 changes waiting")
	checkPosition("paused")
	p.Expect("")
	m.Kill()
	p.See("Paused: 0 changes waiting. Offline: as of ")
	checkPosition("offline")
	Eval[bool](p, `document.querySelector(".light").lastChild.replaceChildren("Live"), true`)
	checkPosition("with one short word")
}

// On a phone, which shows one pane at a time, an empty tree opens on the "First steps" tour. The znode that its first
// step creates appears in the tree pane.
func TestTheFirstStepsOnAPhone(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/", Options{Size: Phone})
	p.See("The tree is empty")
	p.Within("region", "First steps").Click("button", "Create")
	p.See("First steps", "Seen live.")
	p.AxeInBoth("the first steps on a phone")
	p.Click("button", "Back to the tree")
	p.Find("treeitem", "hello")
}

// An ephemeral can be created for another program's session by its ID. The dialog rejects an ID of the wrong length,
// and does not display the ID in its text or its curl command.
func TestAnEphemeralOfAnotherSession(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	s := holdEphemerals(t, m, "/up")
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	p.Click("button", "Create child")
	d := p.Within("dialog", "Create a znode")
	d.Fill("Name", "also-up")
	d.Choose("Mode", "ephemeral")
	d.Choose("Session", "Another session")
	d.Fill("Session ID", "too short")
	d.Click("button", "Create")
	d.See("A session ID has 32 characters.")
	d.Fill("Session ID", string(s.ID))
	openCurl(p)
	d.See("Holt-Session")
	d.NotSee(string(s.ID)) // The ID is a secret.
	d.Click("button", "Create")
	p.See("/also-up created.")
	p.Within("treeitem", "also-up ephemeral, owner "+s.Owner).Click("link", "ephemeral, owner "+s.Owner)
	p.See("2 ephemeral znodes", "/also-up")
}
