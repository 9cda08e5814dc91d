package spelling

import (
	"encoding/json/jsontext"
	"hash/maphash"
	"math/bits"
	"slices"
	"strings"
	"unicode/utf8"
)

// MaxListDepth limits the nesting of the values in a list.
const MaxListDepth = 128

// maxComparedKeys is the number of keys up to which comparing each pair is cheaper than a hash table.
const maxComparedKeys = 16

// IsList reports whether text is a JSON list. As in RFC 7493, it has neither duplicate keys nor invalid Unicode. It has no integer
// that JavaScript would round, and no exponent above 308.
func IsList(text string) bool { return IsListOf(text, nil) }

// IsListOf is like IsList, but isNumber judges the numbers unless it is nil. It must accept every integer of up to 15 digits
// without a sign.
func IsListOf(text string, isNumber func(string) bool) bool {
	s := listScanner{text: text, isNumber: isNumber}
	start, first := s.next(0)
	if first != '[' {
		return false
	}
	s.seed = maphash.MakeSeed()
	end := s.list(start, 0)
	if end == invalid {
		return false
	}
	end, _ = s.next(end)
	return end == len(text) && utf8.ValidString(text)
}

// listScanner validates a list in one pass. Apply runs it on a znode's data while all other writes wait, and the decoder of
// package jsontext would take several times as long.
//
// Its methods take the offset of a token, and return the offset that follows the token, or invalid.
type listScanner struct {
	text      string
	isNumber  func(string) bool
	seed      maphash.Seed // keeps chosen keys from making the scan slow, and has no effect on its result
	keys      []key        // those of the mappings that are open
	slots     []uint32     // the hash table of hasDuplicates
	unescaped []byte       // the result of unescape
}

// key is a key of a mapping, with the offset of its opening quote.
type key struct{ hash, offset uint32 }

// invalid is the offset that follows a malformed token.
const invalid = -1

// next skips white space, and returns the next byte with its offset. At the end of the text, that byte is 0.
func (s *listScanner) next(i int) (int, byte) {
	for ; i < len(s.text); i++ {
		if c := s.text[i]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return i, c
		}
	}
	return i, 0
}

// value scans any value, which may follow white space.
func (s *listScanner) value(i, depth int) int {
	if depth > MaxListDepth {
		return invalid
	}
	i, first := s.next(i)
	switch first {
	case '[':
		return s.list(i, depth)
	case '{':
		return s.mapping(i, depth)
	case '"':
		end, _ := s.quoted(i)
		return end
	case 't':
		return s.literal(i, "true")
	case 'f':
		return s.literal(i, "false")
	case 'n':
		return s.literal(i, "null")
	}
	return s.number(i)
}

func (s *listScanner) number(i int) int {
	end, isUsable := scanNumber(s.text, i)
	if s.isNumber != nil {
		isUsable = end != invalid && s.isNumber(s.text[i:end])
	}
	if !isUsable {
		return invalid
	}
	return end
}

func (s *listScanner) literal(i int, word string) int {
	if !strings.HasPrefix(s.text[i:], word) {
		return invalid
	}
	return i + len(word)
}

func (s *listScanner) list(i, depth int) int {
	if end, c := s.next(i + 1); c == ']' {
		return end + 1
	}
	for {
		if end := skipDigits(s.text, i+1); depth < MaxListDepth && s.isShortItem(i+1, end) {
			i = end
			continue
		}
		if i = s.value(i+1, depth+1); i == invalid {
			return invalid
		}
		var separator byte
		switch i, separator = s.next(i); separator {
		case ',':
		case ']':
			return i + 1
		default:
			return invalid
		}
	}
}

// isShortItem reports whether the digits from start to end are a number that needs no examination, and are followed by a comma.
// A list has the most items if they are of this kind.
func (s *listScanner) isShortItem(start, end int) bool {
	isInteger := end == start+1 || end > start && end-start <= maxExactDigits && s.text[start] != '0'
	return isInteger && end < len(s.text) && s.text[end] == ','
}

func (s *listScanner) mapping(i, depth int) int {
	if end, c := s.next(i + 1); c == '}' {
		return end + 1
	}
	outerKeys := len(s.keys)
	for {
		if i = s.key(i + 1); i == invalid {
			return invalid
		}
		if i = s.value(i, depth+1); i == invalid {
			return invalid
		}
		var separator byte
		switch i, separator = s.next(i); {
		case separator == ',':
		case separator == '}' && !s.hasDuplicates(s.keys[outerKeys:]):
			s.keys = s.keys[:outerKeys]
			return i + 1
		default:
			return invalid
		}
	}
}

// key scans a key with its colon, and adds it to the keys. It may follow white space.
func (s *listScanner) key(i int) int {
	start, first := s.next(i)
	if first != '"' {
		return invalid
	}
	end, hasEscape := s.quoted(start)
	if end == invalid {
		return invalid
	}
	var hash uint64
	if hasEscape {
		s.unescape(s.text[start:end])
		hash = maphash.Bytes(s.seed, s.unescaped)
	} else {
		hash = maphash.String(s.seed, s.text[start+1:end-1])
	}
	if len(s.keys) == cap(s.keys) {
		s.keys = slices.Grow(s.keys, 3*len(s.keys)+maxComparedKeys) // append would copy a large slice far more often.
	}
	s.keys = append(s.keys, key{uint32(hash), uint32(start)})
	end, colon := s.next(end)
	if colon != ':' {
		return invalid
	}
	return end + 1
}

// quoted scans a string.
func (s *listScanner) quoted(start int) (end int, hasEscape bool) {
	hasRareEscape := false
	for i := start + 1; i < len(s.text) && s.text[i] >= ' '; i++ {
		switch s.text[i] {
		case '\\':
			hasEscape = true
			i++
			hasRareEscape = hasRareEscape || i == len(s.text) || !isSimpleEscape(s.text[i])
		case '"':
			if hasRareEscape && !s.unescape(s.text[start:i+1]) {
				return invalid, true
			}
			return i + 1, hasEscape
		}
	}
	return invalid, hasEscape
}

func isSimpleEscape(c byte) bool {
	return c == '"' || c == '\\' || c == '/' || c == 'b' || c == 'f' || c == 'n' || c == 'r' || c == 't'
}

// unescape reports whether the escapes of a string are valid, and stores its text.
func (s *listScanner) unescape(quoted string) bool {
	var err error
	s.unescaped, err = jsontext.AppendUnquote(s.unescaped[:0], quoted)
	return err == nil
}

// hasDuplicates reports whether two keys are equal.
func (s *listScanner) hasDuplicates(keys []key) bool {
	if len(keys) <= maxComparedKeys {
		for i, k := range keys {
			for _, earlier := range keys[:i] {
				if k.hash == earlier.hash && s.name(k) == s.name(earlier) {
					return true
				}
			}
		}
		return false
	}
	size := 1 << bits.Len(uint(len(keys)*3/2))
	s.slots = append(s.slots[:0], make([]uint32, size)...) // Each has an index of keys plus 1, or 0 if it is free.
	mask := uint32(size - 1)
	for i, k := range keys {
		at := k.hash & mask
		for ; s.slots[at] != 0; at = (at + 1) & mask {
			if earlier := keys[s.slots[at]-1]; k.hash == earlier.hash && s.name(k) == s.name(earlier) {
				return true
			}
		}
		s.slots[at] = uint32(i + 1)
	}
	return false
}

// name returns a key without its quotes and escapes.
func (s *listScanner) name(k key) string {
	end, _ := s.quoted(int(k.offset))
	s.unescape(s.text[k.offset:end])
	return string(s.unescaped)
}
