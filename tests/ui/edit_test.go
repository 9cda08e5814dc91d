package ui

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/tier"
)

// The editor reports a JSON syntax error with its position, and the save dialog warns about it. After the text is
// corrected, the dialog shows the diff, and saving stores the new data and closes the editor.
func TestDataIsEdited(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/config", "{\"a\": 1}\n")
	p := chromium.Open(t, m.URL+"/ui/#/tree/config", Options{})
	p.Click("button", "Edit")
	p.Value("Data of /config", "{\"a\": 1}\n")
	p.AxeInBoth("the editor")
	p.Fill("Data of /config", "{\"a\": 1,}\n")
	p.See("Line 1, column 9")
	p.AxeInBoth("a mistake")
	p.Click("button", "Save…")
	saveDialog := p.Within("dialog", "Save changes?")
	saveDialog.See("errors. Save it anyway?", "Expected a key")
	p.AxeInBoth("the difference")
	saveDialog.Click("button", "Cancel")
	p.Fill("Data of /config", "{\"a\": 2, \"b\": [true]}\n")
	p.See("Valid JSON.")
	p.Click("button", "Format")
	p.Press("Control+s")
	saveDialog.See("Replaces version 0", `"a": 1`, `"a": 2`)
	saveDialog.Click("button", "Save")
	p.See("Saved: version 1 of ")
	p.Gone("textbox", "Data of /config")
	p.Find("button", "Edit")
	if _, _, body := m.Get("/v1/znodes/config"); strings.Join(strings.Fields(body), "") != `{"a":2,"b":[true]}` {
		t.Errorf("/config has the data %q, want the edited JSON", body)
	}
}

// Selecting another znode while the editor has unsaved changes asks for confirmation. Cancelling keeps the text, and
// confirming discards it without a write.
func TestUnsavedChangesAreGuarded(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/config", "old")
	put(t, m, "/other", "another")
	p := chromium.Open(t, m.URL+"/ui/#/tree/config", Options{})
	p.Click("button", "Edit")
	p.Fill("Data of /config", "new")
	p.Answer(false)
	p.Click("treeitem", "other")
	if asked := p.Asked(1)[0]; !strings.Contains(asked, "The changes to /config are not saved.") {
		t.Errorf("the confirmation says %q, want a warning about the unsaved changes", asked)
	}
	p.Value("Data of /config", "new")
	p.Until("the URL still names /config", `location.hash.startsWith("#/tree/config")`)
	p.Answer(true)
	p.Click("treeitem", "other")
	p.Asked(2)
	p.See("another")
	p.Gone("textbox", "Data of /config")
	if _, _, body := m.Get("/v1/znodes/config"); body != "old" {
		t.Errorf("/config has the data %q, want %q", body, "old")
	}
}

// When two users edit different lines of a znode, the second sees both changes, and can merge and save them.
func TestConcurrentEditsAreMerged(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/config", "one\ntwo\nthree\nfour\nfive\n")
	ann := chromium.Open(t, m.URL+"/ui/#/tree/config", Options{})
	bob := chromium.Open(t, m.URL+"/ui/#/tree/config", Options{})
	for _, p := range []*Page{ann, bob} {
		p.Click("button", "Edit")
	}
	ann.Fill("Data of /config", "ONE\ntwo\nthree\nfour\nfive\n")
	bob.Fill("Data of /config", "one\ntwo\nthree\nfour\nFIVE\n")
	ann.Press("Control+s")
	ann.Within("dialog", "Save changes?").Click("button", "Save")
	ann.See("Saved: version 1 of ")

	bob.See("Someone else saved version 1")
	bob.Click("button", "Compare")
	d := bob.Within("dialog", "Changed by someone else")
	d.See("You started from version 0; the current one is 1", "No conflicts. Merge keeps both changes.", "Changed by them", "Changed by you", "* FIVE")
	bob.AxeInBoth("the three versions")
	d.Click("button", "Merge")
	bob.Value("Data of /config", "ONE\ntwo\nthree\nfour\nFIVE\n")
	bob.Press("Control+s")
	saveDialog := bob.Within("dialog", "Save changes?")
	saveDialog.See("Replaces version 1")
	saveDialog.Click("button", "Save")
	bob.See("Saved: version 2 of ")
	ann.See("FIVE")
}

