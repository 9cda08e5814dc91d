package ui

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"

	"holt/tests/tier"
)

// busySite returns an open cluster that contains one znode, and a page that shows it.
func busySite(t *testing.T, path, data string) (site, *Page) {
	t.Helper()
	s := site{Member: serve(t, nil), t: t}
	s.put(path, data)
	p := s.open(path, Options{})
	p.AwaitZnode()
	return s, p
}

// clickDuring presses a control, calls change, and releases the control. change must wait until the page shows its
// effect. The control must keep the focus meanwhile.
func clickDuring(p *Page, role, name string, change func()) {
	p.t.Helper()
	release := p.Hold(role, name)
	change()
	p.Focused(role, name)
	release()
}

// rewrite returns a function that sets the data of the znode on the page, and waits for the given version.
func rewrite(s site, p *Page, path, data string, version int) func() {
	return func() {
		s.put(path, data)
		p.See(fmt.Sprintf("Version %d,", version))
	}
}

// A control receives its click although another client's write updates the view between the press and the release.
func TestAClickSurvivesAWrite(t *testing.T) {
	t.Parallel()
	s, p := busySite(t, "/jobs", "")
	clickDuring(p, "button", "More actions", func() {
		s.send("POST", "/v1/queues/jobs", "sweep")
		p.See("Queue: 1 ready")
	})
	p.Find("menuitem", "Edit data") // Only the menu of a directory has this item.
	p.Press("Escape")
	p.Focused("button", "More actions")

	// The new key moves the button away from the pointer.
	s.put("/jobs", `{"hosts":["a","b"]}`)
	clickDuring(p, "button", "hosts", rewrite(s, p, "/jobs", `{"phase":"starting","hosts":["a","b"]}`, 2))
	p.See(`["a","b"]`)
	s.put("/jobs", `{"phase":"running","hosts":["a","c"]}`)
	p.See("running", `["a","c"]`)

	clickDuring(p, "button", "Hex", rewrite(s, p, "/jobs", "AB", 4))
	p.See("41 42")
}

// When a znode's data changes, the viewer keeps the selected page, the parts loaded with "Show more" and the folded
// keys.
func TestAViewerKeepsItsStateWhenTheDataChanges(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	t.Run("page of a hex dump", func(t *testing.T) {
		zeros := strings.Repeat("\x00", 4096)
		s, p := busySite(t, "/a", zeros+"old")
		p.Fill("Page", "2")
		s.put("/a", zeros+"new")
		p.See("00001000 6e 65 77")
		p.Focused("spinbutton", "Page")
	})
	t.Run("portions of a text", func(t *testing.T) {
		lines := strings.Repeat("line\n", 2000)
		s, p := busySite(t, "/a", lines+"old")
		p.Click("button", "Show more")
		s.put("/a", lines+"new")
		p.Until("the last line is current", `document.querySelector(".ln:last-child").textContent === "new"`)
	})
	t.Run("members of an array", func(t *testing.T) {
		head := "[" + strings.Repeat("0,", 500)
		s, p := busySite(t, "/a", head+"1]")
		clickDuring(p, "button", "Show more", rewrite(s, p, "/a", head+"2]", 1))
		p.See("500: 2")
		s.put("/a", head+"3]")
		p.See("500: 3")
	})
	t.Run("folds of compressed JSON", func(t *testing.T) {
		s, p := busySite(t, "/a", gzipped(`{"hosts":[1,2]}`))
		p.Click("button", "hosts")
		s.put("/a", gzipped(`{"hosts":[1,3]}`))
		p.See("[1,3]")
		p.Focused("button", "hosts")
	})
}

