package ui

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// interceptor responds to a request itself or passes it to next. It returns false for requests that it ignores.
type interceptor func(w http.ResponseWriter, r *http.Request, next http.Handler) bool

// proxy is a proxy between the UI and a member.
type proxy struct {
	*httptest.Server
	rule atomic.Pointer[interceptor]
}

// startProxy starts a proxy for a member. It forwards every request until an interceptor is set.
func startProxy(t *testing.T, m *harness.Member) *proxy {
	t.Helper()
	to, err := url.Parse(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	next := &httputil.ReverseProxy{FlushInterval: -1, ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to); r.Out.Host = r.In.Host }}
	b := &proxy{}
	b.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if rule := b.rule.Load(); rule == nil || !(*rule)(w, r, next) {
			next.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(func() {
		b.CloseClientConnections()
		if t.Failed() { // A failed test may never release a delayed response, and Close would wait for it.
			go b.Close()
			return
		}
		b.Close()
	})
	return b
}

func (b *proxy) intercept(rule interceptor) { b.rule.Store(&rule) }

func (b *proxy) forwardAll() { b.rule.Store(nil) }

// dropResponse forwards a request and drops its response.
func dropResponse(w http.ResponseWriter, r *http.Request, next http.Handler) {
	next.ServeHTTP(httptest.NewRecorder(), r)
	panic(http.ErrAbortHandler)
}

// serveSignInPage responds like a proxy's sign-in page.
func serveSignInPage(w http.ResponseWriter, status int) {
	w.Header().Set("Content-Type", "text/html")
	w.WriteHeader(status)
	_, _ = fmt.Fprint(w, "<!doctype html><title>Sign in</title><script>window.attacked=1</script>") // The page may have disconnected.
}

// holdWrite delays the next write in the proxy. arrived is closed when it arrives, and closing release forwards it.
func (b *proxy) holdWrite() (arrived, release chan struct{}) {
	arrived, release = make(chan struct{}), make(chan struct{})
	b.intercept(func(_ http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		if isWrite(r) {
			close(arrived)
			<-release
		}
		return false
	})
	return arrived, release
}

// awaitArrival waits for an interceptor's signal that the described request has arrived.
func awaitArrival(p *Page, arrived <-chan struct{}, request string) {
	p.t.Helper()
	select {
	case <-arrived:
	case <-time.After(Patience):
		shown, err := p.Text()
		p.t.Fatalf("timed out after %v waiting until the proxy receives %s; the page shows:\n%s%s", Patience, request, short(shown), text(err))
	}
}

// chooseFile writes a file and selects it in the file input within scope.
func chooseFile(p *Page, scope, name, content string) {
	p.t.Helper()
	file := filepath.Join(p.t.TempDir(), name)
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		p.t.Fatal(err)
	}
	p.Give(scope+" input[type=file]", file)
}

func isWrite(r *http.Request) bool { return r.Method != http.MethodGet && r.Method != http.MethodHead }

// loseWrites forwards every write, drops its response, and signals the returned channel.
func (b *proxy) loseWrites() <-chan struct{} {
	lost := make(chan struct{}, 1)
	b.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) bool {
		// The UI also uses transactions to read, but gives those no key.
		if !isWrite(r) || strings.HasSuffix(r.URL.Path, "/txn") && r.Header.Get("Idempotency-Key") == "" {
			return false
		}
		select {
		case lost <- struct{}{}:
		default: // A signal is already pending.
		}
		dropResponse(w, r, next)
		return true
	})
	return lost
}

// exhaustRetries advances the page's clock after a response is lost, so that the UI stops retrying soon.
func exhaustRetries(p *Page, lost <-chan struct{}) {
	p.t.Helper()
	awaitArrival(p, lost, "a write")
	Eval[bool](p, `{ let now = Date.now; Date.now = () => now() + 60000 } true`)
}

// gzipped compresses text with gzip.
func gzipped(text string) string {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write([]byte(text)) // Writing to a buffer cannot fail.
	_ = z.Close()
	return b.String()
}

