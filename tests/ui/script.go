package ui

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/chromedp"
)

// Eval runs a script and returns its value. The page's Content Security Policy does not apply to it.
func Eval[T any](p *Page, script string) T {
	p.t.Helper()
	v, err := evaluate[T](p, script)
	if err != nil {
		p.t.Fatalf("evaluating %s: %v", script, err)
	}
	return v
}

func evaluate[T any](p *Page, script string) (T, error) {
	ctx, cancel := context.WithTimeout(p.ctx, Patience)
	defer cancel()
	return chromedp.Run(ctx, chromedp.Evaluate[T](script, chromedp.EvalAwaitPromise))
}

// quote returns v as a JavaScript literal.
func quote(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // tests pass only strings and numbers
	}
	return string(b)
}

// Until waits until a script returns true.
func (p *Page) Until(what, script string) {
	p.t.Helper()
	p.until(what, func() (bool, string) {
		ok, err := evaluate[bool](p, script)
		if err != nil {
			return false, err.Error()
		}
		return ok, ""
	})
}

// until waits until f returns true. The second result of f describes the actual state for the failure message.
func (p *Page) until(what string, f func() (ok bool, instead string)) {
	p.t.Helper()
	deadline := time.Now().Add(Patience)
	for pause := minPoll; ; pause = min(pause*5/4, maxPoll) {
		ok, instead := f()
		if ok {
			return
		}
		if p.ctx.Err() != nil || time.Now().After(deadline) {
			p.t.Fatalf("timed out after %v waiting until %s\n%s", Patience, what, instead)
		}
		<-time.After(pause)
	}
}

// do runs a DevTools protocol command and fails the test on an error.
func do[P, R any](p *Page, command cdp.Command[P, R], params P) R {
	p.t.Helper()
	r, err := try(p, command, params)
	if err != nil {
		p.t.Fatalf("the browser command %s failed: %v", command.Method, err)
	}
	return r
}

func try[P, R any](p *Page, command cdp.Command[P, R], params P) (R, error) {
	ctx, cancel := context.WithTimeout(p.ctx, Patience)
	defer cancel()
	r, err := chromedp.Call(ctx, command, params)
	if err != nil {
		return r, fmt.Errorf("%s: %w", command.Method, err)
	}
	return r, nil
}

// step runs a chromedp action.
func (p *Page) step(what string, a chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, Patience)
	defer cancel()
	if err := chromedp.Do(ctx, a); err != nil {
		p.t.Fatal(fmt.Errorf("%s: %w", what, err))
	}
}
