package codec

import "strconv"

// scanner is a position in a line of JSON. Its methods report whether the expected token is next and, if so, consume
// it.
type scanner struct {
	s string
	i int
}

func (s *scanner) skipSpace() {
	for s.i < len(s.s) {
		switch s.s[s.i] {
		case ' ', '\t', '\r', '\n':
			s.i++
		default:
			return
		}
	}
}

// char consumes c and any white space before it.
func (s *scanner) char(c byte) bool {
	s.skipSpace()
	if s.i < len(s.s) && s.s[s.i] == c {
		s.i++
		return true
	}
	return false
}

// object scans an object. It calls field for each field, with the scanner positioned after the colon.
func (s *scanner) object(field func(name string) bool) bool {
	if !s.char('{') {
		return false
	}
	if s.char('}') {
		return true
	}
	for {
		name, ok := s.str()
		if !ok || !s.char(':') || !field(name) {
			return false
		}
		if s.char('}') {
			return true
		}
		if !s.char(',') {
			return false
		}
	}
}

// fieldSet records the fields that have occurred in an object.
type fieldSet uint32

// add records a field, and reports whether this is its first occurrence.
func (f *fieldSet) add(number int) bool {
	was := *f&(1<<number) != 0
	*f |= 1 << number
	return !was
}

// str scans a string.
func (s *scanner) str() (string, bool) {
	s.skipSpace()
	if s.i >= len(s.s) || s.s[s.i] != '"' {
		return "", false
	}
	start := s.i + 1
	for i := start; i < len(s.s); i++ {
		switch c := s.s[i]; {
		case c == '"':
			s.i = i + 1
			return s.s[start:i], true
		case c == '\\':
			return s.escaped(start, i)
		case c < ' ':
			return "", false
		}
	}
	return "", false
}

// escapes maps the byte after a backslash to the byte that the escape represents.
var escapes = [256]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

// escaped scans the rest of a string that begins at start and has its first backslash at i.
func (s *scanner) escaped(start, i int) (string, bool) {
	out := append(make([]byte, 0, len(s.s)-start), s.s[start:i]...)
	for ; i < len(s.s); i++ {
		switch c := s.s[i]; {
		case c == '"':
			s.i = i + 1
			return string(out), true
		case c < ' ':
			return "", false
		case c == '\\':
			if i++; i == len(s.s) || escapes[s.s[i]] == 0 {
				return "", false
			}
			out = append(out, escapes[s.s[i]])
		default:
			out = append(out, c)
		}
	}
	return "", false
}

// maxSafeDigits is the largest number of decimal digits that always fits in an int64.
const maxSafeDigits = 18

// integer scans a number that has no fraction or exponent.
func (s *scanner) integer() (*int64, bool) {
	s.skipSpace()
	start := s.i
	if s.i < len(s.s) && s.s[s.i] == '-' {
		s.i++
	}
	first := s.i
	for s.i < len(s.s) && s.s[s.i] >= '0' && s.s[s.i] <= '9' {
		s.i++
	}
	digits := s.i - first
	if digits == 0 || digits > maxSafeDigits || digits > 1 && s.s[first] == '0' || first > start && s.s[first] == '0' {
		return nil, false
	}
	n, err := strconv.ParseInt(s.s[start:s.i], 10, 64)
	return &n, err == nil && !s.atFractionOrExponent()
}

// unsigned scans a non-negative integer.
func (s *scanner) unsigned() (uint64, bool) {
	n, ok := s.integer()
	if !ok || *n < 0 {
		return 0, false
	}
	return uint64(*n), true
}

// atFractionOrExponent reports whether the number continues after its integer part.
func (s *scanner) atFractionOrExponent() bool {
	return s.i < len(s.s) && (s.s[s.i] == '.' || s.s[s.i]|0x20 == 'e')
}

func (s *scanner) boolean() (is, ok bool) {
	s.skipSpace()
	for _, word := range []string{"true", "false"} {
		if len(s.s)-s.i >= len(word) && s.s[s.i:s.i+len(word)] == word {
			s.i += len(word)
			return word == "true", true
		}
	}
	return false, false
}

// scalar scans a string, an integer or a boolean.
func (s *scanner) scalar() bool {
	if s.i == len(s.s) {
		return false
	}
	switch s.s[s.i] {
	case '"':
		_, ok := s.str()
		return ok
	case 't', 'f':
		_, ok := s.boolean()
		return ok
	}
	_, ok := s.integer()
	return ok
}
