package ui

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/css"
	"github.com/chromedp/cdproto/dom"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/performance"
	"github.com/chromedp/chromedp"
)

const (
	// Patience is the timeout of every wait. It is generous because test machines can be slow, and it exceeds the 20 s
	// for which Chromium lets a request wait for another request's cache entry.
	Patience = time.Minute
	// A condition is polled at intervals that grow from minPoll to maxPoll, because polling slows the page down.
	minPoll, maxPoll = 15 * time.Millisecond, 120 * time.Millisecond
)

// Size is the size of a window in CSS pixels.
type Size struct{ Width, Height int64 }

// The window sizes in which the UI is tested.
var (
	Desktop = Size{1280, 800}
	Phone   = Size{390, 844}
	Zoomed  = Size{640, 400} // Desktop at 200 %
)

// Options configures a page.
type Options struct {
	Size     Size // the default is Desktop
	Dark     bool // prefer the dark colour scheme
	NoScript bool // disable JavaScript
	Keyboard bool // Click and Fill use Tab, the arrow keys and Enter instead of the mouse
	// NoRoute opens a URL that ends in /ui/ as it is. By default it gets the route of the tree, because the UI would show the
	// overview instead whenever a busy machine causes a warning about a slow disk.
	NoRoute bool
}

// Page is a browser tab, or a part of one if it was returned by Within.
type Page struct {
	*tab
	scope []query // nested scopes, outermost first
}

type tab struct {
	t           testing.TB
	ctx         context.Context
	faults      *faults
	dialogs     *dialogs
	downloadDir string // receives the downloads
	scripts     bool   // whether JavaScript is enabled
	keyboard    bool
	darkChecked bool // whether AxeInBoth has checked the dark colour scheme
}

// Open opens a URL in a new browser context. The page is closed when the test ends.
func (b *Browser) Open(t testing.TB, url string, o Options) *Page {
	t.Helper()
	return open(t, b.ctx, url, o, chromedp.WithNewBrowserContext())
}

// Tab opens a URL in another tab of the same browser context.
func (p *Page) Tab(url string, o Options) *Page {
	p.t.Helper()
	return open(p.t, p.ctx, url, o)
}

func open(t testing.TB, parent context.Context, url string, o Options, more ...chromedp.ContextOption) *Page {
	t.Helper()
	b := &tab{t: t, faults: &faults{}, downloadDir: t.TempDir(), scripts: !o.NoScript, keyboard: o.Keyboard}
	b.dialogs = &dialogs{faults: b.faults, opened: make(chan *page.EventJavascriptDialogOpening, maxDialogs)}
	ctx, leave := chromedp.NewContext(parent, append(more, chromedp.WithListener(b.faults.record), chromedp.WithListener(b.dialogs.record))...)
	b.ctx = ctx
	answered := make(chan struct{})
	t.Cleanup(func() {
		b.collectWorkerLogs()
		leave()
		<-answered
		b.faults.report(t)
	})
	if err := chromedp.Do(ctx); err != nil {
		close(answered)
		t.Fatalf("opening a tab: %v", err)
	}
	go func() {
		defer close(answered)
		b.dialogs.answer(ctx)
	}()
	p := &Page{tab: b}
	do(p, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: reportViolations})
	do(p, performance.Enable, performance.EnableParams{})
	// chromedp tracks the nodes of each document, and waits forever for those of a document that the tab has already
	// left. This package does not need them.
	do(p, css.Disable, cdp.Empty{})
	do(p, dom.Disable, cdp.Empty{})
	do(p, network.Disable, cdp.Empty{}) // the events of each request are not needed either
	if !b.scripts {
		do(p, emulation.SetScriptExecutionDisabled, emulation.SetScriptExecutionDisabledParams{Value: true})
	}
	allow := browser.SetDownloadBehaviorParams{Behavior: browser.SetDownloadBehaviorBehaviorAllow, DownloadPath: b.downloadDir,
		BrowserContextID: chromedp.FromContext(ctx).BrowserContextID}
	if _, err := chromedp.CallBrowser(ctx, browser.SetDownloadBehavior, allow); err != nil {
		t.Fatalf("allowing downloads: %v", err)
	}
	// A regular browser lets the active page write to the clipboard. The headless shell would have to prompt.
	copying := browser.SetPermissionParams{Permission: &browser.PermissionDescriptor{Name: "clipboard-write"}, Setting: browser.PermissionSettingGranted,
		BrowserContextID: chromedp.FromContext(ctx).BrowserContextID}
	if _, err := chromedp.CallBrowser(ctx, browser.SetPermission, copying); err != nil {
		t.Fatalf("allowing to copy: %v", err)
	}
	if o.Size == (Size{}) {
		o.Size = Desktop
	}
	do(p, emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true}) // as if the window were active
	p.Resize(o.Size)
	p.Dark(o.Dark)
	if strings.HasSuffix(url, "/ui/") && !o.NoRoute {
		url += "#/tree/"
	}
	p.Go(url)
	return p
}

