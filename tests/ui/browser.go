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

// headlessShell is Chromium without its window system, which Debian packages separately. It halves the cost of a test.
const headlessShell = "chromium-headless-shell"

// PlainHost is a host name that resolves to 127.0.0.1. Unlike localhost it is not a secure context, so a page loaded
// from it has no Clipboard API.
const PlainHost = "plain.test"

// Program returns the option that selects the headless shell, or nil if it is not installed.
func Program() []chromedp.ExecAllocatorOption {
	path, err := exec.LookPath(headlessShell)
	if err != nil {
		return nil
	}
	return []chromedp.ExecAllocatorOption{chromedp.ExecPath(path)}
}

// Start starts the headless shell, or Chromium if the shell is not installed, with a temporary profile that Close
// removes. tests/scripts/install installs a browser.
func Start(more ...chromedp.ExecAllocatorOption) (*Browser, error) {
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.DisableGPU,
		chromedp.Flag("disable-quic", true),
		chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP "+PlainHost+" 127.0.0.1"),
		chromedp.Flag("disable-component-update", true),
		chromedp.Flag("enable-precise-memory-info", true),
		chromedp.Flag("blink-settings", "primaryHoverType=2,availableHoverTypes=2,primaryPointerType=4,availablePointerTypes=4"), // emulate a mouse
	)
	options = append(options, Program()...)
	options = append(options, more...)
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // Chromium refuses to run as root with the sandbox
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

// Close stops the browser and closes all of its pages.
func (b *Browser) Close() { b.stop() }
