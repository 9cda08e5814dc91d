package ui

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// An import is rejected if the data that it would replace changed after the preview. A second attempt, with the
// refreshed preview, succeeds.
func TestAnImportDoesNotReplaceALaterChange(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app/one", "old")
	lines := `{"path":"/app","mode":"persistent","data":"","encoding":"utf8"}` + "\n" + `{"path":"/app/one","mode":"persistent","data":"new","encoding":"utf8"}` + "\n"
	p := chromium.Open(t, m.URL+"/ui/#/tree/app", Options{})
	p.Click("button", "Import")
	d := p.Within("dialog", "Import")
	chooseFile(p, "dialog", "app.ndjson", lines)
	d.See("1 conflicting")
	d.Click("checkbox", "Replace data and ACLs that differ")
	d.See("1 changed")
	put(t, m, "/app/one", "two")
	d.Click("button", "Import")
	d.See("The tree changed since the preview")
	if _, _, body := m.Get("/v1/znodes/app/one"); body != "two" {
		t.Errorf("/app/one has the data %q, want %q", body, "two")
	}
	d.Click("button", "Import")
	p.Within("dialog", "Imported").See("0 created, 1 changed")
}

// Escape asks for confirmation before it closes a dialog with typed data, however often it is pressed. A double Escape
// in the save dialog closes that dialog, but does not discard the editor's text.
func TestEscapeAsksBeforeDiscardingTypedData(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app", "")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app", Options{})
	p.Click("button", "Create child")
	d := p.Within("dialog", "Create a znode")
	d.Fill("Name", "one")
	d.Fill("Data", "typed")
	for i := range 4 {
		p.Answer(false)
		p.Press("Escape")
		p.Asked(i + 1)
	}
	p.Value("Data", "typed")
	p.Answer(true)
	p.Press("Escape")
	p.Gone("dialog", "Create a znode")

	// A double Escape closes the save dialog, but the editor keeps its text.
	p.Click("button", "Edit")
	p.Fill("Data of /app", "mine")
	for range 3 {
		p.Press("Control+s")
		p.Within("dialog", "Save changes?").See("Replaces version 0")
		p.Answer(false) // The second Escape asks whether to stop editing.
		p.Press("Escape", "Escape")
		p.Gone("dialog", "Save changes?")
	}
	p.Value("Data of /app", "mine")
}

// Leaving an editor with unsaved text by a tree row, a link, a shortcut, Back, the search, "Stop editing", Escape or a
// reload asks once for confirmation. Cancelling keeps the text and the URL.
func TestLeavingUnsavedTextAlwaysAsks(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app/one", "old")
	put(t, m, "/app/two", "other")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app?open=/app", Options{})
	p.Click("treeitem", "one")
	p.Click("button", "Edit")
	p.Fill("Data of /app/one", "new")
	asked := 0
	for _, way := range []struct {
		name  string
		leave func()
	}{
		{"a row", func() { p.Click("treeitem", "two") }},
		{"Enter on a row", func() { p.Press("ArrowDown", "Enter") }},
		{"a breadcrumb", func() { p.Within("navigation", "Path").Click("link", "app") }},
		{"a section", func() { p.Click("link", "Cluster") }},
		{"the logo", func() { p.Click("link", "holt") }},
		{"keys", func() { p.Press("g", "s") }},
		{"back", func() { p.Back() }},
		{"a path", func() {
			p.Press("Control+k")
			p.Focused("combobox", "Path")
			p.Paste("/app/two")
			p.Press("Enter")
		}},
		{"the button", func() { p.Click("button", "Stop editing") }},
		{"Escape", func() { p.Click("textbox", "Data of /app/one"); p.Press("Escape", "Escape") }},
		{"a reload", func() { Eval[bool](p, "setTimeout(() => location.reload()), true") }},
	} {
		t.Log("leaving by", way.name)
		p.Answer(false)
		way.leave()
		asked++
		p.Asked(asked)
		p.Value("Data of /app/one", "new")
		p.Until("the URL still names /app/one after "+way.name, `location.hash.startsWith("#/tree/app/one")`)
	}
	p.Press("Control+s")
	p.Within("dialog", "Save changes?").Click("button", "Save")
	p.See("Saved: version 1 of ")
	if got := p.Asked(asked); len(got) != asked {
		t.Errorf("the browser asked %d times, want %d: %s", len(got), asked, strings.Join(got, "\n"))
	}
}

