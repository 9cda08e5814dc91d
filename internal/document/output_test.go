package document

import (
	"errors"
	"runtime"
	"strings"
	"testing"
)

// Encode refuses a document that its escapes make too large, without building it first.
func TestEscapesDoNotMultiplyTheMemoryOfEncode(t *testing.T) {
	const limit = 1 << 20
	entries := []Entry{{Path: top, Data: strings.Repeat("\x01", limit-100)}}
	for _, format := range []Format{{}, {YAML: true}} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Encode(entries, format, limit)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; !errors.As(err, new(*LimitError)) || allocated > 8*limit {
			t.Errorf("Encode(%+v) = %v after allocating %d bytes, want a LimitError after at most %d", format, err, allocated, 8*limit)
		}
	}
}

// A long value survives each style of quoting, and a document may be exactly as large as the limit.
func TestLongValuesAreEncodedUpToTheLimit(t *testing.T) {
	for _, unit := range []string{"plain", `€"'`, "\x01😀"} {
		for _, format := range []Format{{}, {YAML: true}} {
			entries := []Entry{{Path: top, Data: strings.Repeat(unit, 5000)}}
			text, _ := Encode(entries, format, MaxBytes)
			if tree, err := Parse(text, top, Options{}); err != nil || tree.Znodes[0].Data != entries[0].Data {
				t.Errorf("Parse(%.40q) = %v, want the repetitions of %q", text, err, unit)
			}
			_, atLimit := Encode(entries, format, len(text))
			_, aboveLimit := Encode(entries, format, len(text)-1)
			if atLimit != nil || aboveLimit == nil {
				t.Errorf("encoding %.40q returned %v at the limit and %v above it, want nil and an error", text, atLimit, aboveLimit)
			}
		}
	}
}
