package ui

import (
	"fmt"
	"strings"
)

// shownText limits how much of a page's text is printed when an expected text is missing.
const shownText = 3000

// Text returns the visible text of the page or scope, with each run of whitespace replaced by one space.
func (p *Page) Text() (string, error) {
	if len(p.scope) == 0 {
		v, err := evaluate[string](p, "document.body.innerText")
		return strings.Join(strings.Fields(v), " "), err
	}
	last := len(p.scope) - 1
	e, err := (&Page{tab: p.tab, scope: p.scope[:last]}).find(p.scope[last])
	if err != nil {
		return "", err
	}
	v, err := call[string](p, e, "function() { return this.innerText }")
	return strings.Join(strings.Fields(v), " "), err
}

// See waits until each of the texts is visible.
func (p *Page) See(texts ...string) {
	p.t.Helper()
	for _, wanted := range texts {
		p.until(fmt.Sprintf("%q is visible", wanted), func() (bool, string) {
			got, err := p.Text()
			return err == nil && strings.Contains(got, wanted), short(got) + text(err)
		})
	}
}

// NotSee waits until each of the texts is not visible. The text may still appear later.
func (p *Page) NotSee(texts ...string) {
	p.t.Helper()
	for _, unwanted := range texts {
		p.until(fmt.Sprintf("%q is not visible", unwanted), func() (bool, string) {
			got, err := p.Text()
			return err == nil && !strings.Contains(got, unwanted), short(got) + text(err)
		})
	}
}

// Find waits until an element with the role and name exists.
func (p *Page) Find(role, name string) {
	p.t.Helper()
	p.until(fmt.Sprintf("there is %v", query{role, name}), func() (bool, string) {
		_, err := p.find(query{role, name})
		return err == nil, text(err)
	})
}

// Gone waits until no element with the role has a name that begins with the given words. The name of a row or a button often
// continues with a count, a label or an ellipsis, which the caller can omit, as with Find.
func (p *Page) Gone(role, name string) {
	p.t.Helper()
	p.until(fmt.Sprintf("there is no %v", query{role, name}), func() (bool, string) {
		root, err := p.root()
		if err != nil {
			return len(p.scope) > 0, err.Error() // if the scope is gone, so is its content
		}
		all, err := p.withRole(root, role)
		if err != nil {
			return false, err.Error()
		}
		for _, e := range all {
			rest, begins := strings.CutPrefix(e.name, name)
			if begins && (rest == "" || strings.IndexAny(rest, " ,…") == 0) {
				return false, fmt.Sprintf("one is named %q", e.name)
			}
		}
		return true, ""
	})
}

// contents returns the value of a field. The code editor renders only the visible part of a long text, so its value
// comes from CodeMirror.
const contents = `async function() {
	if ("value" in this) return this.value;
	const { EditorView } = await import(new URL("codemirror.js", document.baseURI));
	return EditorView.findFromDOM(this).state.doc.toString();
}`

// Value waits until a field has the value.
func (p *Page) Value(name, value string) {
	p.t.Helper()
	p.until(fmt.Sprintf("the field %q has the value %q", name, value), func() (bool, string) {
		e, err := p.find(query{fields, name})
		var got string
		if err == nil {
			got, err = call[string](p, e, contents)
		}
		return err == nil && got == value, "its value is " + got + text(err)
	})
}

// Focused waits until the element with the role and name has the focus.
func (p *Page) Focused(role, name string) {
	p.t.Helper()
	p.until(fmt.Sprintf("the focus is on %v", query{role, name}), func() (bool, string) {
		e, err := p.find(query{role, name})
		if err != nil {
			return false, err.Error()
		}
		focused, err := call[bool](p, e, `function() {
			let at = document.activeElement;
			return at === this || this.id != "" && at && at.getAttribute("aria-activedescendant") == this.id;
		}`)
		at, _ := evaluate[string](p, `(e => e ? e.tagName + " " + e.className + " " + (e.getAttribute("aria-label") || e.textContent).slice(0, 80) : "nothing")(document.activeElement)`)
		return err == nil && focused, "the focus is on " + at + text(err)
	})
}

func short(s string) string {
	if len(s) > shownText {
		return s[:shownText] + " …"
	}
	return s
}

// AwaitZnode waits until the pane shows a znode, without a note that it may be out of date.
func (p *Page) AwaitZnode() {
	p.t.Helper()
	p.Until("the znode is up to date", `!!document.querySelector(".znode > :not([hidden], .past) + .quiet:empty")?.parentElement.checkVisibility()`)
}
