package ui

import (
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

var plainHostAllowed = harness.Env{"HOLT_ALLOWED_HOSTS": PlainHost}

// openPlain opens a view without HTTPS, by a host name that is not a member's URL. Copied text is stored in
// window.given.
func openPlain(t *testing.T, m *harness.Member, fragment string, o Options) *Page {
	t.Helper()
	server := strings.Replace(startProxy(t, m).URL, "127.0.0.1", PlainHost, 1)
	p := chromium.Open(t, server+"/livez", o)
	p.Expect("Cross-Origin-Opener-Policy header has been ignored")
	p.Go(server + "/ui/" + fragment)
	if Eval[bool](p, `document.addEventListener("copy", e => { window.given = e.clipboardData.getData("text/plain") }), !!navigator.clipboard`) {
		t.Fatal("the page has the Clipboard API, want an insecure context without it")
	}
	return p
}

// Copying works without HTTPS. If the other members reject the UI's origin, it links to them instead of failing over.
func TestTheUIOnAnInsecureOrigin(t *testing.T) {
	tier.Long(t)
	eachVariant(t, onPhone, func(t *testing.T, o Options) {
		const data = "{\"a\":1,\r\n\t\"b\":2.50}"
		c := bin.NewCluster(t, 3, plainHostAllowed).Start()
		put(t, c.Members[0], "/one", data)
		p := openPlain(t, c.Members[0], "#/tree/one", o)
		p.Expect("CORS")
		p.Click("button", "Copy data")
		p.Until("the data is copied", "window.given === "+quote(data))
		p.Click("button", "Copy path")
		p.Until("the path is copied", `window.given === "/one"`)

		p.Click("button", "Edit")
		p.Fill("Data of /one", `{"unsaved": true}`)
		awaitMembers(p)
		c.Members[0].Kill()
		p.See("Member a is not responding.")
		checkAppearance(p, "other members")
		Eval[bool](p, `addEventListener("click", e => { e.preventDefault(); window.opens = e.target.href }), true`) // The test opens the tab itself, to control it.
		p.Click("link", "Continue on b")
		p.Until("the text is copied", `window.given === '{"unsaved": true}'`)
		p.Value("Data of /one", `{"unsaved": true}`)
		other := p.Tab(Eval[string](p, "opens"), o)
		other.Expect("CORS") // Every tab collects the log of the first one's worker, which probes the members too.
		other.See("holt b", "2.50")
		other.AwaitZnode()
	})
}
