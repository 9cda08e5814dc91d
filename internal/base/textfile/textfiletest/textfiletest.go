// Package textfiletest converts text to the forms in which editors and shells save it, for the tests of code that reads files.
package textfiletest

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

// UTF16 encodes text as UTF-16. It adds no byte-order mark.
func UTF16(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

// Forms returns text, whose lines end in LF, in each encoding and with each line ending. The keys name the forms.
func Forms(text string) map[string]string {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string]string{
		"plain":           text,
		"byte-order mark": "\ufeff" + text,
		"UTF-16LE":        UTF16(binary.LittleEndian, "\ufeff"+crlf),
		"UTF-16BE":        UTF16(binary.BigEndian, "\ufeff"+text),
		"CRLF":            crlf,
		"CR":              strings.ReplaceAll(text, "\n", "\r"),
	}
}

// Write writes contents to a temporary file and returns its path.
func Write(t testing.TB, contents string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(contents), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
