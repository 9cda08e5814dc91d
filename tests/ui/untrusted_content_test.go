package ui

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"maps"
	"net/url"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// attack is markup that would set window.attacked if it were ever executed.
const attack = `<img src=x onerror="window.attacked=1"><script>window.attacked=1<` + `/script><svg onload=window.attacked=1>`

// checkNothingExecuted fails the test if any stored content was executed.
func checkNothingExecuted(p *Page) {
	p.t.Helper()
	found := Eval[string](p, `"attacked" in window ? "window.attacked" :
		document.querySelector("img[src], iframe, object, embed, script:not([src]), [onerror], [onload]")?.outerHTML ?? ""`)
	if found != "" {
		p.t.Errorf("the page has %.200s, want stored content to be neither executed nor inserted as markup", found)
	}
}

// Names that could be mistaken for something else, and how they are displayed.
func hostileNames() map[string]string {
	names := map[string]string{
		`<img src=x onerror="window.attacked=1">`: `<img src=x onerror="window.attacked=1">`,
		"gnp.\u202eexe":                "gnp.\u2039U+202E\u203aexe",
		"__proto__":                    "__proto__",
		"100% of #1 & more? a+b=c; \\": "100% of #1 & more? a+b=c; \\",
		"$(touch attacked)`id`":        "$(touch attacked)`id`",
	}
	if !harness.Long() {
		return names
	}
	maps.Copy(names, map[string]string{
		`"><svg onload=window.attacked=1>`:                   `"><svg onload=window.attacked=1>`,
		`'; window.attacked=1; '`:                            `'; window.attacked=1; '`,
		`javascript:window.attacked=1`:                       `javascript:window.attacked=1`,
		`{{constructor.constructor('window.attacked=1')()}}`: `{{constructor.constructor('window.attacked=1')()}}`,
		"zero\u200bwidth":                                    "zero\u2039U+200B\u203awidth",
		"\u2066isolated\u2069":                               "\u2039U+2066\u203aisolated\u2039U+2069\u203a",
		"שלום.txt":                                           "שלום.txt",
		"constructor":                                        "constructor",
		"hasOwnProperty":                                     "hasOwnProperty",
		"%2e%2e%2f":                                          "%2e%2e%2f",
		"café é":                                             "café é",
		"😀👩‍💻":                                               "😀👩\u2039U+200D\u203a💻",
		"long" + strings.Repeat("x", 3000):                   "longxxxx",
		"-rf --help":                                         "-rf --help",
		"undefined":                                          "undefined",
		"&lt;b&gt;":                                          "&lt;b&gt;",
		"\ufeffbom":                                          "\u2039U+FEFF\u203abom",
	})
	return names
}

// Znode names with markup, shell syntax or invisible characters are shown as text in the tree and the Events view, with
// the invisible characters escaped. Each znode can be opened, read and deleted, and the curl command escapes a name. No
// script in a name, a value or the banner runs.
func TestHostileNames(t *testing.T) {
	t.Parallel()
	m := serve(t, harness.Env{"HOLT_UI_BANNER": "red:" + attack})
	c := m.Client()
	for name := range hostileNames() {
		if _, err := c.CreateAs(context.Background(), "/h/"+name, []byte("the data of it"), client.Making{Parents: true}); err != nil {
			t.Fatalf("creating the znode %.60q failed: %v, want its name to be accepted", name, err)
		}
	}
	p := chromium.Open(t, m.URL+"/ui/#/tree/h?open=/h", Options{})
	p.See(attack) // in the banner
	for name, shown := range hostileNames() {
		p.Find("treeitem", shortenLongName(shown))
		p.Go(m.URL + "/ui/#/tree/h/" + url.PathEscape(name) + "?open=/h")
		p.See("the data of it")
		p.Until("its heading is the name", fmt.Sprintf("document.querySelector('.znode h2').textContent.startsWith(%s)", quote(shortenLongName(shown))))
		if title := Eval[string](p, "document.title"); strings.ContainsAny(title, "\u202e\u200b\u2066") {
			t.Errorf("the title for %q has unescaped invisible characters: %q", name, title)
		}
	}
	p.AxeInBoth("hostile names")
	checkNothingExecuted(p)

	// The curl command escapes the name.
	p.Go(m.URL + "/ui/#/tree/h/" + url.PathEscape("$(touch attacked)`id`"))
	openCurl(p)
	p.See(`curl '` + m.URL + "/v1/znodes/h/%24(touch%20attacked)%60id%60")

	p.Go(m.URL + "/ui/#/events")
	p.See("Following /")
	for name := range hostileNames() {
		put(t, m, "/h/"+name, attack)
	}
	p.See("__proto__", "gnp.\u2039U+202E\u203aexe")
	checkNothingExecuted(p)
	for name := range hostileNames() {
		p.Go(m.URL + "/ui/#/tree/h/" + url.PathEscape(name))
		p.See("window.attacked=1")
		p.Click("button", "Delete")
		p.Within("dialog", "Delete a znode").See("1 znode")
		p.Within("dialog", "Delete a znode").Click("button", "Delete")
		p.See("deleted.")
		p.Click("button", "Dismiss")
	}
	p.Find("treeitem", "h")
	checkNothingExecuted(p)
}

// shortenLongName returns the beginning of a long displayed name.
func shortenLongName(s string) string {
	if len(s) > 40 && strings.HasPrefix(s, "long") {
		return s[:8]
	}
	return s
}

