package ui

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"holt/httpapi/wire"
	"holt/tests/tier"
)

// typedDocument has only values that would be read differently without their recorded types.
const typedDocument = `{"admins":{},"none":null,"pin":"1234","ratio":3.0}`

// declaredTypes lists the keys to which typedDocument gives a type.
const declaredTypes = "pin string, ratio number"

func TestDuplicateMoveAndImportKeepValueTypes(t *testing.T) {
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
		s.wantTypes("/app/"+step.name, declaredTypes)
	}

	moreAction(p, "Export")
	exported := string(p.Downloaded(".ndjson"))
	s.send("PUT", "/v1/documents/app/c?values=typed&prune=true", `{"pin":1234}`)
	p.Click("button", "Import")
	d := p.Within("dialog", "Import")
	chooseFile(p, "dialog", "c.ndjson", exported)
	d.See("3 new", "1 conflicting")
	d.Click("checkbox", "Replace data")
	d.Click("button", "1 changed")
	d.See("1 changed", "/app/c/pin 1234 number → 1234 string")
	d.Click("button", "Import")
	p.See("3 created, 1 changed")
	s.wantDocument("/app/c", typedDocument)
	s.wantTypes("/app/c", declaredTypes)
}

// The "More actions" menu stays open and usable when another client gives the displayed directory a value of its own.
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

// A znode that holds the string "1234" keeps that type, instead of becoming a number, when it is restored with "Create
// it again" or with the Undo of a delete.
func TestRecreatedZnodesKeepTheirValueTypes(t *testing.T) {
	t.Parallel()
	s := securedSite(t)
	s.send("PUT", "/v1/documents/app/a?values=typed", typedDocument)
	p := s.open("/app/a/pin", Options{})
	p.See("1234", "Live")
	s.send("DELETE", "/v1/znodes/app/a/pin", "")
	p.Click("button", "Create it again")
	p.NotSee("This znode was deleted")
	s.wantDocument("/app/a", typedDocument)
	s.wantTypes("/app/a", declaredTypes)

	p.Within("group", "Actions").Click("button", "Delete")
	p.Within("dialog", "Delete a znode").Click("button", "Delete")
	p.See("/app/a/pin deleted.")
	p.Click("button", "Undo")
	p.See("1 znode restored")
	s.wantDocument("/app/a", typedDocument)
	s.wantTypes("/app/a", declaredTypes)
}

// The Compare view tells the string "1234" from the number, copies the type, and undoes the copy. The history shows the
// change of type.
func TestAComparisonCopiesATypeAndUndoesThat(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := site{Member: serve(t, nil), t: t}
	s.send("PUT", "/v1/documents?values=typed", `{"a":{"pin":"1234"},"b":{"pin":1234}}`)
	p := chromium.Open(t, s.URL+"/ui/#/compare?a=/a&b=/b", Options{})
	p.Click("button", "changed pin")
	p.See("Type string number")
	p.Click("button", "Copy to B: pin")
	p.See("/b/pin changed.")
	s.wantDocument("/b", `{"pin":"1234"}`)
	s.wantTypes("/b", "pin string")
	p.Click("button", "Undo")
	p.See("Undone.")
	s.wantDocument("/b", `{"pin":1234}`)
	s.wantTypes("/b", "pin number")
	p.Go(s.URL + "/ui/#/tree/b/pin?tab=history")
	p.See("1234 string → 1234 number")
	p.Click("button", "Diff at zxid 3")
	p.See("Its type changes from string to number.")
}

