package ui

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"holt/tests/tier"
)

// Matches are shown during a search and remain after it is stopped.
func TestASearchIsStopped(t *testing.T) {
	eachVariant(t, onPhone, func(t *testing.T, o Options) {
		m := serve(t, nil)
		put(t, m, "/app/my-database", "")
		put(t, m, "/app/web", "uses the Database at 10.0.0.5")
		b := startProxy(t, m)
		cancelled := make(chan struct{})
		b.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) bool { // The response stalls before its last line.
			if !strings.HasPrefix(r.URL.Path, "/v1/find") {
				return false
			}
			whole := httptest.NewRecorder()
			next.ServeHTTP(whole, r)
			maps.Copy(w.Header(), whole.Header())
			found, _, _ := strings.Cut(whole.Body.String(), `{"looked"`)
			_, _ = w.Write([]byte(found))
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
			close(cancelled)
			return true
		})
		p := chromium.Open(t, b.URL+"/ui/", o)
		p.Find("treeitem", "app")
		search(p, "datab")
		p.See("/app/my-database", "uses the Database at", "Searching…")
		p.Click("button", "Stop")
		p.See("Stopped: 2 znodes found so far.")
		select {
		case <-cancelled:
		case <-time.After(Patience):
			t.Error("Stop did not cancel the request")
		}
		checkAppearance(p, "a search")
		p.Click("option", "/app/web")
		p.See("Version 0, created ")
		p.AwaitZnode()
	})
}

// The search extracts a path from quoted text, a log line, a percent-encoded path or a URL of the UI. For a missing
// path, it offers the nearest parent, and to create the znode with its parents. "Create it again" also offers to create
// missing parents.
func TestTheSearchAcceptsPastedPathsAndOffersToCreateMissingOnes(t *testing.T) {
	tier.Long(t)
	eachVariant(t, zoomedWithKeyboard, func(t *testing.T, o Options) {
		m := serve(t, nil)
		put(t, m, "/my_app/a b", "the value")
		p := chromium.Open(t, m.URL+"/ui/", o)
		p.Find("treeitem", "my_app")
		for _, text := range []string{`"/my_app/a b",`, `level=WARN path="/my_app/a b" zxid=7`, "/my_app/a%20b", m.URL + "/ui/#/tree/my_app/a%20b?tab=stat"} {
			search(p, text)
			p.Until("the znode is the first suggestion for "+text, `/^(a b|\/my_app\/a b decoded)$/.test(document.querySelector("[role=option]")?.textContent.trim())`)
			p.Click("button", "Go")
			p.Gone("dialog", "Go to a path, or search")
			p.See("the value") // A narrow window shows the znode even if it was already selected.
		}
		search(p, "no node at /my_app/x/y: gone")
		p.Find("option", "/my_app nearest parent")
		checkAppearance(p, "a missing path")
		p.Click("option", "Create /my_app/x/y with its missing parents")
		p.Within("dialog", "Create a znode").Click("button", "Create")
		p.See("/my_app/x/y created.", "No data")
		awaitACLRead(p, "/my_app/x/y")

		for _, path := range []string{"/my_app/x/y", "/my_app/x"} {
			deleteZnode(t, m, path)
		}
		p.Click("button", "Create it again")
		p.Within("dialog", "The parent is missing").Click("button", "Create with parents")
		p.NotSee("This znode was deleted.")
		p.Go(m.URL + "/ui/#/tree/my_app/x/y/z/z")
		p.See("There is no znode at this path.", "Nearest parent: /my_app/x/y")
	})
}
