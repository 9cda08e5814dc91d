package wire

import (
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Decode parses body, which must contain exactly one JSON value, into v. It is stricter than encoding/json, and
// rejects:
//   - fields that are unknown, duplicated or not in lower case
//   - null, which would turn a version that a client failed to fill in into an unconditional write
//   - invalid Unicode, which encoding/json would silently replace
//
// The errors are addressed to the author of the JSON, and are meant to follow a prefix that names the input.
func Decode(body string, v any) error {
	if strings.HasPrefix(body, "\xff\xfe") || strings.HasPrefix(body, "\xfe\xff") {
		return errors.New("it is encoded as UTF-16; save it as UTF-8")
	}
	if !utf8.ValidString(body) {
		return errors.New("it is not valid UTF-8")
	}
	if strings.Contains(body, "\x00") { // valid JSON never contains a zero byte
		return errors.New("it contains zero bytes and may be UTF-16; save it as UTF-8")
	}
	body = WithoutMark(body)
	d := json.NewDecoder(strings.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		if errors.Is(err, io.EOF) {
			return errors.New("it is empty")
		}
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return ErrCut
		}
		if wrong := new(json.UnmarshalTypeError); errors.As(err, &wrong) {
			return errors.New(strings.TrimSpace(fieldOf(wrong) + " cannot be " + wrong.Value))
		}
		return errors.New(truncate(strings.TrimPrefix(err.Error(), "json: ")))
	}
	if rest := body[d.InputOffset():]; strings.TrimLeft(rest, " \t\r\n") != "" {
		if rest = strings.TrimLeft(rest, " \t"); rest[0] == '\r' && rest[1] != '\n' {
			return errors.New("something follows the JSON value after a carriage return; end each line with a newline")
		}
		return errors.New("something follows the JSON value")
	}
	if err := CheckSurrogates(body); err != nil {
		return err
	}
	return checkNames(body)
}

// ErrCut is the error that Decode returns for truncated JSON.
var ErrCut = errors.New("it ends in the middle")

// WithoutMark removes the byte order mark that some editors put at the start of a file.
func WithoutMark(text string) string { return strings.TrimPrefix(text, "\uFEFF") }

// fieldOf returns the JSON path of a field that has the wrong type. It drops the names of embedded structs and the indexes
// of arrays, which some versions of encoding/json include.
func fieldOf(wrong *json.UnmarshalTypeError) string {
	names := slices.DeleteFunc(strings.Split(wrong.Field, "."), func(name string) bool { return strings.Trim(name, "0123456789") == "" })
	var path []string
	for i, name := range names {
		// The last name is never that of a struct, but it may have the capitals of the input.
		if lower := strings.ToLower(name); name == lower || i == len(names)-1 {
			path = append(path, lower)
		}
	}
	return strings.Join(path, ".")
}

// truncate shortens text that may quote the input to a length that suits an error message.
func truncate(s string) string {
	const maxBytes = 200
	if len(s) > maxBytes {
		s = strings.ToValidUTF8(s[:maxBytes], "") + "…"
	}
	return s
}

// CheckSurrogates returns an error if s contains the escape of an unpaired UTF-16 surrogate. The text must be valid
// JSON, so that every backslash begins an escape.
func CheckSurrogates(s string) error {
	for i := strings.IndexByte(s, '\\'); i >= 0 && i < len(s); {
		high, ok := escapedUnit(s[i:])
		switch {
		case !ok:
			i += 2
		case high < 0xd800 || high > 0xdfff:
			i += 6
		default:
			low, ok := escapedUnit(s[i+6:])
			if high >= 0xdc00 || !ok || low < 0xdc00 || low > 0xdfff {
				return errors.New(s[i:i+6] + " is half a character (an unpaired UTF-16 surrogate)")
			}
			i += 12
		}
		next := strings.IndexByte(s[i:], '\\')
		if next < 0 {
			return nil
		}
		i += next
	}
	return nil
}

// escapedUnit returns the UTF-16 code unit of the \u escape at the start of s.
func escapedUnit(s string) (unit uint64, ok bool) {
	if len(s) < 6 || s[0] != '\\' || s[1] != 'u' {
		return 0, false
	}
	unit, err := strconv.ParseUint(s[2:6], 16, 16)
	return unit, err == nil
}

// checkNames rejects null, duplicate field names and names that are not in lower case, all of which encoding/json
// accepts. The JSON must be valid. It skips over the values, because decoding them again would double the cost of a
// large body.
func checkNames(text string) error {
	var objects []map[string]bool // for each enclosing object, the names seen so far; nil for an array
	isName := false
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case 'n': // Outside of a string, only null contains this letter.
			return errors.New("null means nothing here; omit the field instead")
		case '{':
			objects, isName = append(objects, map[string]bool{}), true
		case '[':
			objects, isName = append(objects, nil), false
		case '}', ']':
			objects = objects[:len(objects)-1]
		case ',':
			isName = objects[len(objects)-1] != nil
		case '"':
			start := i
			for i++; text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
			if isName {
				if err := checkName(text[start:i+1], objects[len(objects)-1]); err != nil {
					return err
				}
			}
			isName = false
		}
	}
	return nil
}

// checkName checks the name in a JSON string literal, and adds it to the names of its object.
func checkName(literal string, seen map[string]bool) error {
	name := literal[1 : len(literal)-1]
	if strings.Contains(name, `\`) {
		var unescaped string
		if err := json.Unmarshal([]byte(literal), &unescaped); err != nil {
			return err
		}
		name = unescaped
	}
	if name != strings.ToLower(name) {
		return errors.New(truncate("unknown field " + strconv.Quote(name)))
	}
	if seen[name] {
		return errors.New(truncate("field "+strconv.Quote(name)) + " appears twice")
	}
	seen[name] = true
	return nil
}