// An edit that fits a value's type is saved at once, and one that would change the type needs confirmation. Text that
// does not spell the type of its key is not saved. The history, the preview of an undo and the znode's view show the types.
func TestAnEditKeepsTheTypeUnlessTheUserAgrees(t *testing.T) {
	t.Parallel()
	s := securedSite(t)
	s.send("PUT", "/v1/documents/app/a?values=typed", `{"admins":{},"blank":"","debug":true,"none":null,"pin":"1234","ratio":3}`)
	p := s.open("/app", Options{})
	awaitTable(p, "a", "admins {}", "blank empty string", "debug true", "none null", `pin "1234"`, "ratio 3")
	edit := func(key, text, outcome string) {
		t.Helper()
		typeValue(p, "/app/a/"+key, text)
		p.Press("Enter")
		p.See(outcome)
	}
	edit("pin", "9999", `pin "9999"`)
	edit("ratio", "2.50", "/app/a/ratio saved.")
	edit("blank", "5", "this changes the type from string to number.")
	checkAppearance(p, "a change of the type")
	p.Click("button", "Save as a string")
	p.See(`blank "5"`)
	typeValue(p, "/app/a/debug", "auto")
	p.See("This key takes only a boolean")
	p.Press("Enter")
	p.See("Not saved. This key takes only a boolean")
	p.Press("Enter")
	p.Press("Escape")
	edit("none", "7", "this changes the type from null to number.")
	p.Press("Enter")
	p.Focused("button", "Value of /app/a/none: 7")
	s.wantDocument("/app/a", `{"admins":{},"blank":"5","debug":true,"none":7,"pin":"9999","ratio":2.50}`)
	p.Press("Control+z")
	p.See("none null")

	p.Click("tab", "History")
	p.See("/app/a/none 7 number → null", "/app/a/ratio 3 number → 2.50 number")
	checkAppearance(p, "the values in the history")
	p.Click("button", "Undo this change, zxid "+s.mzxid("/app/a/pin"))
	p.Within("dialog", "Undo a transaction").See("/app/a/pin 9999 string → 1234 string")
	checkAppearance(p, "the values of an undo")

	p.Go(s.URL + "/ui/#/tree/app/a/pin")
	p.Press("Escape")
	p.See("Type: string.", `"9999"`)
	p.Go(s.URL + "/ui/#/tree/app/a/debug")
	p.See("Type: boolean.")
	p.Click("button", "Edit")
	p.Fill("Data of /app/a/debug", "auto")
	p.See("This key takes only a boolean")
	p.Press("Control+s")
	d := p.Within("dialog", "Save changes?")
	d.See("This key takes only a boolean")
	d.Click("button", "Remove the type and save")
	p.See("Saved: version 1")
	s.wantTypes("/app/a", "pin string, ratio number")
}

// wantTypes checks which children of a znode have a type, and which type.
func (s site) wantTypes(path, want string) {
	s.t.Helper()
	var listing wire.ChildrenWith
	if err := json.Unmarshal([]byte(s.send("GET", "/v1/children"+path+"?include=type", "")), &listing); err != nil {
		s.t.Fatal(err)
	}
	var got []string
	for _, child := range listing.Children {
		if child.Declared {
			got = append(got, child.Name+" "+child.Type)
		}
	}
	if strings.Join(got, ", ") != want {
		s.t.Errorf("the keys of %s with a type are %q, want %s", path, got, want)
	}
}

func TestATypeIsChangedOnlyOnRequest(t *testing.T) {
	t.Parallel()
	s := securedSite(t)
	s.send("PUT", "/v1/documents/app/a", `{"limit":5}`)
	s.send("PUT", "/v1/znodes/app/a/port", "80")
	p := s.open("/app/a", Options{})
	awaitTable(p, "limit 5", "port 80")
	typeValue(p, "/app/a/limit", "none")
	p.Press("Enter")
	p.Click("button", "Remove the type and save")
	p.See("/app/a/limit saved.")
	s.wantTypes("/app/a", "")
	p.Click("button", "Undo")
	p.See("Undone.")
	s.wantTypes("/app/a", "limit number")

	p.Go(s.URL + "/ui/#/tree/app/a/port")
	p.See("No type, and read as: number.")
	moreAction(p, "Change the type")
	d := p.Within("dialog", "Change the type")
	d.Choose("Type", "boolean")
	d.See("The present value does not spell that type.")
	d.Choose("Type", "string")
	checkAppearance(p, "the dialog for the type")
	d.Click("button", "Change")
	p.See("Type: string.")
	s.wantDocument("/app/a", `{"limit":5,"port":"80"}`)
}

