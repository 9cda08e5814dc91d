package render

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"text/template"
	"unicode/utf16"
)

// MaxTemplateBytes limits the size of a template file.
const MaxTemplateBytes = 1 << 20

// Parse reads and parses a template. name appears in error messages.
//
// A byte-order mark is removed, and UTF-16 with a byte-order mark is converted to UTF-8. Apart from that, the text outside
// the actions is copied byte for byte, including its line endings.
func Parse(name string, r io.Reader) (*Template, error) {
	source, err := io.ReadAll(io.LimitReader(r, MaxTemplateBytes+1))
	if err != nil {
		return nil, err
	}
	if len(source) > MaxTemplateBytes {
		return nil, fmt.Errorf("the template %s is larger than %d MiB", name, MaxTemplateBytes>>20)
	}
	source, ok := decode(source)
	if !ok || bytes.IndexByte(source, 0) >= 0 {
		return nil, fmt.Errorf("the template %s is not text in a supported encoding; save it as UTF-8", name)
	}
	// An empty file is far more likely to be a failed copy than a request to empty the output.
	if len(bytes.TrimSpace(source)) == 0 {
		return nil, fmt.Errorf("the template %s is empty", name)
	}
	parsed := template.New(name).Option("missingkey=error").Funcs(strictBuiltins()).Funcs(textFunctions()).Funcs(new(execution).functions())
	if _, err := parsed.Parse(string(source)); err != nil {
		return nil, withEquivalent(err)
	}
	for _, defined := range parsed.Templates() {
		if err := rewriteTree(defined.Tree, defined.Root); err != nil {
			return nil, err
		}
	}
	return &Template{parsed: parsed}, nil
}

// decode removes a byte-order mark and converts UTF-16 to UTF-8. ok is false if UTF-16 text is truncated.
func decode(source []byte) (text []byte, ok bool) {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(source, []byte{0xff, 0xfe}):
		order = binary.LittleEndian
	case bytes.HasPrefix(source, []byte{0xfe, 0xff}):
		order = binary.BigEndian
	default:
		return bytes.TrimPrefix(source, []byte("\ufeff")), true
	}
	units := make([]uint16, len(source)/2-1)
	for i := range units {
		units[i] = order.Uint16(source[2+2*i:])
	}
	return []byte(string(utf16.Decode(units))), len(source)%2 == 0
}
