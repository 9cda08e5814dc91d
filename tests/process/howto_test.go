package process

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// codeBlock returns the first code block of a language below a heading.
func codeBlock(t *testing.T, page, heading, language string) string {
	t.Helper()
	_, section, _ := strings.Cut(readFile(t, page), "# "+heading+"\n")
	_, code, ok := strings.Cut(section, "\n```"+language+"\n")
	if !ok {
		t.Fatalf("%s has no %s block below %q", page, language, heading)
	}
	code, _, _ = strings.Cut(code, "\n```")
	return code
}

// The first page in docs/guides/browsers.md follows a document, says so while its member is down, and recovers from an error status.
func TestTheBrowserGuidesPageShowsWhenItIsStale(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	m := bin.NewMember(t, "a")
	html := strings.ReplaceAll(codeBlock(t, "docs/guides/browsers.md", "Follow a document", "html"), "http://127.0.0.1:7070", m.URL)
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, html) }))
	t.Cleanup(site.Close)
	m.Env["HOLT_CORS_ORIGINS"] = site.URL
	m.Start().Ready()
	p := openPage(t, site.URL)
	p.awaitText("{}")
	if _, err := m.Client().PutDocument(t.Context(), "/config", "debug: false", client.DocumentOptions{}); err != nil {
		t.Fatal(err)
	}
	p.awaitText(`{ "debug": false }`)
	m.Kill()
	p.awaitText(`{ "debug": false } This may be out of date.`)

	// The error status of a member that requires a login makes the EventSource give up.
	m.Env["HOLT_REQUIRE_LOGIN"] = "true"
	m.Env["HOLT_SUPER"] = "root:" + base64.StdEncoding.EncodeToString(make([]byte, sha256.Size))
	m.Start()
	harness.Eventually(t, harness.SettleTime, "the stream is closed", func() bool {
		return run[bool](p, `stream.readyState === EventSource.CLOSED`)
	})
	delete(m.Env, "HOLT_REQUIRE_LOGIN")
	m.Restart()
	p.awaitText(`{ "debug": false }`)
}

// awaitText waits until the visible text of the page is want, with single spaces in place of all white space.
func (p *page) awaitText(want string) {
	p.t.Helper()
	harness.EventuallyObserved(p.t, harness.SettleTime, "the page shows "+want, func() (any, bool) {
		got := strings.Join(strings.Fields(run[string](p, `document.body?.innerText ?? ""`)), " ")
		return got, got == want
	})
}

// The EventSource page in docs/reference/client-libraries.md follows the configuration from an allowed origin, and shows when its
// member is down. From another origin, the same page can neither read nor write.
func TestTheBrowserHowTo(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	m := bin.NewMember(t, "a")
	html := strings.ReplaceAll(codeBlock(t, "docs/reference/client-libraries.md", "Events without a library", "html"), "http://127.0.0.1:7070", m.URL)
	serve := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, html) })
	allowed, foreign := httptest.NewServer(serve), httptest.NewServer(serve)
	t.Cleanup(allowed.Close)
	t.Cleanup(foreign.Close)
	m.Env["HOLT_CORS_ORIGINS"] = allowed.URL
	m.Start().Ready()
	set := func(path, data string) {
		t.Helper()
		if _, err := m.Client().Put(t.Context(), path, []byte(data), client.Any()); err != nil {
			t.Fatal(err)
		}
	}
	set("/config", "blue")

	p := openPage(t, allowed.URL)
	shows := func(want string) {
		t.Helper()
		harness.EventuallyObserved(t, harness.SettleTime, "the page shows "+want, func() (any, bool) {
			got := run[string](p, `document.getElementById("config")?.textContent ?? ""`)
			return got, got == want
		})
	}
	// write sends a request that needs a preflight, and shows a response header that must be exposed.
	const write = `fetch(holt + "/v1/znodes/written", {method: "PUT", headers: {"Idempotency-Key": location.port}, body: location.origin})
		.then(r => r.status + " " + r.headers.get("Znode-Version"), () => "blocked")
		.then(text => document.getElementById("config").textContent = text); true`
	shows(`{"/config":"blue"}`)
	m.Kill()
	p.awaitText(`{"/config":"blue"} Disconnected`)
	m.Start().Ready()
	p.awaitText(`{"/config":"blue"}`)
	restartGracefully(m)
	set("/config/size", "9")
	shows(`{"/config":"blue","/config/size":"9"}`)
	run[bool](p, write)
	shows("201 0")

	run[bool](p, `location.href = "`+foreign.URL+`"; true`)
	p.awaitText("Disconnected")
	run[bool](p, write)
	shows("blocked")
	run[bool](p, `fetch(holt + "/v1/znodes/forged", {method: "POST", mode: "no-cors"}).finally(() => document.getElementById("config").textContent = "sent"); true`)
	shows("sent")
	if _, err := m.Client().Get(t.Context(), "/forged", client.Linearizable); !errors.Is(err, client.NoNode) {
		t.Errorf("after a POST from a foreign origin, Get(/forged) = %v, want no_node", err)
	}
}
