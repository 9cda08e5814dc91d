package web

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// sources returns the text files of the UI by name.
func sources(t *testing.T) map[string]string {
	t.Helper()
	out := map[string]string{}
	err := fs.WalkDir(static, "static", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && path.Ext(name) != ".png" {
			b, err := static.ReadFile(name)
			out[strings.TrimPrefix(name, "static/")] = string(b)
			return err
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if out["index.html"] == "" {
		t.Fatal("index.html is missing from the embedded files")
	}
	out["codemirror.js"] = string(library)
	return out
}

func TestTheUIStaysWithinItsSizeBudgets(t *testing.T) {
	files := newPages(t, Config{}).files
	total, first := 0, 0
	for name, f := range files {
		if !slices.Contains([]string{"", "config.json", "codemirror.js"}, name) { // "" is an alias of index.html
			total += len(f.gzipped())
		}
	}
	for _, name := range firstFiles(sources(t)) {
		first += len(files[name].gzipped())
	}
	for _, budget := range []struct {
		name        string
		size, limit int
	}{
		{"the initial view", first, MaxFirstBytes},
		{"the whole UI", total, MaxBytes},
		{"the editor library", len(files["codemirror.js"].gzipped()), MaxLibraryBytes},
	} {
		t.Logf("%s: %d of %d compressed bytes", budget.name, budget.size, budget.limit)
		if budget.size > budget.limit {
			t.Errorf("%s has %d compressed bytes, want at most %d", budget.name, budget.size, budget.limit)
		}
	}
}

// jsDoc matches doc comments, in which import() refers to a type and loads nothing.
var jsDoc = regexp.MustCompile(`(?s)/\*\*.*?\*/`)

// importCycle returns a cycle of static or dynamic imports among the modules, or nil if there is none.
func importCycle(files map[string]string) []string {
	acyclic := map[string]bool{}
	var visit func(stack []string, name string) []string
	visit = func(stack []string, name string) []string {
		if i := slices.Index(stack, name); i >= 0 {
			return append(stack[i:], name)
		}
		if acyclic[name] || path.Ext(name) != ".js" {
			return nil
		}
		for _, re := range references[".js"] {
			for _, m := range re.FindAllStringSubmatch(jsDoc.ReplaceAllString(files[name], ""), -1) {
				if cycle := visit(append(stack, name), path.Join(path.Dir(name), m[1])); cycle != nil {
					return cycle
				}
			}
		}
		acyclic[name] = true
		return nil
	}
	for name := range files {
		if cycle := visit(nil, name); cycle != nil {
			return cycle
		}
	}
	return nil
}

func TestModulesHaveNoImportCycles(t *testing.T) {
	if cycle := importCycle(sources(t)); cycle != nil {
		t.Errorf("import cycle: %s", strings.Join(cycle, " -> "))
	}
	cyclic := map[string]string{"a.js": `import { b } from "./view/b.js"`, "view/b.js": `const load = () => import("../a.js")`}
	if len(importCycle(cyclic)) != 3 {
		t.Errorf("importCycle() = %q for two modules that import each other, one dynamically, want a cycle of 3 names", importCycle(cyclic))
	}
}

// imported matches static imports.
var imported = regexp.MustCompile(`(?m)^(?:import|export)\b[^"'\n;(]*?(?:from\s*)?["'](\.[^"'\n]+\.js)["']`)

// firstFiles returns the files that the initial view loads: the entry points and their transitive static imports.
func firstFiles(files map[string]string) []string {
	all := []string{"index.html", "style.css", "icon.svg", "main.js", "worker.js"}
	for i := 0; i < len(all); i++ {
		for _, m := range imported.FindAllStringSubmatch(files[all[i]], -1) {
			if name := path.Join(path.Dir(all[i]), m[1]); !slices.Contains(all, name) {
				all = append(all, name)
			}
		}
	}
	return all
}

// references matches the references to other files, by file extension.
var references = map[string][]*regexp.Regexp{
	".html": {regexp.MustCompile(`(?:href|src)\s*=\s*["']([^"'#]*)["']`)},
	".css":  {regexp.MustCompile(`url\(\s*["']?([^"')]*)["']?\s*\)`), regexp.MustCompile(`@import\s+["']([^"']*)["']`)},
	".js": {
		regexp.MustCompile(`(?m)^\s*(?:import|export)\b[^"'\n;]*?(?:from\s*)?["']([^"'\n]+\.js)["']`),
		regexp.MustCompile(`(?m)^[^"'\n]*\}\s*from\s*["']([^"'\n]+)["']`),
		regexp.MustCompile(`\bimport\(\s*["']([^"']+)["']`),
		regexp.MustCompile(`new URL\(\s*["']([^"']+)["'],\s*import\.meta\.url`),
		regexp.MustCompile(`new (?:Shared)?Worker\(\s*["']([^"']+)["']`),
	},
}

// apiURLs lists the API URLs that the UI may link to. They are relative, because a proxy may serve holt below a path.
var apiURLs = []string{"../openapi.yaml", "../v1/"}

// Every file that the UI's HTML, CSS or JavaScript refers to is embedded, no embedded text file is unused, and
// JavaScript imports are relative.
func TestEveryReferencedFileExistsAndEveryFileIsReferenced(t *testing.T) {
	files := sources(t)
	used := map[string]bool{"index.html": true}
	for name, text := range files {
		for _, re := range references[path.Ext(name)] {
			for _, m := range re.FindAllStringSubmatch(text, -1) {
				target := m[1]
				isExternal := strings.HasPrefix(target, "data:") || target == "" ||
					slices.ContainsFunc(apiURLs, func(p string) bool { return strings.HasPrefix(target, p) })
				if isExternal {
					continue
				}
				if path.Ext(name) == ".js" && !strings.HasPrefix(target, "./") && !strings.HasPrefix(target, "../") {
					t.Errorf("%s imports %q, which is not relative", name, target)
				}
				to := path.Join(path.Dir(name), target)
				if after, ok := strings.CutPrefix(target, "/ui/"); ok {
					to = after
				}
				if _, ok := files[to]; !ok && to != "config.json" && to != "." {
					t.Errorf("%s refers to %s, which does not exist", name, target)
				}
				used[to] = true
			}
		}
	}
	for name := range files {
		if !used[name] {
			t.Errorf("nothing refers to %s", name)
		}
	}
}

// unsafePatterns matches constructs that turn a string, which may be untrusted, into a script or a style.
var unsafePatterns = []*regexp.Regexp{
	regexp.MustCompile(`\b(?:innerHTML|outerHTML|insertAdjacentHTML|setHTMLUnsafe|parseHTMLUnsafe|createContextualFragment|DOMParser|XSLTProcessor|srcdoc)\b`),
	regexp.MustCompile(`\bdocument\.write(?:ln)?\b`),
	regexp.MustCompile(`\beval\s*\(|\bnew Function\b|\bjavascript:`),
	regexp.MustCompile(`\b(?:setTimeout|setInterval)\(\s*["'` + "`" + `]`),
	regexp.MustCompile(`(?i)<[a-z][^>]*\s(?:on[a-z]+|style)\s*=`),
}

// allowedURLs lists the URLs that appear in the UI but are never fetched: XML namespaces and the server in examples.
var allowedURLs = []string{"http://www.w3.org/2000/svg", "http://www.w3.org/1999/xhtml", "http://127.0.0.1:7070", "http://localhost:7070"}

// address matches an absolute URL.
var address = regexp.MustCompile(`(?i)\b(?:https?|wss?)://[^\s"'` + "`" + `<>)\]\\]+`)

func TestTheUIHasNoUnsafeConstructsOrExternalURLs(t *testing.T) {
	for name, text := range sources(t) {
		markup := path.Ext(name) == ".html" || path.Ext(name) == ".svg"
		for i, re := range unsafePatterns {
			if i == len(unsafePatterns)-1 && !markup {
				continue
			}
			if m := re.FindString(text); m != "" {
				t.Errorf("%s contains %q, which can turn a string into a script or a style", name, m)
			}
		}
		for _, m := range address.FindAllString(text, -1) {
			if !slices.ContainsFunc(allowedURLs, func(n string) bool { return m == n || strings.HasPrefix(m, n+"/") }) {
				t.Errorf("%s contains the external URL %s", name, m)
			}
		}
	}
}

// The regular expressions that find unsafe constructs, file references and external URLs in the UI's source match
// examples of each.
func TestTheSourcePatternsMatchTheirExamples(t *testing.T) {
	for _, s := range []string{
		"x.innerHTML = y", "document.write(x)", "eval (x)", "new Function(x)", `setTimeout("x()", 1)`, `<p onclick="x()">`, `<p class="a" style="x">`,
		`<a href="javascript:x()">`, "new DOMParser()",
	} {
		if !slices.ContainsFunc(unsafePatterns, func(re *regexp.Regexp) bool { return re.MatchString(s) }) {
			t.Errorf("no unsafe pattern matches %s", s)
		}
	}
	for ext, lines := range map[string][]string{
		".js": {`import "./to.js"`, `import { a, b } from "./to.js"`, `import * as x from './to.js'`, `export { a } from "./to.js"`,
			"import {\n  a,\n  b,\n} from \"./to.js\"", `const m = await import("./to.js")`, `new SharedWorker("./to.js")`,
			`new Worker(new URL("./to.js", import.meta.url))`},
		".css":  {`a { background: url(./to.js) }`, `@import "./to.js";`},
		".html": {`<link href="./to.js">`, `<script type=module src='./to.js'></script>`},
	} {
		for _, line := range lines {
			found := slices.ContainsFunc(references[ext], func(re *regexp.Regexp) bool {
				m := re.FindStringSubmatch(line)
				return m != nil && m[1] == "./to.js"
			})
			if !found {
				t.Errorf("no pattern finds the reference in %s", line)
			}
		}
	}
	if address.FindString(`fetch("https://cdn.example/x.js")`) != "https://cdn.example/x.js" || address.MatchString(`"http://" + host`) {
		t.Errorf("the address pattern finds %q in a fetch call and %q in a scheme alone, want the complete URL and nothing",
			address.FindString(`fetch("https://cdn.example/x.js")`), address.FindString(`"http://" + host`))
	}
}
