package document

import (
	"cmp"
	"encoding/json"
	"maps"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"holt/internal/base/yamlfile"
	"holt/raftfsm/znode"
)

// TypeOf returns the type with which the data of a leaf is read: the recorded type if the data fits it, and otherwise the
// inferred one.
func TypeOf(data string, recorded znode.Type) znode.Type {
	switch {
	case recorded != znode.NoType && fits(data, recorded):
		return recorded
	case data == "true" || data == "false":
		return znode.BooleanType
	case isExactScalar(data):
		return znode.NumberType
	case isListOf(data, isExactScalar):
		return znode.ListType
	}
	return znode.StringType
}

func fits(data string, t znode.Type) bool {
	switch t {
	case znode.NumberType:
		return isShortDecimal(data) || isSafeNumber(toJSONNumber(data))
	case znode.BooleanType:
		_, ok := parseSwitch(data)
		return ok
	case znode.NullType, znode.MappingType:
		return data == ""
	case znode.ListType:
		return isListOf(data, func(token string) bool { return isExactScalar(token) || isShortDecimal(token) || isSafeNumber(token) })
	}
	return t == znode.StringType
}

// typeToRecord returns t if data needs it in order to be read as that type, and otherwise NoType.
func typeToRecord(data string, t znode.Type) znode.Type {
	if TypeOf(data, znode.NoType) == t || !fits(data, t) {
		return znode.NoType
	}
	return t
}

func isBoolean(text string) bool {
	return slices.Contains([]string{"true", "True", "TRUE", "false", "False", "FALSE"}, text)
}

// TypeForText returns the Op.Type for text that states no type, and that replaces a value with the given recorded type. A boolean
// stays a boolean if the text is a word such as off, and a number stays a number if the text has the line break of echo.
//
// A recorded type outlasts later writes, and would let the version 1.10 be read as 1.1. A record that only a line break needs
// therefore ends with the first text that has none, or that looks like a version.
func TypeForText(old string, recorded znode.Type, text string) znode.Type {
	switch {
	case HasProvisionalType(old, recorded) && !needsProvisionalType(text):
		return znode.InferredType
	case !DependsOnOldType(text):
		return znode.NoType
	}
	switch was := ScalarType(old, recorded); {
	case was == znode.BooleanType && isSwitchWord(text):
		return znode.BooleanType
	case was == znode.NumberType && needsProvisionalType(text):
		return znode.NumberType
	case was == znode.NumberType && recorded == znode.NoType && isVersionLike(text):
		return znode.InferredType // The caller may not have seen a provisional type yet.
	}
	return znode.NoType
}

// ScalarType is like TypeOf for a boolean or a number. It returns NoType for any other value, and never examines a long one.
func ScalarType(data string, recorded znode.Type) znode.Type {
	if len(data) > maxNumberBytes+len("\r\n") {
		return znode.NoType
	}
	if t := TypeOf(data, recorded); t == znode.BooleanType || t == znode.NumberType {
		return t
	}
	return znode.NoType
}

// DependsOnOldType reports whether TypeForText can give the text a type even if the old value has no provisional one.
func DependsOnOldType(text string) bool { return NeedsOldType(text) || isVersionLike(text) }

// NeedsOldType reports whether text is a string unless it replaces a boolean or a number.
func NeedsOldType(text string) bool { return isSwitchWord(text) || isEchoedNumber(text) }

// HasProvisionalType reports whether a value is a number whose type may have been recorded only because of its line break.
func HasProvisionalType(data string, recorded znode.Type) bool {
	return recorded == znode.NumberType && needsProvisionalType(data)
}

// typeAfterText returns the recorded type after the write that TypeForText describes.
func typeAfterText(old string, recorded znode.Type, text string) znode.Type {
	t := TypeForText(old, recorded, text)
	if t == znode.InferredType {
		return znode.NoType
	}
	return cmp.Or(t, recorded)
}

// OpType returns the Op.Type that replaces one value and its recorded type with another. It states even an unchanged type if a
// member could otherwise choose one with TypeForText.
func OpType(old string, before znode.Type, data string, after znode.Type) znode.Type {
	if DependsOnOldType(data) || HasProvisionalType(old, before) {
		return cmp.Or(after, znode.InferredType)
	}
	return before.To(after)
}