// The first response to a save is lost, and a proxy responds to the next two attempts with its own HTML page. The UI
// retries until the fourth attempt succeeds, and the save is applied once.
func TestASaveIsRetriedAfterLostResponses(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/config", "old")
	b := startProxy(t, m)
	p := chromium.Open(t, b.URL+"/ui/#/tree/config", Options{})
	p.See("old", "Live")
	var n atomic.Int64
	b.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) bool {
		if !isWrite(r) {
			return false
		}
		switch n.Add(1) {
		case 1:
			dropResponse(w, r, next)
		case 2:
			serveSignInPage(w, http.StatusBadGateway)
			return true
		case 3:
			serveSignInPage(w, http.StatusOK)
			return true
		}
		return false
	})
	p.Click("button", "Edit")
	p.Fill("Data of /config", "new")
	p.Press("Control+s")
	p.Within("dialog", "Save changes?").Click("button", "Save")
	p.See("Saved: version 1 of ")
	p.Gone("textbox", "Data of /config")
	if n.Load() != 4 {
		t.Errorf("the write was sent %d times, want 4", n.Load())
	}
	checkNothingExecuted(p)
}

// If a save is applied but all of its responses are lost, the UI first says that the outcome is unknown. It then
// recognizes the new version as the user's own text, for both plain and gzip data.
func TestASaveWhoseOutcomeIsUnknown(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, old, mine string }{{"text", "old", "new"}, {"gzip", gzipped("old"), "new"}} {
		t.Run(c.name, func(t *testing.T) {
			m := serve(t, nil)
			put(t, m, "/config", c.old)
			b := startProxy(t, m)
			p := chromium.Open(t, b.URL+"/ui/#/tree/config", Options{})
			p.See("Live")
			p.Click("button", "Edit")
			p.Fill("Data of /config", c.mine)
			p.Press("Control+s")
			d := p.Within("dialog", "Save changes?")
			lost := b.loseWrites()
			d.Click("button", "Save")
			exhaustRetries(p, lost)
			d.See("this may or may not have been saved")
			b.forwardAll()
			d.Click("button", "Cancel")
			p.See("Your text is saved as version 1.")
			p.Press("Control+s")
			p.See("No changes to save.")
		})
	}
}

// If a delete is applied but all of its responses are lost, the UI says that the outcome is unknown. It still offers
// Undo, which restores the znode.
func TestADeleteWhoseOutcomeIsUnknown(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/one", "precious")
	b := startProxy(t, m)
	p := chromium.Open(t, b.URL+"/ui/#/tree/one", Options{})
	p.See("precious")
	p.Click("button", "Delete")
	d := p.Within("dialog", "Delete a znode")
	d.See("1 znode")
	lost := b.loseWrites()
	d.Click("button", "Delete")
	exhaustRetries(p, lost)
	d.See("this may or may not have been saved", "Already deleted.")
	b.forwardAll()
	d.Click("button", "Cancel")
	p.See("No response was received, so /one may or may not have been deleted.")
	p.Within("log", "Messages").Click("button", "Undo")
	p.See("1 znode restored")
	if _, _, body := m.Get("/v1/znodes/one"); body != "precious" {
		t.Errorf("/one has the data %q, want %q", body, "precious")
	}
}

// If the user closes the create dialog while its request is in flight and the request fails, a dialog still shows the
// error.
func TestAClosedDialogStillReportsItsError(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app/one", "")
	b := startProxy(t, m)
	p := chromium.Open(t, b.URL+"/ui/#/tree/app", Options{})
	p.Click("button", "Create child")
	d := p.Within("dialog", "Create a znode")
	d.Fill("Name", "one")
	arrived, release := b.holdWrite()
	d.Click("button", "Create")
	awaitArrival(p, arrived, "the write that creates /app/one")
	p.Answer(true)
	p.Press("Escape")
	p.Gone("textbox", "Name")
	b.forwardAll()
	close(release)
	p.Within("dialog", "Create a znode").See("A znode with that name already exists.")
}

// While a proxy responds to API requests with its own HTML page and status 200, the UI keeps its data, reports that the
// server is not responding, and runs none of that page's scripts. It catches up once the proxy forwards requests again.
// web/tests/api.test.js covers other statuses.
func TestAProxyRespondsInPlaceOfTheServer(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app/one", "before")
	b := startProxy(t, m)
	p := chromium.Open(t, b.URL+"/ui/#/tree/app/one?open=/app", Options{})
	p.See("before", "Live")
	b.intercept(func(w http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		if !strings.HasPrefix(r.URL.Path, "/v1/") {
			return false
		}
		serveSignInPage(w, http.StatusOK)
		return true
	})
	b.CloseClientConnections()
	put(t, m, "/app/one", "after")
	p.See("before", "Reconnecting", "No live updates")
	p.Find("treeitem", "one")
	treeOption(p, "Refresh")
	p.See("The server is not responding.")
	b.forwardAll()
	p.See("after", "Live")
	checkNothingExecuted(p)
}

