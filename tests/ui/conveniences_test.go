package ui

import (
	"bytes"
	"image"
	"image/png"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

func deleteZnode(t *testing.T, m *harness.Member, path string) {
	t.Helper()
	if _, err := m.Client().Delete(t.Context(), path, client.Any()); err != nil {
		t.Fatal(err)
	}
}

// A bookmarked znode is offered by the search, and "Notify me" reports a change even to a tab without the focus.
func TestBookmarksAndNotifications(t *testing.T) {
	tier.Long(t)
	eachVariant(t, zoomedWithKeyboard, func(t *testing.T, o Options) {
		m := serve(t, nil)
		put(t, m, "/my_app/flag", "off")
		p := chromium.Open(t, m.URL+"/ui/#/tree/my_app/flag", o)
		p.AwaitZnode()
		moreAction(p, "Bookmark")
		p.Go(m.URL + "/ui/")
		p.Find("treeitem", "my_app")
		search(p, "")
		p.Click("option", "/my_app/flag bookmark")
		p.See("Text, 3 bytes")
		moreAction(p, "Notify me")
		checkAppearance(p, "a bookmark")
		p.Click("link", "Sessions")
		p.See("No sessions")
		Eval[bool](p, `document.hasFocus = () => false, window.Notification = class { static permission = "granted"; constructor(_, o) { window.called = o.body } }, true`)
		put(t, m, "/my_app/flag", "on")
		p.See("/my_app/flag changed, ")
		p.Until("the unfocused tab has marked its title and sent a notification", `document.title.startsWith("● ") && called.startsWith("/my_app/flag changed")`)
		p.Click("button", "Show")
		p.See("Version 1, modified ")
		moreAction(p, "Notify me")
		moreAction(p, "Bookmark")
		search(p, "")
		p.Find("option", "/my_app/flag recent")
	})
}

// Typing in the tree jumps to a name, sorted rows show their sort key, and images are displayed.
func TestTypeAheadSortKeysAndImages(t *testing.T) {
	tier.Long(t)
	eachVariant(t, onPhone, func(t *testing.T, o Options) {
		m := serve(t, nil)
		var picture bytes.Buffer
		if err := png.Encode(&picture, image.NewGray(image.Rect(0, 0, 900, 60))); err != nil {
			t.Fatal(err)
		}
		put(t, m, "/broken", picture.String()[:10])
		put(t, m, "/menu", picture.String())
		put(t, m, "/svg", `<svg xmlns="http://www.w3.org/2000/svg" width="40" height="30" onload="alert(1)"/>`)
		p := chromium.Open(t, m.URL+"/ui/", o)
		treeOption(p, "Sort by size")
		p.Find("treeitem", "broken 10 bytes")
		checkAppearance(p, "sorted rows")
		p.Click("treeitem", "broken")
		p.See("This image is damaged")
		toTree(p)
		p.Type("men")
		p.Focused("treeitem", "menu")
		p.Press("?")
		p.Within("dialog", "Keys").See("Jump to a name", "Alt+N")
		checkAppearance(p, "the keys")
		p.Press("Escape", "Enter")
		p.See("PNG, ", "900 × 60 pixels")
		checkAppearance(p, "an image")
		p.Go(m.URL + "/ui/#/tree/svg")
		p.See("SVG, ", "40 × 30 pixels")
	})
}