// When two users change the same line, the server rejects the second save and the conflict is resolved line by line.
// "Take theirs" discards the local edit instead.
func TestAConflictIsResolved(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/config", "one\ntwo\n")
	p := chromium.Open(t, m.URL+"/ui/#/tree/config", Options{})
	p.Click("button", "Edit")
	p.Fill("Data of /config", "mine\ntwo\n")
	p.Click("button", "Save…")
	saveDialog := p.Within("dialog", "Save changes?")
	saveDialog.See("Replaces version 0")
	put(t, m, "/config", "theirs\ntwo\n") // The write falls between the review and the save.
	saveDialog.Click("button", "Save")
	d := p.Within("dialog", "Changed by someone else")
	d.See("1 conflict", "mine", "theirs", "one")
	d.Click("button", "Merge")
	d.See("Resolve each conflict first.")
	p.AxeInBoth("a conflict")
	d.Click("radio", "Both, mine first")
	d.See("All conflicts are resolved.")
	d.Click("button", "Merge")
	p.Value("Data of /config", "mine\ntheirs\ntwo\n")
	p.Press("Control+s")
	saveDialog.Click("button", "Save")
	p.See("Saved: version 2 of ")

	// "Take theirs" discards the local changes.
	p.Click("button", "Edit")
	p.Fill("Data of /config", "again mine\n")
	put(t, m, "/config", "again theirs\n")
	p.Click("button", "Compare")
	d.Click("button", "Take theirs")
	p.Value("Data of /config", "again theirs\n")
	p.Press("Control+s")
	p.See("No changes to save.")
	p.Click("button", "Stop editing")
	p.Find("button", "Edit")
}

// A znode that is deleted during editing can be recreated with the edited text.
func TestDeletedWhileEdited(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/config", "old")
	p := chromium.Open(t, m.URL+"/ui/#/tree/config", Options{})
	p.Click("button", "Edit")
	awaitACLRead(p, "/config")
	p.Fill("Data of /config", "new")
	if _, err := m.Client().Delete(context.Background(), "/config", client.Any()); err != nil {
		t.Fatal(err)
	}
	p.See("This znode was deleted while you were editing.")
	p.Click("button", "Create it again")
	p.See("Saved: version 0 of ")
	if _, _, body := m.Get("/v1/znodes/config"); body != "new" {
		t.Errorf("/config has the data %q, want %q", body, "new")
	}
}

// A TTL znode that is deleted during editing is recreated with its TTL. Text that is typed while that request is in
// flight stays in the editor as an unsaved change.
func TestRecreatingKeepsTheTTLAndLaterTyping(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	c := m.Client()
	if _, err := c.CreateAs(t.Context(), "/lease", []byte("old"), client.Making{Mode: client.PersistentWithTTL, TTL: time.Hour}); err != nil {
		t.Fatal(err)
	}
	b := startProxy(t, m)
	p := chromium.Open(t, b.URL+"/ui/#/tree/lease", Options{})
	p.Click("button", "Edit")
	awaitACLRead(p, "/lease")
	p.Fill("Data of /lease", "new")
	if _, err := c.Delete(t.Context(), "/lease", client.Any()); err != nil {
		t.Fatal(err)
	}
	p.See("This znode was deleted while you were editing.")
	arrived, release := b.holdWrite()
	p.Click("button", "Create it again")
	awaitArrival(p, arrived, "the write that recreates /lease")
	p.Fill("Data of /lease", "newer")
	b.forwardAll()
	close(release)
	p.See("Saved: version 0 of ", "lease persistent with ttl TTL 1 h")
	p.Value("Data of /lease", "newer")
	p.Press("Control+s")
	p.Within("dialog", "Save changes?").See("Replaces version 0", "new", "newer")
}

