package document

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"

	"holt/raftfsm/znode"
	"holt/sessions/document/yamlfile"
)

// Format selects the encoding of a document. The zero value is JSON with inferred types.
type Format struct {
	YAML bool
	// Text makes every value a string. Otherwise, data becomes a boolean, a number or a list if the parsers of JavaScript
	// and Python lose nothing of it.
	Text bool
}

// Entry is a znode of a document.
type Entry struct {
	Path znode.Path
	Data string
}

// NotTextError reports a znode that JSON cannot represent.
type NotTextError struct{ Path znode.Path }

func (e *NotTextError) Error() string {
	return fmt.Sprintf("the data of %s is not UTF-8, which JSON cannot represent", e.Path)
}

// Encode returns the document of a subtree, which is given in the order of an export and must not be empty. The error is
// a *NotTextError, or a *LimitError if the document has more than limit bytes.
func Encode(entries []Entry, format Format, limit int) ([]byte, error) {
	size := 0
	for _, e := range entries {
		size += len(e.Path.Name()) + len(e.Data)
	}
	if size > limit {
		return nil, &LimitError{limit, "bytes"}
	}
	if format.YAML {
		return encodeYAML(entries, format.yamlScalar, limit)
	}
	e := jsonEncoder{rest: entries, text: format.Text}
	e.out.Grow(size + len(entries)*len(`"":"",`))
	err := e.writeZnode(true)
	e.out.WriteByte('\n')
	if err == nil && e.out.Len() > limit {
		err = &LimitError{limit, "bytes"}
	}
	if err != nil {
		return nil, err
	}
	return e.out.Bytes(), nil
}

type jsonEncoder struct {
	out  bytes.Buffer
	rest []Entry // the znodes that have not been written
	text bool
}

// writeZnode writes the next znode with its descendants.
func (e *jsonEncoder) writeZnode(isTop bool) error {
	z := e.rest[0]
	e.rest = e.rest[1:]
	if !utf8.ValidString(z.Data) {
		return &NotTextError{z.Path}
	}
	childFollows := func() bool { return len(e.rest) > 0 && e.rest[0].Path.Parent() == z.Path }
	if !isTop && !childFollows() {
		e.writeData(z.Data)
		return nil
	}
	e.out.WriteByte('{')
	start := e.out.Len()
	if z.Data != "" {
		e.out.WriteString(`"` + ownData + `":`)
		e.writeData(z.Data)
	}
	for childFollows() {
		if e.out.Len() > start {
			e.out.WriteByte(',')
		}
		writeJSONString(&e.out, e.rest[0].Path.Name())
		e.out.WriteByte(':')
		if err := e.writeZnode(false); err != nil {
			return err
		}
	}
	e.out.WriteByte('}')
	return nil
}

func (e *jsonEncoder) writeData(data string) {
	switch {
	case !e.text && isExactScalar(data):
		e.out.WriteString(data)
	case !e.text && isExactList(data):
		e.out.WriteString(compact(data))
	default:
		writeJSONString(&e.out, data)
	}
}

func writeJSONString(w *bytes.Buffer, s string) {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			encoder := json.NewEncoder(w)
			encoder.SetEscapeHTML(false)
			_ = encoder.Encode(s) // Encoding a string to memory cannot fail.
			w.Truncate(w.Len() - len("\n"))
			return
		}
	}
	w.WriteByte('"')
	w.WriteString(s)
	w.WriteByte('"')
}

// compact returns valid JSON without its white space.
func compact(text string) string {
	var out bytes.Buffer
	_ = json.Compact(&out, []byte(text))
	return out.String()
}

// maxExactDigits is the number of decimal digits that always survive a conversion to a float64 and back.
const maxExactDigits = 15

// isExactScalar reports whether text is a boolean or a number that JavaScript and Python would write back unchanged.
func isExactScalar(text string) bool {
	if text == "true" || text == "false" || text == "0" {
		return true
	}
	if len(text) > maxExactDigits+len("-.") {
		return false
	}
	whole, fraction, hasPoint := strings.Cut(strings.TrimPrefix(text, "-"), ".")
	switch {
	case !isIndex(whole) || len(whole)+len(fraction) > maxExactDigits:
		return false
	case !hasPoint:
		return whole != "0"
	}
	needsExponent := whole == "0" && strings.HasPrefix(fraction, "0000")
	return isDigits(fraction) && !strings.HasSuffix(fraction, "0") && !needsExponent
}

func isDigits(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool { return r < '0' || r > '9' })
}

// isIndex reports whether text is a whole number without a sign or leading zeros.
func isIndex(text string) bool { return isDigits(text) && (text[0] != '0' || text == "0") }

// isList reports whether data is a JSON list.
func isList(data string) bool {
	return strings.HasPrefix(strings.TrimSpace(data), "[") && utf8.ValidString(data) && json.Valid([]byte(data))
}

// isExactList reports whether data is a JSON list that loses nothing when it is parsed, and that Parse accepts.
func isExactList(data string) bool {
	return isList(data) && isExactValue(&yamlfile.JSONScanner{Rest: data}, 0)
}

// isExactValue examines the next value of a scanner.
func isExactValue(s *yamlfile.JSONScanner, depth int) bool {
	switch token := s.Next(); {
	case depth > MaxDepth:
		return false
	case token[0] == '"':
		_, ok := yamlfile.Unquote(token)
		return ok
	case token == "[" || token == "{":
		keys := make(map[string]bool)
		for s.More() {
			if token == "{" {
				key, ok := yamlfile.Unquote(s.Next())
				if !ok || keys[key] {
					return false
				}
				keys[key] = true
			}
			if !isExactValue(s, depth+1) {
				return false
			}
		}
		return true
	default:
		return token == "null" || isExactScalar(token)
	}
}

// equalLists reports whether stored data equals the compact JSON of a list, apart from white space, escapes and the order
// of keys.
func equalLists(stored, list string) bool {
	// The comparison of the lengths keeps a small list from causing a large one to be decoded.
	if !isList(stored) || len(compact(stored)) > len(`\u0000`)*len(list) {
		return false
	}
	decode := func(text string) (value any) {
		decoder := json.NewDecoder(strings.NewReader(text))
		decoder.UseNumber()
		_ = decoder.Decode(&value) // Both are valid.
		return value
	}
	return reflect.DeepEqual(decode(stored), decode(list))
}
