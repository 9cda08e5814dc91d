package ui

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"holt/httpapi/client"
)

// crossOriginPage is a page that attempts to read and change a server in every way that a browser offers, and prints the results.
const crossOriginPage = `<!doctype html><title>t</title><iframe name="hole"></iframe><pre id="out"></pre><script>
	const at = %q, out = document.getElementById("out")
	const read = (url, ask) => fetch(at + url, ask).then(async r => r.type + " " + r.status + " " + (await r.text()).slice(0, 200), () => "refused")
	const ways = {
		get: () => read("/v1/znodes/secret"), list: () => read("/v1/children/"), put: () => read("/v1/znodes/secret", { method: "PUT", body: "theirs" }),
		remove: () => read("/v1/znodes/secret", { method: "DELETE" }), plain: () => read("/v1/txn", { method: "POST", mode: "no-cors", body: '{"ops":[{"op":"delete","path":"/secret"}]}' }),
		create: () => read("/v1/znodes/planted", { method: "POST", mode: "no-cors", body: "x" }), cookies: () => read("/v1/whoami", { credentials: "include" }),
		form: () => new Promise(done => {
			const form = Object.assign(document.createElement("form"), { method: "post", enctype: "text/plain", action: at + "/v1/znodes/planted", target: "hole" })
			document.body.append(form), document.querySelector("iframe").onload = () => done("sent"), form.submit()
		}),
	}
	;(async () => { for (const [name, way] of Object.entries(ways)) out.append(name + ": " + await way() + "\n"); out.append("all tried") })()
</script>`

// Neither a page from another origin nor one that uses DNS rebinding can read, change or create a znode with fetch or a
// form, although the browser can reach the server.
func TestOtherOriginsAreRejected(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/secret", "ours alone")
	to, err := url.Parse(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	forwarder := httputil.NewSingleHostReverseProxy(to) // It keeps the Host header, as DNS rebinding does.
	at := m.URL
	otherSite := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, "/v1/"):
			forwarder.ServeHTTP(w, r)
		case r.URL.Path == "/rebound":
			fmt.Fprintf(w, crossOriginPage, "")
		default:
			fmt.Fprintf(w, crossOriginPage, at)
		}
	}))
	defer otherSite.Close()
	for _, from := range []string{otherSite.URL + "/", strings.Replace(otherSite.URL, "127.0.0.1", PlainHost, 1) + "/rebound"} {
		p := chromium.Open(t, "about:blank", Options{})
		p.Expect("") // The browser logs each blocked request.
		p.Go(from)
		p.See("all tried")
		displayed := Eval[string](p, "out.textContent")
		if strings.Contains(displayed, "ours alone") || strings.Contains(displayed, " 200 ") || strings.Contains(displayed, " 201 ") || strings.Count(displayed, "\n") != 8 {
			t.Errorf("a page at %s got these results, want eight without data or a success:\n%s", from, displayed)
		}
		now, err := m.Client().Get(context.Background(), "/secret", client.Linearizable)
		if err != nil || string(now.Data) != "ours alone" || now.Stat.Version != 0 {
			t.Errorf("after the requests from %s, Get(/secret) = %+v, %v, want it unchanged", from, now, err)
		}
		if s, err := m.Client().Stat(context.Background(), "/planted", client.Linearizable); err == nil {
			t.Errorf("a page at %s was able to create a znode: %+v", from, s)
		}
	}
}
