package ui

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// variant is one of the twelve combinations of size, input and color scheme.
type variant int

const (
	onPhone variant = iota
	zoomedWithKeyboard
	onDesktop
)

// eachVariant runs a scenario in its usual variant. HOLT_TEST_WAYS selects more of the combinations, beginning at the seed.
// Any three in a row cover every size.
func eachVariant(t *testing.T, usual variant, scenario func(t *testing.T, o Options)) {
	t.Parallel()
	const all = 12
	first, count := int(usual), min(countFromEnv(t, "HOLT_TEST_WAYS", 1), all)
	if count > 1 {
		first = int(tier.SeedRange(t, 1)[0] % all)
	}
	for step := range count {
		i := (first + step) % all
		o := Options{Size: []Size{Phone, Zoomed, Desktop}[i%3], Keyboard: i%2 == 1, Dark: (i%2 == 1) != (i >= all/2)}
		device, scheme := map[bool]string{false: "mouse", true: "keyboard"}[o.Keyboard], map[bool]string{false: "light", true: "dark"}[o.Dark]
		t.Run(fmt.Sprintf("%s-%s-%d", device, scheme, o.Size.Width), func(t *testing.T) {
			t.Parallel()
			scenario(t, o)
		})
	}
}

// checkAppearance checks a view with axe-core and checks that it fits the window's width. If HOLT_TEST_PICTURES names a
// directory, it saves a screenshot there.
func checkAppearance(p *Page, view string) {
	p.t.Helper()
	if dir := os.Getenv("HOLT_TEST_PICTURES"); dir != "" {
		p.Picture(filepath.Join(dir, strings.ReplaceAll(view, " ", "-")+"-"+filepath.Base(p.t.Name())+".png"))
	}
	p.Axe(view)
	wide := Eval[string](p, `[...document.querySelectorAll("html, main, dialog, .znodepane")].filter(e => e.scrollWidth > e.clientWidth + 1).map(e => e.tagName).join()`)
	if wide != "" {
		p.t.Errorf("%s is wider than its window: the elements %s scroll sideways, want none", view, wide)
	}
}

// toTree switches to the tree if the window is too narrow for both panes.
func toTree(p *Page) {
	p.t.Helper()
	p.Until("the section is the tree", `!!document.querySelector(".treeview")`)
	if !Eval[bool](p, `document.querySelector("[role=tree]").checkVisibility()`) {
		p.Click("button", "Back to the tree")
	}
}

// useAction chooses an action of the shown znode, which has either a button or an item in its menu.
func useAction(p *Page, name string) {
	p.t.Helper()
	if p.Has("button", name) {
		p.Click("button", name)
	} else {
		moreAction(p, name)
	}
}

// search opens the search dialog and enters a text.
func search(p *Page, text string) {
	p.t.Helper()
	if p.keyboard {
		p.Press("Control+k")
	} else {
		toTree(p)
		p.Click("button", "Search")
	}
	p.Focused("combobox", "Path or words")
	p.Paste(text)
}

// awaitPreload waits until the UI has preloaded all views, so that it no longer needs the server for them.
func awaitPreload(p *Page) {
	p.t.Helper()
	p.Until("all sections are loaded", `performance.getEntriesByName("whole").length > 0`)
}

// treeOption chooses an item from the menu above the tree.
func treeOption(p *Page, item string) {
	p.t.Helper()
	p.Click("button", "Sort and refresh")
	p.Click("menuitem menuitemcheckbox", item)
}

// awaitZxid waits until the view is live at a zxid that begins with the digits.
func awaitZxid(p *Page, digits string) {
	p.t.Helper()
	p.Until("the view is live at zxid "+digits, `(() => {
		const { title, dataset } = document.querySelector(".light")
		if (dataset.state === "live" && title.includes("zxid `+digits+`")) return true
		throw new Error(title + " " + document.querySelector(".notice.degraded").textContent)
	})()`)
}

// byMouseAndKeyboard runs a scenario with a mouse on a desktop. The long tier also runs it with a keyboard on a phone.
func byMouseAndKeyboard(t *testing.T, scenario func(t *testing.T, o Options)) {
	t.Parallel()
	t.Run("mouse", func(t *testing.T) { scenario(t, Options{}) })
	if harness.Long() {
		t.Run("keyboard", func(t *testing.T) { scenario(t, Options{Size: Phone, Keyboard: true, Dark: true}) })
	}
}