// Saving data above the size limit shows an error, and leaves the znode unchanged.
func TestSavingOversizedDataFails(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/big", "old")
	p := chromium.Open(t, m.URL+"/ui/#/tree/big", Options{})
	p.Click("button", "Edit")
	p.Find("textbox", "Data of /big")
	chooseFile(p, ".znode", "big.bin", strings.Repeat("\x00", 2<<20))
	p.Gone("textbox", "Data of /big")
	p.Click("button", "Save…")
	d := p.Within("dialog", "Save changes?")
	d.Click("button", "Save")
	d.See("The request is too large.")
	if _, _, body := m.Get("/v1/znodes/big"); body != "old" {
		t.Errorf("/big has %d bytes after the rejected save, want its old data", len(body))
	}
	p.Press("Escape")
	p.Answer(true)
	p.Click("button", "Stop editing")
}

// If the UI's session is killed, the UI says so and opens a new session for the next ephemeral.
func TestThePagesSessionIsKilled(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app", "")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app?open=/app", Options{})
	ephemeral := func(name string) {
		p.Within("navigation", "Path").Click("link", "app")
		p.Click("button", "Create child")
		d := p.Within("dialog", "Create a znode")
		d.Fill("Name", name)
		d.Choose("Mode", "ephemeral")
		d.Click("button", "Create")
		p.Find("treeitem", name+" ephemeral")
	}
	ephemeral("one")
	owner := strings.TrimPrefix(Eval[string](p, `[...document.querySelectorAll("header button")].find(b => b.textContent.startsWith("Session ")).textContent`), "Session ")
	if err := m.Client().KillSession(t.Context(), owner); err != nil {
		t.Fatal(err)
	}
	p.Gone("treeitem", "one")
	ephemeral("two")
	p.See("This page's session " + owner + " has ended")
}

// A read that was sent before a save and arrives after it is not mistaken for someone else's change.
func TestALateReadIsNotReportedAsAConflict(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/config", "old")
	b := startProxy(t, m)
	p := chromium.Open(t, b.URL+"/ui/#/tree/config", Options{})
	p.See("old", "Live")
	p.Click("button", "Edit")
	p.Fill("Data of /config", "mine")
	arrived, release := make(chan struct{}), make(chan struct{})
	var once sync.Once
	b.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) bool {
		if r.Method == http.MethodGet && r.URL.Path == "/v1/znodes/config" {
			response := httptest.NewRecorder()
			next.ServeHTTP(response, r)
			once.Do(func() {
				close(arrived)
				<-release
			})
			maps.Copy(w.Header(), response.Header())
			w.WriteHeader(response.Code)
			_, _ = response.Body.WriteTo(w)
			return true
		}
		return false
	})
	put(t, m, "/config/child", "") // The event makes the page read /config again.
	awaitArrival(p, arrived, "a read of /config")
	p.Press("Control+s")
	p.Within("dialog", "Save changes?").Click("button", "Save and keep editing")
	p.See("Editing version 1")
	close(release)
	put(t, m, "/config/another", "")
	p.Find("treeitem", "config 2 children")
	p.Value("Data of /config", "mine")
	if displayed := Eval[string](p, `document.querySelector("[role=tabpanel] [role=alert]").textContent`); displayed != "" {
		t.Errorf("the editor warns %q, want no warning", displayed)
	}
}

// A file that is dropped outside a file input does not replace the page.
func TestAFileDroppedOutsideAnInputIsIgnored(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app", "")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app", Options{})
	p.Click("button", "Import")
	p.Find("dialog", "Import")
	dropped := func(on string) bool {
		return Eval[bool](p, `{ let d = new DataTransfer(); d.items.add(new File(["x"], "x.html"))
			document.querySelector(`+quote(on)+`).dispatchEvent(new DragEvent("drop", {dataTransfer: d, bubbles: true, cancelable: true})) }`)
	}
	for _, target := range []string{"body", "dialog h2"} {
		if dropped(target) {
			t.Errorf("a drop on %q was not cancelled, so the browser would open the file", target)
		}
	}
	if !dropped("dialog [type=file]") {
		t.Error("a drop on the file input was cancelled, want the input to receive the file")
	}
}

