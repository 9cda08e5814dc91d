package ui

import (
	"context"
	"os"
	"os/exec"

	"github.com/chromedp/chromedp"
)

// Browser is a running Chromium.
type Browser struct {
	ctx  context.Context
	stop func()
}

// headlessShell is Chromium without the windows around its pages, in Debian a package of its own: a story costs half as much in it.
const headlessShell = "chromium-headless-shell"

// PlainHost is 127.0.0.1 by a name, which a browser does not trust as it does its own machine: a page there has no clipboard.
const PlainHost = "plain.test"

// Program is the option for the shell, if there is one.
func Program() []chromedp.ExecAllocatorOption {
	path, err := exec.LookPath(headlessShell)
	if err != nil {
		return nil
	}
	return []chromedp.ExecAllocatorOption{chromedp.ExecPath(path)}
}

// Start starts a browser with a profile of its own that is thrown away by Close: the shell, or Chromium where there is none.
// tests/install installs one.
func Start() (*Browser, error) {
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.DisableGPU,
		chromedp.Flag("disable-quic", true),
		chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP "+PlainHost+" 127.0.0.1"),
		chromedp.Flag("disable-component-update", true),
		chromedp.Flag("enable-precise-memory-info", true),
		chromedp.Flag("blink-settings", "primaryHoverType=2,availableHoverTypes=2,primaryPointerType=4,availablePointerTypes=4"), // a mouse is at hand
	)
	options = append(options, Program()...)
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // it refuses to run as root with it
	}
	ctx, release := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, leave := chromedp.NewContext(ctx)
	b := &Browser{ctx: ctx, stop: func() { leave(); release() }}
	if err := chromedp.Do(ctx); err != nil {
		b.stop()
		return nil, err
	}
	return b, nil
}

// Close ends it with all of its pages.
func (b *Browser) Close() { b.stop() }
