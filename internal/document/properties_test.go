package document

import (
	"strings"
	"testing"

	"github.com/magiconair/properties"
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
