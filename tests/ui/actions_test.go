package ui

import (
	"context"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/tier"
)

// The create dialog rejects an empty, invalid or existing name, and creates persistent, sequential, TTL and ephemeral
// znodes. Leaving the page deletes its ephemeral znode.
func TestZnodesAreCreated(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app", "")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app?open=/app", Options{})
	d := p.Within("dialog", "Create a znode")
	create := func() {
		p.Click("button", "Create child")
		p.Find("dialog", "Create a znode")
	}
	create()
	p.AxeInBoth("creating")
	p.Focused("textbox", "Name")
	d.Click("button", "Create")
	d.See("Enter a name.")
	d.Fill("Name", "a/../b")
	d.Click("button", "Create")
	d.See(". and .. are not allowed as names.")
	d.Fill("Name", "one")
	d.Fill("Data", "hello")
	d.See("/app/one")
	d.Click("button", "Create")
	p.See("/app/one created.")
	p.Find("treeitem", "one")
	p.See("hello")

	p.Within("navigation", "Path").Click("link", "app")
	create()
	d.Fill("Name", "one")
	d.Click("button", "Create")
	d.See("A znode with that name already exists.")
	d.Fill("Name", "job-")
	d.Choose("Mode", "persistent sequential")
	d.Click("button", "Create")
	p.See("Created as job-0000000001.")
	p.Find("treeitem", "job-0000000001")

	p.Within("navigation", "Path").Click("link", "app")
	create()
	d.Fill("Name", "deep/er")
	d.Choose("Mode", "persistent with ttl")
	d.Fill("TTL", "90")
	d.Choose("Unit", "minutes")
	d.Click("checkbox", "Create missing parents")
	d.Click("button", "Create")
	p.See("/app/deep/er created.")
	p.Find("treeitem", "er TTL 1 h 30 min")

	p.Within("navigation", "Path").Click("link", "app")
	create()
	d.Fill("Name", "alive")
	d.Choose("Mode", "ephemeral")
	d.See("reloading this page ends its session")
	p.AxeInBoth("creating an ephemeral")
	d.Click("button", "Create")
	p.Find("treeitem", "alive ephemeral")
	p.Find("button", "Session s")
	p.Press("Alt+n")
	p.Go("about:blank")
	p.Go(m.URL + "/ui/#/tree/app?open=/app")
	p.Find("treeitem", "one")
	p.Gone("treeitem", "alive")
}

// The delete dialog names the znode and counts its descendants, and deleting a subtree requires typing its name. The
// delete of a single znode and of a subtree can both be undone.
func TestZnodesAreDeleted(t *testing.T) {
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/tree/app/config/motd?open=/app/config", Options{})
	p.Click("button", "Delete")
	d := p.Within("dialog", "Delete a znode")
	d.See("1 znode with", "/app/config/motd")
	p.AxeInBoth("deleting one")
	d.Click("button", "Delete")
	p.See("/app/config/motd deleted.")
	p.Gone("treeitem", "motd")
	p.Until("its parent is shown", `location.hash.startsWith("#/tree/app/config?") || location.hash == "#/tree/app/config"`)
	p.Within("log", "Messages").Click("button", "Undo")
	p.See("1 znode restored")
	p.Find("treeitem", "motd")

	// Deleting a subtree requires typing its name.
	p.Click("button", "Delete")
	d.See("8 znodes with", "/app/config and 7 below")
	p.AxeInBoth("deleting many")
	d.Click("button", "Delete")
	d.See("Type config to confirm.")
	d.Fill("Type config to delete", "config")
	d.Click("button", "Delete")
	p.See("/app/config and all descendants deleted.")
	p.Gone("treeitem", "config")
	p.Click("button", "Undo…")
	p.Within("dialog", "Undo a delete").Click("button", "Undo")
	p.See("8 znodes restored")
	p.NotSee("/app/config and all descendants deleted.") // The toast no longer offers the same undo.
	p.Find("treeitem", "config 7 children")
	if s := m.Status("/v1/znodes/app/config/key"); s != 200 {
		t.Errorf("after the undo, GET /app/config/key = %d, want 200", s)
	}
}

