package wire

import "strings"

// The values in one JSON document are limited to MaxJSONValues, or to MaxOpValues for each op if that is more. The size of
// a document is not enough of a bound, because two bytes can decode to a whole op.
const (
	MaxJSONValues = 272 << 10
	MaxOpValues   = 16
)

// CountJSON returns the number of elements in the top-level fields ops and txn, and the number of values at any depth.
// An empty array or object counts as if it had one element.
func CountJSON(text string) (ops, values int) {
	depth, inOps := 0, false
	name := "" // the last string at depth 1, which precedes an array as its name
	for i := 0; i < len(text); i++ {
		switch c := text[i]; c {
		case '"':
			start := i + 1
			i = stringEnd(text, start)
			if depth == 1 {
				name = text[start:i]
			}
		case '[', '{':
			if depth++; depth == 2 {
				inOps = c == '[' && (strings.EqualFold(name, "ops") || strings.EqualFold(name, "txn"))
			}
			fallthrough
		case ',':
			values++
			if depth == 2 && inOps {
				ops++
			}
		case ']', '}':
			depth--
		}
	}
	return ops, values
}

// stringEnd returns the index of the quote that ends the string whose content begins at start, or len(text).
func stringEnd(text string, start int) int {
	for i := start; ; i++ {
		n := strings.IndexByte(text[i:], '"')
		if n < 0 {
			return len(text)
		}
		i += n
		if backslashes := i - start - len(strings.TrimRight(text[start:i], `\`)); backslashes%2 == 0 {
			return i
		}
	}
}
