package ui

import (
	"testing"

	"holt/tests/tier"
)

// typedDocument has only values that would be read differently without their recorded types.
const typedDocument = `{"admins":{},"none":null,"pin":"1234","ratio":3.0}`

func TestCopiesKeepTypes(t *testing.T) {
	t.Parallel()
	s := securedSite(t)
	s.send("PUT", "/v1/documents/app/a?values=typed", typedDocument)
	p := s.open("/app/a", Options{})
	for _, step := range []struct{ action, name string }{{"Duplicate", "b"}, {"Move", "c"}} {
		moreAction(p, step.action)
		d := p.Within("dialog", step.action)
		d.See("5 znodes with")
		d.Fill("New path", "/app/"+step.name)
		d.Click("button", step.action)
		p.See("to /app/"+step.name, step.name+" persistent")
		s.wantDocument("/app/"+step.name, typedDocument)
	}

	moreAction(p, "Export")
	exported := string(p.Downloaded(".ndjson"))
	s.send("PUT", "/v1/documents/app/c?values=typed&prune=true", `{"pin":1234}`)
	p.Click("button", "Import")
	d := p.Within("dialog", "Import")
	choose(p, "dialog", "c.ndjson", exported)
	d.See("3 new", "1 conflicting")
	d.Click("checkbox", "Replace data")
	d.See("1 changed")
	d.Click("button", "Import")
	p.See("3 created, 1 changed")
	s.wantDocument("/app/c", typedDocument)
}

func TestAChangeOfTheZnodeLeavesItsMenuOpen(t *testing.T) {
	t.Parallel()
	s := site{Member: serve(t, nil), t: t}
	s.send("PUT", "/v1/documents/app", typedDocument)
	p := chromium.Open(t, s.URL+"/ui/#/tree/app", Options{})
	p.See("1234", "Live")
	p.Click("button", "More actions")
	s.send("PUT", "/v1/znodes/app", "no longer a directory")
	p.See("no longer a directory")
	p.Click("menuitem", "Export")
	p.Downloaded(".ndjson")
	p.NotSee("Edit as YAML")
}

func TestRecreatedZnodesKeepTypes(t *testing.T) {
	t.Parallel()
	s := securedSite(t)
	s.send("PUT", "/v1/documents/app/a?values=typed", typedDocument)
	p := s.open("/app/a/pin", Options{})
	p.See("1234", "Live")
	s.send("DELETE", "/v1/znodes/app/a/pin", "")
	p.Click("button", "Create it again")
	p.NotSee("This znode was deleted")
	s.wantDocument("/app/a", typedDocument)

	p.Within("group", "Actions").Click("button", "Delete")
	p.Within("dialog", "Delete a znode").Click("button", "Delete")
	p.See("/app/a/pin deleted.")
	p.Click("button", "Undo")
	p.See("1 znode restored")
	s.wantDocument("/app/a", typedDocument)
}

func TestAComparisonCopiesATypeAndUndoesThat(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := site{Member: serve(t, nil), t: t}
	s.send("PUT", "/v1/documents?values=typed", `{"a":{"pin":"1234"},"b":{"pin":1234}}`)
	p := chromium.Open(t, s.URL+"/ui/#/compare?a=/a&b=/b", Options{})
	p.Click("button", "changed pin")
	p.See("Recorded type string none")
	p.Click("button", "Copy to B: pin")
	p.See("/b/pin changed.")
	s.wantDocument("/b", `{"pin":"1234"}`)
	p.Click("button", "Undo")
	p.See("Undone.")
	s.wantDocument("/b", `{"pin":1234}`)
	p.Go(s.URL + "/ui/#/tree/b/pin?tab=history")
	p.See("Its type changes from string to inferred.")
}
