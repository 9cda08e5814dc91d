package ui

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"

	"holt/tests/tier"
)

// Back closes an open dialog. Back and a reload ask for confirmation only if the dialog contains typed data.
func TestBackAndReloadTreatADialogAsEscapeDoes(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/apple", "value of apple")
	put(t, m, "/berry", "value of berry")
	p := chromium.Open(t, m.URL+"/ui/#/tree/berry", Options{})
	p.See("value of berry")
	p.Click("treeitem", "apple")
	p.See("value of apple")
	p.Within("group", "Actions").Click("button", "Delete")
	p.Find("dialog", "Delete a znode")
	p.Back()
	p.See("value of berry")
	p.Gone("dialog", "Delete a znode")

	p.Click("treeitem", "apple")
	p.See("value of apple")
	p.Click("button", "Create a znode")
	const reloadAsks = `!dispatchEvent(new Event("beforeunload", {cancelable: true}))`
	d := p.Within("dialog", "Create a znode")
	d.See("Parent")
	if Eval[bool](p, reloadAsks) {
		t.Error("a reload with an empty dialog asks for confirmation, want no question")
	}
	d.Fill("Data", "unsaved")
	if !Eval[bool](p, reloadAsks) {
		t.Error("a reload discards the typed data without asking")
	}
	p.Answer(false)
	p.Back()
	p.Asked(1)
	p.Until("the URL is restored", `location.hash === "#/tree/apple"`)
	d.Value("Data", "unsaved")
	p.Answer(true)
	p.Back()
	p.See("value of berry")
	p.Gone("dialog", "Create a znode")
}

func TestShortcutsWorkAfterASearch(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app/mode", "fast")
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	p.Click("button", "Search")
	p.Fill("Path or words", "/app/mode")
	p.Press("Enter")
	p.See("fast")
	p.Press("Alt+n")
	p.Value("Parent", "/app/mode")
	p.Press("Escape", "Control+Enter")
	p.Find("textbox", "Data of /app/mode")
}

// If the UI is opened at the size of a phone and the window is then enlarged, the tree pane has its default width, also
// after a reload.
func TestANarrowWindowDoesNotChangeTheWidthOfTheTree(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p := chromium.Open(t, serve(t, nil).URL+"/ui/", Options{Size: Phone})
	p.See("Live")
	p.Resize(Desktop)
	const hasDefaultWidth = `document.querySelector(".separator")?.ariaValueNow === "400"`
	p.Until("the tree has its default width", hasDefaultWidth)
	p.Reload()
	p.Until("the tree has its default width after a reload", hasDefaultWidth)
}

// The UI still gets live updates after it is loaded eight times in one tab and the user goes back. A browser has six
// connections to a member, so pages in its back/forward cache must not keep their streams.
func TestTheUIIsLiveAfterManyPagesAndBack(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	browser, err := Start(chromedp.Flag("enable-bfcache", true))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(browser.Close)
	p := browser.Open(t, m.URL+"/livez", Options{})
	for i := range 8 {
		p.Go(fmt.Sprintf("%s/ui/?page=%d#/tree/a", m.URL, i))
		p.See("Live")
	}
	p.Back()
	p.Until("the previous page is shown", `location.search === "?page=6"`)
	p.See("Live")
	put(t, m, "/a", "written after Back")
	p.See("written after Back")
}
