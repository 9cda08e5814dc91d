package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/properties"
	"holt/tests/tier"
	"holt/tests/ui"
)

const (
	// browserTime limits a whole browser test.
	browserTime = 2 * time.Minute
	// browserConnectionLimit is the number of HTTP/1.1 connections that a browser opens to one host.
	browserConnectionLimit = 6
)

// page is a tab of a real browser.
type page struct {
	t   *testing.T
	ctx context.Context
}

// openPage starts a browser and loads url, which sets the origin of later scripts. The browser is closed when the test
// ends.
func openPage(t *testing.T, url string) *page {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], ui.Program()...)
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // Chromium's sandbox does not run as root.
	}
	ctx, stop := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(stop)
	ctx, leave := chromedp.NewContext(ctx)
	t.Cleanup(leave)
	ctx, cancel := context.WithTimeout(ctx, browserTime)
	t.Cleanup(cancel)
	if err := chromedp.Do(ctx, chromedp.Navigate(url)); errors.Is(err, exec.ErrNotFound) {
		needs.Missing(t, "Chromium (tests/scripts/install installs it)")
	} else if err != nil {
		t.Fatalf("the browser could not open %s: %v", url, err)
	}
	return &page{t, ctx}
}

// run evaluates JavaScript in the page and returns the result.
func run[T any](p *page, script string) T {
	p.t.Helper()
	v, err := chromedp.Run(p.ctx, chromedp.Evaluate[T](script))
	if err != nil {
		p.t.Fatalf("evaluating %s: %v", script, err)
	}
	return v
}

// follow opens an EventSource and records all its events in window.said.
func (p *page) follow(target string) {
	p.t.Helper()
	run[bool](p, fmt.Sprintf(`
		window.said = [];
		window.source = new EventSource(%q);
		for (const name of ["open", "message", "bookmark", "reset", "state", "error"])
			source.addEventListener(name, e => said.push({name, id: e.lastEventId || "", data: e.data || "", state: source.readyState}));
		true`, target))
}

// browserEvent is an event of an EventSource. Data is empty for the open and error events that the browser itself
// generates.
type browserEvent struct {
	Name, ID, Data string
	State          int // readyState: 0 is connecting, 1 is open, 2 is closed
}

// recording returns the page's events as a Recording, and the number of connections.
func (p *page) recording(filter properties.Filter) (r *properties.Recording, connections int) {
	p.t.Helper()
	r = &properties.Recording{Name: "of the browser", Filter: filter}
	for _, h := range run[[]browserEvent](p, "said") {
		switch {
		case h.Name == "error" && h.State == 2:
			p.t.Error("the EventSource stopped reconnecting, so a response was not an event stream with status 200")
		case h.Name == "error":
		case h.Name == "open" && h.Data == "": // the browser's own event for a new connection
			connections++
			if r.Position() > 0 {
				r.Resume(r.Position(), "again")
			} else {
				r.Begin("at first")
			}
		default:
			recordMessage(p.t, r, harness.Message{ID: h.ID, Event: h.Name, Data: h.Data})
		}
	}
	return r, connections
}

// connections returns the number of times that the EventSource has connected.
func (p *page) connections() int {
	return run[int](p, `said.filter(e => e.name == "open" && e.data == "").length`)
}

// A standard EventSource, with no holt-specific code, reconnects after each restart of its member and gets every event
// once and in order.
func TestABrowsersEventSourceMissesNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SNAPSHOT_BYTES": "65536"}).Start()
	ch := startChurn(t, c)
	member := c.Members[0]
	p := openPage(t, member.URL+"/livez")
	if origin := run[string](p, "location.origin"); origin != member.URL {
		t.Fatalf("the page's origin is %s, want %s", origin, member.URL)
	}
	p.follow("/v1/watch/app?recursive=true&include=data")
	harness.Eventually(t, endTime, "the EventSource is open", func() bool { return p.connections() == 1 })
	ch.awaitWrites(50)

	for _, end := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM, syscall.SIGKILL} {
		member.Signal(end)
		member.Exit(endTime)
		before := p.connections()
		ch.awaitWrites(50) // The browser must catch up on these writes.
		member.Start().Listening()
		harness.Eventually(t, endTime, "the EventSource has reconnected", func() bool { return p.connections() > before })
		ch.awaitWrites(50)
	}

	truth := readTruth(t, c, ch.end(), c.Zxid())
	filter := pathFilter(t, true, true, false, "/app")
	last := uint64(lastFor(truth, filter))
	harness.Eventually(t, endTime, "the browser has received the last transaction", func() bool {
		z, err := strconv.ParseUint(run[string](p, "said.findLast(e => e.id != '').id"), 10, 64)
		return err == nil && z >= last
	})
	r, connections := p.recording(filter)
	if err := properties.All(truth, r); err != nil {
		t.Errorf("the stream violates a guarantee: %v", err)
	}
	messages := 0
	for _, s := range r.Steps {
		if s.Kind == properties.Reset {
			t.Errorf("the stream was reset although the event buffer was large enough: %v", s)
		}
		if s.Kind == properties.Message {
			messages++
		}
	}
	t.Logf("%d connections, %d messages: nothing missing, nothing twice", connections, messages)
}

// This confirms a warning in the manual: over HTTP/1.1, a seventh stream waits until one of the first six is closed.
func TestABrowserHasSixConnectionsToAHost(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	p := openPage(t, m.URL+"/livez")
	run[bool](p, fmt.Sprintf(`window.sources = [...Array(%d)].map((_, i) => new EventSource("/v1/watch/n" + i)); true`, browserConnectionLimit+1))
	open := `sources.filter(s => s.readyState == 1).length`
	harness.Eventually(t, endTime, "six streams are open", func() bool { return run[int](p, open) == browserConnectionLimit })
	<-time.After(time.Second) // Give the seventh stream time to open.
	if n := run[int](p, open); n != browserConnectionLimit {
		t.Errorf("%d of %d streams are open, want the browser's limit of %d", n, browserConnectionLimit+1, browserConnectionLimit)
	}
	run[bool](p, `sources.find(s => s.readyState == 1).close(); true`)
	harness.Eventually(t, endTime, "the seventh stream is open", func() bool { return run[int](p, open) == browserConnectionLimit })
}
