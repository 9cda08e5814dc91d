package ui

import (
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
	"holt/web"
)

// The server's root redirects to the UI, which shows the member and the banner. Links, shortcuts and Back switch views,
// and "?" opens the keyboard help.
func TestTheHeaderNavigationAndKeyboardHelp(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, harness.Env{"HOLT_UI_BANNER": "orange:Staging, Europe"})
	p := chromium.Open(t, m.URL+"/", Options{}) // The server's root redirects to the UI.
	p.See("Staging, Europe", "holt a")
	if !strings.Contains(p.URL(), "/ui/") {
		t.Errorf("the browser is at %s, want a redirect to /ui/", p.URL())
	}
	for _, section := range []string{"Sessions", "Watches", "Events", "Cluster", "Tree"} {
		p.Click("link", section)
		p.Until(section+" is marked", `document.querySelector("nav [aria-current=page]").textContent == `+quote(section))
	}
	p.Until("the title names the banner and the member", `document.title.endsWith("Staging, Europe · holt a")`)
	p.Press("?")
	p.Within("dialog", "Keys").See("Go to a path", "pause or resume the live view")
	p.AxeInBoth("the help")
	p.Press("Escape")
	p.Gone("dialog", "Keys")
	p.Press("g", "c")
	p.Until("g, c goes to the cluster", `location.hash.startsWith("#/cluster")`)
	p.Back()
	p.Until("Back has returned to the tree", `location.hash.startsWith("#/tree")`)
	// A sequence of keys is timed by its events, so it works even if a busy page handles them late.
	Eval[bool](p, `{
		const [g, s] = ["g", "s"].map((key) => new KeyboardEvent("keydown", { key, bubbles: true })), now = performance.now()
		document.body.dispatchEvent(g)
		performance.now = () => now + 60000
		document.body.dispatchEvent(s)
	} true`)
	p.Until("g, s goes to the sessions", `location.hash.startsWith("#/sessions")`)
}

// The colour scheme follows the system until the user chooses one, and the choice is remembered.
func TestTheColoursCanBeChosen(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	scheme := `getComputedStyle(document.body).backgroundColor`
	p.See("holt a")
	light := Eval[string](p, scheme)
	p.Dark(true)
	p.Until("the page is dark", scheme+" != "+quote(light))
	p.Option("Light colours")
	p.Until("the chosen light scheme overrides the system's", scheme+" == "+quote(light))
	p.Reload()
	p.See("holt a")
	p.Until("the page is still light after a reload", scheme+" == "+quote(light))
}

// The files that the UI loads before it preloads the other views total at most web.MaxFirstBytes, and it requests
// nothing from another host.
func TestTheInitialDownloadIsSmallAndLocal(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	p.See("holt a")
	files := Eval[[]struct {
		Name            string
		EncodedBodySize int
	}](p, `[...performance.getEntriesByType("navigation"), ...performance.getEntriesByType("resource")]
		.filter(e => !e.name.startsWith(location.origin) || !(e.startTime >= performance.getEntriesByName("rest")[0]?.startTime))
		.map(e => ({name: e.name, encodedBodySize: e.encodedBodySize}))`)
	total := 0
	for _, f := range files {
		if !strings.HasPrefix(f.Name, m.URL) {
			t.Errorf("the page requested %s from another host", f.Name)
		}
		if strings.HasPrefix(f.Name, m.URL+"/ui/") {
			total += f.EncodedBodySize
		}
	}
	if total == 0 || total > web.MaxFirstBytes {
		t.Errorf("the initial download has %d bytes in %d files, want some and no more than %d", total, len(files), web.MaxFirstBytes)
	}
	t.Logf("%d bytes in %d files", total, len(files))
}

func TestWithoutJavaScriptThePageLinksToTheAPI(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/", Options{NoScript: true})
	p.See("JavaScript, which is disabled", "curl localhost:7070/v1/children/")
	p.Click("link", "Children of the root")
	p.See(`"children":[]`)
}
