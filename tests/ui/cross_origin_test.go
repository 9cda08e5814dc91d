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

// tries is a page that attempts to read and change a server in every way that a browser offers, and prints the results.
const tries = `<!doctype html><title>t</title><iframe name="hole"></iframe><pre id="out"></pre><script>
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

// Neither a page from another origin nor one that uses DNS rebinding can read or change anything, although the browser
// can reach the server.
func TestOtherOriginsAreRejected(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/secret", "ours alone")
	to, err := url.Parse(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	onward := httputil.NewSingleHostReverseProxy(to) // which passes on Host, as a name does that leads to the server itself
	at := m.URL
	theirs := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, "/v1/"):
			onward.ServeHTTP(w, r)
		case r.URL.Path == "/rebound":
			fmt.Fprintf(w, tries, "")
		default:
			fmt.Fprintf(w, tries, at)
		}
	}))
	defer theirs.Close()
	for _, from := range []string{theirs.URL + "/", strings.Replace(theirs.URL, "127.0.0.1", PlainHost, 1) + "/rebound"} {
		p := chromium.Open(t, "about:blank", Options{})
		p.Expect("") // a browser complains of each
		p.Go(from)
		p.See("all tried")
		said := Eval[string](p, "out.textContent")
		if strings.Contains(said, "ours alone") || strings.Contains(said, " 200 ") || strings.Contains(said, " 201 ") || strings.Count(said, "\n") != 8 {
			t.Errorf("a page at %s got somewhere:\n%s", from, said)
		}
		now, err := m.Client().Get(context.Background(), "/secret", client.Linearizable)
		if err != nil || string(now.Data) != "ours alone" || now.Stat.Version != 0 {
			t.Errorf("a page at %s changed it: %+v, %v", from, now, err)
		}
		if s, err := m.Client().Stat(context.Background(), "/planted", client.Linearizable); err == nil {
			t.Errorf("a page at %s made a znode: %+v", from, s)
		}
	}
}
