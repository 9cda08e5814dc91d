package httpapi

import (
	"math"
	"strings"
	"unicode"
	"unicode/utf8"
)

// commonBytes lists the bytes that are frequent in names and data, most frequent first.
const commonBytes = "e \"taoinsr0:,1lhdcu2mfpgwybv3k/.-_456789xjqz{}\n"

// needle is a text to search for, ignoring case. An ASCII text takes a fast path that folds only ASCII letters.
type needle struct {
	unicode bool   // whether text has characters outside ASCII
	text    string // in lower case
	rare    int    // the index in text of its least common byte, which is searched for first
	low, up byte   // that byte in lower and upper case
}

func newNeedle(text string) needle {
	if !isASCII(text) && utf8.ValidString(text) {
		return needle{text: strings.Map(foldCase, text), unicode: true}
	}
	n := needle{text: string(lowered(text))}
	rarest := -1
	for i := 0; i < len(n.text); i++ {
		rank := strings.IndexByte(commonBytes, n.text[i])
		if rank < 0 {
			rank = len(commonBytes)
		}
		if rank > rarest {
			rarest, n.rare = rank, i
		}
	}
	n.low = n.text[n.rare]
	if n.up = n.low; 'a' <= n.low && n.low <= 'z' {
		n.up -= 'a' - 'A'
	}
	return n
}

func lowered(text string) []byte {
	b := []byte(text)
	for i, c := range b {
		b[i] = lower(c)
	}
	return b
}

func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		c += 'a' - 'A'
	}
	return c
}

// byteFinder caches the next position of a byte during a single pass over a string.
type byteFinder struct {
	c  byte
	at int
}

// from returns the first position of the byte at or after i, or math.MaxInt if there is none.
func (f *byteFinder) from(s string, i int) int {
	if f.at < i {
		if f.at = math.MaxInt; i < len(s) {
			if k := strings.IndexByte(s[i:], f.c); k >= 0 {
				f.at = i + k
			}
		}
	}
	return f.at
}

// in returns the position of the first match in s, or -1. It examines each byte of s at most len(n.text) times.
func (n *needle) in(s string) int {
	if n.unicode {
		return n.inUnicode(s)
	}
	last := len(s) - len(n.text)
	low, up := byteFinder{n.low, -1}, byteFinder{n.up, -1}
	if n.low == n.up {
		up.at = math.MaxInt
	}
	for at := 0; at <= last; at++ {
		if at = min(low.from(s, at+n.rare), up.from(s, at+n.rare)) - n.rare; at > last {
			break
		}
		if n.begins(s[at:]) {
			return at
		}
	}
	return -1
}

func (n *needle) inUnicode(s string) int {
	if isASCII(s) && !isASCII(n.text) {
		return -1
	}
	folded := strings.Map(foldCase, s)
	at := strings.Index(folded, n.text)
	if at < 0 {
		return -1
	}
	// Folding can change the length of a character, but not the number of characters.
	before := utf8.RuneCountInString(folded[:at])
	for at = range s {
		if before == 0 {
			break
		}
		before--
	}
	return at
}

// foldCase maps all cases of a letter to one. The detour through upper case joins letters such as σ and ς.
func foldCase(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }

func isASCII(s string) bool {
	for i := range len(s) {
		if s[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

func (n *needle) begins(s string) bool {
	for i := 0; i < len(n.text); i++ {
		if lower(s[i]) != n.text[i] {
			return false
		}
	}
	return true
}

// The bytes of context that an excerpt shows before and after a match.
const excerptBefore, excerptBehind = 40, 120

// excerpt returns the text around a match of n bytes, cut at character boundaries.
func excerpt(data string, at, n int) string {
	from, to := max(0, at-excerptBefore), min(len(data), at+n+excerptBehind)
	for from < at && !utf8.RuneStart(data[from]) {
		from++
	}
	for to > at+n && to < len(data) && !utf8.RuneStart(data[to]) {
		to--
	}
	return strings.ToValidUTF8(data[from:to], "\uFFFD")
}
