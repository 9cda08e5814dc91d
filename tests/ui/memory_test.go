package ui

import (
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/heapprofiler"
	"github.com/chromedp/cdproto/runtime"

	"holt/tests/tier"
)

// retainedMemory returns the memory that the page retains after garbage collection.
func retainedMemory(p *Page) (nodes, listeners, heap float64) {
	p.t.Helper()
	do(p, runtime.ReleaseObjectGroup, runtime.ReleaseObjectGroupParams{ObjectGroup: handles})
	for range 3 { // Some garbage is freed only by a later collection.
		do(p, heapprofiler.CollectGarbage, cdp.Empty{})
	}
	return p.Metric("Nodes"), p.Metric("JSEventListeners"), p.Metric("JSHeapUsedSize") / (1 << 20)
}

// Each round of navigation, dialogs and another client's write adds fewer than 50 DOM nodes and 5 listeners on average.
// The heap grows by less than 1 MiB plus 0.05 MiB per round.
func TestPageMemoryStaysBounded(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveSample(t, nil)
	s := holdEphemerals(t, m, "/up/one")
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	awaitPreload(p) // Otherwise the modules that load later would count as growth.
	visitAllViews := func() {
		for _, fragment := range []string{"#/tree/app/config/database?open=/app/config", "#/tree/app/config/database?tab=stat", "#/tree/up?tab=watches",
			"#/sessions", "#/sessions/" + s.Owner, "#/watches", "#/events", "#/cluster", "#/tree/app/config/features?open=/app/queue"} {
			Eval[bool](p, "location.hash = "+quote(fragment)+", true")
			p.Until("the view has loaded: "+fragment, "!document.querySelector('main').textContent.includes('Loading…')")
		}
		p.Click("button", "Create child")
		p.Press("Escape")
		p.Click("button", "Edit")
		p.Click("button", "Stop editing")
		put(t, m, "/app/config/features", "a: 1\n")
		p.Press("Control+k")
		p.Find("dialog", "Go to a path")
		p.Press("Escape")
		p.Gone("dialog", "Go to a path, or search")
	}
	rounds := float64(countFromEnv(t, "HOLT_TEST_ROUNDS", 6))
	for range 2 {
		visitAllViews()
	}
	const warmUpMiB = 1 // The heap grows by about this much during the first ten rounds, and then stays flat.
	nodes, listeners, heap := retainedMemory(p)
	for range int(rounds) {
		visitAllViews()
	}
	p.until(fmt.Sprintf("after %v rounds, the memory is close to the initial %v nodes, %v listeners and %.2f MiB", rounds, nodes, listeners, heap), func() (bool, string) {
		n, l, h := retainedMemory(p) // A closed view is retained until its next poll is due.
		return n-nodes < 50*rounds && l-listeners < 5*rounds && h-heap < warmUpMiB+0.05*rounds, fmt.Sprintf("%v nodes, %v listeners, %.2f MiB", n, l, h)
	})
}

// After scrolling through a directory of 20,000 children, the page retains at most 5,000 DOM nodes and 50 MiB of heap.
func TestScrollingUsesBoundedMemory(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	if err := Children(context.Background(), m.Client(), "/large", 20_000); err != nil {
		t.Fatal(err)
	}
	p := chromium.Open(t, m.URL+"/ui/#/tree/large?open=/large", Options{})
	p.Find("treeitem", "c000000")
	for i := range 50 {
		Eval[bool](p, fmt.Sprintf(`(tree => { tree.scrollTop = tree.scrollHeight * %d / 50; return true })(document.querySelector("[role=tree]"))`, i))
		p.Until("the rows have loaded", `document.querySelectorAll("[role=treeitem]").length > 10 && !document.querySelector("[role=treeitem][aria-busy]")`)
	}
	nodes, _, heap := retainedMemory(p)
	t.Logf("%v nodes, %.1f MiB of heap", nodes, heap)
	if nodes > 5000 || heap > 50 {
		t.Errorf("the page retains %v nodes and %.1f MiB of heap, want at most 5,000 and 50 MiB", nodes, heap)
	}
}

// gzip data is edited decompressed and saved compressed. An uploaded file can replace a znode's data, or supply the
// data of a new znode.
func TestEditingGzipDataAndUploadingFiles(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serveSample(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/tree/app/config/bundle", Options{})
	p.See("gzip", `"compressed"`)
	p.Click("button", "Edit")
	p.See("decompressed; it is compressed with gzip again")
	p.Fill("Data of /app/config/bundle", "{\"compressed\": \"still\"}\n")
	p.Press("Control+s")
	d := p.Within("dialog", "Save changes?")
	d.Click("button", "Save")
	p.See("Saved: version 1 of ", `"still"`)
	_, _, body := m.Get("/v1/znodes/app/config/bundle")
	z, err := gzip.NewReader(strings.NewReader(body))
	if err != nil {
		t.Fatalf("decompressing the saved data %q failed: %v, want gzip data", body, err)
	}
	if inside, err := io.ReadAll(z); err != nil || string(inside) != "{\"compressed\": \"still\"}\n" {
		t.Errorf("the saved data decompresses to %q (error %v), want the edited text", inside, err)
	}

	data := strings.Repeat("\x00\x01\x02\xff", 100)
	p.Go(m.URL + "/ui/#/tree/app/config/motd")
	p.Click("button", "Edit")
	chooseFile(p, "main", "logo.bin", data)
	p.See("00000000 00 01 02 ff")
	p.Click("button", "Save…")
	d.Click("button", "Save")
	p.See("Binary, 400 bytes")
	if _, _, body := m.Get("/v1/znodes/app/config/motd"); body != data {
		t.Errorf("after the upload, the znode has the data %q, want %q", body, data)
	}
	p.Click("button", "Create child")
	p.Fill("Name", "logo")
	chooseFile(p, "dialog", "logo.bin", data)
	p.Within("dialog", "Create a znode").Click("button", "Create")
	p.See("/app/config/motd/logo created.", "Binary, 400 bytes")
}

// For a subtree of 12,001 znodes, the delete dialog suggests holt rm -r --batch, and the move dialog states the count.
func TestASubtreeThatIsTooLargeToDeleteIsReported(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	if err := Children(context.Background(), m.Client(), "/huge", 12_000); err != nil {
		t.Fatal(err)
	}
	p := chromium.Open(t, m.URL+"/ui/#/tree/huge", Options{})
	p.Click("button", "Delete")
	p.Within("dialog", "Delete a znode").See("holt rm -r --batch /huge --endpoints " + m.URL)
	p.AxeInBoth("too much to delete")
	p.Press("Escape")
	moreAction(p, "Move")
	p.Within("dialog", "Move a znode").See("12,001 znodes")
	p.Press("Escape")
	p.Click("button", "Copy path")
	p.See("Copied.")
}