// A cluster that is wiped and filled again repeats its zxids and ETags. The proxy switches to such a cluster at once.
// The UI must refuse the pending save, show the new tree, and treat the edit as a conflict.
func TestAnEditDoesNotOverwriteTheDataOfAWipedCluster(t *testing.T) {
	t.Parallel()
	before, after := serve(t, nil), serve(t, nil)
	put(t, before, "/app", "first seed")
	put(t, before, "/old", "")
	put(t, after, "/app", "second seed")
	put(t, after, "/new", "")
	front := startProxy(t, before)
	p := chromium.Open(t, front.URL+"/ui/#/tree/app", Options{})
	p.See("first seed", "Live")
	p.Click("button", "Edit")
	p.Fill("Data of /app", "mine")
	p.Click("button", "Save…")
	d := p.Within("dialog", "Save changes?")
	d.See("mine")

	wiped := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: after.HTTPAddr})
	front.intercept(func(w http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		wiped.ServeHTTP(w, r)
		return true
	})
	before.Kill()
	for range 2 { // The server stops the first attempt, and the page the second.
		d.Click("button", "Save")
		d.See("The cluster was wiped or restored in the meantime.")
	}
	d.Click("button", "Cancel")
	p.Find("treeitem", "new")
	p.Gone("treeitem", "old")
	p.See("wiped or restored while you were editing")
	p.Click("button", "Save…")
	p.Within("dialog", "Changed by someone else").See("first seed", "mine", "second seed")
}

// A proxy is pointed at another cluster, and at first fails the requests for its configuration. The page stops naming the
// first cluster, adopts the second one's banner and read-only mode, and keeps its draft.
func TestThePageAdoptsTheConfigurationOfAnotherCluster(t *testing.T) {
	t.Parallel()
	staging := serve(t, harness.Env{"HOLT_UI_BANNER": "staging"})
	production := serve(t, harness.Env{"HOLT_UI_BANNER": "blue:production", "HOLT_UI_READ_ONLY": "true"})
	put(t, staging, "/app", "first")
	put(t, production, "/app", "second")
	front := startProxy(t, staging)
	p := chromium.Open(t, front.URL+"/ui/#/tree/app", Options{})
	p.See("staging", "first", "Live")
	p.Click("button", "Edit")
	p.Fill("Data of /app", "my draft")

	var servesConfiguration atomic.Bool
	next := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: production.HTTPAddr})
	front.intercept(func(w http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		if r.URL.Path == "/ui/config.json" && !servesConfiguration.Load() {
			w.WriteHeader(http.StatusBadGateway)
		} else {
			next.ServeHTTP(w, r)
		}
		return true
	})
	staging.Kill()
	banner := p.Within("complementary", "This cluster")
	banner.See("Unknown cluster")
	servesConfiguration.Store(true)
	banner.See("production")
	p.Until("the title and the colour follow", `document.title.includes("production") && !!document.querySelector(".banner.blue")`)
	p.See("This page is read-only.", "my draft")
}

// Text in a filter is not in the URL until Enter is pressed, so a new banner must not reload the view from the URL.
func TestTypedTextSurvivesAChangeOfTheBanner(t *testing.T) {
	t.Parallel()
	staging := serve(t, harness.Env{"HOLT_UI_BANNER": "staging"})
	production := serve(t, harness.Env{"HOLT_UI_BANNER": "production"})
	put(t, staging, "/app", "first")
	put(t, production, "/app", "second")
	front := startProxy(t, staging)
	p := chromium.Open(t, front.URL+"/ui/#/events", Options{})
	p.See("staging", "Following /", "Live")
	p.Fill("Path", "/typed")
	next := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: production.HTTPAddr})
	front.intercept(func(w http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		next.ServeHTTP(w, r)
		return true
	})
	staging.Kill()
	p.Until("the title follows", `document.title.includes("production")`)
	p.Value("Path", "/typed")
}

// A file input fires cancel when its picker is cancelled, and when the same file is chosen again.
func TestTheFilePickerDoesNotCloseItsDialog(t *testing.T) {
	t.Parallel()
	const cancelPicker = `document.querySelector("dialog [type=file]").dispatchEvent(new Event("cancel", {bubbles: true}))`
	m := serve(t, nil)
	put(t, m, "/app/mode", "old")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app", Options{})
	p.Click("button", "Create child")
	p.Fill("Name", "typed")
	Eval[bool](p, cancelPicker)
	p.Within("dialog", "Create a znode").Value("Name", "typed")
	p.Answer(true)
	p.Press("Escape")
	p.Gone("dialog", "Create a znode")

	p.Click("button", "Import")
	d := p.Within("dialog", "Import")
	d.See("Choose a file")
	Eval[bool](p, cancelPicker)
	file := filepath.Join(t.TempDir(), "app.yaml")
	for _, c := range []struct{ content, want string }{{"mode: [broken\n", "line 1"}, {"mode: corrected\n", "corrected"}} {
		if err := os.WriteFile(file, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		p.Give("dialog input[type=file]", file)
		d.See(c.want)
	}
}
