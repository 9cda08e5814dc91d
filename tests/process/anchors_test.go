package process

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// These patterns match a link to a heading, a fenced code block and a heading.
var (
	anchored = regexp.MustCompile(`\]\(([^)#:]*)#([^)]+)\)`)
	fenced   = regexp.MustCompile("(?ms)^```.*?^```")
	heading  = regexp.MustCompile(`(?m)^#+ (.+)$`)
)

// anchors returns the anchors that GitHub generates for a page's headings.
func anchors(page string) map[string]bool {
	all := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(page, ""), -1) {
		name := regexp.MustCompile(`[^\pL\pN _-]`).ReplaceAllString(strings.ToLower(m[1]), "")
		name = strings.ReplaceAll(name, " ", "-")
		free := name
		for n := 1; all[free]; n++ {
			free = name + "-" + strconv.Itoa(n)
		}
		all[free] = true
	}
	return all
}

func TestAnchorsAreNamedAsOnGitHub(t *testing.T) {
	got := anchors("# 503 `behind`\n## A, b & c-d\n```sh\n# no heading\n```\n## Again\n### Again\n")
	want := []string{"503-behind", "a-b--c-d", "again", "again-1"}
	if names := slices.Sorted(maps.Keys(got)); !slices.Equal(names, want) {
		t.Errorf("anchors() = %q, want %q", names, want)
	}
}

// allPages returns the paths of the README, the manual and the design documents.
func allPages(t *testing.T) []string {
	t.Helper()
	var pages []string
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/*/*.md"} {
		matches, err := filepath.Glob(filepath.Join(bin.Root, pattern))
		if err != nil || len(matches) == 0 {
			t.Fatalf("Glob(%q) = %q, %v, want at least one page", pattern, matches, err)
		}
		pages = append(pages, matches...)
	}
	return pages
}

// manualPages returns the pages of the manual, without the design documents, as paths relative to docs.
func manualPages(t *testing.T) []string {
	t.Helper()
	var names []string
	for _, page := range allPages(t) {
		name, inDocs := strings.CutPrefix(page, filepath.Join(bin.Root, "docs")+"/")
		if inDocs && !strings.HasPrefix(name, "design/") {
			names = append(names, name)
		}
	}
	return names
}

// Every link to a heading, in the same page or another, names a heading that exists.
func TestTheLinksToHeadingsLeadSomewhere(t *testing.T) {
	checked := 0
	for _, page := range allPages(t) {
		from, err := filepath.Rel(bin.Root, page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range anchored.FindAllStringSubmatch(fenced.ReplaceAllString(readFile(t, from), ""), -1) {
			to := from
			if m[1] != "" {
				to = filepath.Join(filepath.Dir(from), m[1])
			}
			if filepath.Ext(to) == ".md" && !anchors(readFile(t, to))[m[2]] {
				t.Errorf("%s links to %s#%s, and there is no such heading", from, to, m[2])
			}
			checked++
		}
	}
	if checked < 10 {
		t.Errorf("found %d links to headings, want at least 10", checked)
	}
}

// Messages, comments, the OpenAPI spec, the clients, the alerts, the chart and the web UI name pages by their path in
// the repository. Each such page must exist, and so must the heading if there is one.
func TestReferencesToTheManualInSourcesAreValid(t *testing.T) {
	reference := regexp.MustCompile(`docs/([\w/-]+\.(?:md|yaml))(?:#([\w-]+))?`)
	checked := 0
	walkSources(t, bin.Root, func(name string, d fs.DirEntry) error {
		if d.IsDir() {
			return nil
		}
		text := readFile(t, name)
		if strings.Contains(text, "\x00") {
			return nil // A binary may have been built from older sources.
		}
		for _, m := range reference.FindAllStringSubmatch(text, -1) {
			checked++
			if page, err := os.ReadFile(filepath.Join(bin.Root, "docs", m[1])); err != nil {
				t.Errorf("%s refers to %s: %v", name, m[0], err)
			} else if m[2] != "" && !anchors(string(page))[m[2]] {
				t.Errorf("%s refers to %s, but the page has no such heading", name, m[0])
			}
		}
		return nil
	})
	if checked < 50 {
		t.Errorf("found only %d references to the manual, want at least 50", checked)
	}
}
