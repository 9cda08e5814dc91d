package ui

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// eachWay tells a story by mouse in light on a phone, and by keyboard in the dark at 200 %. HOLT_TEST_WAYS asks for
// more of the twelve ways that there are.
func eachWay(t *testing.T, story func(t *testing.T, o Options)) {
	t.Parallel()
	const all = 12
	for i := range min(amount(t, "HOLT_TEST_WAYS", 2), all) {
		o := Options{Size: []Size{Phone, Zoomed, Desktop}[i%3], Keyboard: i%2 == 1, Dark: (i%2 == 1) != (i >= all/2)}
		hand, scheme := map[bool]string{false: "mouse", true: "keyboard"}[o.Keyboard], map[bool]string{false: "light", true: "dark"}[o.Dark]
		t.Run(fmt.Sprintf("%s-%s-%d", hand, scheme, o.Size.Width), func(t *testing.T) {
			t.Parallel()
			story(t, o)
		})
	}
}

// looksRight holds a view to axe-core and to the width of its window. With HOLT_TEST_PICTURES it leaves a picture in that folder.
func looksRight(p *Page, view string) {
	p.t.Helper()
	if folder := os.Getenv("HOLT_TEST_PICTURES"); folder != "" {
		p.Picture(filepath.Join(folder, strings.ReplaceAll(view, " ", "-")+"-"+filepath.Base(p.t.Name())+".png"))
	}
	p.Axe(view)
	wide := Eval[string](p, `[...document.querySelectorAll("html, main, dialog, .znodepane")].filter(e => e.scrollWidth > e.clientWidth + 1).map(e => e.tagName).join()`)
	if wide != "" {
		p.t.Errorf("%s is wider than its window: %s", view, wide)
	}
}

// toTree shows the tree, where the window has room for one pane only.
func toTree(p *Page) {
	p.t.Helper()
	p.Until("the section is the tree", `!!document.querySelector(".treeview")`)
	if !Eval[bool](p, `document.querySelector("[role=tree]").checkVisibility()`) {
		p.Click("button", "Back to the tree")
	}
}

// search opens the dialog for that, and gives it a text.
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

// isWhole waits until the page has what its first view did without, so that it does not need its server for it.
func isWhole(p *Page) {
	p.t.Helper()
	p.Until("all sections are loaded", `performance.getEntriesByName("whole").length > 0`)
}
