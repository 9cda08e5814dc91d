package ui

import (
	"slices"
	"testing"
)

// Controls that remain from before read-only mode was turned on write nothing, and say why. The shortcuts, the context
// menu and the search offer no writes either.
func TestReadOnlyWritesNothing(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	p.See("The tree is empty")
	p.Option("Read-only")
	p.NotSee("The tree is empty")
	p.Press("Tab")
	p.Option("Read-only")

	put(t, m, "/one", "data")
	put(t, m, "/two", "data")
	p.Click("treeitem", "one")
	p.Click("button", "Delete")
	d := p.Within("dialog", "Delete a znode")
	d.See("1 znode")
	d.Click("button", "Delete")
	p.See("/one deleted.")
	Eval[bool](p, `document.querySelector(".toast").dispatchEvent(new Event("pointerenter"))`) // The toast now stays.
	p.Gone("treeitem", "one")
	Eval[bool](p, `location.hash = "#/tree/two", true`)
	p.See("two persistent")
	p.Click("button", "Edit")
	p.Fill("Data of /two", "other")
	p.Option("Read-only")
	p.Click("button", "Save…")
	p.See("This page is read-only.")
	p.Within("log", "Messages").Click("button", "Undo")
	p.Click("button", "Undo…")
	p.Within("dialog", "Undo a delete").Click("button", "Undo")
	p.Within("dialog", "Undo a delete").See("This page is read-only")
	p.Within("dialog", "Undo a delete").Click("button", "Close")

	// The shortcuts, the context menu and the search offer no writes either.
	p.Answer(true)
	p.Click("button", "Stop editing")
	p.Click("treeitem", "two")
	p.Until("the tree has the focus", `document.activeElement.getAttribute("role") == "tree"`)
	for _, key := range []string{"Alt+n", "Control+Enter", "F2", "Delete"} {
		p.Press(key)
		if Eval[bool](p, `!!document.querySelector("dialog, textarea.editor, .cm-editor")`) {
			t.Errorf("the key %s opened a dialog or an editor in read-only mode", key)
		}
	}
	p.Press("ContextMenu")
	for _, item := range p.Within("menu", "Actions for /two").Names("menuitem") {
		if !slices.Contains([]string{"Search below", "Compare with…", "Export", "Mark", "Copy path", "Copy curl"}, item) {
			t.Errorf("the menu offers %s in read-only mode", item)
		}
	}
	p.Press("Escape")
	p.Press("Control+k")
	p.Focused("combobox", "Path")
	p.Paste("/three")
	p.See("There is no znode at /three.")
	p.NotSee("Create /three")
	if s := m.Status("/v1/znodes/one"); s != 404 {
		t.Errorf("after an undo in read-only mode, GET /one = %d, want 404", s)
	}
	if _, _, body := m.Get("/v1/znodes/two"); body != "data" {
		t.Errorf("/two has the data %q, want %q", body, "data")
	}
}
