package ui

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"holt/tests/tier"
)

// serveHTML serves one HTML page with holt's Content Security Policy. It refuses any method but GET with 405.
func serveHTML(t *testing.T, body string) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			w.WriteHeader(http.StatusMethodNotAllowed)
			return
		}
		if r.URL.Path == "/worker.js" {
			w.Header().Set("Content-Type", "text/javascript")
			fmt.Fprint(w, `onconnect = e => { setTimeout(() => e.ports[0].postMessage("up")); throw new Error("in the worker") }`)
			return
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Header().Set("Content-Security-Policy", "script-src 'self' 'nonce-a'; connect-src 'self'; require-trusted-types-for 'script'")
		fmt.Fprintf(w, `<!doctype html><html lang="en"><title>t</title><link rel="icon" href="data:,"><main><h1>A page</h1>%s</main>`, body)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// failureRecorder is a testing.TB that only records its failures.
type failureRecorder struct {
	testing.TB
	failures []string
	ends     []func()
}

func (l *failureRecorder) Helper()          {}
func (l *failureRecorder) Cleanup(f func()) { l.ends = append(l.ends, f) }
func (l *failureRecorder) Errorf(s string, a ...any) {
	l.failures = append(l.failures, fmt.Sprintf(s, a...))
}
func (l *failureRecorder) end() string {
	for len(l.ends) > 0 {
		last := l.ends[len(l.ends)-1]
		l.ends = l.ends[:len(l.ends)-1]
		last()
	}
	return strings.Join(l.failures, "\n")
}

// Console errors and warnings, uncaught exceptions, Content Security Policy violations and unexpected dialogs fail the
// test that opened the page. A page without them does not, even if the server refuses one of its requests.
func TestFaultsOfAPageFailItsTest(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, script, failures string }{
		{"an error", `console.error("bad", {a: 1})`, "console.error: \"bad\""},
		{"a warning", `console.warn("hm")`, "console.warning: \"hm\""},
		{"an exception", `setTimeout(() => { throw new Error("thrown") })`, "Error: thrown"},
		{"a rejection", `Promise.reject(new Error("refused"))`, "Error: refused"},
		{"a violation", `fetch("http://127.0.0.1:1/").catch(() => 0)`, "policy violation: connect-src by http://127.0.0.1:1/"},
		{"an untrusted type", `try { document.body.innerHTML = "x" } catch {}`, "policy violation: require-trusted-types-for"},
		{"a worker", `new SharedWorker(trustedTypes.createPolicy("w", {createScriptURL: s => s}).createScriptURL("/worker.js")).port.onmessage = () => up()`, "Error: in the worker"},
		{"a dialog", `setTimeout(() => alert("hello"))`, "unexpected dialog: alert hello"},
		{"nothing", ``, ""},
		{"a refusal", `fetch("/", {method: "PUT"}).then(r => r.status === 405 && setTimeout(() => up(), 50))`, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := &failureRecorder{TB: t}
			ends := "setTimeout(up, 50)"
			if strings.Contains(c.script, "up()") {
				ends = "" // The script calls up itself.
			}
			p := chromium.Open(l, serveHTML(t, `<p>Text</p><script nonce="a">const up = () => document.querySelector("p").textContent = "done"; `+c.script+`; `+ends+`</script>`), Options{})
			p.See("done")
			if failures := l.end(); !strings.Contains(failures, c.failures) || (c.failures == "" && failures != "") {
				t.Errorf("the reported failures are %q, want one that contains %q, or none if that is empty", failures, c.failures)
			}
		})
	}
}

// A console error that was announced with Page.Expect and a dialog that was announced with Page.Answer do not fail the
// test that opened the page. The dialog gets the given answer, and Page.Asked returns its message.
func TestExpectedErrorsAndDialogsDoNotFailATest(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	l := &failureRecorder{TB: t}
	p := chromium.Open(l, serveHTML(t, `<button id="b">Go</button><script nonce="a">b.onclick = () => { console.error("as told"); b.textContent = confirm("Sure?") ? "yes" : "no" }</script>`), Options{})
	p.Expect("as told")
	p.Answer(false)
	p.Click("button", "Go")
	p.See("no")
	if asked := p.Asked(1); asked[0] != "Sure?" {
		t.Errorf("Asked() = %q, want %q", asked, "Sure?")
	}
	if failures := l.end(); failures != "" {
		t.Errorf("the reported failures are %q, want none", failures)
	}
}