// A delete is rejected if the znode changed in the meantime, and can then be confirmed again.
func TestADeleteIsRejectedIfTheZnodeChanged(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/one", "old")
	p := chromium.Open(t, m.URL+"/ui/#/tree/one", Options{})
	p.Click("button", "Delete")
	d := p.Within("dialog", "Delete a znode")
	d.See("/one")
	put(t, m, "/one", "new")
	d.Click("button", "Delete")
	d.See("Someone else changed it in the meantime.")
	d.Click("button", "Delete")
	p.See("/one deleted.")
}

// Two znodes that are marked in the tree are exported to one file, and then deleted with one confirmation.
func TestMarkedZnodesAreExportedAndDeleted(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/tree/app/config?open=/app/config", Options{})
	p.ClickWith("Control", "treeitem", "motd")
	p.ClickWith("Control", "treeitem", "empty")
	marks := p.Within("group", "Marked znodes")
	marks.See("2 marked")
	p.Until("the row is marked", `document.querySelector("[data-path='/app/config/motd']").ariaSelected == "true"`)
	p.AxeInBoth("marked rows")
	marks.Click("button", "Export")
	p.Within("dialog", "Export 2 znodes").Click("button", "Export")
	file := string(p.Downloaded(".ndjson"))
	if lines := strings.Split(strings.TrimSpace(file), "\n"); len(lines) != 2 || !strings.Contains(file, "Friday at noon") {
		t.Errorf("the export is %s, want the two marked znodes with their data", file)
	}
	marks.Click("button", "Delete")
	p.Within("dialog", "Delete 2 znodes").Click("button", "Delete")
	p.See("2 znodes deleted.")
	p.Gone("treeitem", "motd")
	p.Gone("treeitem", "empty")
	p.Gone("group", "Marked znodes")
}

// A subtree can be moved and duplicated. The dialog refuses to move it below itself, and explains that ephemerals of
// other sessions cannot be moved.
func TestATreeIsMovedAndCopied(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/tree/app/config?open=/app", Options{})
	moreAction(p, "Move")
	d := p.Within("dialog", "Move a znode")
	d.See("8 znodes with")
	p.AxeInBoth("moving")
	d.Fill("New path", "/app/config/inside")
	d.Click("button", "Move")
	d.See("Enter a different path. A znode cannot move below itself.")
	d.Fill("New path", "/app/settings")
	d.Click("button", "Move")
	p.See("/app/config was moved to /app/settings.")
	p.Find("treeitem", "settings 7 children")
	p.Gone("treeitem", "config")
	moreAction(p, "Duplicate")
	d = p.Within("dialog", "Duplicate a znode")
	p.Value("New path", "/app/settings-copy")
	d.See("8 znodes with")
	d.Click("button", "Duplicate")
	p.See("/app/settings was copied to /app/settings-copy.")
	for _, path := range []string{"/app/settings/motd", "/app/settings-copy/motd"} {
		if s := m.Status("/v1/znodes" + path); s != 200 {
			t.Errorf("after the move and the copy, GET %s = %d, want 200", path, s)
		}
	}
	// The dialog explains that ephemerals of other sessions cannot be moved.
	p.Go(m.URL + "/ui/#/tree/app/election")
	moreAction(p, "Move")
	p.Within("dialog", "Move a znode").See("Ephemerals of other sessions cannot be moved")
}

func TestThePreviewOfAnImportReadsFourSubtreesAtATime(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	var export strings.Builder
	for name := range strings.FieldsSeq("a b c d e f") {
		put(t, m, "/app/"+name, "old")
		export.WriteString(`{"path":"/app/` + name + `","mode":"persistent","data":"new"}` + "\n")
	}
	p := chromium.Open(t, m.URL+"/ui/#/tree/app/a", Options{})
	p.Click("button", "Import")
	d := p.Within("dialog", "Import")
	d.See("Choose a file")
	Eval[bool](p, `(() => {
		const send = fetch
		let running = 0
		window.mostReads = 0
		window.fetch = (url, options) => {
			if (!url.includes("/v1/tree/")) return send(url, options)
			mostReads = Math.max(mostReads, ++running)
			return send(url, options).finally(() => running--)
		}
		return true
	})()`)
	chooseFile(p, "dialog", "marked.ndjson", export.String())
	d.See("6 conflicting")
	if n := Eval[int](p, "mostReads"); n != 4 {
		t.Errorf("the preview read %d subtrees at a time, want 4", n)
	}
}

