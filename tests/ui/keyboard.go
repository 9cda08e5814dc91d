package ui

import "fmt"

// maxSteps limits the key presses on the way to an element before the element is looked up again.
const maxSteps = 60

// nextKeys returns the keys that move the focus one step towards the element, or none if it has the focus. Tab moves to
// a tree, list box, menu or tab list, and the arrow keys move within it.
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

// reach moves the focus to an element using only the keyboard.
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
		return false, "the focus never reaches it"
	})
}
