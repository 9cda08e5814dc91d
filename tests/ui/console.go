package ui

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// reportViolations is a script that logs each Content Security Policy violation as a console error.
const reportViolations = `addEventListener("securitypolicyviolation", e =>
	console.error("policy violation: " + e.effectiveDirective + " by " + (e.blockedURI || e.sourceFile) + " " + e.sample))`

const (
	// maxFaults limits the messages that are kept for a page that keeps logging errors.
	maxFaults = 50
	// maxDialogs limits the dialogs that wait to be answered. A page shows only one at a time.
	maxDialogs = 8
)

// faults collects the unexpected errors and warnings of a page.
type faults struct {
	mu       sync.Mutex // guards messages and expected
	messages []string
	expected []string
}

// Expect allows errors and warnings that contain the text. The test passes whether or not they occur.
func (p *Page) Expect(text string) {
	p.faults.mu.Lock()
	defer p.faults.mu.Unlock()
	p.faults.expected = append(p.faults.expected, text)
}

func (f *faults) add(text string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range f.expected {
		if strings.Contains(text, e) {
			return
		}
	}
	if len(f.messages) < maxFaults {
		f.messages = append(f.messages, text)
	}
}

func (f *faults) report(t testing.TB) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, text := range f.messages {
		t.Errorf("the page logged: %s", text)
	}
}

// record collects console messages, exceptions and entries of the browser's own log. It ignores failed requests, which
// the UI is expected to handle, except for missing files of the UI itself.
func (f *faults) record(event any) {
	switch e := event.(type) {
	case *runtime.EventConsoleAPICalled:
		switch e.Type {
		case runtime.ConsoleAPICalledTypeError, runtime.ConsoleAPICalledTypeWarning, runtime.ConsoleAPICalledTypeAssert:
			f.add("console." + string(e.Type) + ": " + formatArgs(e.Args))
		}
	case *runtime.EventExceptionThrown:
		text := e.ExceptionDetails.Text
		if x := e.ExceptionDetails.Exception; x != nil {
			text += " " + x.Description
		}
		f.add(text)
	case *log.EventEntryAdded:
		ours := e.Entry.Source != log.EntrySourceNetwork || strings.Contains(e.Entry.URL, "/ui/") && strings.Contains(e.Entry.Text, "404")
		// After a slow response, a page behind a proxy probes the member's own address, which rejects its origin.
		blockedProbe := strings.Contains(e.Entry.Text, "/readyz' from origin")
		if ours && !blockedProbe && (e.Entry.Level == log.EntryLevelError || e.Entry.Level == log.EntryLevelWarning) {
			f.add(string(e.Entry.Source) + ": " + e.Entry.Text + " " + e.Entry.URL)
		}
	}
}

func formatArgs(args []*runtime.RemoteObject) string {
	var words []string
	for _, a := range args {
		if a.Description != "" {
			words = append(words, a.Description)
		} else {
			words = append(words, string(a.Value))
		}
	}
	return strings.Join(words, " ")
}

// collectWorkerLogs records the messages that the page's shared workers have logged so far. The browser buffers them
// until a client attaches.
func (b *tab) collectWorkerLogs() {
	ctx, cancel := context.WithTimeout(b.ctx, Patience)
	defer cancel()
	targets, err := chromedp.Targets(ctx)
	if err != nil {
		return // the page is already closed
	}
	for _, target := range targets {
		if target.Type != "shared_worker" || target.BrowserContextID != chromedp.FromContext(b.ctx).BrowserContextID {
			continue
		}
		worker, leave := chromedp.NewContext(ctx, chromedp.WithTargetID(target.TargetID), chromedp.WithListener(b.faults.record), chromedp.WithDetachOnCancel())
		_, _ = chromedp.Run(worker, chromedp.Evaluate[bool]("true")) // the worker may have exited; its buffered messages arrive before the result
		leave()
	}
}

// dialogs answers the browser's native dialogs, which block the page until they are answered.
type dialogs struct {
	faults *faults
	opened chan *page.EventJavascriptDialogOpening

	mu       sync.Mutex // guards the fields below
	answers  []bool
	messages []string
}

// Answer declares that a native dialog will open, such as the confirmation before discarding changes, and how to answer
// it.
func (p *Page) Answer(yes bool) {
	p.dialogs.mu.Lock()
	defer p.dialogs.mu.Unlock()
	p.dialogs.answers = append(p.dialogs.answers, yes)
}

// Asked waits until n dialogs have been answered and returns their messages.
func (p *Page) Asked(n int) []string {
	p.t.Helper()
	var messages []string
	p.until("the expected native dialogs have opened", func() (bool, string) {
		p.dialogs.mu.Lock()
		defer p.dialogs.mu.Unlock()
		messages = append([]string(nil), p.dialogs.messages...)
		return len(messages) >= n, strings.Join(messages, "\n")
	})
	return messages
}

func (d *dialogs) record(event any) {
	if e, ok := event.(*page.EventJavascriptDialogOpening); ok {
		select {
		case d.opened <- e:
		default: // a page shows one at a time
		}
	}
}

func (d *dialogs) answer(ctx context.Context) {
	for {
		select {
		case e := <-d.opened:
			yes := d.next(e)
			if _, err := chromedp.Call(ctx, page.HandleJavaScriptDialog, page.HandleJavaScriptDialogParams{Accept: yes}); err != nil && ctx.Err() == nil {
				d.faults.add("answering a dialog: " + err.Error())
			}
		case <-ctx.Done():
			return
		}
	}
}

func (d *dialogs) next(e *page.EventJavascriptDialogOpening) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.messages = append(d.messages, e.Message)
	if len(d.answers) == 0 {
		d.faults.add("unexpected dialog: " + string(e.Type) + " " + e.Message)
		return true
	}
	yes := d.answers[0]
	d.answers = d.answers[1:]
	return yes
}
