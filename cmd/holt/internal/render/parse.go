package render

import (
	"fmt"
	"io"
	"strings"
	"text/template"

	"holt/internal/base/textfile"
)

// MaxTemplateBytes limits the size of a template file.
const MaxTemplateBytes = 1 << 20

// Parse reads and parses a template. name appears in error messages.
//
// A byte-order mark is removed, and UTF-16 with a byte-order mark is converted to UTF-8. Apart from that, the text outside
// the actions is copied byte for byte, including its line endings.
func Parse(name string, r io.Reader) (*Template, error) {
	contents, err := textfile.ReadAll(r, "the template "+name, MaxTemplateBytes)
	if err != nil {
		return nil, err
	}
	source, err := textfile.Decode(contents)
	if err != nil || strings.ContainsRune(source, 0) {
		return nil, fmt.Errorf("the template %s is not text in a supported encoding; save it as UTF-8", name)
	}
	// An empty file is far more likely to be a failed copy than a request to empty the output.
	if strings.TrimSpace(source) == "" {
		return nil, fmt.Errorf("the template %s is empty", name)
	}
	// Only the calls that addLookahead and rewriteTree insert may use these functions, so the parser must not know them.
	reads := new(execution).functions()
	delete(reads, announceFunction)
	delete(reads, readyFunction)
	delete(reads, conditionFunction)
	parsed := template.New(name).Option("missingkey=error").Funcs(strictBuiltins()).Funcs(textFunctions()).Funcs(reads)
	if _, err := parsed.Parse(source); err != nil {
		return nil, withEquivalent(err)
	}
	t := &Template{parsed: parsed}
	for _, defined := range parsed.Templates() {
		if err := rewriteTree(defined.Tree, defined.Root); err != nil {
			return nil, err
		}
		addLookahead(defined.Tree, defined.Root)
		addCancellation(defined.Root)
	}
	return t, nil
}