// isSwitchWord reports whether text is read as a boolean only with a recorded type.
func isSwitchWord(text string) bool {
	return fits(text, znode.BooleanType) && text != "true" && text != "false"
}

// isEchoedNumber reports whether text is a safe number in JSON with a final line break.
func isEchoedNumber(text string) bool {
	number := trimLineBreak(text)
	return len(number) < len(text) && (isExactNumber(number) || isSafeNumber(number))
}

// needsProvisionalType reports whether text is a number with a final line break, and is unlike a version.
func needsProvisionalType(text string) bool { return isEchoedNumber(text) && !isVersionLike(text) }

// isLooselySpelled reports whether a value of the type t has a text that neither JSON nor YAML has for it, such as off.
func isLooselySpelled(data string, t znode.Type) bool {
	return t == znode.BooleanType && !isBoolean(data) || t == znode.NumberType && strings.HasSuffix(data, "\n")
}

// trimLineBreak removes one final LF or CRLF.
func trimLineBreak(text string) string {
	if line, ok := strings.CutSuffix(text, "\n"); ok {
		return strings.TrimSuffix(line, "\r")
	}
	return text
}

// maxSwitchBytes limits the text that parseSwitch examines.
const maxSwitchBytes = 16

// parseSwitch returns the value of a word with which people switch a flag. The word may have the newline of echo, or the quotes
// of jq. A bare 0 or 1 is left to be a number.
func parseSwitch(text string) (value, ok bool) {
	if len(text) > maxSwitchBytes || isDigits(text) {
		return false, false
	}
	switch strings.ToLower(strings.Trim(text, " \t\r\n\"'")) {
	case "true", "t", "yes", "y", "on", "enabled", "enable", "1":
		return true, true
	case "false", "f", "no", "n", "off", "disabled", "disable", "0":
		return false, true
	}
	return false, false
}

// toJSONBoolean respells a text that fits the type boolean.
func toJSONBoolean(text string) string {
	value, _ := parseSwitch(text)
	return strconv.FormatBool(value)
}

// isNumber reports whether text is a number in JSON.
func isNumber(text string) bool {
	return text != "" && (text[0] == '-' || isDigits(text[:1])) && isDigits(text[len(text)-1:]) && json.Valid([]byte(text))
}

// yamlNumber matches the notations of a number on whose value the parsers of YAML agree. They do not agree on 010.
var yamlNumber = regexp.MustCompile(`^([-+]?(0x[[:xdigit:]]+|0b[01]+|(0|[1-9](_?\d)*)(\.\d*([eE][-+]\d+)?)?)|\.\d+([eE][-+]\d+)?)$`)

// toJSONNumber respells a number such as 0x1F, +1 or .5 for JSON, and drops a final line break. It changes no other text.
func toJSONNumber(text string) string {
	text = trimLineBreak(text)
	if len(text) > maxNumberBytes || isShortDecimal(text) || isNumber(text) || !yamlNumber.MatchString(text) {
		return text
	}
	if n, ok := new(big.Int).SetString(text, 0); ok {
		return n.String()
	}
	whole, rest, _ := strings.Cut(strings.TrimPrefix(strings.ReplaceAll(text, "_", ""), "+"), ".")
	if rest == "" || !isDigits(rest[:1]) {
		rest = "0" + rest
	}
	return cmp.Or(whole, "0") + "." + rest
}

// isVersionLike reports whether text is a number such as 1.10, which may be a version that its author forgot to quote. It may
// have a final line break.
func isVersionLike(text string) bool {
	if len(text) > maxNumberBytes {
		return false
	}
	whole, fraction, _ := strings.Cut(trimLineBreak(text), ".")
	return isDigits(whole) && isDigits(fraction) && strings.HasSuffix(fraction, "0") && strings.Trim(fraction, "0") != ""
}

// maxNumberBytes limits the text of a number that is examined. No float64 needs more, even without an exponent.
const maxNumberBytes = 400

// isShortDecimal recognizes the most common safe numbers that need a type, such as 3.0, without converting them.
func isShortDecimal(text string) bool {
	whole, fraction, _ := strings.Cut(strings.TrimPrefix(text, "-"), ".")
	return len(text) <= maxExactDigits && isIndex(whole) && isDigits(fraction)
}

