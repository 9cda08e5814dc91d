package ui

import (
	"fmt"
	"testing"

	"holt/tests/tier"
)

// The code editor highlights JSON, indents, marks a syntax error, finds and replaces, undoes and redoes, and saves. It
// fits windows from 320 px to desktop width, and Escape followed by Tab moves the focus out of it.
func TestTheCodeEditor(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	const name, old = "Data of /web.json", "{\n  \"name\": \"web\",\n  \"retries\": 3\n}\n"
	put(t, m, "/web.json", old)
	p := chromium.Open(t, m.URL+"/ui/#/tree/web.json", Options{})
	p.Click("button", "Edit")
	p.Focused("textbox", name)
	p.Value(name, old)
	p.Until("the syntax is highlighted", `new Set([...document.querySelectorAll(".cm-line span")].map((e) => getComputedStyle(e).color)).size > 2`)

	p.Press("Control+End", "ArrowUp", "ArrowUp", "End") // after the 3
	p.Type(",\n\"ports\": 80,")
	p.Value(name, "{\n  \"name\": \"web\",\n  \"retries\": 3,\n  \"ports\": 80,\n}\n")
	p.See("Line 5, column 1")
	p.Until("the line is marked", `document.querySelector(".cm-gutters .wrong").textContent === "5"`)
	p.AxeInBoth("the editor with a mistake")
	p.Press("Backspace", "Home", "Tab")
	p.Value(name, "{\n  \"name\": \"web\",\n  \"retries\": 3,\n    \"ports\": 80\n}\n")
	p.See("Valid JSON.")

	p.Press("Control+f")
	p.Focused("textbox", "Find")
	p.Type("web")
	p.Click("textbox", "Replace with")
	p.Type("shop")
	p.AxeInBoth("find and replace")
	p.Click("button", "Replace all")
	p.Press("Escape")
	p.Gone("textbox", "Find")
	p.Focused("textbox", name)
	const now = "{\n  \"name\": \"shop\",\n  \"retries\": 3,\n    \"ports\": 80\n}\n"
	p.Value(name, now)
	p.Click("button", "Find")
	p.Focused("textbox", "Find")
	p.Press("Escape", "Control+z")
	p.Value(name, "{\n  \"name\": \"web\",\n  \"retries\": 3,\n    \"ports\": 80\n}\n")
	p.Press("Control+y")
	p.Value(name, now)

	p.Press("Escape", "Tab") // After Escape, Tab moves the focus and does not indent.
	p.Until("the focus has moved past the editor", `!!(document.querySelector(".cm-editor").compareDocumentPosition(document.activeElement) & Node.DOCUMENT_POSITION_FOLLOWING)`)
	p.Value(name, now)
	for _, size := range []Size{Phone, {640, 400}, {320, 256}, Desktop} { // 640 is a desktop at 200 %
		p.Resize(size)
		p.Until(fmt.Sprintf("the editor fits into a width of %d", size.Width), fmt.Sprintf(`{
			const r = document.querySelector(".cm-editor").getBoundingClientRect()
			r.left >= 0 && r.right <= %d && r.height > 150 && document.documentElement.scrollWidth <= %[1]d
		}`, size.Width))
	}
	p.Until("the editor fills the remaining height", `{
		const at = (what) => document.querySelector(what).getBoundingClientRect()
		at(".znodepane").bottom - at(".cm-editor").bottom < 110 && at(".znodepane").bottom - at(".znode").bottom < 1
	}`)
	p.Press("Control+s")
	p.Within("dialog", "Save changes?").Click("button", "Save")
	p.See("Saved: version 1 of ")
	if _, _, body := m.Get("/v1/znodes/web.json"); body != now {
		t.Errorf("/web.json has the data %q, want %q", body, now)
	}
}

// If the code editor cannot be loaded, a plain text area is used.
func TestTheEditorFallsBackToATextArea(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/one", "a\r\nb\n")
	p := chromium.Open(t, m.URL+"/ui/#/tree/one", Options{})
	p.Find("button", "Edit")
	block(p, "*://*:*/ui/codemirror.js")
	p.Click("button", "Edit")
	p.Focused("textbox", "Data of /one")
	p.See("Mixed line endings become uniform if you edit.")
	p.Press("Control+s")
	p.See("No changes to save.")
	p.Fill("Data of /one", "plain")
	p.Press("Control+s")
	p.Within("dialog", "Save changes?").Click("button", "Save")
	p.See("Saved: version 1 of ")
}

func TestTheEditorAcceptsValidYAMLAndLocatesASyntaxError(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app", "\ufeffserver:\n  port: 1\nlog: info\n")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app", Options{})
	p.Click("button", "Edit")
	p.See("No YAML errors found.")
	p.Fill("Data of /app", "host: a\nport:8080\n")
	p.See("Line 2, column 1", "Expected a colon and a space")
}