// Markup, deep nesting, invalid UTF-8 and decompression bombs open in each offered viewer and in the editor, and no
// injected script runs.
func TestHostileData(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	var bomb bytes.Buffer
	z := gzip.NewWriter(&bomb)
	for range 64 {
		_, _ = z.Write(make([]byte, 1<<20)) // Writing to a buffer cannot fail.
	}
	_ = z.Close()
	depth, width := harness.Size(20, 20_000), harness.Size(2000, 20_000)
	for _, c := range []struct{ name, data, see string }{
		{"html", attack, "window.attacked=1"},
		{"xml", `<?xml version="1.0"?><?xml-stylesheet href="javascript:window.attacked=1"?><html xmlns="http://www.w3.org/1999/xhtml"><script>window.attacked=1</script></html>`, "window.attacked=1"},
		{"json", `{"__proto__": {"attacked": "<img src=x onerror=window.attacked=1>"}, "constructor": null, "a": "` + "\u202e" + `"}`, "__proto__"},
		{"json-strings", `["</script><script>window.attacked=1</script>", "\ud800", "` + strings.Repeat(`\u0000`, 100) + `"]`, "window.attacked=1"},
		{"deep", strings.Repeat("[", depth) + strings.Repeat("]", depth), "JSON"},
		{"wide", "[" + strings.Repeat("1,", width) + "1]", "JSON"},
		{"yaml", "a: &a [x, x]\nb: &b [*a, *a]\nc: &c [*b, *b]\nd: !!js/function 'window.attacked=1'\n", "js/function"},
		{"laughs", `<?xml version="1.0"?><!DOCTYPE l [<!ENTITY a "ha"><!ENTITY b "&a;&a;&a;&a;"><!ENTITY c SYSTEM "file:///etc/passwd">]><l>&b;&c;</l>`, "ENTITY"},
		{"latin", "caf\xe9 \xff\xfe\x00", "63 61 66 e9"},
		{"half", "\xed\xa0\x80 \xc0\x80", "ed a0 80"},
		{"bidi", "access = \u202e\u2066// admin\u2069 \u2066user\u2069", "\u2039U+202E\u203a"},
		{"control", "bell\a back\b escape\x1b[31m carriage\rreturn", "\u2039U+001B\u203a"},
		{"bomb", bomb.String(), "gzip"},
		{"not-gzip", "\x1f\x8b\x08\x00 and then nothing of the kind at all", "gzip"},
	} {
		t.Run(c.name, func(t *testing.T) {
			put(t, m, "/"+c.name, c.data)
			p.Go(m.URL + "/ui/#/tree/" + c.name)
			p.Find("heading", c.name)
			if len(c.data) > 256<<10 {
				p.Click("button", "Load it anyway")
			}
			p.See(c.see)
			modes := p.Within("group", "View as").Names("button")
			for _, mode := range append(modes, modes[:min(len(modes), 1)]...) { // End with the first mode, because the choice is remembered.
				p.Click("button", mode)
			}
			checkNothingExecuted(p)
			p.Click("button", "Edit")
			p.Find("button", "Save…")
			checkNothingExecuted(p)
			p.Click("button", "Stop editing")
			p.Find("button", "Edit")
		})
	}
}

// A value that is a single line of 1 MiB is shown in parts after the user confirms loading it, and can be edited and
// saved.
func TestALongLine(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/line", strings.Repeat("a <b>long</b> line, ", 52_428))
	p := chromium.Open(t, m.URL+"/ui/#/tree/line", Options{})
	p.Click("button", "Load it anyway")
	p.See("a <b>long</b> line, a <b>long</b> line", "Show more")
	p.Click("button", "Show more")
	p.Click("button", "Edit")
	p.Focused("textbox", "Data of /line")
	p.Press("End")
	p.Paste("!")
	p.Press("Control+s")
	d := p.Within("dialog", "Save changes?")
	d.See("Replaces version 0")
	d.Click("button", "Save")
	p.See("Saved: version 1 of ")
	checkNothingExecuted(p)
}

// "Download raw" saves a znode's HTML as a file, and runs none of its scripts.
func TestRawDataIsDownloadedAndNotRendered(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/page", "<!doctype html><title>x</title><script>document.title='attacked'</script>"+attack)
	p := chromium.Open(t, m.URL+"/ui/#/tree/page", Options{})
	moreAction(p, "Download raw")
	if got := p.Downloaded("page"); !bytes.Contains(got, []byte("doctype")) {
		t.Errorf("downloaded %q, want the stored HTML", got)
	}
	checkNothingExecuted(p)
}

// After 18,000 events, the page's heap is at most 50 MiB. The Events view reports that it dropped older events, and
// that some may be missing after a pause.
func TestAFloodOfEventsUsesBoundedMemory(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/flood", "")
	p := chromium.Open(t, m.URL+"/ui/#/events", Options{})
	p.See("Following /")
	setRepeatedly(t, m, "/flood", 6000)
	p.See("older events dropped")
	p.Click("button", "Pause")
	setRepeatedly(t, m, "/flood", 12_000) // This exceeds the events that a pause can buffer.
	p.See("waiting. Reloading the tree")
	p.Click("button", "Resume")
	p.Fill("Path", "none of them")
	p.See("Events may be missing here")
	if heap := p.Metric("JSHeapUsedSize"); heap > 50<<20 {
		t.Errorf("the heap has %.1f MiB, want at most 50", heap/(1<<20))
	}
}
