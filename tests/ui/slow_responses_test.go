package ui

import (
	"context"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// These tests delay responses.

// holdResponse forwards the next matching request immediately and delays its response. arrived is closed when the
// response arrives, and closing release delivers it.
func (b *proxy) holdResponse(matches func(r *http.Request) bool) (arrived, release chan struct{}) {
	arrived, release = make(chan struct{}), make(chan struct{})
	turn := make(chan struct{}, 1)
	turn <- struct{}{}
	b.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) bool {
		if !matches(r) {
			return false
		}
		select {
		case <-turn:
		default:
			return false
		}
		respondLate(w, r, next, arrived, release)
		return true
	})
	return arrived, release
}

func respondLate(w http.ResponseWriter, r *http.Request, next http.Handler, arrived chan<- struct{}, release <-chan struct{}) {
	response := httptest.NewRecorder()
	next.ServeHTTP(response, r)
	close(arrived)
	<-release
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	_, _ = w.Write(response.Body.Bytes()) // The page may have disconnected.
}

// When the Watches view switches to another path, it hides the watches of the previous path while the new list is
// loading.
func TestThePreviousListIsHiddenWhileTheNextLoads(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	s := holdEphemerals(t, m, "/app/one")
	if _, err := s.SetWatch(context.Background(), "/app/one", client.WatchData); err != nil {
		t.Fatal(err)
	}
	b := startProxy(t, m)
	p := chromium.Open(t, b.URL+"/ui/#/watches?path=/app/one", Options{})
	p.See("1 session watch, as of")
	arrived, release := b.holdResponse(func(r *http.Request) bool { return r.URL.Query().Get("path") == "/app/two" })
	Eval[bool](p, `location.hash = "#/watches?path=/app/two", true`)
	awaitArrival(p, arrived, "a read of the watches of /app/two")
	p.Value("Only watches at this path", "/app/two")
	if shown := Eval[string](p, "document.body.innerText"); strings.Contains(shown, "1 session watch, as of") || strings.Contains(shown, "/app/one") {
		t.Errorf("while /app/two loads, the page shows %q, want no watches of /app/one", shown)
	}
	close(release)
	p.See("No session watches, as of")
}

// A user who switches to the hex view during decompression stays in the hex view.
func TestLateDecompressionDoesNotReplaceTheHexView(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/before", "")
	put(t, m, "/packed", gzipped("what is inside"))
	p := chromium.Open(t, m.URL+"/ui/#/tree/before", Options{})
	p.See("Live")
	Eval[bool](p, `{
		const Real = DecompressionStream
		const held = new Promise((go) => { window.letGo = go })
		window.unpacked = new Promise((done) => {
			window.DecompressionStream = function (format) {
				const { writable, readable } = new Real(format)
				return { writable, readable: readable.pipeThrough(new TransformStream({ transform: (part, c) => held.then(() => c.enqueue(part)), flush: () => done() })) }
			}
		})
	} location.hash = "#/tree/packed", true`)
	p.Click("button", "Hex")
	p.See("1f 8b 08")
	// The page reads a Blob after the end of the stream, so wait for two such reads.
	shown := Eval[string](p, `letGo(), unpacked.then(() => new Blob(["x"]).arrayBuffer()).then(() => new Blob(["x"]).arrayBuffer())
		.then(() => document.querySelector(".viewer").innerText)`)
	if !strings.Contains(shown, "1f 8b 08") || strings.Contains(shown, "what is inside") {
		t.Errorf("the viewer shows %q, want the hex dump", shown)
	}
	p.Click("button", "Decompressed")
	p.See("what is inside")
}

// While a changed znode is being read again, the UI warns that it may be out of date, without changing the pane's
// height.
func TestAChangedZnodeIsMarkedAsStaleUntilItIsRead(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/one", "old")
	b := startProxy(t, m)
	p := chromium.Open(t, b.URL+"/ui/#/tree/one", Options{})
	p.See("old")
	awaitZxid(p, "1")
	p.AwaitZnode()
	const height = `document.querySelector(".znode").offsetHeight`
	before := Eval[int](p, height)
	arrived, release := b.holdResponse(func(r *http.Request) bool { return r.URL.Path == "/v1/znodes/one" })
	put(t, m, "/one", "new")
	awaitArrival(p, arrived, "a read of the changed /one")
	awaitZxid(p, "2")
	if after := Eval[int](p, height); after != before {
		t.Errorf("the warning changed the pane's height from %d to %d px, want no change, because that moves scrolled content", before, after)
	}
	if shown := Eval[string](p, "document.body.innerText"); !strings.Contains(shown, "this may be out of date.") {
		t.Errorf("during the read, the page shows %q, want a warning that it is out of date", shown)
	}
	close(release)
	p.See("new")
	p.AwaitZnode()
}

