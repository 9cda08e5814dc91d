package render

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"text/template"
	"unicode/utf8"
)

// strictBuiltins replaces the built-in functions of text/template that would give a wrong result without an error, or
// that cannot compare JSON numbers. It also holds the functions that rewriteTree inserts.
func strictBuiltins() template.FuncMap {
	return template.FuncMap{
		"print":    rejectingMissing(fmt.Sprint),
		"println":  rejectingMissing(fmt.Sprintln),
		"html":     escaping(template.HTMLEscaper),
		"js":       escaping(template.JSEscaper),
		"urlquery": escaping(template.URLQueryEscaper),
		"printf":   printf,

		"eq": equalsAny,
		"ne": func(a, b any) (bool, error) { same, err := equal(a, b); return !same, err },
		"lt": func(a, b any) (bool, error) { order, err := compare(a, b); return order < 0, err },
		"le": func(a, b any) (bool, error) { order, err := compare(a, b); return order <= 0, err },
		"gt": func(a, b any) (bool, error) { order, err := compare(a, b); return order > 0, err },
		"ge": func(a, b any) (bool, error) { order, err := compare(a, b); return order >= 0, err },

		outputFunction:   func(value any) (any, error) { return value, checkPresent(value) },
		optionalFunction: optionalField,
		spellingFunction: spellingOfZero,
	}
}

// spellingOfZero lets len and slice see the characters of a number such as 0.0, as they do for other numbers.
func spellingOfZero(value any) any {
	if zero, ok := value.(zeroNumber); ok {
		return zero.spelling()
	}
	return value
}

func checkPresent(values ...any) error {
	if slices.ContainsFunc(values, isMissing) {
		return errMissingValue
	}
	return nil
}

// errLongText stops a template that keeps enlarging a variable, which the limit on its output would never notice.
var errLongText = fmt.Errorf("the text is larger than %d MiB, which is the limit of a result", MaxOutputBytes>>20)

// checkOperands fails if a value is missing, or if the printed values could not fit in a result together.
func checkOperands(values ...any) error {
	var size int64
	for _, value := range values {
		size += measure(value, plainSize, "").bytes
		if size > MaxOutputBytes {
			return errLongText
		}
	}
	return checkPresent(values...)
}

// checkGrowth fails if a text with count insertions of the given size could not fit in a result.
func checkGrowth(textBytes, count, insertedBytes int) error {
	if int64(textBytes)+int64(count)*int64(insertedBytes) > MaxOutputBytes {
		return errLongText
	}
	return nil
}

func rejectingMissing(format func(...any) string) func(...any) (string, error) {
	return func(values ...any) (string, error) {
		if err := checkOperands(values...); err != nil {
			return "", err
		}
		return format(values...), nil
	}
}

// escapedPieceBytes is the size of the pieces in which a text is escaped.
const escapedPieceBytes = 64 << 10

// escaping is like rejectingMissing for a function that can make a text several times as long. It stops at the limit of a result.
func escaping(escape func(...any) string) func(...any) (string, error) {
	return func(values ...any) (string, error) {
		if err := checkOperands(values...); err != nil {
			return "", err
		}
		var pieces []string
		size := 0
		for text := fmt.Sprint(values...); text != ""; {
			end := min(escapedPieceBytes, len(text))
			for end < len(text) && !utf8.RuneStart(text[end]) {
				end++
			}
			piece := escape(text[:end])
			size += len(piece)
			if size > MaxOutputBytes {
				return "", errLongText
			}
			pieces = append(pieces, piece)
			text = text[end:]
		}
		return strings.Join(pieces, ""), nil
	}
}

// maxWidth is the largest width or precision that package fmt accepts from an operand.
const maxWidth = 1_000_000

// checkFormat fails if the widths of a format, or the operands that it repeats with an index, could not fit in a result.
func checkFormat(format string, values []any) error {
	longest := sync.OnceValue(func() (size int64) {
		for _, value := range values {
			size = max(size, measure(value, plainSize, "").bytes)
		}
		return size
	})
	// A width applies to each item of a list, and to each key and value of a map.
	mostScalars := sync.OnceValue(func() int64 {
		count := int64(1)
		for _, value := range values {
			count = max(count, measure(value, plainSize, "").scalars)
		}
		return count
	})
	var size int64
	_, verbs, _ := strings.Cut(strings.ReplaceAll(format, "%%", ""), "%")
	for verb := range strings.SplitSeq(verbs, "%") {
		flags := verb[:len(verb)-len(strings.TrimLeft(verb, "-+# .[]*0123456789"))]
		for digits := range strings.FieldsFuncSeq(flags, func(r rune) bool { return r < '0' || r > '9' }) {
			width, _ := strconv.Atoi(digits)
			size += int64(min(width, MaxOutputBytes)) * mostScalars()
		}
		if strings.Contains(flags, "*") {
			size += int64(largestWidth(values)) * mostScalars()
		}
		if strings.Contains(flags, "[") {
			size += longest()
		}
		if size > MaxOutputBytes {
			return errLongText
		}
	}
	return nil
}

