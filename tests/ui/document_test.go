package ui

import (
	"net/http"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

func TestASubtreeIsEditedAsYAML(t *testing.T) {
	byMouseAndKeyboard(t, func(t *testing.T, o Options) {
		m := serve(t, nil)
		const before = "db:\n  host: one\n  old: x\n  port: 5432\nmode: fast\n"
		send(t, m, "", "PUT", "/v1/documents/app", before)
		p := chromium.Open(t, m.URL+"/ui/#/tree/app", o)
		p.Click("button", "Edit as YAML")
		p.Value("YAML of /app", before)
		p.Fill("YAML of /app", "db:\n  host: two\n  new: y\n  port: 5432\nmode: fast\n")
		p.Press("Control+s")
		const plan = "1 to remove, 1 to change, 1 to add, in one transaction. Remove /app/db/old Change /app/db/host Add /app/db/new"
		p.See(plan)
		looksRight(p, "the plan of a document")

		// A key that another client adds is not pruned.
		put(t, m, "/app/zone", "theirs")
		p.Click("button", "Apply")
		p.See("The subtree changed while you were editing.", "No conflicts.")
		wantData(t, m, "/app/db/host", "one")
		p.Click("button", "Merge")
		p.Press("Control+s")
		p.See(plan)
		p.Press("Enter")
		awaitTable(p, "db", "host two", "new y", "port 5432", "mode fast", "zone theirs")

		_, header, _ := m.Get("/v1/znodes/app/db/host")
		put(t, m, "/app/mode", "later")
		p.Click("tab", "History")
		p.Click("button", "Undo this change, zxid "+header.Get("Znode-Mzxid"))
		d := p.Within("dialog", "Undo a transaction")
		d.See("1 znode created, 1 updated, 1 deleted")
		d.Click("button", "Undo")
		p.See("The transaction was undone")
		looksRight(p, "the history of a subtree")
		p.Click("tab", "Data")
		awaitTable(p, "db", "host one", "old x", "port 5432", "mode later", "zone theirs")
	})
}

func TestImportingADocumentKeepsOtherZnodes(t *testing.T) {
	tier.Long(t)
	byMouseAndKeyboard(t, func(t *testing.T, o Options) {
		m := serve(t, harness.Env{"HOLT_REQUIRE_PRECONDITION": "true"})
		send(t, m, "", "POST", "/v1/znodes/app/kept?parents=true", "yes")
		p := chromium.Open(t, m.URL+"/ui/#/tree/app", o)
		toTree(p)
		p.Click("button", "Import")
		d := p.Within("dialog", "Import")
		choose(p, "dialog", "broken.yaml", "a: 1\nb: [\n")
		d.See("bad_arguments")
		choose(p, "dialog", "app.yaml", "\ufeffhost: one\r\nport: 1\r\n")
		d.See("2 to add, in one transaction.")
		looksRight(p, "the import of a document")
		send(t, m, "", "POST", "/v1/znodes/app/host", "theirs")
		d.Click("button", "Import")
		d.See("has changed, so nothing was written.", "Change /app/host")
		wantData(t, m, "/app/host", "theirs")
		d.Click("button", "Import")
		p.See("/app updated in one transaction.")
		wantData(t, m, "/app/host", "one")
		wantData(t, m, "/app/kept", "yes")
		p.Click("button", "Dismiss")

		p.Click("button", "Import")
		d.Fill("To", "/new")
		choose(p, "dialog", "new.json", `{"path":"/var/lib","__proto__":{"<img src=x>":`+quote(attack)+`}}`)
		d.See("Add /new/__proto__/<img src=x>")
		unharmed(p)
		d.Click("button", "Import")
		p.See("/new updated")
		wantData(t, m, "/new/__proto__/<img src=x>", attack)
		p.Click("button", "Undo…")
		p.Within("dialog", "Undo a transaction").Click("button", "Undo")
		p.See("The transaction was undone")
		if status := m.Status("/v1/znodes/new"); status != http.StatusNotFound {
			t.Errorf("after the undo, GET /new = %d, want 404", status)
		}
	})
}

func TestAnImportAndItsUndoKeepLaterChanges(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app/host", "old")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app", Options{})
	p.Click("button", "Import")
	d := p.Within("dialog", "Import")
	choose(p, "dialog", "app.yaml", "host: mine\n")
	d.See("Change /app/host")
	put(t, m, "/app/host", "theirs")
	d.Click("button", "Import")
	d.See("nothing was written")
	wantData(t, m, "/app/host", "theirs")

	put(t, m, "/app/unrelated", "x")
	d.Click("button", "Import")
	p.See("/app updated")
	wantData(t, m, "/app/host", "mine")

	put(t, m, "/app/host", "later")
	p.Click("button", "Undo…")
	p.See("It cannot be undone, because /app/host has changed since.")
}

func TestARefusedDocumentKeepsItsText(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveWithAccounts(t, nil)
	put(t, m, "/app/db/port", "1")
	send(t, m, "root", "PUT", "/v1/znodes/app/db/host?acl=world:anyone:r", "one")
	send(t, m, "root", "PUT", "/v1/znodes/app/password?acl=group:pay:cdrwa", "hunter2")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app", Options{})
	p.Click("button", "Edit as YAML")
	p.See("Permission denied.")
	p.Click("button", "Dismiss")

	p.Click("link", "db")
	p.See("db persistent")
	p.Click("button", "Edit as YAML")
	p.Fill("YAML of /app/db", "host: [\n")
	p.Press("Control+s")
	p.See("Correct it and try again.")
	const denied = "host: two\nport: 2\n"
	p.Fill("YAML of /app/db", denied)
	p.Press("Control+s")
	p.Click("button", "Apply")
	p.See("Permission denied.")
	p.Click("button", "Cancel")
	p.Value("YAML of /app/db", denied)
	wantData(t, m, "/app/db/port", "1")
}

func TestEditingYAMLLeavesHostileZnodesUnchanged(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	for name := range hostileNames() {
		put(t, m, "/app/"+name, attack)
	}
	put(t, m, "/app/binary", "\x00\xff")
	put(t, m, "/app/lines", " a\r\n\tb \n\n")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app", Options{})
	p.Click("button", "Edit as YAML")
	p.Focused("textbox", "YAML of /app")
	p.Paste("added: 1\n")
	p.Press("Control+s")
	p.See("Apply changes? 1 to add, in one transaction.")
	unharmed(p)
}
