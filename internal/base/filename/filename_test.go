package filename

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// enterLink creates the directories a/b/c and the link "link" to a/b in a new directory, whose real path it returns. It
// changes to the link as a shell does, so that $PWD contains it.
func enterLink(t *testing.T) string {
	t.Helper()
	top, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.MkdirAll(top+"/a/b/c", 0o700), os.Symlink("a/b", top+"/link")); err != nil {
		t.Fatal(err)
	}
	t.Chdir(top + "/link")
	return top
}

// For every short name of an existing directory, each function agrees with the kernel. Without "..", the text of the
// result is that of path/filepath.
func TestNamesKeepTheirMeaning(t *testing.T) {
	var visit func(name string, depth int)
	visit = func(name string, depth int) {
		want, err := os.Stat(name)
		if err != nil || depth == 0 {
			return
		}
		absolute, absErr := Abs(name)
		resolved, resolveErr := ResolveParents(name)
		if err := errors.Join(absErr, resolveErr); err != nil || !filepath.IsAbs(absolute) {
			t.Fatalf("%q has the absolute name %q and the error %v", name, absolute, err)
		}
		for function, result := range map[string]string{
			"Clean": Clean(name), "Join": Join(name, "."), "Dir": Dir(Join(name, "file")),
			"Abs": absolute, "ResolveParents": filepath.Clean(resolved),
		} {
			if got, err := os.Stat(result); err != nil || !os.SameFile(got, want) {
				t.Errorf("%s turns %q into %q, which is another file", function, name, result)
			}
		}
		if got, want := Join(name, "file"), filepath.Join(name, "file"); got != want && !strings.Contains(name, "..") {
			t.Errorf("Join(%q, \"file\") = %q, want %q", name, got, want)
		}
		for _, element := range []string{"", ".", "..", "b", "c", "link"} {
			visit(name+"/"+element, depth-1)
		}
	}
	for _, start := range []string{enterLink(t), ".", ".."} {
		visit(start, 5)
	}
}

func TestAbsKeepsLinksAndATrailingSlash(t *testing.T) {
	top := enterLink(t)
	for name, want := range map[string]string{
		"./new":             "/link/new",
		"new/":              "/link/new/",
		"..new":             "/link/..new",
		"../new":            "/a/new",
		"../../link/../new": "/link/../new",
	} {
		if got, err := Abs(name); err != nil || got != top+want {
			t.Errorf("Abs(%q) = %q, %v, want %q", name, got, err, top+want)
		}
	}
}