// largestWidth returns the largest width that a * in a format could take from the values.
func largestWidth(values []any) (width int) {
	for _, value := range values {
		if v := reflect.ValueOf(value); v.CanInt() && v.Int() >= -maxWidth && v.Int() <= maxWidth {
			width = max(width, int(v.Int()), -int(v.Int()))
		}
	}
	return width
}

// formatComplaint matches the start of the text that fmt writes in place of an operand that it cannot format.
var formatComplaint = regexp.MustCompile(`%!.?\([\w.*<\[\]]*`)

// starWidth matches a verb whose width or precision is an operand, as in %*d.
var starWidth = regexp.MustCompile(`%[-+# \d.\[\]]*\*`)

// errFormat does not quote the format, because a template may have built it from a secret.
var errFormat = errors.New("the format does not fit the number or the types of its values; " +
	"convert text with parseInt or parseFloat")

// printf is fmt.Sprintf, except that a format that does not fit its operands is an error.
func printf(format string, values ...any) (string, error) {
	if err := checkOperands(append([]any{format}, values...)...); err != nil {
		return "", err
	}
	if err := checkFormat(format, values); err != nil {
		return "", err
	}
	operands := slices.Clone(values)
	// JSON does not distinguish 1 from 1.0, so an integer must accept %f too, and so must the constant that is its default.
	// A * width needs a plain integer.
	if !starWidth.MatchString(strings.ReplaceAll(format, "%%", "")) {
		for i, value := range values {
			switch value.(type) {
			case int, int64:
				operands[i] = number(fmt.Sprint(value))
			}
		}
	}
	text := fmt.Sprintf(format, operands...)
	if len(text) > MaxOutputBytes {
		return "", errLongText
	}
	for _, complaint := range formatComplaint.FindAllString(text, -1) {
		if !strings.Contains(format+fmt.Sprint(values...), complaint) { // The data itself may contain such text.
			return "", errFormat
		}
	}
	return text, nil
}

// optionalField replaces `or VALUE FALLBACK` where FALLBACK is a default. A stored false or 0 is not replaced by a fallback
// of its own type, and false is not replaced by "true".
func optionalField(value, fallback any) any {
	_, valueIsNumber := exactValue(value)
	_, fallbackIsNumber := exactValue(fallback)
	sameType := valueIsNumber && fallbackIsNumber || reflect.TypeOf(value) == reflect.TypeOf(fallback)
	if isTrue, _ := template.IsTrue(value); isTrue || sameType || value == false && fallback == "true" {
		return value
	}
	return fallback
}

// equalsAny reports whether a equals one of the candidates.
func equalsAny(a any, candidates ...any) (bool, error) {
	if len(candidates) == 0 {
		return false, errors.New("missing argument for comparison")
	}
	for _, b := range candidates {
		if same, err := equal(a, b); same || err != nil {
			return same, err
		}
	}
	return false, nil
}

func equal(a, b any) (bool, error) {
	if a == unsetVariable("") && b == "" || a == "" && b == unsetVariable("") {
		return true, nil
	}
	if isAbsent(a) || isAbsent(b) {
		return isAbsent(a) && isAbsent(b), nil
	}
	switch a.(type) {
	case bool, Entry:
		if reflect.TypeOf(a) == reflect.TypeOf(b) {
			return a == b, nil
		}
	}
	if isSpelledNumber(a) && isText(b) || isText(a) && isSpelledNumber(b) {
		return fmt.Sprint(a) == fmt.Sprint(b), nil // Version 1.10 is not "1.1".
	}
	order, err := compare(a, b)
	return order == 0, err
}

// compare orders two strings, or two numbers of any types. A number that is not an int64 may also be compared with a
// quoted number, which is the only way to write a constant of that size or precision.
func compare(a, b any) (int, error) {
	textA, aIsText := a.(string)
	textB, bIsText := b.(string)
	switch {
	case aIsText && bIsText:
		return strings.Compare(textA, textB), nil
	case aIsText && isSpelledNumber(b):
		a = number(textA)
	case bIsText && isSpelledNumber(a):
		b = number(textB)
	}
	x, aIsNumber := exactValue(a)
	y, bIsNumber := exactValue(b)
	if !aIsNumber || !bIsNumber {
		return 0, errors.New("incompatible types for comparison; convert text with parseInt, parseFloat or parseBool")
	}
	return x.Cmp(y), nil
}

func isText(value any) bool {
	_, ok := value.(string)
	return ok
}

func isSpelledNumber(value any) bool {
	switch value.(type) {
	case number, zeroNumber:
		return true
	}
	return false
}
