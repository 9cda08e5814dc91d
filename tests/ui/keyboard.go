package ui

import "fmt"

// maxSteps bounds the keys that lead to an element, before it is looked for again.
const maxSteps = 60

// nextKeys are those that take the focus a step towards the element; none when it is there. Tab leads to a tree, a list,
// a menu or a row of tabs, and arrows lead on within.
const nextKeys = `function() {
	if (!this.isConnected) throw new Error("it is gone");
	const focus = document.activeElement, at = document.getElementById(focus.getAttribute("aria-activedescendant")) || focus;
	if (at === this || focus === this) return [];
	const ahead = at.compareDocumentPosition(this) & Node.DOCUMENT_POSITION_FOLLOWING;
	const group = this.closest("[role=tree], [role=listbox], [role=menu], [role=tablist]");
	if (group && (group.contains(focus) || group.id && focus.getAttribute("aria-controls") === group.id))
		return [group.role === "tablist" ? (ahead ? "ArrowRight" : "ArrowLeft") : ahead ? "ArrowDown" : "ArrowUp"];
	const tab = (group?.role === "listbox" ? false : focus.compareDocumentPosition(this) & Node.DOCUMENT_POSITION_FOLLOWING) ? "Tab" : "Shift+Tab";
	return focus.isContentEditable ? ["Escape", tab] : [tab];
}`

// reach takes the focus to an element by keys alone.
func (p *Page) reach(q query) {
	p.t.Helper()
	p.until(fmt.Sprintf("keys lead to %v", q), func() (bool, string) {
		e, err := p.find(q)
		if err != nil || e.disabled {
			return false, "it is not there, or disabled: " + text(err)
		}
		for range maxSteps {
			keys, err := call[[]string](p, e, nextKeys)
			if len(keys) == 0 {
				return err == nil, text(err)
			}
			p.Press(keys...)
		}
		return false, "they pass it by"
	})
}
