package ui

import (
	"slices"
	"strings"
	"testing"

	"holt/tests/tier"
)

// awaitUncut waits until each text is a part of the respective name, and that part is neither shortened nor clipped.
func awaitUncut(p *Page, rows string, texts []string) {
	p.t.Helper()
	p.until("the names show "+strings.Join(texts, ", "), func() (bool, string) {
		got := Eval[[]string](p, `[...document.querySelectorAll(`+quote(rows+" .parts")+`)].map((name) => [...name.children].filter((part) => {
			const box = part.getBoundingClientRect()
			return part.scrollWidth <= part.clientWidth && document.elementFromPoint(box.right - 2, (box.top + box.bottom) / 2) === part
		}).map((part) => part.dataset.text).join(" "))`)
		return slices.EqualFunc(got, texts, strings.Contains), strings.Join(got, "; ")
	})
}

// When long names of sibling znodes are shortened, the part in which they differ stays visible in the tree and in the
// table of children, on a desktop and on a phone.
func TestSiblingsShowThePartInWhichTheyDiffer(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	session := holdEphemerals(t, m, "/worker")
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	for _, s := range RealNames() {
		if err := s.Create(t.Context(), session); err != nil {
			t.Fatal(err)
		}
		treeRows := `.trow[data-path^="` + s.Dir + `/"]`
		p.Resize(Desktop)
		p.Go(m.URL + "/ui/#/tree" + s.Dir + "?open=" + s.Dir)
		awaitUncut(p, treeRows, s.Variants)
		awaitUncut(p, ".children", s.Variants)
		p.Until("the names are wider than the values", `{
			const [name, value] = document.querySelector(".children tbody tr").children
			name.offsetWidth > 1.5 * value.offsetWidth
		}`)
		p.Resize(Phone)
		awaitUncut(p, ".children", s.Variants)
		p.Click("button", "Back to the tree")
		awaitUncut(p, treeRows, s.Variants)
	}
}

func TestAPercentEncodedNameIsAlsoShownDecoded(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	const name = "dubbo%3A%2F%2Fhost%3A20880%3Fa%3D%3Cb%3E%E2%80%AE"
	put(t, m, "/"+name, "")
	p := chromium.Open(t, m.URL+"/ui/#/tree/"+strings.ReplaceAll(name, "%", "%25"), Options{})
	p.See(name, "Decoded name: dubbo://host:20880?a=<b>‹U+202E›")
	p.AxeInBoth("a decoded name")
}
