package ui

import (
	"net/http"
	"net/url"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// wantData fails the test unless the znode has the data.
func wantData(t *testing.T, m *harness.Member, path, want string) {
	t.Helper()
	target := url.URL{Path: "/v1/znodes" + path}
	if status, _, got := m.Get(target.EscapedPath()); status != http.StatusOK || got != want {
		t.Fatalf("GET %s = %d %q, want %q", path, status, got, want)
	}
}

// typeValue opens the text field of a short value and types over its content.
func typeValue(p *Page, path, text string) {
	p.t.Helper()
	p.Click("button", "Value of "+path+":")
	p.Type(text)
}

// In the table of a znode's descendants, an edit can be cancelled, saved with its final newline, and undone.
// Overwriting a concurrent change takes a second Enter, and an undo never overwrites one.
func TestAValueIsEditedInTheOutline(t *testing.T) {
	onEachSite(t, func(t *testing.T, s site, o Options) {
		const flag = "/app/flags/search"
		s.put(flag, "false\n") // A new key with a line break is a string, so it is shown in quotes.
		p := s.open("/app", o)
		typeValue(p, flag, "cancelled")
		p.Press("Escape")
		p.Focused("button", "Value of "+flag+`: "false"`)

		typeValue(p, flag, "true")
		p.Press("Enter")
		p.Focused("button", "Value of "+flag+`: "true"`)
		s.wantData(flag, "true\n")
		if o.Keyboard {
			p.Press("Control+z")
		} else {
			p.Click("button", "Undo")
		}
		p.See(`search "false"`)

		typeValue(p, flag, "mi")
		s.put("/app/db/port", "5432")
		s.put(flag, "theirs\n")
		p.See("port 5432", "Someone else changed it to theirs.")
		s.awaitJob()
		p.Type("ne")
		p.Press("Enter")
		p.See("Not saved: someone else changed it to theirs.")
		s.wantData(flag, "theirs\n")
		checkAppearance(p, "a conflict in the outline")
		p.Press("Enter")
		p.Focused("button", "Value of "+flag+": mine")
		s.wantData(flag, "mine\n")

		// An undo does not overwrite a later change.
		s.put(flag, "later")
		p.Press("Control+z")
		p.See("Someone else changed it in the meantime.")
		s.wantData(flag, "later")
		p.Press("ArrowUp")
		p.Focused("button", "Value of /app/db/port: 5432")
	})
}

// An inline edit that looks like a typo, such as False for a boolean, invalid JSON or a number with a trailing space,
// shows a warning and is not saved. A second Enter saves it as typed.
func TestALikelyTypoIsSavedOnlyAfterASecondEnter(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app", "")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app", Options{})
	for _, tt := range []struct{ path, before, after, warning string }{
		{"/app/flag", "true", "False", "Did you mean false?"},
		{"/app/list", `["eu"]`, `["eu",us]`, "not valid JSON"},
		{"/app/port", "80", "81 ", "Did you mean 81?"},
	} {
		put(t, m, tt.path, tt.before)
		typeValue(p, tt.path, tt.after)
		p.Press("Enter")
		p.See(tt.warning)
		wantData(t, m, tt.path, tt.before)
		p.Press("Enter")
		p.See(tt.path + " saved.")
		wantData(t, m, tt.path, tt.after)
	}
}

// An inline edit that is saved over another client's change does not restore the final newline that this client
// removed. Clearing the value can then be undone, and the earlier save no longer offers an undo.
func TestRepeatedEditsOfOneValue(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/mode", "old\n")
	p := chromium.Open(t, m.URL+"/ui/#/tree/mode", Options{})

	// A final newline that someone else has removed does not come back.
	typeValue(p, "/mode", "mine")
	put(t, m, "/mode", "theirs")
	p.Press("Enter")
	p.See("Not saved")
	p.Press("Enter")
	p.See("Version 2")
	p.Focused("button", "Value of /mode: mine")
	wantData(t, m, "/mode", "mine")

	// Clearing the value can be undone from the keyboard, and the earlier save no longer offers an undo.
	p.Press("Enter", "Backspace", "Enter")
	p.See("No data.")
	p.Focused("button", "Value of /mode: empty")
	p.Press("Control+z")
	p.See("Undone.")
	wantData(t, m, "/mode", "mine")
	if p.Has("button", "Undo") {
		t.Error("the page offers to undo a save that a later one replaced")
	}
}

