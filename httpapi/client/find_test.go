package client_test

import (
	"errors"
	"slices"
	"testing"

	"holt/httpapi/client"
)

// Find returns the matches in names, ignoring case, from a tree that needs more than one page. A match in data comes
// with an excerpt, and a missing root yields one no_node error.
func TestFindMatchesNamesAndDataAcrossPages(t *testing.T) {
	_, c := serve(t)
	if _, err := c.LoadTree(t.Context(), "/copy", lines(12_000), client.LoadOptions{}); err != nil { // more than one page
		t.Fatal(err)
	}
	for text, want := range map[string]int{"0": 12_000, "/COPY/00119": 100, "none": 0} {
		var paths []string
		for f, err := range c.Find(t.Context(), "/copy", client.FindQuery{Text: text, In: "name"}) {
			if err != nil {
				t.Fatalf("Find(%q) yielded the error %v, want none", text, err)
			}
			paths = append(paths, f.Path)
		}
		slices.Sort(paths)
		if text == "0" {
			want-- // /copy itself
		}
		if distinct := len(slices.Compact(paths)); distinct != want {
			t.Errorf("Find(%q) yielded %d distinct paths in %d matches, want %d", text, distinct, len(paths), want)
		}
	}
	var matches, failures int
	for f, err := range c.Find(t.Context(), "/", client.FindQuery{Text: "11999", In: "data", Consistency: client.Linearizable}) {
		matches++
		if err != nil || f.Path != "/copy/0011999" || f.Excerpt != "11999" || f.In != "data" {
			t.Errorf("Find() = %+v, %v, want a match in the data of /copy/0011999", f, err)
		}
		break
	}
	for _, err := range c.Find(t.Context(), "/none", client.FindQuery{Text: "x"}) {
		failures++
		if !errors.Is(err, client.NoNode) {
			t.Errorf("Find() below a missing znode = %v, want no_node", err)
		}
	}
	if matches != 1 || failures != 1 {
		t.Errorf("Find() yielded %d matches in data and %d errors for a missing znode, want 1 of each", matches, failures)
	}
}
