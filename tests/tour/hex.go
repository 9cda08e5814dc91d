package tour

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"
)

// Hex returns the bytes in the code block "hex NAME" of a Markdown file. Text after a # is a comment.
func Hex(t testing.TB, file, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	_, block, ok := strings.Cut(string(text), "\n```hex "+name+"\n")
	block, _, closed := strings.Cut(block, "\n```")
	if !ok || !closed {
		t.Fatalf("%s has no hex block %q", file, name)
	}
	var digits strings.Builder
	for line := range strings.Lines(block) {
		line, _, _ = strings.Cut(line, "#")
		digits.WriteString(strings.Join(strings.Fields(line), ""))
	}
	b, err := hex.DecodeString(digits.String())
	if err != nil {
		t.Fatalf("decoding the hexadecimal listing %s in %s: %v", name, file, err)
	}
	return b
}
