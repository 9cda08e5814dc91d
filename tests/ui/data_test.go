package ui

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// put creates a znode with its parents, or sets its data.
func put(t *testing.T, m *harness.Member, path, data string) {
	t.Helper()
	if _, err := m.Client().PutAs(context.Background(), path, []byte(data), client.Any(), client.Making{Parents: true}); err != nil {
		t.Fatalf("writing %s failed: %v, want it to succeed", path, err)
	}
}

// JSON, YAML, XML, text, binary, empty and gzip data are each detected and shown in a matching viewer. JSON can be
// folded, or shown as hex or as stored, and the choice "As stored" survives a reload.
func TestViewers(t *testing.T) {
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/tree/app/config/database", Options{})

	// JSON, folded and unfolded.
	p.See("JSON, 123 bytes", `"db.internal"`, "5432")
	p.Click("button", "pool")
	p.NotSee(`"max": 32`)
	p.See(`{"min":4,"max":32`)
	p.Click("button", "pool")
	p.See(`"max": 32`)
	p.AxeInBoth("JSON")

	// The choice "As stored" survives a reload.
	p.Click("button", "As stored")
	p.See(`"port":5432,"pool":{"min":4`)
	p.Reload()
	p.See(`"port":5432,"pool":{"min":4`)
	p.Click("button", "Hex")
	p.See("00000000 7b 22 68 6f 73 74 22 3a")
	p.AxeInBoth("hex")

	for _, c := range []struct {
		path string
		see  []string
	}{
		{"/app/config/features", []string{"YAML", "who sees what", "checkout:"}},
		{"/app/config/logging", []string{"XML", "Pretty", "<pattern>%d %m</pattern>"}},
		{"/app/config/motd", []string{"Text", "Welcome."}},
		{"/app/config/key", []string{"Binary", "00000000 00 01 02 7f 80 fe ff de"}},
		{"/app/config/empty", []string{"No data."}},
	} {
		p.Go(m.URL + "/ui/#/tree" + c.path)
		p.See(c.see...)
		openCurl(p)
		p.See("curl " + m.URL + "/v1/znodes" + c.path)
		p.AxeInBoth(c.path)
	}
	p.Go(m.URL + "/ui/#/tree/app/config/bundle")
	p.See("gzip")
	p.AxeInBoth("gzip")
}

// copied selects and copies the content of an element and returns the copied text.
func copied(p *Page, element string) string {
	p.t.Helper()
	return Eval[string](p, `(e => {
		getSelection().selectAllChildren(e)
		const to = new DataTransfer()
		e.dispatchEvent(new ClipboardEvent("copy", { clipboardData: to, bubbles: true, cancelable: true }))
		return to.getData("text/plain")
	})(document.querySelector(`+quote(element)+`))`)
}

// Text is copied as stored, from a selection or by a button, even if the Clipboard API fails. A selection in the JSON
// viewer is copied as indented JSON.
func TestCopyingYieldsTheStoredText(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	stored := strings.Repeat("long ", 2000) + "gnp.\u202eexe\r\n\r\nend\r\n"
	put(t, m, "/text", stored)
	put(t, m, "/json", `{"a":[1,2.50,{"b":"x"}],"c":null}`)
	p := chromium.Open(t, m.URL+"/ui/#/tree/text", Options{})
	p.See("long long", "Lines end in CR LF.")
	if got := copied(p, ".code"); got != strings.TrimSuffix(stored, "\r\n") && got != stored {
		t.Errorf("copying the selection gave %d bytes that end in %q, want the %d stored bytes that end in %q",
			len(got), got[max(0, len(got)-40):], len(stored), stored[max(0, len(stored)-40):])
	}
	Eval[bool](p, `navigator.clipboard.writeText = () => Promise.reject(new Error("no HTTPS")),
		document.addEventListener("copy", e => { window.given = e.clipboardData.getData("text/plain") }), true`)
	openCurl(p)
	for _, c := range []struct{ button, want string }{{"Copy data", stored}, {"Copy path", "/text"}, {"Copy curl " + m.URL + "/v1/znodes/text", "curl " + m.URL + "/v1/znodes/text"}} {
		p.Click("button", c.button)
		p.Until(c.button+" copies it exactly", "window.given === "+quote(c.want))
	}
	p.See("Copied.")

	p.Go(m.URL + "/ui/#/tree/json")
	p.See("2.50")
	if got, want := copied(p, ".json"), "{\n  \"a\": [\n    1,\n    2.50,\n    {\n      \"b\": \"x\"\n    }\n  ],\n  \"c\": null\n}"; got != want {
		t.Errorf("copying all JSON gave %s, want %s", got, want)
	}
	if got, want := copied(p, ".json ul ul"), "1,\n2.50,\n{\n  \"b\": \"x\"\n}"; got != want {
		t.Errorf("copying the members of the array gave %s, want %s", got, want)
	}
	Eval[bool](p, `getSelection().setBaseAndExtent(document.querySelector(".json"), 0, document.querySelector(".znode > .quiet"), 0), true`)
	p.Press("Control+c")
	p.Until("a drag that ends below the data gives JSON, too", `JSON.parse(window.given).a[2].b === "x"`)
}

