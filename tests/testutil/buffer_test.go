package testutil

import (
	"fmt"
	"testing"
)

// Buffer.Trim leaves output within the limit alone. It cuts longer output to its last bytes, half the limit in size.
func TestTrimKeepsTheNewestOutput(t *testing.T) {
	var b Buffer
	for input, want := range map[string]string{"abcd": "abcd", "abcde": "de"} {
		fmt.Fprint(&b, input)
		b.Trim(4)
		if got := b.Take(); got != want {
			t.Errorf("Trim(4) left %q of %q, want %q", got, input, want)
		}
	}
}