func TestTheUIInfersTheSameValueTypesAsTheServer(t *testing.T) {
	t.Parallel()
	texts := []string{
		"", "x", "true", "True", "tRUE", "off", "null", "0", "-0", "-0.5", "5", "5 ", "5\n", "5\r\n", "5\n\n", "1.10\n", "0x1F\n", "0\n", "N", `"on"`, "Disabled\n", "1", "010", "3.0", "1.10", "0.0001", "0.00001", "1e3", "1e999",
		"+1", ".5", "5.", "0x1F", "-0b11", "1_000", "3,5", "123456789012345", "1234567890123456", "9007199254740993", "0.1234567890123456789",
		"[]", " [1, true]", "[1.50]", `["1.50\"2.0"]`, "[9007199254740993]", "[null]", `[{"a":1e3}]`, "[1", "{}",
	}
	s := site{Member: serve(t, nil), t: t}
	var ops, values []map[string]any
	for _, text := range texts {
		for _, recorded := range []string{"inferred", "string", "number", "boolean", "null", "list", "mapping"} {
			ops = append(ops, map[string]any{"op": "create", "path": fmt.Sprintf("/%04d", len(ops)), "data": text, "type": recorded})
			values = append(values, map[string]any{"data": text, "stat": map[string]string{"type": recorded}})
		}
	}
	encode := func(v any) string {
		text, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	s.send("POST", "/v1/txn", `{"ops":`+encode(ops)+`}`)
	var listing struct{ Children []struct{ Type string } }
	if err := json.Unmarshal([]byte(s.send("GET", "/v1/children?include=type", "")), &listing); err != nil {
		t.Fatal(err)
	}
	p := chromium.Open(t, s.URL+"/ui/#/locks", Options{})
	got := Eval[[]string](p, `import(new URL("connection/types.js", document.baseURI)).then((m) => `+encode(values)+`.map(m.typeOf))`)
	for i, value := range values {
		if want := listing.Children[i].Type; got[i] != want {
			t.Errorf("typeOf(%q) = %s, want %s", value, got[i], want)
		}
	}
}

// For each present value and each new text, the write that the editor plans gives the type that the editor has announced.
func TestTheUIPredictsTheTypeAfterEachEdit(t *testing.T) {
	t.Parallel()
	type edit struct{ Data, Type, Text, To, Record string }
	var edits []edit
	for _, old := range [][2]string{
		{"true", "inferred"}, {"off", "boolean"}, {"50", "inferred"}, {"1.0", "number"}, {"5\n", "number"}, {"1.10\n", "number"},
		{"word", "inferred"}, {"word", "boolean"}, {"word", "number"}, {"1234", "string"}, {"[1]", "inferred"}, {"", "null"}, {"", "mapping"},
	} {
		for _, text := range []string{"false", "False", "off", "0", "0\n", "300", "300\n", "2.0", "1.10", "1.10\n", "[2]", "auto", ""} {
			edits = append(edits, edit{Data: old[0], Type: old[1], Text: text})
		}
	}
	s := site{Member: serve(t, nil), t: t}
	write := func(op func(e edit) map[string]string) {
		var ops []map[string]string
		for i, e := range edits {
			ops = append(ops, op(e))
			ops[i]["path"] = fmt.Sprintf("/%04d", i)
		}
		body, _ := json.Marshal(map[string]any{"ops": ops})
		s.send("POST", "/v1/txn", string(body))
	}
	write(func(e edit) map[string]string {
		return map[string]string{"op": "create", "data": e.Data, "type": e.Type}
	})
	p := chromium.Open(t, s.URL+"/ui/#/locks", Options{})
	encoded, _ := json.Marshal(edits)
	edits = Eval[[]edit](p, `import(new URL("connection/types.js", document.baseURI)).then((m) => `+string(encoded)+`.map((e) => {
		const { to, record } = m.planEdit({ data: e.Data, stat: { type: e.Type } }, e.Text)
		return { ...e, To: to, Record: record }
	}))`)
	write(func(e edit) map[string]string {
		op := map[string]string{"op": "set", "data": e.Text}
		if e.Record != "" {
			op["type"] = e.Record
		}
		return op
	})
	var listing struct{ Children []struct{ Type string } }
	if err := json.Unmarshal([]byte(s.send("GET", "/v1/children?include=type", "")), &listing); err != nil {
		t.Fatal(err)
	}
	for i, e := range edits {
		if got := listing.Children[i].Type; got != e.To {
			t.Errorf("the edit %+q gives the type %s, want %s", e, got, e.To)
		}
	}
}