// Saving from the editor preserves CR LF line endings, a missing final newline, a byte order mark and control
// characters. Mixed line endings do not count as an edit, but an uploaded file that differs only in its line endings
// does. An editor without changes follows other clients' writes.
func TestTheEditorPreservesInvisibleCharacters(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	for _, c := range []struct{ name, old, typed, want string }{
		{"windows", "a\r\nb\r\n", "a\nB\n", "a\r\nB\r\n"},
		{"byte order mark", "\ufeffa\n", "\ufeffb\n", "\ufeffb\n"},
		{"no final newline", "a\nb", "a\nc", "a\nc"},
		{"control characters", "a\u2028\u202e\x1b\u00a0b", "a\u2028\u202e\x1b\u00a0c", "a\u2028\u202e\x1b\u00a0c"},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := "/" + strings.ReplaceAll(c.name, " ", "-")
			put(t, m, path, c.old)
			p.Go("about:blank") // This removes the toasts of the previous case.
			p.Go(m.URL + "/ui/#/tree" + path)
			p.Click("button", "Edit")
			p.Find("textbox", "Data of "+path)
			p.Press("Control+s")
			p.See("No changes to save.")
			p.Fill("Data of "+path, c.typed)
			p.Press("Control+s")
			p.Within("dialog", "Save changes?").Click("button", "Save")
			p.See("Saved: version")
			if _, _, body := m.Get("/v1/znodes" + path); body != c.want {
				t.Errorf("the saved data is %q, want %q", body, c.want)
			}
		})
	}
	// Mixed line endings do not count as an edit.
	put(t, m, "/bytes", "a\r\nb\nc\r")
	p.Go("about:blank")
	p.Go(m.URL + "/ui/#/tree/bytes")
	p.Click("button", "Edit")
	p.See("Mixed line endings are kept.")
	p.Press("Control+s")
	p.See("No changes to save.")
	put(t, m, "/bytes", "a\x00b")
	p.See("You had no changes, so it is shown here.")
	p.Gone("textbox", "Data of /bytes")
	// A file that differs only in its line endings counts as an edit.
	put(t, m, "/bytes", "a\nb\n")
	p.Value("Data of /bytes", "a\nb\n")
	chooseFile(p, ".znode", "windows.txt", "a\r\nb\r\n")
	p.See("CR LF line endings are kept.")
	p.Click("button", "Save…")
	p.Within("dialog", "Save changes?").Click("button", "Save")
	p.See("Saved: version")
	if _, _, body := m.Get("/v1/znodes/bytes"); body != "a\r\nb\r\n" {
		t.Errorf("/bytes has the data %q, want %q", body, "a\r\nb\r\n")
	}
}

// Two users change different keys of one item of a list, which has no name that would identify it.
func TestAMergeCanKeepTwoEditsOfOneItem(t *testing.T) {
	byMouseAndKeyboard(t, func(t *testing.T, o Options) {
		const jobs = `[{"job":"api","interval":%q,"timeout":%q}]`
		s := site{Member: serve(t, nil), t: t}
		s.put("/jobs", fmt.Sprintf(jobs, "15s", "10s"))
		p := s.open("/jobs", o)
		p.Click("button", "Edit")
		p.Fill("Data of /jobs", fmt.Sprintf(jobs, "15s", "5s"))
		s.put("/jobs", fmt.Sprintf(jobs, "30s", "10s"))
		p.Click("button", "Compare")
		d := p.Within("dialog", "Changed by someone else")
		if o.Keyboard { // Tab reaches only the first button of a group.
			d.Click("radio", "Mine")
			p.Press("ArrowDown", "ArrowDown", "ArrowDown")
		} else {
			d.Click("radio", "Combined, with both changes:")
		}
		checkAppearance(p, "a conflict within a record")
		d.Click("button", "Merge")
		p.Value("Data of /jobs", fmt.Sprintf(jobs, "30s", "5s"))
	})
}