// Text typed into a value's inline field is kept when another client changes and then deletes the znode. Saving it then
// reports that the znode is missing.
func TestTypingSurvivesChangesAndDeletion(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	for _, shown := range []string{"/app", "/app/flag"} {
		t.Log("editing in the view of", shown)
		put(t, m, "/app/flag", "old")
		p := chromium.Open(t, m.URL+"/ui/#/tree"+shown, Options{})
		typeValue(p, "/app/flag", "a")
		put(t, m, "/app/flag", "two\nlines")
		p.See("Someone else changed it to two lines.")
		p.Type("b")
		deleteZnode(t, m, "/app/flag")
		p.See("This znode was deleted or is no longer listed.")
		p.Type("c")
		p.Click("tab", "Stat")
		p.Click("tab", "Data")
		p.Value("Value of /app/flag", "abc")
		p.Click("button", "Save")
		p.See("There is no such znode.")
		p.Click("button", "Cancel")
		p.Gone("textbox", "Value of /app/flag")
	}
}

// With HOLT_UI_BANNER set, saving an inline edit opens a confirmation that shows the banner and the change. Escape
// writes nothing, and confirming saves the value.
func TestAClusterWithABannerAsksBeforeSavingAValue(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, harness.Env{"HOLT_UI_BANNER": "red:Production", "HOLT_REQUIRE_PRECONDITION": "true"})
	send(t, m, "", "POST", "/v1/znodes/flag", "off")
	p := chromium.Open(t, m.URL+"/ui/#/tree/flag", Options{})
	typeValue(p, "/flag", "on")
	p.Press("Enter")
	p.Within("dialog", "Save this change?").See("Production", `/flag changes from "off" to "on".`)
	p.Press("Escape")
	p.Focused("textbox", "Value of /flag")
	wantData(t, m, "/flag", "off")
	p.Press("Enter", "Enter")
	p.See("Version 1")
	p.Focused("button", `Value of /flag: "on"`)
	wantData(t, m, "/flag", "on")
}

// The table of descendants omits and counts an unreadable znode. Saving a read-only znode there shows "Permission
// denied" and keeps the typed text.
func TestDeniedZnodesAreNeitherShownNorEdited(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveWithAccounts(t, nil)
	put(t, m, "/app/db", "")
	send(t, m, "root", "PUT", "/v1/znodes/app/db/host?acl=world:anyone:r", "one")
	send(t, m, "root", "PUT", "/v1/znodes/app/db/password?acl=group:pay:cdrwa", "hunter2")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app", Options{})
	awaitTable(p, "db", "host one")
	p.See("1 znode is not shown because you have no read permission.")
	typeValue(p, "/app/db/host", "two")
	p.Press("Enter")
	p.Within("table", "Children").See("Permission denied.")
	p.Value("Value of /app/db/host", "two")
}

// In read-only mode, the outline (the table of descendants), a znode's value and the History tab have no buttons that
// write.
func TestAReadOnlyOutlineHasNoControlsForChanges(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, harness.Env{"HOLT_UI_READ_ONLY": "true"})
	put(t, m, "/app/db/port", "5432")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app", Options{})
	for route, text := range map[string]string{"/app": "Name Value", "/app/db/port": "Text, 4 bytes", "/app?tab=history": "Created /app/db/port"} {
		p.Go(m.URL + "/ui/#/tree" + route)
		p.See(text)
		for _, name := range []string{"Value of", "Edit", "Import", "Create a znode", "Undo"} {
			if p.Has("button", name) {
				t.Errorf("in read-only mode, %s has the button %q, want no button that writes", route, name)
			}
		}
	}
}

func TestHostileNamesAndValuesAreEditedAsText(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	const value = "<img src=x onerror=window.attacked=1>"
	names := map[string]string{"mode": "mode", "mode ": "mode␣", "__proto__": "__proto__", "a?b#c%20": "a?b#c%20", value: value}
	for name := range names {
		put(t, m, "/app/h/"+name, "old")
	}
	put(t, m, "/app/reversed", "a\u202eb")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app?open=/app/h", Options{})
	p.Find("treeitem", "mode␣")
	for name, shown := range names {
		typeValue(p, "/app/h/"+shown, "")
		p.Paste(value + " ")
		p.Press("Enter")
		p.Focused("button", "Value of /app/h/"+shown+": "+value+"␣")
		wantData(t, m, "/app/h/"+name, value+" ")
	}
	p.See("reversed a‹U+202E›b")
	checkNothingExecuted(p)
}