// In each view, a control receives its click although the view is updated between the press and the release.
func TestEachViewKeepsItsControls(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	t.Run("short value", func(t *testing.T) {
		s, p := busySite(t, "/a", "old")
		clickDuring(p, "button", "Value of /a", rewrite(s, p, "/a", "new", 1))
		p.Value("Value of /a", "new")
	})
	t.Run("large value", func(t *testing.T) {
		large := strings.Repeat("\x00", 300<<10)
		s, p := busySite(t, "/a", large)
		clickDuring(p, "button", "Load it anyway", rewrite(s, p, "/a", "AB"+large, 1))
		p.See("41 42")
	})
	t.Run("editor", func(t *testing.T) {
		s, p := busySite(t, "/a", "base")
		p.Click("button", "Edit")
		p.Fill("Data of /a", "mine")
		s.put("/a", "first")
		clickDuring(p, "button", "Compare", func() {
			s.put("/a", "their second")
			p.See("Someone else saved version 2")
		})
		p.See("their second")
	})
	t.Run("outline", func(t *testing.T) {
		s, p := busySite(t, "/a", "")
		owner := holdEphemerals(t, s.Member, "/a/up").Owner
		clickDuring(p.Within("table", "Children"), "link", owner, func() {
			s.put("/a/up", "changed data")
			p.See("changed data")
		})
		p.See("1 ephemeral znode")
	})
	t.Run("stat", func(t *testing.T) {
		s := site{Member: serve(t, nil), t: t}
		owner := holdEphemerals(t, s.Member, "/up").Owner
		p := s.open("/up?tab=stat", Options{})
		clickDuring(p.Within("table", "Stat"), "link", owner, func() {
			s.put("/up", "new")
			p.See("modified once")
		})
		p.See("1 ephemeral znode")
	})
	t.Run("tree", func(t *testing.T) {
		s, p := busySite(t, "/a", "")
		s.put("/last", "")
		release := p.Hold("treeitem", "last")
		s.put("/inserted", "")
		p.Find("treeitem", "inserted")
		release()
		p.Find("heading", "last")
	})
	t.Run("events", func(t *testing.T) {
		s, p := busySite(t, "/first", "")
		p.Click("link", "Events")
		clickDuring(p, "link", "/first", func() {
			s.put("/second", "")
			p.See("/second")
		})
		p.Find("heading", "first")
	})
	t.Run("locks", func(t *testing.T) {
		s, p := busySite(t, "/a", "")
		owner := joinLockQueue(t, s.Member, "holder", "/a/lock-").Owner
		p.Click("link", "Locks")
		clickDuring(p.Within("table", "Locks"), "link", owner, func() {
			s.put("/a/lock-0000000000", "changed data")
			p.See("changed data")
		})
		p.See("1 held lock")
	})
	t.Run("next page", func(t *testing.T) {
		s, p := busySite(t, "/a", "")
		for i := range 202 {
			s.send("POST", fmt.Sprintf("/v1/sessions?timeout=10m&name=worker-%d", i), "")
		}
		p.Click("link", "Sessions")
		clickDuring(p, "link", "Next page", func() {
			s.send("DELETE", "/v1/sessions/"+Eval[string](p, `document.querySelector("tbody a").textContent`), "")
			p.See("worker-200")
		})
		p.See("1 session on this page", "worker-201")
	})
}

// A pressed button is not activated if the mouse is released outside the window, a dialog covers the button, or the
// user loses the permission for it. The view keeps updating afterwards.
func TestACancelledPressDoesNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	t.Run("released outside the window", func(t *testing.T) {
		s, p := busySite(t, "/a", "old")
		p.Hold("button", "Hex")
		outside := input.DispatchMouseEventParams{X: -10, Y: -10, Button: input.MouseButtonLeft, ClickCount: 1}
		p.mouse(input.DispatchMouseEventTypeMouseMoved, outside)
		p.mouse(input.DispatchMouseEventTypeMouseReleased, outside)
		s.put("/a", "new")
		p.Find("button", "Value of /a: new")
	})
	t.Run("covered by a dialog", func(t *testing.T) {
		s, p := busySite(t, "/a", "old")
		release := p.Hold("button", "Hex")
		p.Press("Control+k")
		p.Find("dialog", "Go to a path")
		release()
		rewrite(s, p, "/a", "new", 1)()
		p.Press("Escape")
		p.Find("button", "Value of /a: new")
	})
	t.Run("permission lost", func(t *testing.T) {
		s, p := busySite(t, "/a", "old")
		release := p.Hold("button", "Create child")
		s.send("PUT", "/v1/acl/a", `{"acl":[{"scheme":"world","id":"anyone","perms":"drwa"}]}`)
		s.put("/a", "second")
		p.Gone("button", "Create child")
		release()
		s.put("/a", "third")
		p.Find("button", "Value of /a: third") // A dialog or the editor would hide it.
	})
}

