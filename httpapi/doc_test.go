package httpapi

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Every Go file of the package, except the tests, matches a pattern in doc.go, and every pattern matches a file.
func TestPackageCommentListsEveryFile(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(doc), "# The files")
	text, _, _ = strings.Cut(text, "Package codec has")
	listed := map[string]bool{"doc.go": true}
	for _, pattern := range regexp.MustCompile(`[a-z]+\*?\.go`).FindAllString(text, -1) {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Errorf("doc.go lists %s, which matches no file (%v)", pattern, err)
		}
		for _, f := range files {
			listed[f] = true
		}
	}
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if !listed[f] && !strings.HasSuffix(f, "_test.go") {
			t.Errorf("doc.go does not list %s", f)
		}
	}
}