// isSafeNumber reports whether text is a number in JSON whose value JavaScript would not change.
func isSafeNumber(text string) bool {
	if len(text) > maxNumberBytes || !isNumber(text) {
		return false
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || !sameNumber(text, strconv.FormatFloat(f, 'e', -1, 64)) {
		return false
	}
	return strings.ContainsAny(text, ".eE") || text == strconv.FormatFloat(f, 'f', 0, 64) // Python keeps an integer exact.
}

// sameNumber reports whether two numbers in JSON have the same value.
func sameNumber(a, b string) bool {
	type decimal struct {
		digits   string // with the sign, but without leading and trailing zeros
		exponent int64
	}
	normalize := func(text string) decimal {
		mantissa, power, _ := strings.Cut(strings.ToLower(text), "e")
		unsigned := strings.TrimPrefix(mantissa, "-")
		whole, fraction, _ := strings.Cut(unsigned, ".")
		digits := strings.TrimLeft(whole+fraction, "0")
		if digits == "" {
			return decimal{}
		}
		exponent, _ := strconv.ParseInt(power, 10, 32) // A missing exponent gives 0, and a huge one is clamped.
		return decimal{strings.TrimSuffix(mantissa, unsigned) + strings.TrimRight(digits, "0"), exponent + int64(len(digits)-len(fraction))}
	}
	return normalize(a) == normalize(b)
}

// sameValue reports whether two texts of the type t are spellings of one value.
func sameValue(a, b string, t znode.Type) bool {
	switch {
	case a == b:
		return true
	case t == znode.BooleanType:
		return toJSONBoolean(a) == toJSONBoolean(b)
	case t == znode.NumberType:
		return sameNumber(toJSONNumber(a), toJSONNumber(b))
	}
	return t == znode.ListType && equalLists(a, b, sameNumber)
}

func sameText(a, b string) bool { return a == b }

// maxRespelledGrowth is the factor by which the spelling of a list may plausibly be longer than another one.
const maxRespelledGrowth = 16

// equalLists reports whether stored data equals the compact JSON of a list, apart from white space, escapes and the order
// of keys.
func equalLists(stored, list string, equalNumbers func(a, b string) bool) bool {
	// The comparison of the lengths keeps a small list from causing a large one to be decoded.
	if !isList(stored) || len(compact(stored)) > maxRespelledGrowth*len(list) {
		return false
	}
	decode := func(text string) (value any) {
		decoder := json.NewDecoder(strings.NewReader(text))
		decoder.UseNumber()
		_ = decoder.Decode(&value) // Both are valid.
		return value
	}
	var equal func(a, b any) bool
	equal = func(a, b any) bool {
		switch a := a.(type) {
		case json.Number:
			b, ok := b.(json.Number)
			return ok && equalNumbers(string(a), string(b))
		case []any:
			b, ok := b.([]any)
			return ok && slices.EqualFunc(a, b, equal)
		case map[string]any:
			b, ok := b.(map[string]any)
			return ok && maps.EqualFunc(a, b, equal)
		}
		return a == b
	}
	return equal(decode(stored), decode(list))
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

func isExactNumber(text string) bool { return text != "true" && text != "false" && isExactScalar(text) }

func isDigits(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool { return r < '0' || r > '9' })
}

// isIndex reports whether text is a whole number without a sign or leading zeros.
func isIndex(text string) bool { return isDigits(text) && (text[0] != '0' || text == "0") }

// isList reports whether data is a JSON list.
func isList(data string) bool {
	return strings.HasPrefix(strings.TrimSpace(data), "[") && utf8.ValidString(data) && json.Valid([]byte(data))
}

// isListOf reports whether data is a JSON list that loses nothing when it is parsed, and that Parse accepts. isExact judges its
// numbers and booleans.
func isListOf(data string, isExact func(string) bool) bool {
	return isList(data) && isExactValue(&yamlfile.JSONScanner{Rest: data}, 0, isExact)
}

// isExactValue examines the next value of a scanner.
func isExactValue(s *yamlfile.JSONScanner, depth int, isExact func(string) bool) bool {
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
			if !isExactValue(s, depth+1, isExact) {
				return false
			}
		}
		return true
	default:
		return token == "null" || isExact(token)
	}
}