// A click on the session link in a tree row opens only the session, even if the label "changed" pushes the link aside
// between the press and the release. Going back shows the znode that was selected before.
func TestAClickOnALinkThatMovesDoesNotAlsoSelectItsRow(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s, p := busySite(t, "/a", "")
	path := "/" + strings.Repeat("long-name-", 10)
	owner := holdEphemerals(t, s.Member, path).Owner
	const row = `document.querySelector(".trow:has(a)")`
	p.Until("the row has no label", row+`?.querySelector(".changed").textContent === ""`)
	release := p.Hold("link", "ephemeral, owner "+owner)
	Eval[bool](p, `{ const now = performance.now(); performance.now = () => now } true`) // The next label does not fade.
	s.put(path, "new")
	p.Until("the row has a label", row+`.textContent.includes("changed")`)
	release()
	p.See("1 ephemeral znode")
	Eval[bool](p, `history.back(), true`)
	p.Until("the previous znode is shown", `document.querySelector(".znode h2")?.textContent === "a"`)
}

// A change reaches the tree's model one frame before it reaches the rows. During that frame, a click and the Delete key
// must act on the znode that the row displays.
func TestTheTreeActsOnTheRowThatItShows(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, act := range map[string]func(*Page){
		"key": func(p *Page) { p.Press("Delete") },
		"click": func(p *Page) {
			p.Click("treeitem", "second")
			p.Press("Delete")
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, p := busySite(t, "/first", "")
			s.put("/second", "")
			s.put("/third", "")
			p.Find("treeitem", "third")
			p.Click("treeitem", "second")
			p.Find("heading", "second")
			// The next frame never comes.
			Eval[bool](p, `import("/ui/tree/tree.js").then(({ Tree }) => {
				Tree.prototype.draw = function () {
					cancelAnimationFrame(this.frame)
					this.frame = -1
					window.model = this.flat
				}
				return true
			})`)
			deleteZnode(t, s.Member, "/first")
			p.Until("the model has changed", `window.model?.find("/second") === 1`)
			act(p)
			p.Within("dialog", "Delete a znode").See("1 znode")
			if got := Eval[string](p, `document.querySelector("dialog").innerText`); !strings.Contains(got, "/second") {
				t.Errorf("the dialog says %q, want it to name /second", got)
			}
		})
	}
}

func TestSelectedTextStaysSelectedWhenTheViewUpdates(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	selectDuring := func(p *Page, selector, text string, change func()) {
		p.t.Helper()
		p.Until("the text is selected", `{
			const e = [...document.querySelectorAll(`+quote(selector)+`)].find((e) => e.textContent === `+quote(text)+`)
			!!e && (getSelection().selectAllChildren(e), true)
		}`)
		change()
		if got := Eval[string](p, `String(getSelection())`); got != text {
			p.t.Errorf("the selection is %q, want %q", got, text)
		}
	}
	t.Run("line of a text", func(t *testing.T) {
		s, p := busySite(t, "/a", "one\ntwo\n")
		selectDuring(p, ".ln", "two", rewrite(s, p, "/a", "zero\none\ntwo\n", 1))
	})
	t.Run("name of a session", func(t *testing.T) {
		s, p := busySite(t, "/a", "")
		p.Go(s.URL + "/ui/#/sessions/" + joinLockQueue(t, s.Member, "holder", "/a/lock-").Owner)
		selectDuring(p, "p strong bdi", "holder", func() {
			deleteZnode(t, s.Member, "/a/lock-0000000000")
			p.See("0 ephemeral znodes")
		})
	})
	t.Run("data of a lock holder", func(t *testing.T) {
		s, p := busySite(t, "/a", "")
		joinLockQueue(t, s.Member, "holder", "/a/lock-")
		s.put("/a/lock-0000000000", "host-1")
		p.Click("tab", "Lock")
		selectDuring(p, ".wide .quiet bdi", "host-1", func() {
			joinLockQueue(t, s.Member, "waiter", "/a/lock-")
			p.See("1 holding, 1 waiting.")
		})
	})
}