// The table of descendants stays live with 700 znodes, more than one stream can watch by path. When the subtree grows
// larger, the table lists only the direct children, 50 at first.
func TestAGrowingOutlineStaysLive(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	if err := Children(t.Context(), m.Client(), "/app/a", 700); err != nil {
		t.Fatal(err)
	}
	p := chromium.Open(t, m.URL+"/ui/#/tree/app", Options{})
	p.See("c000000 x", "Live")
	put(t, m, "/app/a/c000699", "changed")
	p.Until("the last row has changed", `document.querySelector(".children tr:nth-child(701)").textContent.includes("changed")`)
	p.NotSee("partial")
	if err := Children(t.Context(), m.Client(), "/app/b/deep", 1001); err != nil {
		t.Fatal(err)
	}
	awaitTable(p, "a 700 children", "b 1 child")
	p.Go(m.URL + "/ui/#/tree/app/b/deep")
	p.See("Showing the first 50 of 1,001 children")
}

// The table on the start page shows a subtree's values only after its row is expanded by a click or an arrow key. The
// rows follow live changes, and stay expanded or collapsed across a tab switch.
func TestTheStartPageShowsSubtreesCollapsedUntilTheyAreExpanded(t *testing.T) {
	byMouseAndKeyboard(t, func(t *testing.T, o Options) {
		m := serve(t, nil)
		put(t, m, "/app/db/password", "hunter2")
		put(t, m, "/app/mode", "fast")
		o.Size = Desktop // A phone starts with the tree.
		p := chromium.Open(t, m.URL+"/ui/", o)
		awaitTable(p, "app 2 children")
		p.Click("button", "Children of /app")
		awaitTable(p, "app", "db 1 child", "mode fast")
		checkAppearance(p, "the start page")
		p.Press("ArrowDown", "ArrowRight")
		awaitTable(p, "app", "db", "password hunter2", "mode fast")
		put(t, m, "/app/db/user", "ann")
		awaitTable(p, "app", "db", "password", "user ann", "mode")
		p.Press("ArrowLeft")
		deleteZnode(t, m, "/app/db/password")
		awaitTable(p, "app", "db 1 child", "mode")
		p.Click("tab", "Stat")
		p.Click("tab", "Data")
		awaitTable(p, "app", "db 1 child", "mode")
	})
}

// To show three writes, an outline (the table of descendants) of 900 znodes downloads at most twice as much as one of
// 10.
func TestTheDownloadAfterAWriteDoesNotGrowWithTheOutline(t *testing.T) {
	t.Parallel()
	download := func(children int) int {
		m := serve(t, nil)
		if err := Children(t.Context(), m.Client(), "/app/all", children); err != nil {
			t.Fatal(err)
		}
		p := chromium.Open(t, m.URL+"/ui/#/tree/app", Options{})
		p.See("c000001 x", "Live")
		Eval[bool](p, "performance.clearResourceTimings(), true")
		put(t, m, "/app/all/c000001", "changed")
		p.See("c000001 changed")
		put(t, m, "/app/all/added", "new")
		p.See("added new")
		deleteZnode(t, m, "/app/all/added")
		p.NotSee("added new")
		// The polls of the cluster's health depend only on the time.
		return Eval[int](p, `performance.getEntriesByType("resource").filter((r) => /\/v1\/(?!cluster|diagnosis)/.test(r.name))
			.reduce((sum, r) => sum + r.decodedBodySize, 0)`)
	}
	small, large := download(10), download(900)
	t.Logf("three writes cost %d bytes beside 10 znodes, and %d beside 900", small, large)
	if small == 0 || large > 2*small {
		t.Errorf("three writes downloaded %d bytes beside 10 znodes and %d beside 900, want some and at most twice as many", small, large)
	}
}

// The tree, the table of children and the Locks view sort numbers in names by value, so 2 precedes 10. Sequential
// znodes are sorted by their sequence number.
func TestListsAreInNaturalOrder(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	for _, name := range []string{"10", "2", "z-0000000001", "a-0000000002"} {
		put(t, m, "/topic/"+name, "")
	}
	p := chromium.Open(t, m.URL+"/ui/#/tree/topic?open=/topic", Options{})
	awaitTable(p, "2 ", "10 ", "z-", "a-")
	put(t, m, "/topic/9", "")
	awaitTable(p, "2 ", "9 ", "10 ", "z-", "a-")
	awaitRows(p, "/ 1 child", "topic 5 children", "2", "9", "10", "z-0000000001 sequential", "a-0000000002 sequential")
	p.See("Row 2 of 7. /topic has 5 children.")

	joinLockQueue(t, m, "web", "/shard-10/lock-")
	joinLockQueue(t, m, "web", "/shard-2/lock-")
	p.Click("link", "Locks")
	awaitTable(p, "/shard-2 ", "/shard-10 ")
	p.See("Data: pid 4711", "as lock-0000000000")
}
