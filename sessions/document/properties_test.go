package document

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/magiconair/properties"

	"holt/tests/tier"
)

func TestAnEntryWithoutEscapesMeansWhatItDoesToTheLibrary(t *testing.T) {
	pieces := []string{"", " ", "\t\f", ":", "=", "é#"}
	for _, a := range pieces {
		for _, b := range pieces {
			for _, c := range pieces {
				entry := "k" + a + b + c
				name, value, ok := parseProperty(entry)
				if want, found := properties.MustLoadString(entry).Get(name); !ok || !found || value != want {
					t.Errorf("parseProperty(%q) = %q, %q, %t; the library has %q, %t for that key", entry, name, value, ok, want, found)
				}
			}
		}
	}
}

func TestAPropertyMayBeRepeatedAnyNumberOfTimes(t *testing.T) {
	tree, err := Parse([]byte(strings.Repeat("a=1\n", 100_001)+"a=2"), top, Options{Properties: true})
	if err != nil || len(tree.Znodes) != 2 || tree.Znodes[1].Data != "2" {
		t.Errorf("Parse() = %v, want one key with the last value", err)
	}
}

func TestManyPropertiesNeedLittleMemory(t *testing.T) {
	tier.Slow(t)
	const keys = 100_000
	var text []byte
	for i := range keys {
		text = fmt.Appendf(text, "key%d=value\n", i)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := NewBuilder(top, Options{}).parseProperties(text)
	runtime.ReadMemStats(&after)
	// Two nodes of the YAML library and their index would take more.
	if perKey := (after.TotalAlloc - before.TotalAlloc) / keys; err != nil || perKey > 400 {
		t.Errorf("parseProperties() = %v and allocated %d bytes for each key, want at most 400", err, perKey)
	}
}
