package httpapi

import (
	"strings"
	"testing"

	"holt/httpapi/wire"
)

// A key is up to MaxIdempotencyKeyBytes of visible ASCII without quotes. Surrounding whitespace and one pair of double
// quotes are removed. Anything else fails with bad_arguments.
func TestParseIdempotencyKey(t *testing.T) {
	long := strings.Repeat("k", MaxIdempotencyKeyBytes)
	for value, want := range map[string]string{
		"a": "a", `"a"`: "a", " a\t": "a", ` "a" `: "a", "!~": "!~", `a\b`: `a\b`, "550e8400-e29b-41d4-a716-446655440000": "550e8400-e29b-41d4-a716-446655440000",
		long: long, `"` + long + `"`: long, "a,b": "a,b", "'a'": "'a'",
		"": "", `""`: "", `"`: "", " ": "", `"ab`: "", `ab"`: "", `a"b`: "", `"a"b"`: "", `"a" "b"`: "", "a b": "", `"a b"`: "", "a\tb": "",
		"ä": "", "\x7f": "", "\xff": "", long + "k": "", `"` + long + `k"`: "", `"a", "b"`: "",
	} {
		key, err := parseKey(value)
		if p := problemOf(err); key != want || (want == "") != (err != nil) || err != nil && p.Code != wire.BadArguments {
			t.Errorf("parseKey(%q) = %q, %v; want %q, with bad_arguments exactly if that is empty", value, key, err, want)
		}
	}
}
