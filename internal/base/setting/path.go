package setting

import (
	"strings"
	"unicode"

	"holt/internal/base/textfile"
)

// OddPath describes a likely mistake in a path, or returns "" if it finds none. Such mistakes arise because env files
// keep quotes, editors add line endings, and only a shell expands ~.
func OddPath(path string) string {
	switch {
	case strings.HasPrefix(path, textfile.ByteOrderMark):
		return "begins with a byte-order mark"
	case Quoted(strings.TrimSpace(path)):
		return "has quotes around it"
	case strings.HasPrefix(path, "~"):
		return "begins with ~, which only a shell expands"
	}
	for _, r := range path {
		if unicode.IsControl(r) {
			return "contains " + controlName(r)
		}
	}
	if strings.TrimSpace(path) != path {
		return "starts or ends with a space"
	}
	return ""
}

// PathHint returns a suffix for a "not found" error that points out a likely mistake in the path, or "".
func PathHint(path string) string {
	if odd := OddPath(path); odd != "" {
		return "; the path " + odd
	}
	return ""
}