// Go navigates to a URL and waits until it is loaded.
func (p *Page) Go(url string) {
	p.t.Helper()
	left := p.document()
	r := do(p, page.Navigate, page.NavigateParams{URL: url})
	if r.ErrorText != "" {
		p.t.Fatalf("going to %s: %s", url, r.ErrorText)
	}
	if r.LoaderID != "" { // otherwise the navigation stayed within the current document
		p.loaded(fmt.Sprintf("%.200s is loaded", url), left)
	}
}

// Reload loads the page again.
func (p *Page) Reload() {
	p.t.Helper()
	left := p.document()
	do(p, page.Reload, page.ReloadParams{})
	p.loaded("the page is loaded again", left)
}

// document identifies the current document of the tab by the time at which it was created.
func (p *Page) document() float64 {
	p.t.Helper()
	return Eval[float64](p, "performance.timeOrigin")
}

// loaded waits until a document other than left has loaded. It polls the page, because load events can be missed.
func (p *Page) loaded(what string, left float64) {
	p.t.Helper()
	p.until(what, func() (bool, string) {
		state, err := evaluate[struct {
			Document float64
			State    string
		}](p, "({document: performance.timeOrigin, state: document.readyState})")
		return err == nil && state.Document != left && state.State == "complete", fmt.Sprintf("%+v %v", state, err)
	})
}

// Back goes back in the tab's history, possibly within the same document.
func (p *Page) Back() {
	p.t.Helper()
	Eval[bool](p, "history.back(), true")
}

// URL returns the URL of the tab.
func (p *Page) URL() string {
	p.t.Helper()
	return Eval[string](p, "location.href")
}

// Dark sets whether the dark colour scheme is preferred.
func (p *Page) Dark(dark bool) {
	p.t.Helper()
	scheme := "light"
	if dark {
		scheme = "dark"
	}
	do(p, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{
		{Name: "prefers-color-scheme", Value: scheme}, {Name: "prefers-reduced-motion", Value: "reduce"},
	}})
}

// Resize changes the size of the window.
func (p *Page) Resize(s Size) {
	p.t.Helper()
	p.step("another size", chromedp.EmulateViewport(s.Width, s.Height))
}

// Picture saves a screenshot of the window as a PNG file.
func (p *Page) Picture(file string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, Patience)
	defer cancel()
	png, err := chromedp.Run(ctx, chromedp.CaptureScreenshot())
	if err == nil {
		err = os.WriteFile(file, png, 0o644)
	}
	if err != nil {
		p.t.Fatalf("saving a screenshot: %v", err)
	}
}

// Downloaded waits until a file with the name suffix is completely downloaded and returns its content, which must not
// be empty.
func (p *Page) Downloaded(ending string) []byte {
	p.t.Helper()
	var content []byte
	p.until("downloaded: "+ending, func() (bool, string) {
		names, err := filepath.Glob(filepath.Join(p.downloadDir, "*"))
		for _, name := range names {
			if strings.HasSuffix(name, ending) { // an incomplete download has a different suffix
				content, err = os.ReadFile(name)
				return err == nil && len(content) > 0, "it is empty or cannot be read" // Chromium creates an empty file and then renames the download over it
			}
		}
		return err != nil, "there is " + strings.Join(names, ", ")
	})
	return content
}

// Metric returns one of Chromium's performance metrics for the page, such as ScriptDuration in seconds or
// JSHeapUsedSize in bytes.
func (p *Page) Metric(name string) float64 {
	p.t.Helper()
	for _, m := range do(p, performance.GetMetrics, cdp.Empty{}).Metrics {
		if m.Name == name {
			return m.Value
		}
	}
	p.t.Fatalf("Chromium has no metric %s", name)
	return 0
}