// An import previews which znodes are new, changed, conflicting, skipped or unchanged. It then restores the exported
// data. An invalid file is reported with its line number.
func TestAnExportIsImported(t *testing.T) {
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/tree/app?open=/app", Options{})
	moreAction(p, "Export")
	exported := p.Downloaded(".ndjson")
	c := m.Client()
	if _, err := c.Delete(context.Background(), "/app/config/motd", client.Any()); err != nil {
		t.Fatal(err)
	}
	put(t, m, "/app/config/features", "changed: since\n")
	p.Click("button", "Import")
	d := p.Within("dialog", "Import")
	d.Click("textbox", "To")
	p.Press("Enter")
	d.See("Choose a file to see its preview.", "There is nothing to apply.")
	chooseFile(p, "dialog", "app.ndjson", string(exported))
	d.See("1 new", "0 changed", "1 conflicting", "6 skipped", "unchanged", "/app/config/motd")
	p.AxeInBoth("the preview of an import")
	d.Click("checkbox", "Replace data and ACLs that differ")
	d.See("1 changed", "0 conflicting")
	d.Click("button", "Import")
	p.Within("dialog", "Imported").See("1 created, 1 changed", "6 skipped")
	p.Press("Escape")
	if _, _, body := m.Get("/v1/znodes/app/config/features"); !strings.Contains(body, "who sees what") {
		t.Errorf("after the import, /app/config/features has %q, want the exported data", body)
	}

	// An invalid file is reported with the number of the line.
	p.Click("button", "Import")
	chooseFile(p, "dialog", "app.ndjson", `{"path":"/x","mode":"persistent","data":"","encoding":"utf8"}`+"\nnonsense\n")
	d.See("Line 2: Not a JSON object with a path.")
}

// With HOLT_UI_READ_ONLY, the UI has no controls to edit, create, import, delete, move or duplicate a znode, or to kill
// a session. The shortcuts for creating and deleting open no dialog, and Export is still offered.
func TestReadOnly(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, map[string]string{"HOLT_UI_READ_ONLY": "true"})
	put(t, m, "/one", "data")
	p := chromium.Open(t, m.URL+"/ui/#/tree/one", Options{})
	p.See("data", "This page is read-only.")
	for _, name := range []string{"Edit", "Create child", "Create a znode", "Import", "Delete"} {
		p.Gone("button", name)
	}
	p.Click("button", "More actions")
	p.Find("menuitem", "Export")
	p.Gone("menuitem", "Move")
	p.Gone("menuitem", "Duplicate")
	p.Press("Escape")
	p.Click("treeitem", "one")
	p.Press("Delete")
	p.Press("Alt+n")
	if dialogs := p.Names("dialog"); len(dialogs) > 0 {
		t.Errorf("in read-only mode, Delete and Alt+N opened the dialogs %q, want none", dialogs)
	}
	s := holdEphemerals(t, m, "/two")
	p.Go(m.URL + "/ui/#/sessions/" + s.Owner)
	p.See("1 ephemeral znode")
	p.Gone("button", "Kill…")
	p.AxeInBoth("read-only")
}

func TestTheCreateDialogOffersToCreateMissingParents(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p := chromium.Open(t, serve(t, nil).URL+"/ui/#/tree/", Options{})
	p.Click("button", "Create child")
	form, offer := p.Within("dialog", "Create a znode"), p.Within("dialog", "The parent is missing")
	form.Fill("Name", "/a/b/c")
	form.Fill("Data", "typed text")
	form.Click("button", "Create")
	offer.See("/a/b does not exist.")
	offer.Click("button", "Cancel")
	form.Click("button", "Create")
	offer.Click("button", "Create with parents")
	p.Gone("dialog", "Create a znode")
	p.See("/a/b/c created.", "typed text")
}