// While a proxy withholds the body of the event stream, the UI shows the data but says that it has no live updates. It
// becomes live once the proxy forwards the stream.
func TestAProxyThatHoldsTheStreamBack(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/one", "data")
	b := startProxy(t, m)
	b.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) bool {
		if r.URL.Path != "/v1/watch" {
			return false
		}
		w.WriteHeader(http.StatusOK)
		w.(http.Flusher).Flush()
		<-r.Context().Done()
		return true
	})
	p := chromium.Open(t, b.URL+"/ui/#/tree/one", Options{})
	p.See("data", "Connecting", "No live updates")
	b.forwardAll()
	b.CloseClientConnections()
	p.See("Live")
	p.AwaitZnode()
}

// If a znode is deleted and recreated while the save dialog is open, the save is reported as a conflict and writes
// nothing, although the path and the version are the same.
func TestASaveDoesNotOverwriteARecreatedZnode(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/config", "old")
	p := chromium.Open(t, m.URL+"/ui/#/tree/config", Options{})
	p.Click("button", "Edit")
	p.Fill("Data of /config", "mine")
	p.Press("Control+s")
	d := p.Within("dialog", "Save changes?")
	d.See("Replaces version 0")
	if _, err := m.Client().Delete(t.Context(), "/config", client.Any()); err != nil {
		t.Fatal(err)
	}
	put(t, m, "/config", "theirs")
	d.Click("button", "Save")
	p.Within("dialog", "Changed by someone else").See("theirs", "mine", "the current one is 0")
	if _, _, body := m.Get("/v1/znodes/config"); body != "theirs" {
		t.Errorf("/config has the data %q, want %q", body, "theirs")
	}
}

// While reads of a znode fail, the UI retries at a limited rate, not after each of 3,000 changes to it. It shows the
// data once reads succeed again.
func TestAFailedReadIsRetriedAtALimitedRate(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/busy", "")
	b := startProxy(t, m)
	var reads atomic.Int64
	b.intercept(func(w http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		if r.URL.Path != "/v1/znodes/busy" {
			return false
		}
		reads.Add(1)
		w.Header().Set("Holt-Zxid", "1")
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = fmt.Fprint(w, `{"code":"throttled","status":503}`) // The page may have disconnected.
		return true
	})
	p := chromium.Open(t, b.URL+"/ui/#/tree/busy", Options{})
	p.See("The server is busy.", "Live")
	begun := time.Now()
	n := reads.Load()
	setRepeatedly(t, m, "/busy", 3000)
	awaitZxid(p, "3001")
	n = reads.Load() - n
	t.Logf("%d reads in %v", n, time.Since(begun).Round(time.Millisecond))
	if limit := 5 + 2*int64(time.Since(begun)/(200*time.Millisecond)); n > limit {
		t.Errorf("the page read the znode %d times, want at most %d", n, limit)
	}
	b.forwardAll()
	put(t, m, "/busy", "at last")
	p.See("at last")
	p.AwaitZnode()
}

// A user who cancels a running import is shown its known progress, and that it may be incomplete.
func TestACancelledImportReportsItsProgress(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app", "")
	b := startProxy(t, m)
	p := chromium.Open(t, b.URL+"/ui/#/tree/app", Options{})
	p.Click("button", "Import")
	d := p.Within("dialog", "Import")
	chooseFile(p, "dialog", "app.ndjson", `{"path":"/app/one","mode":"persistent","data":"new","encoding":"utf8"}`+"\n")
	d.See("1 new")
	arrived, release := make(chan struct{}), make(chan struct{})
	b.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) bool {
		if !isWrite(r) {
			return false
		}
		next.ServeHTTP(httptest.NewRecorder(), r) // The write is applied, but gets no response.
		close(arrived)
		<-release
		return true
	})
	d.Click("button", "Import")
	awaitArrival(p, arrived, "the write of the import")
	p.Answer(true)
	d.Click("button", "Cancel")
	d.See("this may or may not have been saved", "Imported so far: 0 created", "Import again to continue")
	b.forwardAll()
	close(release)
	if _, _, body := m.Get("/v1/znodes/app/one"); body != "new" {
		t.Errorf("/app/one has the data %q, want %q", body, "new")
	}
}