// The helpers that fill, click, type and choose send real events, and find only elements that a user can reach.
func TestInputHelpers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p := chromium.Open(t, serveHTML(t, `
		<label>Name <input id="name"></label> <label>Kind <select id="kind"><option>one<option>two</select></label>
		<label><input type="checkbox" id="box"> Agree</label>
		<button id="off" disabled>Later</button> <button id="covered">Covered</button>
		<dialog id="d" aria-label="Inner"><button>Save</button><button id="close">Close</button></dialog><button id="save">Save</button> <output id="out" tabindex="0"></output>
		<p hidden>Hidden text</p><script nonce="a">
		let say = (...w) => out.textContent += w.join(" ") + "; ";
		save.onclick = e => say("saved", name_().value, kind.value, box.checked, e.shiftKey, e.detail);
		function name_() { return document.getElementById("name") }
		name_().onkeydown = e => say("key", e.key, e.ctrlKey);
		kind.onchange = () => { d.showModal() };
		close.onclick = () => 0; document.getElementById("close").onclick = () => d.close();
		setTimeout(() => off.disabled = false, 200); off.onclick = () => say("later");
		</script>`), Options{})
	p.Fill("Name", "a <b>")
	p.Value("Name", "a <b>")
	p.Click("checkbox", "Agree")
	p.Click("button", "Save")
	p.See("saved a <b> one true false 1;")
	p.Click("textbox", "Name")
	p.Type("x")
	p.Press("Control+k", "Shift+Tab", "ArrowDown")
	p.See("key x false;", "key k true;", "key Tab false;")
	p.ClickWith("Shift", "button", "Save")
	p.See("true true 1;")
	p.Click("button", "Later")
	p.See("later;")
	p.Choose("Kind", "two")
	p.Within("dialog", "Inner").See("Save")
	if names := strings.Join(p.Names("button"), " "); names != "Save Close" {
		t.Errorf("with a modal dialog open, the buttons are %q, want only its Save and Close", names)
	}
	p.Within("dialog", "Inner").Click("button", "Close")
	p.Gone("dialog", "Inner")
	p.NotSee("Hidden text")
	p.Axe("the form")
}

// Page.AxeInBoth runs the accessibility checker axe-core in the light and dark colour schemes, and reports its findings.
func TestAxeReportsAMissingLabelAndLowContrast(t *testing.T) {
	t.Parallel()
	l := &failureRecorder{TB: t}
	p := chromium.Open(l, serveHTML(t, `<input><p style="color:#999;background:#fff">pale</p>`), Options{})
	p.AxeInBoth("it")
	if failures := l.end(); !strings.Contains(failures, "it, light: label") || !strings.Contains(failures, "it, dark: color-contrast") {
		t.Errorf("axe-core reported %q, want a missing label and low contrast", failures)
	}
}

func TestOnlyTabsOfOneBrowserContextShareStorage(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	url := serveHTML(t, "")
	p := chromium.Open(t, url, Options{})
	Eval[bool](p, `localStorage.a = "mine", true`)
	if got := Eval[string](p.Tab(url, Options{}), `localStorage.a || ""`); got != "mine" {
		t.Errorf("another tab reads %q from the storage, want the stored value", got)
	}
	if got := Eval[string](chromium.Open(t, url, Options{}), `localStorage.a || ""`); got != "" {
		t.Errorf("another browser context reads %q from the storage, want nothing", got)
	}
}

// The test browser's Options select dark mode and the window size, and can disable JavaScript.
func TestOptionsSetTheSchemeTheSizeAndScripting(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	body := `<noscript>No script here</noscript><script nonce="a">document.querySelector("h1").textContent = "Script"</script>`
	p := chromium.Open(t, serveHTML(t, body), Options{Dark: true, Size: Phone})
	p.See("Script")
	if got := Eval[string](p, `[matchMedia("(prefers-color-scheme: dark)").matches, innerWidth, innerHeight].join()`); got != "true,390,844" {
		t.Errorf("dark mode, width and height are %s, want true,390,844", got)
	}
	p = chromium.Open(t, serveHTML(t, body), Options{NoScript: true})
	p.See("A page", "No script here")
}
