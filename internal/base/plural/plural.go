// Package plural puts a number before an English noun, for messages.
package plural

import (
	"fmt"
	"strings"
)

// Count returns n followed by the noun in the singular or the plural: "1 znode", "2 znodes", "2 entries".
func Count[N ~int | ~int64 | ~uint64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	if stem, ok := strings.CutSuffix(noun, "ry"); ok {
		noun = stem + "rie"
	}
	if strings.HasSuffix(noun, "ch") {
		noun += "e"
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
