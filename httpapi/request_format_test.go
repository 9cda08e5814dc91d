package httpapi_test

import (
	"strings"
	"testing"
)

// The Content-Type of raw data has charset=utf-8 only if the data is valid UTF-8 without a byte order mark. A YAML
// document has the charset too. Raw data is always sent with the nosniff and sandbox headers.
func TestOnlyValidUTF8HasACharset(t *testing.T) {
	const binary, text = "application/octet-stream", "application/octet-stream; charset=utf-8"
	s := start(t)
	s.do("PUT /v1/znodes/a").is(201)
	long := strings.Repeat("ü", 4000)
	for _, c := range []struct{ data, want string }{
		{"", text}, {"Zürich", text}, {"\x00", text}, {"Z\xfcrich", binary}, {"\xed\xa0\x80", binary},
		{long + "ü", text}, {long + "x\xc3", binary}, {long + "ab", text}, // These have the same length.
		{"\uFEFF{}", binary}, {"\uFEFF" + long, binary}, {"a\uFEFF", text}, // Only a leading U+FEFF is a byte order mark.
	} {
		s.do("PUT /v1/znodes/a\n\n" + c.data).is(200)
		s.do("GET /v1/znodes/a").inCase("data %.20q of %d bytes", c.data, len(c.data)).wantBody(c.data).has("Content-Type", c.want).
			has("X-Content-Type-Options", "nosniff").has("Content-Security-Policy", "sandbox")
		s.do("HEAD /v1/znodes/a").inCase("data %.20q of %d bytes", c.data, len(c.data)).has("Content-Type", c.want)
	}
	s.do("GET /v1/documents/a?format=yaml").is(200).has("Content-Type", "application/yaml; charset=utf-8")
}
