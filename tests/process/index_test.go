package process

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/oasdiff/yaml"

	"holt/tests/tour"
)

// docs/README.md has a table row for every other page in its directory.
func TestEveryPageIsInTheIndex(t *testing.T) {
	index := readFile(t, "docs/README.md")
	for _, page := range allPages(t) {
		name := filepath.Base(page)
		if filepath.Dir(page) != filepath.Join(bin.Root, "docs") || name == "README.md" {
			continue
		}
		if !strings.Contains(index, "]("+name+") |") {
			t.Errorf("docs/README.md has no row for docs/%s", name)
		}
	}
}

// The table in docs/http.md lists every error code of openapi.yaml, and no other code.
func TestEveryErrorCodeIsInTheManual(t *testing.T) {
	text, err := yaml.YAMLToJSON([]byte(readFile(t, "openapi.yaml")))
	if err != nil {
		t.Fatal(err)
	}
	var spec struct {
		Components struct {
			Schemas struct{ Code struct{ Enum []string } }
		}
	}
	if err := json.Unmarshal(text, &spec); err != nil {
		t.Fatal(err)
	}
	codes := spec.Components.Schemas.Code.Enum
	var listed []string
	for _, row := range tour.Rows(t, readFile(t, "docs/http.md"), "| code | status | meaning and remedy |") {
		listed = append(listed, row[0])
	}
	for _, code := range codes {
		if !slices.Contains(listed, code) {
			t.Errorf("docs/http.md has no row for the error code %s", code)
		}
	}
	for _, code := range listed {
		if !slices.Contains(codes, code) {
			t.Errorf("docs/http.md lists %s, which is not an error code in openapi.yaml", code)
		}
	}
}