// Invalid JSON is shown together with the position of the error.
func TestInvalidJSONShowsThePositionOfItsError(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/bad", "{\"a\": 1,\n \"b\" 2}")
	p := chromium.Open(t, m.URL+"/ui/#/tree/bad", Options{})
	p.See("Line 2, column 6", `"b" 2}`)
	p.AxeInBoth("damaged JSON")
}

// Large data is loaded only on request, and raw data can be downloaded.
func TestLargeAndRawData(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	large := strings.Repeat("0123456789abcdef", 1<<16)
	put(t, m, "/large", large)
	p := chromium.Open(t, m.URL+"/ui/#/tree/large", Options{})
	p.See("The data is large: 1")
	p.Click("button", "Load it anyway")
	p.See("0123456789abcdef0123456789abcdef", "Show more")
	moreAction(p, "Download raw")
	if got := p.Downloaded("large"); !bytes.Equal(got, []byte(large)) {
		t.Errorf("downloaded %d bytes that differ from the %d stored bytes", len(got), len(large))
	}
}

// The Stat tab describes an ephemeral znode, updates after a write, and links to its session. The Watches tab of its
// parent lists a persistent watch.
func TestStatAndWatchersOfAZnode(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	s := holdEphemerals(t, m, "/up/one")
	if _, err := s.SetWatch(context.Background(), "/up", client.WatchPersistent); err != nil {
		t.Fatal(err)
	}
	p := chromium.Open(t, m.URL+"/ui/#/tree/up/one?tab=stat", Options{})
	openCurl(p)
	p.See("Deleted when its session ends.", "Its data was never modified.", "Deleted when that session ends.", "curl -I "+m.URL+"/v1/znodes/up/one")
	p.AxeInBoth("the stat")
	if _, err := s.Client().Put(context.Background(), "/up/one", []byte("x"), client.Any()); err != nil {
		t.Fatal(err)
	}
	p.See("Its data was modified once.")
	p.Within("table", "Stat").Click("link", s.Owner)
	p.See("Session " + s.Owner)
	p.Back()
	p.Within("navigation", "Path").Click("link", "up")
	p.Click("tab", "Watches")
	p.See("1 session watch", "on every change to it or its list of children")
	p.AxeInBoth("the watches of a znode")
	p.Press("Home")
	p.Until("Home has selected the first tab", `document.querySelector("[role=tab][aria-selected=true]").textContent == "Data"`)
}

// If a znode is deleted while it is shown, the UI keeps showing its last value, and can recreate the znode with it. A
// path that never existed is reported as missing.
func TestAZnodeIsDeletedWhileItIsShown(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/gone", "its last words")
	p := chromium.Open(t, m.URL+"/ui/#/tree/gone", Options{})
	p.See("its last words")
	p.AwaitZnode()
	awaitACLRead(p, "/gone")
	if _, err := m.Client().Delete(context.Background(), "/gone", client.Any()); err != nil {
		t.Fatal(err)
	}
	p.See("This znode was deleted.", "Its last known value is shown", "its last words")
	p.Gone("button", "Edit")
	p.AxeInBoth("a deleted znode")
	p.Click("button", "Create it again")
	p.NotSee("Its last known value is shown")
	p.See("its last words")
	if _, _, body := m.Get("/v1/znodes/gone"); body != "its last words" {
		t.Errorf("/gone has the data %q, want %q", body, "its last words")
	}
	p.Go(m.URL + "/ui/#/tree/never/there")
	p.See("There is no znode at this path.")
}

func TestTheJSONViewerAlignsSiblingKeysAndIndentsNestedKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/state", `{"leaf":1,"object":{"inner":2},"array":[]}`)
	p := chromium.Open(t, m.URL+"/ui/#/tree/state", Options{})
	p.See(`"inner"`)
	left := Eval[[]float64](p, `[...document.querySelectorAll(".json .key")].map((e) => e.getBoundingClientRect().left)`)
	if len(left) != 4 || left[0] != left[1] || left[0] != left[3] || left[2] < left[0]+10 {
		t.Errorf("the left edges of the keys are at %v px, want four, with the third indented by at least 10 px and the others aligned", left)
	}
}
