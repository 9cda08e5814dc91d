package ui

// Overflowing describes the parts of the page that are wider than their space, so that they are cut off or scroll
// sideways. It returns "" if there are none.
func (p *Page) Overflowing() string {
	p.t.Helper()
	return Eval[string](p, `[...document.querySelectorAll("html, header, .light > *, .notices, main, dialog, .znodepane, .card, .scroll")]
		.filter((e) => e.scrollWidth > e.clientWidth + 1).map((e) => e.tagName + " " + e.className + ": " + e.innerText.slice(0, 40)).join("; ")`)
}
