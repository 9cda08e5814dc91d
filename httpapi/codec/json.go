package codec

import (
	"encoding/base64"
	"unicode/utf8"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// AppendValue appends the data and encoding fields.
func AppendValue(b []byte, data string) []byte {
	b = append(b, `"data":`...)
	if isText(data) {
		b = AppendString(b, data)
		return append(b, `,"encoding":"`+wire.UTF8+`"`...)
	}
	b = append(b, '"')
	b = base64.StdEncoding.AppendEncode(b, []byte(data))
	return append(b, `","encoding":"`+wire.Base64+`"`...)
}

// isText reports whether data is sent as a JSON string instead of in base64. A value above the default limit is not if
// escapes would more than double its size, so that even the largest value stays well within what clients read.
func isText(data string) bool {
	return utf8.ValidString(data) && (len(data) <= znode.DefaultDataBytes || escapedBytes(data) <= 2*len(data))
}

// AppendString appends s as a JSON string. It must be valid UTF-8.
func AppendString(b []byte, s string) []byte {
	const hex = "0123456789abcdef"
	b = append(b, '"')
	plain := 0 // the start of the current run of bytes that need no escaping
	for i := 0; i < len(s); i++ {
		c := s[i]
		if !mayNeedEscape[c] {
			continue
		}
		if c >= utf8.RuneSelf {
			if escape, size := escapeLineBreak(s[i:]); size > 0 {
				b = append(append(b, s[plain:i]...), escape...)
				plain = i + size
			}
			continue
		}
		b = append(b, s[plain:i]...)
		plain = i + 1
		switch c {
		case '"', '\\':
			b = append(b, '\\', c)
		case '\n':
			b = append(b, '\\', 'n')
		case '\r':
			b = append(b, '\\', 'r')
		case '\t':
			b = append(b, '\\', 't')
		default:
			b = append(b, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		}
	}
	b = append(b, s[plain:]...)
	return append(b, '"')
}

// mayNeedEscape marks the bytes that AppendString escapes, and the first bytes of the characters of escapeLineBreak.
var mayNeedEscape = func() (marked [256]bool) {
	for c := range marked {
		marked[c] = c < 0x20 || c == '"' || c == '\\' || c == 0xc2 || c == 0xe2
	}
	return marked
}()

// escapeLineBreak returns the escape and the size in bytes of a non-ASCII line break at the start of s, or a size of 0.
// JSON allows these characters, but Python's splitlines and Java's Scanner would end a line of a stream there.
func escapeLineBreak(s string) (escape string, size int) {
	switch r, size := utf8.DecodeRuneInString(s); r {
	case '\u0085':
		return `\u0085`, size
	case '\u2028':
		return `\u2028`, size
	case '\u2029':
		return `\u2029`, size
	}
	return "", 0
}

// valueBytes returns the number of bytes that AppendValue appends for data.
func valueBytes(data string) int {
	if !isText(data) {
		return base64.StdEncoding.EncodedLen(len(data)) + len(`"data":"","encoding":""`) + len(wire.Base64)
	}
	return escapedBytes(data) + len(`"data":"","encoding":""`) + len(wire.UTF8)
}

// escapedBytes returns the size of data in a JSON string, without the quotes.
func escapedBytes(data string) int {
	size := len(data)
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case c == '"' || c == '\\' || c == '\n' || c == '\r' || c == '\t':
			size++
		case c < 0x20:
			size += len(`\u0000`) - 1
		case mayNeedEscape[c]:
			escape, replaced := escapeLineBreak(data[i:])
			size += len(escape) - replaced
		}
	}
	return size
}
