package process

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/oasdiff/yaml"

	"holt/tests/tour"
)

// docs/README.md links to every other page of the manual.
func TestEveryPageIsInTheIndex(t *testing.T) {
	index := readFile(t, "docs/README.md")
	for _, name := range manualPages(t) {
		if name != "README.md" && !strings.Contains(index, "]("+name+")") {
			t.Errorf("docs/README.md has no link to docs/%s", name)
		}
	}
}

// The table in docs/reference/errors.md lists every error code of openapi.yaml, and no other code.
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
	for _, row := range tour.Rows(t, readFile(t, "docs/reference/errors.md"), "| code | status | meaning and remedy |") {
		listed = append(listed, row[0])
	}
	for _, code := range codes {
		if !slices.Contains(listed, code) {
			t.Errorf("docs/reference/errors.md has no row for the error code %s", code)
		}
	}
	for _, code := range listed {
		if !slices.Contains(codes, code) {
			t.Errorf("docs/reference/errors.md lists %s, which is not an error code in openapi.yaml", code)
		}
	}
}