// If the user cancels leaving the editor to edit another znode, visiting that znode later does not start editing it.
func TestACancelledEditDoesNotStartLater(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/one", "1")
	put(t, m, "/two", "2")
	p := chromium.Open(t, m.URL+"/ui/#/tree/one", Options{})
	p.See("Live")
	p.Click("button", "Edit")
	p.Fill("Data of /one", "mine")
	p.Answer(false)
	p.Click("treeitem", "one")
	p.Press("ArrowDown", "Control+Enter")
	p.Asked(1)
	p.Answer(true)
	p.Click("button", "Stop editing")
	p.Click("treeitem", "two")
	p.Until("/two is shown without an editor", `document.querySelector(".znode h2").textContent == "two" && !document.querySelector(".znode .editor, .znode [role=status] p") && !!document.querySelector(".viewer, .editor")`)
	p.Gone("textbox", "Data of /two")
	p.Find("button", "Edit")
}

// A znode is created while the no_node response to an earlier read of it is delayed. When that response arrives, the UI
// shows the new znode and never reports it as missing.
func TestALateNoNodeResponseDoesNotHideANewZnode(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/before", "")
	b := startProxy(t, m)
	arrived, release := make(chan struct{}), make(chan struct{})
	var one sync.Once
	var followed, others atomic.Int64 // the open streams that do and do not watch /one
	b.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) bool {
		switch r.URL.Path {
		case "/v1/watch":
			counter := &others
			if slices.Contains(r.URL.Query()["path"], "/one") {
				counter = &followed
			}
			counter.Add(1)
			defer counter.Add(-1)
			next.ServeHTTP(w, r)
			return true
		case "/v1/znodes/one":
			held := false
			one.Do(func() {
				held = true
				respondLate(w, r, next, arrived, release)
			})
			return held
		}
		return false
	})
	p := chromium.Open(t, b.URL+"/ui/#/tree/before", Options{})
	awaitZxid(p, "1")
	Eval[bool](p, `window.said = "", new MutationObserver(() => { said += document.querySelector(".znode").textContent }).observe(document.body, { childList: true, subtree: true }),
		location.hash = "#/tree/one", true`)
	awaitArrival(p, arrived, "a read of /one") // The no_node response is now delayed.
	harness.Eventually(t, Patience, "the only stream watches /one", func() bool { return followed.Load() == 1 && others.Load() == 0 })
	put(t, m, "/one", "it is there")
	awaitZxid(p, "2") // The page has received the event.
	close(release)
	p.See("it is there")
	if displayed := Eval[string](p, "said"); strings.Contains(displayed, "There is no znode at this path") {
		t.Errorf("the page reported the existing znode as missing: %q", displayed)
	}
}

func TestAMissingZnodeKeepsItsRestoreButtonWhileItIsReadAgain(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := site{Member: serve(t, nil), t: t}
	const createAndDelete = `{"ops":[{"op":"create","path":"/gone"},{"op":"delete","path":"/gone"}]}`
	s.send("POST", "/v1/txn", createAndDelete)
	b := startProxy(t, s.Member)
	p := chromium.Open(t, b.URL+"/ui/#/tree/gone", Options{})
	awaitZxid(p, "1")
	p.See("Nearest parent: /", "Restore…")
	Eval[bool](p, `window.vanished = false, new MutationObserver(() => {
		vanished ||= !/Nearest parent.*Restore…/.test(document.querySelector(".znode").textContent)
	}).observe(document.body, { childList: true, subtree: true }), true`)
	arrived, release := b.holdResponse(func(r *http.Request) bool { return r.URL.Path == "/v1/history/gone" })
	defer close(release)
	s.send("POST", "/v1/txn", createAndDelete)
	awaitArrival(p, arrived, "a read of the history of /gone")
	if Eval[bool](p, "vanished") {
		t.Error("the nearest parent or the button vanished while the history was read again")
	}
}

// After a read gets 429, the UI says that the server is busy, retries by itself, and then shows the data.
func TestAReadThatIsRefusedIsTriedAgain(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/before", "")
	put(t, m, "/one", "it is there")
	b := startProxy(t, m)
	p := chromium.Open(t, b.URL+"/ui/#/tree/before", Options{})
	awaitZxid(p, "2")
	b.intercept(func(w http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		refused := r.Method == http.MethodGet && r.URL.Path == "/v1/znodes/one"
		if refused {
			w.Header().Set("Content-Type", "application/problem+json")
			w.Header().Set("Holt-Zxid", "2")
			w.WriteHeader(http.StatusTooManyRequests)
			_, _ = io.WriteString(w, `{"type":"about:blank","title":"Too many requests","status":429,"code":"throttled"}`)
		}
		return refused
	})
	Eval[bool](p, `location.hash = "#/tree/one", true`)
	p.See("The server is busy.")
	b.forwardAll()
	p.See("it is there")
	p.NotSee("The server is busy.")
}
