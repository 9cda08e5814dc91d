package ui

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"holt/tests/harness"
	"holt/tests/needs"
)

// axeFile is the path of axe-core relative to the repository root. tests/scripts/install installs it.
const axeFile = "tests/npm/node_modules/axe-core/axe.min.js"

// violation is an axe-core rule that the page violates, with the offending elements.
type violation struct {
	ID, Help string
	Nodes    []struct {
		Target         []any
		HTML           string
		FailureSummary string
	}
}

// Axe checks the current view with axe-core. Each violation fails the test without stopping it.
func (p *Page) Axe(view string) {
	p.t.Helper()
	p.axe(view, `{resultTypes: ["violations"]}`)
}

func (p *Page) axe(view, options string) {
	p.t.Helper()
	if !Eval[bool](p, "!!window.axe") {
		source, err := os.ReadFile(filepath.Join(root(p), axeFile))
		if err != nil {
			needs.Missing(p.t, "axe-core (tests/scripts/install installs it)")
		}
		Eval[bool](p, string(source)+"; !!window.axe")
	}
	for _, v := range Eval[[]violation](p, "axe.run(document, "+options+").then(r => r.violations)") {
		var where []string
		for _, n := range v.Nodes {
			where = append(where, fmt.Sprintf("  %v %s\n    %s", n.Target, n.HTML, strings.ReplaceAll(n.FailureSummary, "\n", "\n    ")))
		}
		p.t.Errorf("%s: %s: %s\n%s", view, v.ID, v.Help, strings.Join(where, "\n"))
	}
}

// AxeInBoth runs all checks in the light colour scheme, and the contrast checks in the dark one. In a short
// run, it checks the dark scheme only for the first view of each page.
func (p *Page) AxeInBoth(view string) {
	p.t.Helper()
	p.Axe(view + ", light")
	if p.darkChecked && !harness.Long() {
		return
	}
	p.darkChecked = true
	p.Dark(true)
	p.Until("the page is dark", "matchMedia('(prefers-color-scheme: dark)').matches")
	p.axe(view+", dark", `{resultTypes: ["violations"], runOnly: ["color-contrast"]}`)
	p.Dark(false)
}

// root returns the nearest ancestor of the working directory that contains a go.mod.
func root(p *Page) string {
	p.t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		p.t.Fatal(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		if filepath.Dir(dir) == dir {
			p.t.Fatal("no go.mod above the working directory")
		}
		dir = filepath.Dir(dir)
	}
}
